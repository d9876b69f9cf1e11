"""The panes that replace those of the debugger that describe Raft."""
