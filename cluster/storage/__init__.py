"""On-disk node state: the write-ahead log, its segment files, and snapshot files.

The log is a sequence of *records*, each of which is one change to the node's Raft state. They are stored in a series of
preallocated files, the *segments*. A *torn write* is a last write that a crash left incomplete.
"""
