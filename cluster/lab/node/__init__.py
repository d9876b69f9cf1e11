"""One cluster node as an operating-system process.

A node is a `Replica` (the pure Raft, gossip, failure detector and key-value state machines in `cluster.core.replica`)
plus the sockets, disk and timers that it needs. `process` is the entry point, `node` assembles the parts, and `driver`
runs the replica.
"""
