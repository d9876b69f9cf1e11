"""A proxy port refuses connections while its server does."""

import os
import socket

import pytest

from cluster.runtime.platform.socket_owners import supports_socket_lookup
from cluster.user_systems.proxy import routes
from cluster.user_systems.proxy.front_end import Refusal
from tests.cluster.user_systems.proxy.network import TARGET, is_refused, receive, running_network, until

pytestmark = pytest.mark.processes

GROUP = os.getpid() + 10_000_000  # no process has this ID


@pytest.fixture(autouse=True, params=["native", "connect"])
def lookup(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    if request.param == "connect":
        monkeypatch.setattr(routes, "supports_socket_lookup", lambda: False)
    return request.param


async def test_port_follows_the_life_of_the_server() -> None:
    async with running_network(is_attached=False) as network:
        network.stop_listening()
        assert is_refused(network.port)
        network.proxy.set_process_group(TARGET, GROUP)
        network.proxy.open_ready_ports()
        assert is_refused(network.port)  # the process has started, but does not listen yet
        network.start_listening()
        await until(lambda: not is_refused(network.port))
        network.proxy.set_process_group(TARGET, None)
        assert is_refused(network.port)
        network.proxy.set_process_group(TARGET, GROUP)
        network.proxy.open_ready_ports()
        assert not is_refused(network.port)


async def test_attached_server_that_stops_and_returns() -> None:
    async with running_network() as network:
        caller = network.new_socket()
        caller.connect(("127.0.0.1", network.port))
        caller.setblocking(False)
        network.stop_listening()
        with pytest.raises(ConnectionResetError):
            await receive(caller)
        assert is_refused(network.port)
        network.start_listening()
        await until(lambda: not is_refused(network.port))


async def test_server_sees_no_probe(lookup: str) -> None:
    if lookup != "native" or not supports_socket_lookup():
        pytest.skip("without sock_diag, the proxy must connect to the server")
    async with running_network(is_attached=False) as network:
        network.proxy.set_process_group(TARGET, GROUP)
        network.proxy.open_ready_ports()
        with pytest.raises(BlockingIOError):
            network.listener.accept()
        await network.connect()


async def test_port_that_was_taken_meanwhile_is_reported_and_reopened() -> None:
    async with running_network(is_attached=False) as network:
        with socket.create_server(("127.0.0.1", network.port)):
            network.proxy.set_process_group(TARGET, GROUP)
            network.proxy.open_ready_ports()
            network.proxy.poll()
            assert network.proxy.refusals == {Refusal.PORT_TAKEN: 1}
        await until(lambda: not is_refused(network.port))
