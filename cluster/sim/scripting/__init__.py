"""Runs a user's script in the simulator. Start with `script_run`."""
