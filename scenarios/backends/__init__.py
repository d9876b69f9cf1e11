"""The servers that an incident's service depends on (etcd, MQTT, Redis and the ring store), and their clients.

A *backend* is one such service. A run starts built-in servers by default (`embedded` in each subpackage). With
`--backend`, it instead starts an installed program (`local`) or connects to external servers by URL (`address`,
`probe`). `group` defines the interface that the incident runner uses for all of them.
"""
