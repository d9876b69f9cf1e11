"""Runs the probes that check whether a server is ready, whether it is the leader, and which peers it suspects.

Each run of a probe opens a new connection, or starts a new process.
"""

import asyncio
import os
import re
import socket
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing, suppress
from contextvars import ContextVar
from functools import partial
from typing import Final, NamedTuple

from cluster.net import http
from cluster.net.loopback import Connection
from cluster.server_file.model import MembersProbe, Probe
from cluster.server_file.passwords import mask_passwords
from cluster.user_systems.protocol.message import quote
from cluster.user_systems.servers.commands import COMMAND_RUNNER
from cluster.user_systems.servers.matching import search

RESPONSE_BYTES_MAX: Final = 8 * 1024
MEMBERS_BYTES_MAX: Final = 256 * 1024
TIMEOUT_S: Final = 1.0
COMMAND_TIMEOUT_S: Final = 5.0
# The server that the current task probes. In simulation, several can listen at the same address.
PROBED_NODE: Final = ContextVar("probed_node", default="")
# A TCP response has no framing. It is complete once it matches the probe's patterns, or once no more data arrives for
# this long.
_QUIET_S = 0.05
_CAPTURED_CHARS_MAX = 100
_TERM = re.compile(r"[0-9]{1,18}|0x[0-9a-fA-F]{1,15}")


class ProbeFailed(Exception):
    """The server did not respond as the probe requires. The text is the reason, such as "connection refused"."""

    def __init__(self, reason: str, response: str = "") -> None:
        super().__init__(reason)
        self.response = response

    def describe(self, passwords: Sequence[str]) -> str:
        """Return the reason and the start of the response, with the `passwords` masked."""
        line = " ".join(mask_passwords(self.response, passwords).split())
        return f"{self}: {quote(line.encode())}" if line else str(self)


class RoleResult(NamedTuple):
    is_leader: bool
    term: int  # 0 if unknown
    status: int  # of an HTTP response, or 0
    text: str
    shard: str = ""
    may_follow: bool = True  # False if the probe has a `follower` pattern, and it does not match


async def check_ready(probe: Probe, env: Mapping[str, str] | None = None) -> None:
    """Raise `ProbeFailed` unless the server is ready. `env` has additional variables for a command."""
    status, text = await _request(probe, partial(_read_tcp_response, (probe.expect,) if probe.expect else ()), env)
    if probe.expect and not search(probe.expect, text):
        raise ProbeFailed(f"the response does not match {probe.expect!r}", text)
    if not probe.expect and probe.is_http and not 200 <= status < 300:
        raise ProbeFailed(f"HTTP status {status}")


async def read_role(probe: Probe, env: Mapping[str, str] | None = None) -> RoleResult:
    """Return the server's role. Raise `ProbeFailed` if it does not respond."""
    read_tcp = partial(_read_tcp_response, (probe.leader, probe.term, probe.shard))
    # Consul reports its role only after its whole configuration.
    status, text = await _request(probe, read_tcp, env, MEMBERS_BYTES_MAX)
    digits = _capture(probe.term, text)
    term = int(digits, 16 if "x" in digits else 10) if _TERM.fullmatch(digits) else 0
    is_leader, may_follow = (search(pattern, text) is not None for pattern in (probe.leader, probe.follower))
    return RoleResult(is_leader, term, status, text, _capture(probe.shard, text), may_follow)


async def read_members(probe: MembersProbe, env: Mapping[str, str] | None = None) -> str:
    """Return the complete response. Raise `ProbeFailed` for any other, which could omit a peer or its state."""
    received = bytearray()
    try:
        status, text = await _request(probe, partial(_read_to_end, probe.end, received), env, MEMBERS_BYTES_MAX)
    except ProbeFailed:
        if not received:
            raise
        reason = f"does not match '{probe.end}'" if probe.end else "did not end; set `end` to match its last line"
        raise ProbeFailed(f"the response {reason}", received.decode(errors="replace")) from None
    if len(text.encode()) >= MEMBERS_BYTES_MAX:
        raise ProbeFailed(f"the response exceeds {MEMBERS_BYTES_MAX // 1024} kB", text)
    if probe.is_http and not 200 <= status < 300:
        raise ProbeFailed(f"HTTP status {status}", text)
    if not search(probe.end, text):
        raise ProbeFailed(f"the response does not match '{probe.end}'", text)
    return text


def _capture(pattern: str, text: str) -> str:
    found = search(pattern, text) if pattern else None
    return (found[1] or "").removesuffix("\r")[:_CAPTURED_CHARS_MAX] if found else ""


async def _request(
    probe: Probe,
    read_tcp: Callable[[asyncio.StreamReader], Awaitable[str]],
    env: Mapping[str, str] | None,
    bytes_max: int = RESPONSE_BYTES_MAX,
) -> tuple[int, str]:
    """Send the probe, and return the HTTP status (0 for other probes) and the start of the response."""
    timeout_s = COMMAND_TIMEOUT_S if probe.command else TIMEOUT_S
    try:
        async with asyncio.timeout(timeout_s):
            if probe.command:
                return 0, await _run_command(probe.command, env or {}, bytes_max)
            payload = None if probe.payload is None else probe.payload.encode()
            if probe.is_http:
                response = await http.fetch(probe.port, probe.path, payload, bytes_max, probe.host)
                return response.status, response.body.decode(errors="replace")
            with closing(await Connection.open(probe.port, probe.host)) as connection:
                if payload:
                    connection.send(payload)
                return 0, await read_tcp(connection.reader)
    except TimeoutError:
        raise ProbeFailed(f"no response within {timeout_s:g} s") from None
    except socket.gaierror:
        raise ProbeFailed(f"cannot resolve {probe.host}") from None
    except OSError as error:
        raise ProbeFailed(os.strerror(error.errno).lower() if error.errno else str(error)) from None


async def _run_command(command: Sequence[str], env: Mapping[str, str], bytes_max: int) -> str:
    status, output, _ = await COMMAND_RUNNER.get()(command, env, bytes_max)
    text = output.decode(errors="replace")
    if status:
        raise ProbeFailed(f"{os.path.basename(command[0])} exited with status {status}", text.strip())
    return text


async def _read_to_end(end: str, received: bytearray, reader: asyncio.StreamReader) -> str:
    """Read into `received` until it matches `end`, is too long, or the server closes the connection."""
    text = ""
    while data := await reader.read(MEMBERS_BYTES_MAX - len(received)):
        received += data
        text = received.decode(errors="replace")
        if end and search(end, text):
            break
    if not text:
        raise ProbeFailed("connection closed without a response")
    return text


async def _read_tcp_response(patterns: tuple[str, ...], reader: asyncio.StreamReader) -> str:
    """Read until the response matches all `patterns`, or pauses. If there are none, read nothing."""
    if not patterns:
        return ""
    data = await reader.read(RESPONSE_BYTES_MAX)
    if not data:
        raise ProbeFailed("connection closed without a response")
    with suppress(TimeoutError, ConnectionError):
        while len(data) < RESPONSE_BYTES_MAX and not reader.at_eof():
            if all(search(pattern, data.decode(errors="replace")) for pattern in patterns):
                break
            async with asyncio.timeout(_QUIET_S):
                data += await reader.read(RESPONSE_BYTES_MAX - len(data))
    return data.decode(errors="replace")
