"""The key-value client library, and the workload processes that generate load and record a history.

A *hot key* is one of a few keys that all clients share, and its history is checked for linearizability. A *slot* is a
key to which one client writes increasing numbers: if it later holds less than its last acknowledged number, a write was
lost.
"""
