"""Reads the depth of a queue from a preset's own port, which no proxy records. Both functions block.

Each read has its own short connection, since an open session would hold up a `DROP DATABASE` or a smart shutdown.
"""

import re
import socket
import struct
from contextlib import closing
from typing import BinaryIO

from scenarios.drill.servers.comparison.store_lister import Redis, Refused
from scenarios.drill.servers.own.queues import RedisKey, TableRows

_TIMEOUT_S = 1.0
_LENGTH_COMMANDS = {b"list": "LLEN", b"zset": "ZCARD"}
_PROTOCOL_VERSION = 3 << 16
_SESSION_SETTINGS = {
    "user": "postgres",
    "application_name": "monitoring",
    "default_transaction_read_only": "on",
    "lock_timeout": "1ms",  # a waiting session would appear in the outage's chain of locks
    "statement_timeout": "500ms",
    "jit": "off",
    # The session stays out of the server's log, whatever the trainee has set.
    "log_min_messages": "panic",
    "log_statement": "none",
    "log_min_duration_statement": "-1",
    "log_duration": "off",
    "log_connections": "off",
    "log_disconnections": "off",
}


class LoginRejected(Exception):
    """PostgreSQL has rejected the session, and has logged that."""


def read_redis_depth(port: int, source: RedisKey) -> int | None:
    """Return None if the depth is unknown."""
    try:
        with closing(Redis(str(port), timeout_s=_TIMEOUT_S, logs_in=False)) as redis:
            depths = []
            # A client selects its database before the baseline begins, so the key is looked up in each.
            for database in re.findall(rb"(?m)^db(\d+):", redis.call("INFO", "keyspace")):
                _, kind = redis.call_all([("SELECT", database), ("TYPE", source.key)])
                if kind != b"none":
                    depths.append(_read_key(redis, source, kind))
    except OSError, Refused:
        return None
    if not depths:
        return 0  # Redis deletes a list with its last element
    return depths[0] if len(depths) == 1 else None


def _read_key(redis: Redis, source: RedisKey, kind: bytes) -> int | None:
    if kind in _LENGTH_COMMANDS:
        return int(redis.call(_LENGTH_COMMANDS[kind], source.key))
    groups, length = redis.call_all([("XINFO", "GROUPS", source.key), ("XLEN", source.key)])
    for group in groups:
        fields = dict(zip(group[::2], group[1::2], strict=True))
        if fields[b"name"] == source.group.encode() and fields.get(b"lag") is not None:
            return min(int(fields[b"lag"]), int(length))  # the lag of Redis 7 includes the entries that were trimmed
    return None


def read_postgres_depth(port: int, database: str, source: TableRows) -> int | None:
    """Return None if the depth is unknown, as while the table is locked. Raise `LoginRejected`."""
    settings = _SESSION_SETTINGS | {"database": database}
    startup = "".join(f"{name}\0{value}\0" for name, value in settings.items()) + "\0"
    query = f"SELECT count(*) FROM {source.table} WHERE {source.condition}\0"  # noqa: S608 (`queues` vets both)
    try:
        with socket.create_connection(("127.0.0.1", port), _TIMEOUT_S) as server, server.makefile("rb") as replies:
            server.sendall(_frame(b"", struct.pack("!I", _PROTOCOL_VERSION) + startup.encode()))
            while (message := _read_message(replies))[0] != b"Z":  # ReadyForQuery
                kind, body = message
                if kind == b"E" or (kind == b"R" and any(body)):  # an error, or a request for a password
                    raise LoginRejected
            server.sendall(_frame(b"Q", query.encode()) + _frame(b"X", b""))
            while (message := _read_message(replies))[0] not in b"DE":  # DataRow or ErrorResponse
                pass
    except OSError:
        return None
    kind, body = message
    return int(body[6:]) if kind == b"D" else None  # the value follows the count of columns and its own length


def _frame(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!I", 4 + len(body)) + body


def _read_message(replies: BinaryIO) -> tuple[bytes, bytes]:
    kind, length = struct.unpack("!cI", _read_exactly(replies, 5))
    return kind, _read_exactly(replies, length - 4)


def _read_exactly(replies: BinaryIO, size: int) -> bytes:
    data = replies.read(size)
    if len(data) < size:
        raise ConnectionResetError
    return data
