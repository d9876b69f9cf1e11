"""Framing, message encoding and connections between faultline's processes, and clients and decoders for servers."""
