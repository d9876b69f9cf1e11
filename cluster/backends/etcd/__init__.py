"""The etcd-style key-value backend.

`interface` defines the client API. The built-in Raft group (`embedded`, `raft_client`) and real etcd (`local`,
`etcd_client`) implement it.
"""
