"""Framing, message encoding and connections between faultline's processes, and clients for local servers."""
