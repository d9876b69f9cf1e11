"""The dashboard for a server file. It adapts the screens for message nodes, and has no message timeline."""
