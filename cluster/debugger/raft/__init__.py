"""Explanations of Raft: elections, replication and commitment. `explainer` connects them to the debugger."""
