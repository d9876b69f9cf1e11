"""A call that reaches a server while its tasks are shutting down."""

import asyncio
import socket

from scenarios.kit.rpc import REQUEST_CODEC, Request, _ServerConnection


async def test_call_during_shutdown_closes_the_connection():
    async with asyncio.TaskGroup() as finished:
        pass
    near, far = socket.socketpair()
    loop = asyncio.get_running_loop()
    with far:
        transport, connection = await loop.create_unix_connection(
            lambda: _ServerConnection({"ping": None}, finished, set()), sock=near
        )
        connection.data_received(REQUEST_CODEC.encode(Request(id=1, method="ping", args={})))
        assert transport.is_closing()
        far.setblocking(False)
        assert await loop.sock_recv(far, 1) == b""
