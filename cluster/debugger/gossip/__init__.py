"""Explanations of gossip: how heartbeats, keys and rumors spread. `explainer` connects them to the debugger."""
