"""The router process: the main loop and the handling of processes, which all targets share, and the message router."""
