"""Simulates the viewers that watch a shared dashboard in `bench share`.

A normal viewer reads every frame. A *stalled* viewer connects but never reads. `url` is always the dashboard's sharing
URL, including its secret token.
"""

import asyncio
import base64
import json
import os
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from urllib.parse import urlsplit

import aiohttp

from cluster.core.errors import EnvironmentFailed

CONNECT_TIMEOUT_S = 30.0
# A small receive buffer makes a stalled viewer congest its connection sooner.
STALLED_BUFFER_BYTES = 4_096


@dataclass
class Reception:
    """Counters for the data that one viewer has received."""

    frames: int = 0
    bytes: int = 0
    is_connected: bool = True


@asynccontextmanager
async def connect_viewers(url: str, count: int) -> AsyncIterator[list[Reception]]:
    """Keep `count` viewers connected to `url` during the block. Yield their counters."""
    base, _, token = url.partition("#")
    receptions = [Reception() for _ in range(count)]
    async with AsyncExitStack() as stack:
        session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=0), timeout=aiohttp.ClientTimeout(total=CONNECT_TIMEOUT_S)
        )
        await stack.enter_async_context(session)
        sockets = []
        try:
            for _ in receptions:
                connecting = session.ws_connect(f"{base}socket", origin=base.rstrip("/"))
                sockets.append(await stack.enter_async_context(connecting))
                await sockets[-1].send_json({"type": "hello", "token": token})
        except (aiohttp.ClientError, TimeoutError) as error:
            raise EnvironmentFailed(f"cannot connect viewer {len(sockets) + 1} of {count}: {error}") from error
        async with asyncio.TaskGroup() as tasks:
            readers = [tasks.create_task(_receive(*pair)) for pair in zip(sockets, receptions, strict=True)]
            yield receptions
            for reader in readers:
                reader.cancel()


async def _receive(websocket: aiohttp.ClientWebSocketResponse, reception: Reception) -> None:
    async for message in websocket:
        if message.type is not aiohttp.WSMsgType.TEXT:
            break
        if message.data.startswith('{"type":"frame"'):
            reception.frames += 1
            reception.bytes += len(message.data.encode())
        elif json.loads(message.data)["type"] == "ping":
            await websocket.send_json({"type": "pong"})
    reception.is_connected = False


def connect_stalled_viewer(url: str) -> socket.socket:
    """Connect and authenticate a stalled viewer, and return its socket. `url` must be plain HTTP on IPv4 loopback.

    This call blocks. It uses a plain socket, because a WebSocket library would keep reading in the background.
    """
    link = urlsplit(url)
    request = (
        f"GET {link.path}socket HTTP/1.1\r\nHost: {link.netloc}\r\nOrigin: http://{link.netloc}\r\n"
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}\r\n\r\n"
    )
    hello = json.dumps({"type": "hello", "token": link.fragment}).encode()
    connection = socket.socket()
    try:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, STALLED_BUFFER_BYTES)
        connection.settimeout(CONNECT_TIMEOUT_S)
        connection.connect((link.hostname, link.port))
        connection.sendall(request.encode())
        if not connection.recv(STALLED_BUFFER_BYTES).startswith(b"HTTP/1.1 101"):
            raise ConnectionRefusedError("the WebSocket upgrade was rejected")
        # One short text frame, with a mask of zeros (RFC 6455, section 5.2).
        connection.sendall(bytes((0x81, 0x80 | len(hello), 0, 0, 0, 0)) + hello)
    except OSError as error:
        connection.close()
        raise EnvironmentFailed(f"cannot connect the stalled viewer: {error}") from error
    return connection
