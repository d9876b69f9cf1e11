"""A server's UDP port is found on Linux, and by the fallback for other systems."""

import os
import socket

import pytest

from cluster.runtime.platform import socket_owners


@pytest.mark.parametrize("uses_fallback", [False, True])
def test_bound_udp_port_is_listed(monkeypatch, uses_fallback):
    if uses_fallback:
        monkeypatch.setattr(socket_owners, "IS_LINUX", False)
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", 0))
        assert udp.getsockname()[1] in socket_owners.list_udp_ports(os.getpid())
