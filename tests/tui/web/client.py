"""`Client`: a viewer that speaks the page's protocol without a browser."""

import json
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any
from urllib.parse import urlsplit

import aiohttp

from tui.web.limits import Limits

# Deadlines that a busy machine cannot reach, at the server and in the page. The tests of these deadlines set their own.
PATIENT = Limits(pending_s=600, ping_interval_s=600)


class Client:
    """A WebSocket to the sharing server. Its attributes change only while one of its methods is waiting.

    Attributes:
        received: Every message so far, as JSON text.
        page: The fields of the latest `Page` message.
        ping: The fields of the latest `Ping` message.
        rows: The runs of each row of the screen.
    """

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self.socket = socket
        self.received: list[str] = []
        self.page: dict[str, Any] = {}
        self.ping: dict[str, Any] = {}
        self.rows: list[list[list[Any]]] = []

    @property
    def lines(self) -> list[str]:
        return ["".join(run[0] for run in row) for row in self.rows]

    @property
    def text(self) -> str:
        return "\n".join(self.lines)

    async def send(self, kind: str, **fields: object) -> None:
        """Send a message, such as `send("text", text="a")` or `send("key", key="enter")`."""
        await self.socket.send_json({"type": kind, **fields})

    async def receive(self) -> dict[str, Any] | None:
        """Apply and return the next message, or return None if the connection has closed."""
        received = await self.socket.receive()
        if received.type is not aiohttp.WSMsgType.TEXT:
            return None
        self.received.append(received.data)
        message = json.loads(received.data)
        if message["type"] == "page":
            self.page = message
        elif message["type"] == "ping":
            self.ping = message
            with suppress(ConnectionError):  # the server may have closed the connection since it sent the ping
                await self.send("pong")
        elif message["type"] == "frame":
            self.rows = (self.rows + [[]] * message["rows"])[: message["rows"]]
            for y, runs in message["changed"]:
                self.rows[y] = runs
        return message

    async def wait_until(self, condition: Callable[[], object]) -> None:
        while not condition():
            assert await self.receive() is not None, f"closed with code {self.socket.close_code}:\n{self.text}"

    async def wait_for_text(self, text: str) -> None:
        await self.wait_until(lambda: text in self.text)

    async def wait_for_close(self) -> int | None:
        """Receive the remaining messages, and return the close code."""
        while await self.receive() is not None:
            pass
        return self.socket.close_code


@asynccontextmanager
async def connect(
    url: str,
    *,
    headers: dict[str, str] | None = None,
    tls: ssl.SSLContext | None = None,
    hello: bool = True,
    tab: str = "",
) -> AsyncIterator[Client]:
    """Connect to a link as its page does. `headers` are added to the request, and `hello=False` sends no token."""
    base, _, token = url.partition("#")
    parts = urlsplit(base)
    headers = {"Origin": f"{parts.scheme}://{parts.netloc}", **(headers or {})}
    async with (
        aiohttp.ClientSession() as session,
        session.ws_connect(f"{base}socket", headers=headers, ssl=tls or True) as socket,
    ):
        client = Client(socket)
        if hello:
            await client.send("hello", token=token, tab=tab)
        yield client


async def download(url: str, name: str, *, tls: ssl.SSLContext | None = None) -> tuple[int, bytes]:
    """Request a file with the token of a link. Return the HTTP status and the body."""
    base, _, token = url.partition("#")
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    async with (
        aiohttp.ClientSession() as session,
        session.get(f"{base}download/{name}", headers=headers, ssl=tls or True) as response,
    ):
        return response.status, await response.read()
