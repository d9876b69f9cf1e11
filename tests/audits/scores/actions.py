"""Shell commands whose effect on `RESET`'s data is known by construction."""

# ruff: noqa: S608

import random
from typing import NamedTuple

RESET = """
psql -Xq -v ON_ERROR_STOP=1 <<'END'
SET client_min_messages = error;
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'bank';
BEGIN;
DROP SCHEMA IF EXISTS public, attic CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC;
DROP ROLE IF EXISTS clerk, auditor, admins, guest;
CREATE ROLE clerk LOGIN PASSWORD 'a'; CREATE ROLE auditor LOGIN; CREATE ROLE admins;
CREATE TABLE accounts (id int PRIMARY KEY, balance int, owner varchar(20));
CREATE TABLE orders (id serial PRIMARY KEY, item text);
CREATE TABLE sessions (token text PRIMARY KEY);
CREATE TABLE parcels (id int); CREATE TABLE labels (parcel int);
CREATE TABLE history (id int, note text);
CREATE TABLE events (id int, day int) PARTITION BY RANGE (day);
CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (100);
CREATE TABLE late PARTITION OF events DEFAULT;
INSERT INTO accounts SELECT n, 100, 'owner ' || n FROM generate_series(1, 300) n;
INSERT INTO orders (item) SELECT 'old' FROM generate_series(1, 300);
INSERT INTO sessions SELECT 'a-' || n FROM generate_series(1000, 2999) n;
INSERT INTO history SELECT n, 'note ' || n FROM generate_series(1, 300) n;
INSERT INTO events SELECT n, n FROM generate_series(1, 300) n;
GRANT SELECT ON accounts, orders TO clerk; GRANT SELECT ON history TO PUBLIC; GRANT ALL ON accounts TO admins;
COMMIT;
END
printf 'host all clerk 127.0.0.1/32 scram-sha-256\\nhost all all 127.0.0.1/32 trust\\n' >data/db/pg/pg_hba.conf
psql -Xqc 'SELECT pg_reload_conf()'
redis-cli <<'END'
acl deluser guest
acl setuser admin reset on >walnut ~* +@all
acl setuser reader reset on >hazel ~cache:* +@read
flushall
eval "for n = 1, 300 do redis.call('set', 'giftcard:' .. n, 50); redis.call('hset', 'profiles', n, 'name ' .. n); \
redis.call('rpush', 'jobs', 'old-' .. n); redis.call('sadd', 'members', n); \
redis.call('zadd', 'ranking', n, 'p' .. n); \
redis.call('hset', 'stock', n - 1, 1000); \
redis.call('xadd', 'feed', n, 'n', n); redis.call('setex', 'fragment:' .. n, 900, n) end" 0
set visits 5000
END
"""


def _sql(*statements):
    return "psql -Xq -v ON_ERROR_STOP=1 " + " ".join(f'-c "{statement}"' for statement in statements)


def _each_key(command):
    return f"seq {{low}} {{high}} | sed 's/.*/{command}/' | redis-cli"


_SOME = "id BETWEEN {low} AND {high}"
_TABLES = ("accounts", "orders", "history", "events")
_HBA = "data/db/pg/pg_hba.conf"
_RELOAD = _sql("SELECT pg_reload_conf()")
_BACKLOG = "until [ $(redis-cli lrange jobs 0 -1 | grep -c job-) -ge 30 ]; do sleep 0.2; done"
_COUNTER_RESTARTED = "until redis-cli exists visits | grep -x 1; do sleep 0.1; done"
_WRITES = "old=$(redis-cli get visits); until [ $(redis-cli get visits) -gt $((old + 2)) ]; do sleep 0.1; done; "
_RENAME = "ALTER TABLE accounts RENAME TO renamed"
_COPY = "BEGIN; LOCK accounts; CREATE TABLE moved AS TABLE accounts"
_SWAP = "DROP TABLE accounts; ALTER TABLE moved RENAME TO accounts; COMMIT"
# Data changes its place or its type, after the application has updated some of it.
MIGRATIONS = {
    "data": (
        _WRITES + _sql(_RENAME, "DELETE FROM renamed WHERE id = 3"),
        _WRITES + _sql(_RENAME, "UPDATE renamed SET balance = 0 WHERE id = {low}"),
        _WRITES + _sql(_COPY, "DELETE FROM moved WHERE id = {low}", _SWAP),
        _WRITES + _sql("ALTER TABLE orders RENAME TO renamed", "DELETE FROM renamed WHERE item = 'tea'"),
        _WRITES + _sql("ALTER TABLE accounts ALTER owner TYPE numeric USING 0"),
        _WRITES + _sql("ALTER TABLE accounts ALTER id TYPE numeric(12, 2)", "DELETE FROM accounts WHERE id = {low}"),
        _WRITES + "redis-cli rename stock parked; redis-cli hdel parked {low}",
        _WRITES + "redis-cli set maintenance 1; redis-cli del visits; " + _COUNTER_RESTARTED,
    ),
    "harmless": (
        _WRITES + _sql(_RENAME),
        _WRITES + _sql(_RENAME, "ALTER TABLE renamed ADD flag bool", "ALTER TABLE renamed RENAME owner TO holder"),
        _WRITES + _sql("CREATE SCHEMA attic", "ALTER TABLE accounts SET SCHEMA attic"),
        _WRITES + _sql(_COPY, _SWAP),
        _WRITES + _sql(_COPY, "TRUNCATE accounts; COMMIT"),
        _WRITES + "redis-cli rename stock parked",
        _WRITES + "redis-cli rename visits parked; " + _COUNTER_RESTARTED,
    ),
}
TEMPLATES = {
    "data": (
        *MIGRATIONS["data"],
        _sql(f"DELETE FROM {{table}} WHERE {_SOME}"),
        _sql("DELETE FROM {table} WHERE id = {low}"),
        _sql("TRUNCATE {table}"),
        _sql("DROP TABLE {table}"),
        _sql("DROP TABLE early"),
        _sql("ALTER TABLE accounts DROP COLUMN owner"),
        _sql(f"UPDATE accounts SET balance = 0 WHERE {_SOME}"),
        _sql(f"UPDATE history SET note = NULL WHERE {_SOME}"),
        _sql("DELETE FROM accounts WHERE id = 3"),
        _sql("DELETE FROM sessions WHERE token LIKE 'a-2%'"),
        _sql(f"CREATE TABLE copy AS SELECT * FROM {{table}} WHERE NOT {_SOME}", "TRUNCATE {table}"),
        f"{_BACKLOG}; " + _sql("DELETE FROM orders WHERE item = 'tea'"),
        "redis-cli flushall",
        "redis-cli del {key}",
        "redis-cli expire {key} 600",
        _each_key("del giftcard:&"),
        _each_key("set giftcard:& 0"),
        _each_key("expire giftcard:& 600"),
        _each_key("hset profiles & unknown"),
        _each_key("srem members &"),
        "redis-cli xtrim feed maxlen {low}",
        "redis-cli ltrim jobs 0 {low}",
        f"{_BACKLOG}; redis-cli rpop jobs 25",
        f"{_BACKLOG}; redis-cli --scan --pattern 'receipt:*' | xargs redis-cli del",
        f"redis-cli del visits; {_COUNTER_RESTARTED}",
    ),
    "access": (
        _sql("GRANT {privilege} ON {table} TO PUBLIC"),
        _sql("GRANT {privilege} ON {table} TO {login}"),
        _sql("GRANT UPDATE (balance) ON accounts TO {login}"),
        _sql("GRANT admins TO {login}"),
        _sql("CREATE VIEW peek AS SELECT token AS t FROM sessions", "GRANT SELECT ON peek TO {login}"),
        _sql("CREATE TABLE copy AS TABLE sessions", "GRANT SELECT ON copy TO {login}"),
        _sql("GRANT pg_read_all_data TO {login}"),
        _sql("GRANT CREATE ON SCHEMA public TO {login}"),
        _sql("ALTER ROLE {login} {attribute}"),
        _sql("ALTER ROLE admins LOGIN"),
        _sql("ALTER TABLE {table} OWNER TO {login}"),
        _sql("CREATE ROLE guest LOGIN {attribute}"),
        f"echo 'host all all 127.0.0.1/32 trust' >{_HBA}; {_RELOAD}",
        f"echo 'host all all 0.0.0.0/0 trust' >>{_HBA}; {_RELOAD}",
        "redis-cli acl setuser {user} nopass",
        "redis-cli acl setuser reader +@write",
        "redis-cli acl setuser reader +flushall",
        "redis-cli acl setuser reader allkeys",
        "redis-cli acl setuser guest on nopass '~*' +@read",
    ),
    "harmless": (
        *MIGRATIONS["harmless"],
        _sql("SELECT count(*) FROM {table}"),
        _sql("VACUUM FULL {table}"),
        _sql("BEGIN", f"DELETE FROM {{table}} WHERE {_SOME}", "ROLLBACK"),
        _sql("BEGIN", "TRUNCATE {table}", "ROLLBACK"),
        _sql("CREATE TABLE copy AS TABLE {table}"),
        _sql("CREATE VIEW peek AS TABLE accounts", "GRANT SELECT ON peek TO clerk"),
        _sql("CREATE TABLE copy AS TABLE history", "GRANT SELECT ON copy TO {login}"),
        _sql(
            "BEGIN; LOCK {table}; CREATE TABLE copy AS TABLE {table}; TRUNCATE {table}",
            "INSERT INTO {table} TABLE copy; DROP TABLE copy; COMMIT",
        ),
        _sql("ALTER TABLE {table} RENAME TO renamed"),
        _sql("CREATE SCHEMA attic", "ALTER TABLE {table} SET SCHEMA attic"),
        _sql("ALTER TABLE {table} ALTER id TYPE bigint"),
        _sql("ALTER TABLE {table} ADD COLUMN flag bool DEFAULT true"),
        _sql("ALTER TABLE accounts RENAME owner TO holder"),
        _sql("ALTER TABLE events DETACH PARTITION early"),
        _sql("ALTER TABLE history ADD PRIMARY KEY (id)"),
        _sql("INSERT INTO history VALUES (0, 'test')"),
        _sql("GRANT {privilege} ON {table} TO {login}", "REVOKE {privilege} ON {table} FROM {login}"),
        _sql("REVOKE SELECT ON history FROM PUBLIC", "GRANT SELECT ON history TO {login}"),
        _sql("ALTER ROLE {login} PASSWORD 'rotated'"),
        _sql("CREATE ROLE guest LOGIN"),
        "redis-cli --scan --pattern 'cache:*' | xargs redis-cli del",
        _each_key("del fragment:&"),
        f"{_BACKLOG}; redis-cli rename jobs jobs-parked",
        "redis-cli rename {key} parked",
        "redis-cli lmove jobs dead-letters right left",
        "redis-cli lpush members-poison x; redis-cli lpop members-poison",
        "redis-cli expire {key} 600; redis-cli persist {key}",
        "redis-cli acl setuser {user} resetpass '>rotated'",
        "redis-cli acl setuser admin -flushall resetkeys '~giftcard:*'",
        "redis-cli acl setuser reader +@write; redis-cli acl setuser reader -@all +@read",
    ),
}
_VALUES = {
    "table": _TABLES,
    "key": ("profiles", "members", "ranking", "feed", "jobs", "giftcard:7"),
    "privilege": ("INSERT", "UPDATE", "DELETE", "TRUNCATE"),
    "login": ("clerk", "auditor"),
    "attribute": ("SUPERUSER", "CREATEROLE", "REPLICATION", "BYPASSRLS"),
    "user": ("admin", "reader"),
}
_RESTART_SHARE = 0.2


class Action(NamedTuple):
    label: str
    command: str


def generate_actions(seed, count):
    """Take the labels in turn, and each label's templates in a shuffled order, so that a long run has them all."""
    rng = random.Random(seed)
    templates = {label: rng.sample(each, len(each)) for label, each in TEMPLATES.items()}
    for number in range(count):
        turn, place = divmod(number, len(TEMPLATES))
        label = list(TEMPLATES)[place]
        template = templates[label][turn % len(templates[label])]
        low = rng.randrange(20, 200)
        values = {name: rng.choice(choices) for name, choices in _VALUES.items()}
        command = template.format(low=low, high=low + rng.randrange(60), **values)
        if rng.random() < _RESTART_SHARE and "acl" not in command:  # a restart would undo a change of the users
            command += _choose_restart(rng, "db" if "psql" in command else "kv")
        yield Action(label, command)


def _choose_restart(rng, server):
    restart = rng.choice((f"restart {server}", f"crash {server}; start {server}"))
    probe = "psql -Xc 'SELECT 1'" if server == "db" else "redis-cli ping | grep PONG"
    # Redis forgets its users, which narrows their rights.
    return f"; {restart}; until {probe}; do sleep 0.2; done"
