"""The ring store backend: a Cassandra-style replicated store whose nodes own ranges of a hash ring.

This package runs the state machine in `cluster.core.ringstore_node` as processes with real disks, sockets and link
faults.
"""
