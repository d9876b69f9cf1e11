"""Readiness and role probes against mock servers, and the detection of non-loopback listeners."""

import os
import socket

import pytest

from cluster.server_file.model import Probe
from cluster.user_systems.servers import monitor, probes
from tests.cluster.user_systems.servers.mock_server import http_response, responding


@pytest.fixture(autouse=True)
def long_timeout(monkeypatch):
    monkeypatch.setattr(probes, "TIMEOUT_S", 60)


@pytest.mark.parametrize(
    ("scheme", "response", "expect", "is_ready"),
    [
        ("tcp", b"+PONG\r\n", "PONG", True),
        ("tcp", b"-LOADING\r\n", "PONG", False),
        ("tcp", b"", "PONG", False),
        ("tcp", b"", "", True),
        ("tcp", b"\xff" * probes.RESPONSE_BYTES_MAX + b"PONG", "PONG", False),
        ("http", http_response(b"up"), "", True),
        ("http", http_response(b"up", 503), "", False),
        ("http", http_response(b"down"), "^up$", False),
        ("http", b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nu\r\n1;x\r\np\r\n0\r\n\r\n", "^up$", True),
        ("http", b"HTTP/1.0 200 OK\n\nup", "^up$", True),
        ("http", http_response(b"up" + b"x" * 100_000), "^up", True),
        ("http", http_response(b"x" * probes.RESPONSE_BYTES_MAX + b"up"), "up", False),
        ("http", http_response(b"up")[:-1], "", False),
        ("http", b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", "", False),
        ("http", b"-ERR unknown command\r\n", "", False),
    ],
    ids=lambda value: str(value)[:30],
)
async def test_readiness_depends_on_the_start_of_the_response(scheme, response, expect, is_ready):
    async with responding(response) as (port, _):
        probe = Probe(url=f"{scheme}://127.0.0.1:{port}", payload="PING\r\n", expect=expect)
        if is_ready:
            await probes.check_ready(probe)
        else:
            with pytest.raises(probes.ProbeFailed):
                await probes.check_ready(probe)


async def test_refused_connection_fails_the_probe(refused_port):
    with pytest.raises(probes.ProbeFailed, match="connection refused"):
        await probes.check_ready(Probe(url=f"tcp://127.0.0.1:{refused_port}"))


@pytest.mark.parametrize(
    ("response", "expected"),
    [
        (b"id=7 leader=7 term=12;", (True, 12)),
        (b"id=7 leader=8 term=12;", (False, 12)),
        (b"id=7 leader=7 term=" + b"9" * 30 + b";", (True, 0)),
        (b"starting", (False, 0)),
    ],
)
async def test_role_is_read_from_a_connection_that_stays_open(response, expected):
    async with responding(response, closes=False) as (port, _):
        probe = Probe(url=f"tcp://127.0.0.1:{port}", payload="?", leader=r"id=(\d) leader=\1", term=r"term=(\d+)")
        assert (await probes.read_role(probe))[:2] == expected


@pytest.mark.parametrize(
    ("response", "expected"),
    [(b"Zxid: 0xa00000003 Mode: follower", (False, 10, True)), (b"not currently serving requests", (False, 0, False))],
)
async def test_follower_pattern_and_hexadecimal_term(response, expected):
    async with responding(response, closes=True) as (port, _):
        patterns = {"leader": "Mode: leader", "follower": "Mode: follower", "term": r"Zxid: (0x\w+)\w{8}"}
        result = await probes.read_role(Probe(url=f"tcp://127.0.0.1:{port}", payload="?", **patterns))
        assert (result.is_leader, result.term, result.may_follow) == expected


def test_listeners_of_a_process_group_are_listed():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert listener.getsockname() in monitor.list_listeners(os.getpgid(0))


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("127.0.0.1", ""),
        ("127.0.0.2", ""),
        ("::1", ""),
        ("::ffff:127.0.0.1", ""),
        ("0.0.0.0", "0.0.0.0:2379"),  # noqa: S104 - only text; nothing binds to it
        ("::", "[::]:2379"),
        ("192.0.2.1", "192.0.2.1:2379"),
    ],
)
def test_only_loopback_listeners_are_permitted(monkeypatch, host, expected):
    monkeypatch.setattr(monitor, "list_listeners", lambda _group: [("127.0.0.1", 1), (host, 2379)])
    assert monitor.find_external_listener(1) == expected


async def test_command_probe_needs_status_0_and_reads_both_streams(monkeypatch):
    monkeypatch.setattr(probes, "COMMAND_TIMEOUT_S", 60)
    command = ("sh", "-c", 'echo "$ROLE"; echo term 7 shard a >&2')
    role = Probe(command=command, leader="primary", term=r"term (\d+)", shard=r"shard (\w+)")
    result = await probes.read_role(role, {"ROLE": "primary"})
    assert (result.is_leader, result.term, result.shard) == (True, 7, "a")
    with pytest.raises(probes.ProbeFailed) as caught:
        await probes.check_ready(Probe(command=("sh", "-c", "echo bad hunter2; exit 3")))
    assert caught.value.describe(["hunter2"]) == 'sh exited with status 3: "bad ***"'


async def test_ready_and_role_responses_may_end_their_lines_with_crlf():
    async with responding(b"term 7\r\nleader\r\n") as (port, _):
        probe = Probe(url=f"tcp://127.0.0.1:{port}", payload="?", expect="leader$", leader="leader$", term="term (.+)")
        await probes.check_ready(probe)
        assert (await probes.read_role(probe))[:2] == (True, 7)
