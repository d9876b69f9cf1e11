"""The panes of an application's debugger. While packets are shown, each defers to the timeline's pane."""
