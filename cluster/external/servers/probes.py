"""Runs the probes that check whether a server is ready and whether it is the leader.

Each run of a probe opens a new connection to the loopback interface.
"""

from __future__ import annotations

import asyncio
import os
import re
from contextlib import closing, suppress
from typing import Final, NamedTuple

from cluster.external.maelstrom.message import quote
from cluster.external.server_file.model import Probe
from cluster.net import http
from cluster.net.loopback import Connection

RESPONSE_BYTES_MAX: Final = 8 * 1024
TIMEOUT_S: Final = 1.0
# A TCP response has no framing. It is complete once it matches the probe's patterns, or once no more data arrives for
# this long.
_QUIET_S = 0.05
_TERM = re.compile(r"[0-9]{1,18}")


class ProbeFailed(Exception):
    """The server did not respond as the probe requires. The text is the reason, such as "connection refused"."""


class RoleResult(NamedTuple):
    is_leader: bool
    term: int  # 0 if unknown
    status: int  # of an HTTP response, or 0
    text: str


async def check_ready(probe: Probe) -> None:
    """Raise `ProbeFailed` unless the server is ready."""
    status, text = await _request(probe, (probe.expect,) if probe.expect else ())
    if probe.expect and not re.search(probe.expect, text):
        raise ProbeFailed(f"the response does not match {probe.expect!r}: {quote(text.encode())}")
    if not probe.expect and probe.is_http and not 200 <= status < 300:
        raise ProbeFailed(f"HTTP status {status}")


async def read_role(probe: Probe) -> RoleResult:
    """Return the server's role. Raise `ProbeFailed` if it does not respond."""
    status, text = await _request(probe, (probe.leader, probe.term))
    found = re.search(probe.term, text) if probe.term else None
    digits = (found[1] if found else None) or ""
    term = int(digits) if _TERM.fullmatch(digits) else 0
    return RoleResult(re.search(probe.leader, text) is not None, term, status, text)


async def _request(probe: Probe, patterns: tuple[str, ...]) -> tuple[int, str]:
    """Send the probe, and return the HTTP status (0 for a TCP probe) and the start of the response.

    `patterns` are the regular expressions that end a TCP response. If there are none, a TCP probe reads nothing.
    """
    try:
        async with asyncio.timeout(TIMEOUT_S):
            payload = None if probe.payload is None else probe.payload.encode()
            if probe.is_http:
                response = await http.fetch(probe.port, probe.path, payload, RESPONSE_BYTES_MAX)
                return response.status, response.body.decode(errors="replace")
            with closing(await Connection.open(probe.port)) as connection:
                if payload:
                    connection.send(payload)
                return 0, await _read_tcp_response(connection.reader, patterns) if patterns else ""
    except TimeoutError:
        raise ProbeFailed(f"no response within {TIMEOUT_S:g} s") from None
    except OSError as error:
        raise ProbeFailed(os.strerror(error.errno).lower() if error.errno else str(error)) from None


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
