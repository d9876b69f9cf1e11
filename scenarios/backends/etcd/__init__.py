"""The etcd-style key-value backend.

`interface` defines the client API. It has two implementations: faultline's own Raft cluster (`embedded` starts it and
`raft_client` is its client), and real etcd (`local` and `etcd_client`).
"""
