"""Server files: TOML descriptions of real servers, such as etcd, that `faultline own` runs.

Each `[server.NAME]` table defines a *group* of identical servers. A *probe* is a request that tests whether a server is
ready (a *readiness probe*), whether it is the leader (a *role probe*), or which peers it suspects (a *members probe*).

A `[setup.NAME]` table defines a *setup step*: a command that runs once, and is not a fault target. An *attached* server
is one that was already running: it has an `address` instead of a `command`.

docs/reference/server-files.md describes the keys.
"""
