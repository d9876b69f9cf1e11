"""A running lab reports and drops invalid traffic on each of its ports, and keeps serving."""

import asyncio
import random
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path

import psutil
import pytest

from cluster.core.types import FRAME_BYTES_MAX, SECOND
from cluster.net import wire
from cluster.processes import rundir
from cluster.telemetry.control import Hello, SubmitCommand
from cluster.telemetry.events import ClockGap, DiskStalled, NodeWarning, ProcessChanged
from cluster.telemetry.queries.roster import find_running_leader
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Labs, Listener
from tests.linux import needs_linux

pytestmark = pytest.mark.processes

MB = 1024 * 1024
GROWTH_BYTES_MAX = 32 * MB
RNG = random.Random(20)
# A host can stall a node for a few seconds. A longer stall is blamed on the traffic.
HOST_STALL_US_MAX = 5 * SECOND

Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]
Connect = Callable[[], Awaitable[Streams]]

# First bytes from an invalid client. Each must close the connection; the incomplete ones by timeout.
OPENINGS = {
    "noise": RNG.randbytes(4_096),
    "http": b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "zeros": bytes(4_096),
    "huge length": b"\xff\xff\xff\xff" + b"x" * 1_000,
    "length of a frame, without end": (FRAME_BYTES_MAX - 1).to_bytes(4, "big") + b"x" * 100_000,
    "deep nesting": (2_000).to_bytes(4, "big") + b"\x91" * 2_000,
    "wrong proof": wire.HANDSHAKE.encode(wire.prove(b"no secret of yours", b"n" * 16, "peer", "n2", 1)),
    "wrong name": wire.CONTROL.encode(Hello("node", "n9", 1)),
    "order before a name": wire.CONTROL.encode(SubmitCommand(1, "crash all")),
    "half a header": b"\x00\x00",
    "half a frame": b"\x00\x00\x00\x40" + b"x" * 10,
    "silence": b"",
}


def _connectors(lab: Listener) -> dict[str, Connect]:
    """Return a connect function for each node's TCP port and, under "", for the supervisor's socket."""
    path = str(lab.session.run_dir / rundir.SOCKET_NAME)
    return {
        **{
            f"{node}": (lambda port=port: asyncio.open_connection("127.0.0.1", port))
            for node, port in _ports(lab).items()
        },
        "": lambda: asyncio.open_unix_connection(path),
    }


def _ports(lab: Listener) -> dict[str, int]:
    return {
        node.node: next(
            c.laddr.port for c in psutil.Process(node.pid).net_connections("tcp") if c.status == psutil.CONN_LISTEN
        )
        for node in lab.view.nodes.values()
    }


async def _expect_disconnect(connect: Connect, opening: bytes) -> None:
    """Connect, send `opening` and wait until the peer closes or resets the connection."""
    try:
        reader, writer = await connect()
    except ConnectionError:
        return
    try:
        async with asyncio.timeout(DEADLINE_S):
            writer.write(opening)
            await writer.drain()
            while await reader.read(65_536):
                pass
    except ConnectionError:
        return
    finally:
        writer.close()


def _memory(lab: Listener) -> dict[str, int]:
    """Return the peak resident memory of each process in bytes, which includes memory that was freed since."""
    pids = {node.node: node.pid for node in lab.view.nodes.values()} | {"": lab.session.supervisor_pid}
    status = {name: Path(f"/proc/{pid}/status").read_text() for name, pid in pids.items()}
    return {name: 1024 * int(text.partition("VmHWM:")[2].split()[0]) for name, text in status.items()}


def _has_warnings(lab: Listener, about: set[str]) -> bool:
    return {event.node for event in lab.all_of(NodeWarning)} >= about


async def _assert_unaffected(lab: Listener, memory: dict[str, int], leader: str | None) -> None:
    """Assert that the lab accepts writes, keeps its nodes and (barring a stall) its leader, and has bounded memory."""
    written = await lab.order("put still here")
    assert written.answer.startswith("written by")
    if await lab.leader() != leader:
        # A stalled node reports the stall only when it runs again.
        await lab.until(lambda view: all(n.state and n.state.at_us > written.at_us for n in view.nodes.values()))
        gaps_us = [gap.gap_us for gap in lab.all_of(ClockGap)]
        assert gaps_us or lab.all_of(DiskStalled), "the leader changed without a stall"
        assert max(gaps_us, default=0) < HOST_STALL_US_MAX
    assert not [event for event in lab.all_of(ProcessChanged) if event.state == "down"]
    grown = {name: now - memory[name] for name, now in _memory(lab).items()}
    assert max(grown.values()) < GROWTH_BYTES_MAX, grown


@pytest.mark.exhaustive
@needs_linux
async def test_invalid_handshake_closes_the_connection(labs: Labs) -> None:
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    connectors = _connectors(lab)
    await asyncio.gather(
        *(_expect_disconnect(connect, opening) for connect in connectors.values() for opening in OPENINGS.values())
    )
    await lab.until(lambda _: _has_warnings(lab, set(connectors)))
    await _assert_unaffected(lab, memory, leader)


@pytest.mark.exhaustive
async def test_slow_connections_do_not_block_a_restarted_node(labs: Labs) -> None:
    """A restarted node rejoins while there are twice as many slow connections as a node allows."""
    lab = await labs.open()
    leader = find_running_leader(lab.view)
    connectors = _connectors(lab)
    slow_clients = asyncio.gather(
        *(_expect_disconnect(connect, b"\x00") for connect in connectors.values() for _ in range(130))
    )
    follower = next(node for node in lab.view.nodes if node != leader)
    await lab.order(f"crash {follower}")
    await lab.until(lambda view: view.nodes[follower].process == "down")
    await lab.order(f"restart {follower}")
    await lab.until(
        lambda view: (state := view.nodes[follower].state) and state.epoch == 2 and state.leader is not None
    )
    await slow_clients
    assert any("too many connections" in event.message for event in lab.all_of(NodeWarning))


@pytest.mark.exhaustive
@needs_linux
async def test_partial_large_frames_are_not_buffered(labs: Labs) -> None:
    """Each client announces the largest frame and sends part of it, in total far more than the memory limit."""
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    partial_frame = (FRAME_BYTES_MAX - 1).to_bytes(4, "big") + bytes(MB)
    await asyncio.gather(
        *(_expect_disconnect(connect, partial_frame) for connect in _connectors(lab).values() for _ in range(100))
    )
    await _assert_unaffected(lab, memory, leader)


@pytest.mark.exhaustive
@needs_linux
async def test_invalid_datagrams_are_reported_and_dropped(labs: Labs) -> None:
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    kinds = [
        b"",
        b"x",
        RNG.randbytes(16),
        RNG.randbytes(1_400),
        bytes(60_000),
        bytes(16) + b"\x94\xa2n1\xa2n2\x01\xc0",
    ]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for _ in range(40):
            for port in _ports(lab).values():
                for datagram in kinds:
                    sender.sendto(datagram, ("127.0.0.1", port))
            await asyncio.sleep(0)
    await lab.until(lambda _: _has_warnings(lab, set(lab.view.nodes)))
    await _assert_unaffected(lab, memory, leader)


@pytest.mark.exhaustive
@needs_linux
async def test_protocol_violation_disconnects_only_that_client(labs: Labs) -> None:
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    path = str(lab.session.run_dir / rundir.SOCKET_NAME)
    greeting = wire.CONTROL.encode(Hello("seat", "guest"))
    for nonsense in (
        wire.CONTROL.encode(Hello("seat", "again")),
        wire.CONTROL.encode(SubmitCommand(1, "x" * 100_000)),
        b"\x00\x00\x00\x04\xc1\xc1\xc1\xc1",
        b"\xff\xff\xff\xff",
        (FRAME_BYTES_MAX - 1).to_bytes(4, "big") + bytes(100_000),
    ):
        await _expect_disconnect(lambda: asyncio.open_unix_connection(path), greeting + nonsense)
    await lab.until(lambda view: view.clients == ("tester",))
    await _assert_unaffected(lab, memory, leader)


@pytest.mark.exhaustive
@needs_linux
async def test_command_flood_disconnects_the_client(labs: Labs) -> None:
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    path = str(lab.session.run_dir / rundir.SOCKET_NAME)
    flood = b"".join(wire.CONTROL.encode(SubmitCommand(number, "undo")) for number in range(10_000))
    await _expect_disconnect(
        lambda: asyncio.open_unix_connection(path), wire.CONTROL.encode(Hello("seat", "flood")) + flood
    )
    await lab.until(lambda _: any("pending commands from flood" in event.message for event in lab.all_of(NodeWarning)))
    await lab.until(lambda view: view.clients == ("tester",))
    await _assert_unaffected(lab, memory, leader)


@pytest.mark.exhaustive
@needs_linux
async def test_clients_that_never_read_do_not_grow_supervisor_memory(labs: Labs) -> None:
    lab = await labs.open()
    leader, memory = find_running_leader(lab.view), _memory(lab)
    path = str(lab.session.run_dir / rundir.SOCKET_NAME)
    non_readers: list[socket.socket] = []
    for number in range(12):
        client = socket.socket(socket.AF_UNIX)
        client.connect(path)
        client.sendall(wire.CONTROL.encode(Hello("seat", f"deaf{number}", observer=True)))
        non_readers.append(client)
    await lab.until(lambda view: len(view.clients) == 13)
    for number in range(300):
        await lab.order(f"loss n1>n2 {1 + number % 90}% for 20ms")
    await _assert_unaffected(lab, memory, leader)
    for client in non_readers:
        client.close()


async def test_run_directory_is_private(labs: Labs) -> None:
    lab = await labs.open(stand=False)
    assert _mode(lab.session.run_dir) == 0o700


def _mode(path: Path) -> int:
    return path.stat().st_mode & 0o777
