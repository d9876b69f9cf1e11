"""The connection to the router from the supervisor."""

import asyncio
from collections.abc import Callable

from cluster.net.connection import CallbackConnection
from cluster.net.framing import Codec
from cluster.user_systems.protocol.control import FromRouter, Response, ToRouter

_CODEC: Codec[FromRouter] = Codec(FromRouter)
_ROUTER_GONE = "the router is not running"


class RouterLink:
    """Accepts the router's one connection, and matches its responses to requests.

    Messages that are sent before the router connects are queued. After it disconnects, every request fails.
    `on_report` receives each message from the router that is not a response.
    """

    def __init__(self, on_report: Callable[[FromRouter], None]) -> None:
        self._on_report = on_report
        self._server: asyncio.Server | None = None
        self._connection: CallbackConnection[FromRouter] | None = None
        self._unsent: list[ToRouter] = []
        self._callbacks: dict[int, Callable[[Response], None]] = {}
        self._last_request = 0
        self._has_ended = False
        self._connected = asyncio.Event()

    async def listen(self, path: str) -> None:
        self._server = await asyncio.get_running_loop().create_unix_server(self._create_connection, path)

    def _create_connection(self) -> CallbackConnection[FromRouter]:
        connection = CallbackConnection(_CODEC, self._receive, self._handle_end)
        if self._connection is None:
            self._connection = connection
        return connection

    @property
    def is_open(self) -> bool:
        return not self._has_ended

    async def wait_until_connected(self) -> None:
        await self._connected.wait()

    def send(self, message: ToRouter) -> None:
        if self._connection is not None and self._connected.is_set():
            self._connection.send(_CODEC, message)
        else:
            self._unsent.append(message)

    def submit(self, build_request: Callable[[int], ToRouter], on_response: Callable[[Response], None]) -> None:
        """Send `build_request(request_id)` with a new ID, and call `on_response` when the response arrives."""
        if self._has_ended:
            on_response(Response(0, False, _ROUTER_GONE))
            return
        self._last_request += 1
        self._callbacks[self._last_request] = on_response
        self.send(build_request(self._last_request))

    def request(self, build_request: Callable[[int], ToRouter]) -> asyncio.Future[Response]:
        """Send a request as `submit` does, but return a future for its response."""
        future: asyncio.Future[Response] = asyncio.get_running_loop().create_future()
        self.submit(build_request, lambda response: None if future.done() else future.set_result(response))
        return future

    def _receive(self, connection: CallbackConnection[FromRouter], report: FromRouter) -> None:
        if not self._connected.is_set():  # the router reports its counters as soon as it has connected
            self._connected.set()
            if self._server is not None:
                self._server.close()
            for message in self._unsent:
                connection.send(_CODEC, message)
            self._unsent.clear()
        if isinstance(report, Response):
            self._callbacks.pop(report.request_id)(report)
        else:
            self._on_report(report)

    def _handle_end(self, _connection: CallbackConnection[FromRouter]) -> None:
        self._has_ended = True
        for number in list(self._callbacks):
            self._callbacks.pop(number)(Response(number, False, _ROUTER_GONE))
