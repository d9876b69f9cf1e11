"""Debugging of the built-in lab: its set of protocols, the merging of live trace reports, and breakpoints."""
