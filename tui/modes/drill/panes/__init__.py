"""The panes and bars of the on-call console and the debrief."""
