"""The ownership of the sockets with which a proxy connects to its target."""

import asyncio
import socket
from unittest.mock import Mock

import pytest

from cluster.user_systems.proxy.front_end import FrontEnd
from cluster.user_systems.proxy.relay import RelayEnd


@pytest.mark.parametrize("module", ["asyncio", "uvloop"])
def test_socket_that_is_lost_as_it_connects_gives_up_its_descriptor(module):
    """Otherwise the garbage collector closes that number again, when it belongs to another connection."""
    create_loop = pytest.importorskip(module).new_event_loop
    end = RelayEnd(Mock(on_connected=RelayEnd.abort), Mock(), Mock())
    dialing = socket.socket()

    async def dial(target):
        async with asyncio.TaskGroup() as tasks:
            FrontEnd(tasks, 1, pytest.fail).dial(end, target, pytest.fail, lambda: dialing)

    with socket.create_server(("127.0.0.1", 0)) as server, asyncio.Runner(loop_factory=create_loop) as runner:
        runner.run(dial(server.getsockname()))
    assert dialing.detach() == -1
