"""The ring store backend: runs `cluster.core.store_node` as processes with real disks, sockets and link faults."""
