"""Incident 8: a GC pause is mistaken for a crash, and removing the node loses acknowledged writes."""
