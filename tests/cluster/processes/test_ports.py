"""Port allocation: ports are free for TCP and UDP, outside the ephemeral range, and never shared between labs."""

import socket
import sys
from contextlib import closing
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, FaultlineError, UsageError
from cluster.processes import ports
from cluster.runtime.platform import sockets
from cluster.runtime.platform.sockets import ephemeral_ports
from cluster.runtime.platform.system import IS_LINUX


def test_allocations_do_not_overlap() -> None:
    one = ports.allocate(5)
    other = ports.allocate(5)
    assert len(set(one.ports)) == len(set(other.ports)) == 5
    assert not set(one.ports) & set(other.ports)
    assert not set(ephemeral_ports()) & {*one.ports, *other.ports}
    one.close()
    one.close()  # closing is idempotent
    other.close()


def test_block_is_locked_by_its_first_port_which_no_node_gets() -> None:
    allocated = ports.allocate(3)
    guard = (allocated.ports[0] - ports._PORT_MIN) // ports._PORTS_PER_BLOCK * ports._PORTS_PER_BLOCK + ports._PORT_MIN
    assert guard not in allocated.ports
    assert ports._lock_block(guard) is None
    allocated.close()


def test_largest_lab_gets_its_ports() -> None:
    allocated = ports.allocate(100)
    assert len(set(allocated.ports)) == 100
    allocated.close()


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_port_is_free_only_if_free_for_tcp_and_udp(kind: int) -> None:
    """Uses an allocated port, because another process could take an ephemeral one as soon as it is released."""
    allocated = ports.allocate(1)
    try:
        (port,) = allocated.ports
        with socket.socket(socket.AF_INET, kind) as held:
            if kind == socket.SOCK_STREAM:  # like a node, because connections of an earlier lab may linger
                held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            held.bind(("127.0.0.1", port))
            if kind == socket.SOCK_STREAM:
                held.listen()
            assert not ports.is_free(port)
        assert ports.is_free(port)
    finally:
        allocated.close()


def test_busy_port_is_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    def offset(port: int) -> int:  # other labs decide which block is free
        return (port - ports._PORT_MIN) % ports._PORTS_PER_BLOCK

    monkeypatch.setattr(ports, "is_free", lambda port: offset(port) not in (1, 3))
    allocated = ports.allocate(3)
    assert [offset(port) for port in allocated.ports] == [2, 4, 5]
    allocated.close()


def test_no_free_ports_is_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "is_free", lambda port: False)
    with pytest.raises(EnvironmentFailed, match="3 free ports between 15000 and"):
        ports.allocate(3)


def test_requested_ports_are_used_or_the_busy_one_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "is_free", lambda port: port != 20_002)
    assert ports.allocate(2, 20_000).ports == (20_000, 20_001)
    with pytest.raises(FaultlineError, match="port 20002 is in use"):
        ports.allocate(3, 20_000)


@pytest.mark.parametrize("first", [1, 1_023, 65_535])
def test_requested_ports_out_of_range_are_rejected(first: int) -> None:
    with pytest.raises(FaultlineError, match="must all be between 1024 and 65535"):
        ports.allocate(3, first)


DEFAULT_RANGE = (32_768, 60_999) if IS_LINUX else (49_152, 65_535)


@pytest.fixture
def ephemeral(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Replace the file that holds the system's ephemeral port range."""
    file = tmp_path / "range"
    monkeypatch.setattr(sockets, "_EPHEMERAL_PORTS_FILE", file)
    return file


@pytest.mark.parametrize(
    ("content", "known"),
    [
        ("32768\t60999\n", (32_768, 60_999)),
        ("1024 65535", (1_024, 65_535)),
        ("nonsense", DEFAULT_RANGE),
        (None, DEFAULT_RANGE),
    ],
)
def test_the_systems_own_ports(ephemeral: Path, content: str | None, known: tuple[int, int]) -> None:
    if content is not None:
        ephemeral.write_text(content)
    assert ephemeral_ports() == range(known[0], known[1] + 1)


@pytest.mark.parametrize(("first_port", "block"), [("", 15_000), ("15128", 15_128), (" 20000 ", 20_120)])
def test_search_begins_at_the_first_port(ephemeral, monkeypatch, first_port, block):
    ephemeral.write_text("32768 60999")
    monkeypatch.setenv(ports.FIRST_PORT_VARIABLE, first_port)
    monkeypatch.setattr(ports, "_lock_block", lambda port: socket.socket())  # other labs decide which block is free
    monkeypatch.setattr(ports, "is_free", lambda port: True)
    with closing(ports.allocate(2)) as allocated:
        assert allocated.ports == (block + 1, block + 2)


@pytest.mark.parametrize("first_port", ["14999", "65536", "20k"])
def test_invalid_first_port_is_rejected(monkeypatch, first_port):
    monkeypatch.setenv(ports.FIRST_PORT_VARIABLE, first_port)
    with pytest.raises(UsageError, match=f"FAULTLINE_FIRST_PORT must be .* 15000 and 65535, not '{first_port}'"):
        ports.allocate(1)


def test_ports_above_the_ephemeral_range_are_used(ephemeral: Path) -> None:
    ephemeral.write_text("10000 50000")
    allocated = ports.allocate(3)
    assert min(allocated.ports) > 50_000
    allocated.close()


@pytest.mark.skipif(sys.platform != "linux", reason="on other systems, another socket cannot listen on a bound port")
def test_ports_are_reserved_when_all_are_ephemeral(ephemeral: Path) -> None:
    ephemeral.write_text("1024 65535")
    several = [ports.allocate(20) for _ in range(3)]
    assert len({port for allocated in several for port in allocated.ports}) == 60
    port = several[0].ports[7]
    with socket.socket() as stranger, pytest.raises(OSError, match="in use"):
        stranger.bind(("127.0.0.1", port))
    with socket.create_server(("127.0.0.1", port)) as server, socket.create_connection(server.getsockname()) as client:
        assert client.getpeername()[1] == port
    assert ports.is_free(ports.allocate_next(several[0].ports))
    for allocated in several:
        allocated.close()
