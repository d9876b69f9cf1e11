"""Explanations of the failure detector: why one node suspects another. `explainer` connects them to the debugger."""
