"""Runs the probes that check whether a server is ready and whether it is the leader.

Each run of a probe opens a new connection, or starts a new process.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
import socket
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import Final, NamedTuple

from cluster.external.maelstrom.message import quote
from cluster.net import http
from cluster.net.loopback import Connection
from cluster.processes.environment import server_environment
from cluster.server_file.model import Probe
from cluster.server_file.passwords import mask_passwords

RESPONSE_BYTES_MAX: Final = 8 * 1024
TIMEOUT_S: Final = 1.0
COMMAND_TIMEOUT_S: Final = 5.0
# A TCP response has no framing. It is complete once it matches the probe's patterns, or once no more data arrives for
# this long.
_QUIET_S = 0.05
_CAPTURED_CHARS_MAX = 100
_TERM = re.compile(r"[0-9]{1,18}")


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


async def check_ready(probe: Probe, env: Mapping[str, str] | None = None) -> None:
    """Raise `ProbeFailed` unless the server is ready. `env` has additional variables for a command."""
    status, text = await _request(probe, (probe.expect,) if probe.expect else (), env)
    if probe.expect and not re.search(probe.expect, text):
        raise ProbeFailed(f"the response does not match {probe.expect!r}", text)
    if not probe.expect and probe.is_http and not 200 <= status < 300:
        raise ProbeFailed(f"HTTP status {status}")


async def read_role(probe: Probe, env: Mapping[str, str] | None = None) -> RoleResult:
    """Return the server's role. Raise `ProbeFailed` if it does not respond."""
    status, text = await _request(probe, (probe.leader, probe.term, probe.shard), env)
    digits = _capture(probe.term, text)
    term = int(digits) if _TERM.fullmatch(digits) else 0
    return RoleResult(re.search(probe.leader, text) is not None, term, status, text, _capture(probe.shard, text))


def _capture(pattern: str, text: str) -> str:
    found = re.search(pattern, text) if pattern else None
    return (found[1] or "")[:_CAPTURED_CHARS_MAX] if found else ""


async def _request(probe: Probe, patterns: tuple[str, ...], env: Mapping[str, str] | None) -> tuple[int, str]:
    """Send the probe, and return the HTTP status (0 for other probes) and the start of the response.

    `patterns` are the regular expressions that end a TCP response. If there are none, a TCP probe reads nothing.
    """
    timeout_s = COMMAND_TIMEOUT_S if probe.command else TIMEOUT_S
    try:
        async with asyncio.timeout(timeout_s):
            if probe.command:
                return 0, await _run_command(probe.command, {**server_environment(), **(env or {})})
            payload = None if probe.payload is None else probe.payload.encode()
            if probe.is_http:
                response = await http.fetch(probe.port, probe.path, payload, RESPONSE_BYTES_MAX, probe.host)
                return response.status, response.body.decode(errors="replace")
            with closing(await Connection.open(probe.port, probe.host)) as connection:
                if payload:
                    connection.send(payload)
                return 0, await _read_tcp_response(connection.reader, patterns) if patterns else ""
    except TimeoutError:
        raise ProbeFailed(f"no response within {timeout_s:g} s") from None
    except socket.gaierror:
        raise ProbeFailed(f"cannot resolve {probe.host}") from None
    except OSError as error:
        raise ProbeFailed(os.strerror(error.errno).lower() if error.errno else str(error)) from None


async def _run_command(command: tuple[str, ...], env: dict[str, str]) -> str:
    process = await asyncio.create_subprocess_exec(
        *command,
        env=env,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        start_new_session=True,
    )
    assert process.stdout is not None
    output = b""
    try:
        while data := await process.stdout.read(RESPONSE_BYTES_MAX):
            output = (output + data)[:RESPONSE_BYTES_MAX]
        status = await process.wait()
    except asyncio.CancelledError:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
        raise
    text = output.decode(errors="replace")
    if status:
        raise ProbeFailed(f"{os.path.basename(command[0])} exited with status {status}", text.strip())
    return text


async def _read_tcp_response(reader: asyncio.StreamReader, patterns: tuple[str, ...]) -> str:
    data = await reader.read(RESPONSE_BYTES_MAX)
    if not data:
        raise ProbeFailed("connection closed without a response")
    with suppress(TimeoutError, ConnectionError):
        while len(data) < RESPONSE_BYTES_MAX and not reader.at_eof():
            if all(re.search(pattern, data.decode(errors="replace")) for pattern in patterns):
                break
            async with asyncio.timeout(_QUIET_S):
                data += await reader.read(RESPONSE_BYTES_MAX - len(data))
    return data.decode(errors="replace")
