"""Incident 12: writes acknowledged by a single replica are missed by QUORUM reads from the other two."""
