"""Framing, message encoding and connections between faultline's processes."""
