"""A server that closes at any moment leaves no socket open."""

import asyncio
import socket
from contextlib import suppress

import pytest


@pytest.mark.parametrize("iterations", range(6))
async def test_server_that_closes_while_it_accepts_disconnects_the_client(iterations):
    loop = asyncio.get_running_loop()
    server = await loop.create_server(asyncio.Protocol, "127.0.0.1", 0)
    with socket.create_connection(server.sockets[0].getsockname()) as client:
        client.setblocking(False)
        for _ in range(iterations):
            await asyncio.sleep(0)
        server.close()
        server.abort_clients()
        async with asyncio.timeout(30):
            await server.wait_closed()
            with suppress(ConnectionResetError):  # if the server has not even accepted it
                assert await loop.sock_recv(client, 1) == b""
