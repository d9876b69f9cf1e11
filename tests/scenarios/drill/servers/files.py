"""A small drill on a single Redis server, which starts quickly."""

SERVERS = r"""
[server.cache]
ports = ["client"]
command = ["redis-server", "{data}/redis.conf"]
file."redis.conf" = "port {client}\nbind 127.0.0.1\ndir {data}\nappendonly yes\n"
ready = { tcp = "127.0.0.1:{client}", send = "PING\r\n", expect = "PONG" }
client = "redis://127.0.0.1:{client}"
"""
UNBLOCK = "redis-cli config set min-replicas-to-write 0"
CAUSES = f"""
vary.count = ["1", "2", "3"]
shell.command.redis-cli = 'PATH=$SYSTEM_PATH exec redis-cli -p {{cache.client}} "$@"'

[cause.no_replicas]
diagnosis = "The primary requires {{count}} replicas"
inject = "redis-cli config set min-replicas-to-write {{count}}; redis-cli config rewrite"
hide = "CONFIG REWRITE"
check = "! grep 'min-replicas-to-write [1-9]' data/cache/redis.conf"
repair = ["{UNBLOCK}", "redis-cli config rewrite"]
diagnostics = [{{command = "redis-cli config get 'min-*'", notice = "It is {{count}}.", expect = "^{{count}}$"}}]
detail = ["cache"]
"""
# With seed 1, the trigger is the second change in 0.8.0, and the first of its batch in later versions.
CHANGED_CAUSES = f"""
other_changes = ["config rollout: rotate the keys", "new wording on receipts"]
other_diagnoses = ["The disk is full"]
releases = [{{ version = "1.0", notes = "first release" }}]
shell.command.redis-cli = 'PATH=$SYSTEM_PATH exec redis-cli -p {{cache.client}} "$@"'

[cause.no_replica]
diagnosis = "The primary requires a replica"
inject = "redis-cli config set min-replicas-to-write 1"
change = "config rollout: require a replica"
check = "redis-cli config get min-replicas-to-write | grep -x 0"
repair = ["{UNBLOCK}"]
"""


def write_drill(folder, causes=CAUSES, servers=SERVERS):
    (folder / "shop.causes.toml").write_text(causes)
    (folder / "shop.toml").write_text(servers)
    return str(folder / "shop.toml")
