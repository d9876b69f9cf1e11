"""The user interface: command line, dashboard and replay."""
