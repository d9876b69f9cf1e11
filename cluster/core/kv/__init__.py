"""The key-value store that Raft replicates, modelled on etcd: revisions, transactions, leases, watches and sessions.

`ops` defines the client API, `store.Store` applies log entries, and `keyspace` holds the versioned data.

A *revision* is the store's counter of writes. A *lease* expires unless it is renewed, and its keys are then deleted. A
*watch* is a request with many replies, which stream the changes to a range of keys.
"""
