"""The etcd-style key-value backend.

`port` defines the client interface. The built-in Raft group (`embedded`, `raft_client`) and real etcd (`local`,
`etcd_client`) implement it.
"""
