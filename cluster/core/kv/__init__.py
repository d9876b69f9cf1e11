"""The key-value store that Raft replicates, modelled on etcd: revisions, transactions, leases, watches and sessions.

`ops` defines the client API, `store.Store` applies log entries, and `keyspace` holds the versioned data.
"""
