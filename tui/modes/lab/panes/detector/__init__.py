"""The panes of the Phi screen, which plots one observer's failure detector for one peer."""
