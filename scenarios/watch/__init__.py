"""Watches and controls an incident run from another process: the protocol, both of its ends, and the client's view."""
