"""The workload client for `redis://`, which uses GET, SET and a Lua script for compare-and-set."""

from __future__ import annotations

import asyncio
import re

from cluster.external.maelstrom.message import quote
from cluster.external.servers.kv_client import RESPONSE_BYTES_MAX, KvClient, Redirected, RequestFailed
from cluster.net.loopback import Connection, InvalidResponse

_COMPARE_AND_SET = (
    b"if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
)
# The error codes of a server that cannot serve the request at the moment. The request has not been executed.
_UNAVAILABLE = frozenset(
    (b"READONLY", b"LOADING", b"MASTERDOWN", b"NOREPLICAS", b"BUSY", b"CLUSTERDOWN", b"TRYAGAIN", b"ASK")
)
_MOVED = re.compile(rb"MOVED [0-9]+ \S*:([0-9]{1,5})")


class RedisClient(KvClient):
    async def _authenticate(self, connection: Connection) -> None:
        credentials = filter(None, (self._client.user, self._password))
        await _call(connection, b"AUTH", *(word.encode() for word in credentials))

    async def _read(self, connection: Connection, key: bytes) -> bytes | None:
        return await _call(connection, b"GET", key)

    async def _write(self, connection: Connection, key: bytes, value: bytes) -> None:
        await _call(connection, b"SET", key, value)

    async def _compare_and_set(self, connection: Connection, key: bytes, expected: bytes, value: bytes) -> bool:
        return await _call(connection, b"EVAL", _COMPARE_AND_SET, b"1", key, expected, value) == b"1"


async def _call(connection: Connection, *words: bytes) -> bytes | None:
    """Run a command, and return its string or integer reply as text, or None for a null reply."""
    connection.send(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words))
    try:
        return await _read_reply(connection.reader)
    except asyncio.IncompleteReadError:
        raise ConnectionResetError("connection closed by the server") from None
    except (ValueError, asyncio.LimitOverrunError):
        raise InvalidResponse("the response is not a Redis string of at most 2 MiB") from None


async def _read_reply(reader: asyncio.StreamReader) -> bytes | None:
    line = await reader.readuntil(b"\r\n")
    kind = line[:1]
    text = line[1:-2]
    if kind in (b"+", b":"):
        return text
    if kind == b"-":
        if moved := _MOVED.fullmatch(text):
            raise Redirected(int(moved[1]))
        # Redis 6 reports an error inside a script as "ERR Error running script …: -READONLY …".
        is_unavailable = text.partition(b" ")[0] in _UNAVAILABLE or b" -READONLY " in text
        raise RequestFailed(quote(text), is_definite=is_unavailable, is_expected=is_unavailable)
    if kind != b"$" or int(text) > RESPONSE_BYTES_MAX:
        raise ValueError("unexpected reply")
    return None if int(text) < 0 else (await reader.readexactly(int(text) + 2))[:-2]
