"""The ring store backend: runs `cluster.core.ringstore_node` as processes with real disks, sockets and link faults."""
