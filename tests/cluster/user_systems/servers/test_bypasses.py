"""Which UDP and Unix sockets count as a way around a fault between two servers."""

from types import SimpleNamespace

import pytest

from cluster.runtime.platform import unix_sockets
from cluster.runtime.platform.sockets import ephemeral_ports
from cluster.user_systems.servers import bypasses
from cluster.user_systems.servers.bypasses import UdpSocket, find_udp_receiver

HIGH = ephemeral_ports()[0]
GOSSIP = UdpSocket("n1", 7946, 0)


@pytest.mark.parametrize(
    ("sockets", "expected"),
    [
        pytest.param([GOSSIP, UdpSocket("n2", 7947, 0)], (GOSSIP, True), id="both listen"),
        pytest.param([GOSSIP, UdpSocket("n2", HIGH, 0)], (GOSSIP, True), id="unconnected sender"),
        pytest.param([GOSSIP, UdpSocket("n2", HIGH, 7946)], (GOSSIP, True), id="connected sender"),
        pytest.param([GOSSIP, UdpSocket("n2", HIGH, 53)], (GOSSIP, False), id="no sender"),
        pytest.param([UdpSocket("n1", HIGH, 0), UdpSocket("n2", HIGH + 1, 0)], None, id="metrics clients"),
        pytest.param([UdpSocket("n1", HIGH, HIGH), UdpSocket("n2", HIGH + 1, HIGH + 1)], None, id="self-connected"),
        pytest.param([UdpSocket("n3", 7946, 0), UdpSocket("n2", HIGH, 7946)], None, id="third server"),
    ],
)
def test_udp_receiver(sockets, expected):
    assert find_udp_receiver(sockets, frozenset(("n1", "n2"))) == expected


def test_unix_connection_is_found_by_its_path_on_macos(monkeypatch):
    def build_process(*addresses):
        sockets = [SimpleNamespace(laddr=local, raddr=remote) for local, remote in addresses]
        return SimpleNamespace(pid=0, net_connections=lambda kind: sockets)

    members = {
        1: [build_process(("db.sock", ""), ("", ""))],
        2: [build_process(("", "db.sock"), ("", "/var/run/syslog"), ("own.sock", ""))],
        3: [build_process(("own.sock", "")), build_process(("", "own.sock"), ("", ""))],
    }
    monkeypatch.setattr(unix_sockets, "IS_LINUX", False)
    monkeypatch.setattr(bypasses, "find_members", lambda groups: members)
    assert bypasses.sample_unix_connections({1: "n1", 2: "n2", 3: "n3"}, []) == [("n2", "n1", "db.sock")]
