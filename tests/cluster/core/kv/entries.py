"""Helpers for store tests: apply commands, and generate a seeded random mix of all command types."""

import random
from collections.abc import Iterator

from cluster.core.kv.ops import (
    Cas,
    Command,
    Compact,
    Compare,
    Delete,
    DeleteRange,
    Grant,
    InSession,
    KeepAlive,
    OpenSession,
    Put,
    Range,
    Reply,
    Revoke,
    Stamped,
    Txn,
    encode_command,
)
from cluster.core.kv.store import Store
from cluster.core.types import SECOND


def apply(store: Store, *commands: Command) -> list[Reply]:
    """Apply `commands` as the store's next entries, and return the replies."""
    return [store.apply(store.applied + 1, 1, 1, encode_command(command)) for command in commands]


def done(store: Store, *commands: Command) -> list[Reply]:
    """Apply `commands`, all of which must succeed."""
    replies = apply(store, *commands)
    assert all(reply.outcome == "ok" for reply in replies), replies
    return replies


def applied(*commands: Command) -> Store:
    store = Store()
    apply(store, *commands)
    return store


def mixture(seed: int, count: int) -> Iterator[bytes]:
    """Generate `count` entries that cover every command, including failing and malformed ones."""
    rng = random.Random(seed)
    time_us = 0
    opened: list[int] = []  # indexes of entries that opened a lease or a session
    for index in range(1, count + 1):
        time_us += rng.randrange(SECOND)
        key, value = f"k{rng.randrange(20)}", str(index)
        lease = rng.choice(opened[-8:]) if opened and rng.random() < 0.5 else 0
        command: Command
        match rng.randrange(12):
            case 0 | 1 | 2:
                command = Put(key, value, lease)
            case 3:
                command = Delete(key)
            case 4:
                command = DeleteRange(key, key + "~")
            case 5:
                command = Cas(key, rng.choice([None, str(index - 1)]), value)
            case 6:
                branch = (Put(key, value), Delete("a"), Range("", None, 5, max(0, index - 5)))
                command = Txn((Compare(key, "version", ">", rng.randrange(3)),), branch, (Put("a", value, lease),))
            case 7 if rng.random() < 0.2:
                command = Compact(rng.randrange(index))
            case 8:
                command = Stamped(time_us, Grant(rng.randrange(1, 200) * SECOND))
                opened.append(index)
            case 9:
                command = Stamped(time_us, rng.choice([KeepAlive, Revoke])(lease))
            case 10:
                command = Stamped(time_us, OpenSession())
                opened.append(index)
            case _:
                command = Stamped(time_us, InSession(lease, rng.randrange(5, 8), 5, Put(key, value)))
        yield encode_command(command) if rng.random() < 0.97 else b"\xc1" + value.encode()
