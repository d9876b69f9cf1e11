"""The panes of the Faults screen: the fault list and the journal."""
