"""The timeline's panes for user-supplied nodes. They replace the debugger's Raft-specific panes."""
