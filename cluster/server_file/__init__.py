"""Server files: TOML descriptions of real servers, such as etcd, that `faultline own` runs.

Each `[server.NAME]` table defines a *group* of identical servers. A *probe* is a request that tests whether a server is
ready (a *readiness probe*), whether it is the leader (a *role probe*), or which peers it suspects (a *members probe*).

A `[setup.NAME]` table defines a *setup step*: a command that runs once, and is not a fault target. An *attached* server
is one that was already running: it has an `address` instead of a `command`.

docs/reference/server-files.md describes the keys. To add one to a server's table, follow `on_exit`:

1. Declare it, with a default, in `tables.ServerTable` and in `model.Server`.
2. Validate and copy it in `server_keys.parse_server`. If it takes placeholders, expand them in `placeholders`.
3. Apply it both in real time (`cluster.user_systems.live.exits`) and in simulation
   (`cluster.user_systems.sim.servers.fleet`), through shared code such as `cluster.user_systems.application.exits`.
   Test both.
4. Add its row to the manual's table of keys, which `tests/cluster/server_file/test_config.py` checks.
"""
