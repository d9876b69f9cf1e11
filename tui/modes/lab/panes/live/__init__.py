"""The panes of the Live screen: nodes, suspicion, topology and metrics."""
