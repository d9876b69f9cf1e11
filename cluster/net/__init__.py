"""Framing, message encoding and connections between faultline's processes, and an HTTP client for servers."""
