"""The workload client for `redis://`, which uses GET, SET and a Lua script for compare-and-set."""

import asyncio
import re

from cluster.net.loopback import Connection, InvalidResponse
from cluster.server_file.addresses import LOOPBACK
from cluster.user_systems.servers.kv_client import RESPONSE_BYTES_MAX, KvClient, Redirected, RequestFailed

_COMPARE_AND_SET = (
    b"if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
)
# The error codes of a server that cannot serve the request at the moment. The request has not been executed.
_UNAVAILABLE = re.compile(r"(READONLY|LOADING|MASTERDOWN|NOREPLICAS|BUSY|CLUSTERDOWN|TRYAGAIN)\b")
# Redis also returns these instead of executing a command, but faults do not cause them. A failed script is not rolled
# back, so they are definite for `_COMPARE_AND_SET` only because its one write is its last command.
_REJECTED = re.compile(
    r"(OOM|MISCONF|NOAUTH|NOPERM|WRONGPASS|DENIED|WRONGTYPE|CROSSSLOT"  # allow(prose): Redis's error text
    r"|ERR (unknown command|max number of clients|ACL failure in script|The user executing the script))\b"
)
# Redis 6 reports an error inside a script as "ERR Error running script …: -READONLY …".
_SCRIPT_PREFIX = re.compile(r"^ERR Error running script .*? -(?=[A-Z])")  # allow(prose): Redis's error text
_REDIRECTION = re.compile(r"(MOVED|ASK) [0-9]+ (\S*):([0-9]{1,5})")


class RedisClient(KvClient):
    async def _authenticate(self, connection: Connection) -> None:
        credentials = filter(None, (self._client.user, self._password))
        await _call(connection, b"AUTH", *(word.encode() for word in credentials))

    async def _allow_migrating_key(self, connection: Connection) -> None:
        await _call(connection, b"ASKING")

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
    except ValueError, asyncio.LimitOverrunError:
        raise InvalidResponse("the response is not a Redis string of at most 2 MiB") from None


async def _read_reply(reader: asyncio.StreamReader) -> bytes | None:
    line = await reader.readuntil(b"\r\n")
    kind = line[:1]
    text = line[1:-2]
    if kind in (b"+", b":"):
        return text
    if kind == b"-":
        raise _parse_error(text.decode(errors="replace"))
    if kind != b"$" or int(text) > RESPONSE_BYTES_MAX:
        raise ValueError("unexpected reply")
    return None if int(text) < 0 else (await reader.readexactly(int(text) + 2))[:-2]


def _parse_error(text: str) -> Redirected | RequestFailed:
    if found := _REDIRECTION.fullmatch(text):
        host = LOOPBACK if found[2] == "localhost" else found[2]
        return Redirected(text, (host, int(found[3])), is_temporary=found[1] == "ASK")
    cause = _SCRIPT_PREFIX.sub("", text)
    is_unavailable = bool(_UNAVAILABLE.match(cause))
    return RequestFailed(text, is_definite=is_unavailable or bool(_REJECTED.match(cause)), is_expected=is_unavailable)
