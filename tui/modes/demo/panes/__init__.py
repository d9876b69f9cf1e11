"""The panes of the stage: what `faultline demo` shows a room."""
