"""The debugger mode: the message timeline of a simulated, recorded or live run."""
