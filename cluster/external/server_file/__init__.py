"""Server files: TOML descriptions of real servers, such as etcd, that `faultline own` runs. See docs/servers.md.

Each `[server.NAME]` table defines a *group* of identical servers. A *probe* is a request that tests whether a server is
ready (a *readiness probe*) or whether it is the leader (a *role probe*).
"""
