"""Random transactions, including senseless ones. Each write stores an ID of its own, such as `id7`."""

import itertools

from tests.cluster.user_systems.decoding.conversations import SYNC, execute, parse, pg, resp

# With their weights.
_STATEMENTS = {
    "INSERT INTO t VALUES ('{id}')": 30,
    "WITH w AS (INSERT INTO t VALUES ('{id}')) SELECT 1": 2,
    "INSERT INTO t VALUES ('{id}'), ('{id}')": 1,  # fails at the commit
    "INSERT INTO missing VALUES ('{id}')": 1,
    "DO $$BEGIN INSERT INTO t SELECT '{id}';COMMIT;RAISE 'x';END$$": 0.3,
    "SELECT 1 / 0": 1,
    "SELECT )": 0.5,
    "SELECT 1": 1,
    "BEGIN": 5,
    "START TRANSACTION": 1,
    "SAVEPOINT {name}": 10,
    "RELEASE {name}": 3,
    "ROLLBACK TO {name}": 5,
    "rollback work to savepoint {name}": 3,
    "COMMIT": 2,
    "COMMIT WORK": 1,
    "END": 1,
    "COMMIT AND CHAIN": 2,
    "COMMIT AND NO CHAIN": 0.5,
    "ROLLBACK": 1,
    "ABORT": 0.5,
    "ROLLBACK AND CHAIN": 1,
    "PREPARE TRANSACTION 'p{number}'": 0.3,
}
_SAVEPOINTS = ("a", "A", '"a"', '"A"')  # only the last is another name
_COMMANDS = {
    "RPUSH list {id}": 20,
    "RPUSH text {id}": 3,  # fails when it runs
    "RPUSH {id}": 1,  # fails when it is queued
    "EVAL redis.call('rpush',KEYS[1],ARGV[1]) 1 list {id}": 2,
    "EVAL redis.call('rpush',KEYS[1],ARGV[1])error() 1 list {id}": 0.5,
    f"EVALSHA {'0' * 40} 1 list {{id}}": 1,
    "LRANGE list 0 3": 3,
    "LPOP missing 2": 2,
    "PING": 1,
    "MULTI": 8,
    "EXEC": 7,
    "DISCARD": 1,
    "WATCH list": 4,
    "UNWATCH": 1,
}


def _generate(weights, rng):
    for number in itertools.count():
        [template] = rng.choices(list(weights), list(weights.values()))
        yield template.format(id=f"id{number}", number=number, name=rng.choice(_SAVEPOINTS))


def _build_pipeline(statements):
    return b"".join(parse("", sql) + execute("") + pg("H") for sql in statements)


def build_postgres_batches(rng):
    """Return batches that each get one ReadyForQuery, and a last one that has no Sync."""
    statements = _generate(_STATEMENTS, rng)
    batches = []
    if rng.random() < 0.6:  # otherwise, few savepoints would exist when they are used
        batches.append(pg("Q", 'BEGIN; SAVEPOINT "A"; SAVEPOINT a'))
    for _ in range(rng.randint(1, 15)):
        batch = list(itertools.islice(statements, rng.choice((1, 1, 2, 4))))
        batches.append(rng.choice((pg("Q", "; ".join(batch)), _build_pipeline(batch) + SYNC)))
    return [*batches, _build_pipeline(itertools.islice(statements, rng.randint(0, 1)))]


def build_redis_commands(rng):
    commands = itertools.islice(_generate(_COMMANDS, rng), rng.randint(1, 30))
    return b"".join(resp(*command.split()) for command in commands)
