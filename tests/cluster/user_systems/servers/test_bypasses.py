"""Which UDP sockets count as a way around a fault between two servers."""

import pytest

from cluster.runtime.platform.sockets import ephemeral_ports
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
