"""Multiplexed RPC between the processes of an incident, over Unix sockets.

A request has a method name and keyword arguments; a response has an HTTP-style status and a dict body.

Invariants:
- There is no authentication: the sockets are in the run's private directory.
- A timeout or a lost connection raises `OutcomeUnknown`: the call may have taken effect. `RequestNotSent` means that
  it definitely has not.
- Both sides limit each connection to `IN_FLIGHT_MAX` concurrent calls.
"""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import FaultlineError, ProtocolError
from cluster.core.errors import OutcomeUnknown as OutcomeUnknown
from cluster.net.connection import FramedConnection
from cluster.net.framing import Codec

IN_FLIGHT_MAX = 1_000
_RETRY_S = 0.05

OK = 200
CONFLICT = 409  # the same request is in progress; the body's `retry_after_ms` says when to retry
STALE = 412  # the resource has seen a newer fencing token
MISMATCH = 422  # the idempotency key was already used for a different request


class RequestNotSent(FaultlineError):
    """The call was not sent, so it definitely had no effect."""


class Request(msgspec.Struct, frozen=True, array_like=True):
    """An RPC request. `id` is unique within its connection."""

    id: int
    method: str
    args: dict[str, Any]


class Response(msgspec.Struct, frozen=True, array_like=True):
    """The response to the `Request` with the same `id`. `status` is an HTTP-style code such as `OK`."""

    id: int
    status: int
    body: dict[str, Any]


REQUEST_CODEC: Codec[Request] = Codec(Request)
RESPONSE_CODEC: Codec[Response] = Codec(Response)
# a call's arguments -> (status, body)
Handler = Callable[[dict[str, Any]], Awaitable[tuple[int, dict[str, Any]]]]


async def serve(path: str, methods: dict[str, Handler], tasks: asyncio.TaskGroup) -> None:
    """Start serving `methods` on the Unix socket `path`, and return once it is listening.

    A handler takes the call's arguments and returns `(status, body)`. Each call runs as a task in `tasks`, so an
    exception in a handler crashes the process. A call to an unknown method closes its connection. The server stops
    when `tasks` is cancelled.
    """
    open_connections: set[_ServerConnection] = set()
    server = await asyncio.get_running_loop().create_unix_server(
        lambda: _ServerConnection(methods, tasks, open_connections), path
    )

    async def close_on_cancel() -> None:
        try:
            await asyncio.get_running_loop().create_future()
        finally:
            server.close()
            for connection in list(open_connections):
                connection.abort()

    tasks.create_task(close_on_cancel())


class _ServerConnection(FramedConnection[Request]):
    """A server's connection to one client. It runs each request's handler in its own task."""

    def __init__(
        self, methods: dict[str, Handler], tasks: asyncio.TaskGroup, open_connections: set[_ServerConnection]
    ) -> None:
        super().__init__(REQUEST_CODEC)
        self._methods = methods
        self._tasks = tasks
        self._open_connections = open_connections
        self._in_flight = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._open_connections.add(self)

    def ended(self) -> None:
        self._open_connections.discard(self)

    def received(self, message: Request) -> None:
        if message.method not in self._methods:
            raise ProtocolError(f"unknown RPC method {message.method!r}")
        if self._in_flight == IN_FLIGHT_MAX:
            raise ProtocolError(f"cannot call {message.method!r}: too many calls in flight (limit {IN_FLIGHT_MAX})")
        self._in_flight += 1
        response = self._respond(message)
        try:
            self._tasks.create_task(response)
        except RuntimeError as error:
            response.close()
            raise ProtocolError("the server is shutting down") from error  # closes the connection

    async def _respond(self, request: Request) -> None:
        result: object = await self._methods[request.method](request.args)
        match result:
            case (int(status), dict(body)):
                pass
            case _:
                raise TypeError(f"the handler of {request.method!r} must return (status, dict), not {result!r:.60}")
        self._in_flight -= 1
        self.send(RESPONSE_CODEC, Response(request.id, status, body))


class RpcClient:
    """An RPC client for one server. It uses one connection at a time, and reconnects on the next call after a loss."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._connection: _ClientConnection | None = None
        self._connecting = asyncio.Lock()

    @classmethod
    async def connect(cls, path: str) -> RpcClient:
        """Return a connected client, retrying indefinitely until the server listens at `path`."""
        caller = cls(path)
        while True:
            try:
                await caller._open_connection()
                return caller
            except RequestNotSent:
                await asyncio.sleep(_RETRY_S)

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    async def call(self, method: str, within_ms: float | None = None, **args: Any) -> Response:
        """Call `method` once with `args`. `within_ms` is the timeout, including connecting; None waits indefinitely.

        Raises:
            RequestNotSent: The connection failed, so the call was not sent.
            OutcomeUnknown: The call timed out, or the connection closed before the response arrived.
        """
        try:
            async with asyncio.timeout(None if within_ms is None else within_ms / 1_000):
                connection = await self._open_connection()
                return await connection.call(method, args)
        except TimeoutError:
            raise OutcomeUnknown(f"{method}: no response within {within_ms:g} ms") from None

    async def call_until_answered(self, method: str, **args: Any) -> Response:
        """Retry a call indefinitely until a response arrives. Use only for calls that are safe to repeat."""
        while True:
            try:
                return await self.call(method, **args)
            except RequestNotSent, OutcomeUnknown:
                await asyncio.sleep(_RETRY_S)

    async def _open_connection(self) -> _ClientConnection:
        async with self._connecting:
            if self._connection is None or self._connection.is_closed:
                try:
                    _, self._connection = await asyncio.get_running_loop().create_unix_connection(
                        _ClientConnection, self._path
                    )
                except OSError as error:
                    name = Path(self._path).name  # the message is recorded, and records are shared with others
                    raise RequestNotSent(f"cannot connect to {name}: {error.strerror}") from None
            return self._connection


class _ClientConnection(FramedConnection[Response]):
    """A client's connection to a server. It matches responses to the waiting calls by request ID."""

    def __init__(self) -> None:
        super().__init__(RESPONSE_CODEC)
        self._waiting: dict[int, asyncio.Future[Response]] = {}
        self._last_id = 0

    def close(self) -> None:
        """Close the connection after flushing buffered requests."""
        assert self._transport is not None
        self._transport.close()

    async def call(self, method: str, args: dict[str, Any]) -> Response:
        assert self._transport is not None
        assert len(self._waiting) < IN_FLIGHT_MAX
        self._last_id += 1
        number = self._last_id
        response: asyncio.Future[Response] = asyncio.get_running_loop().create_future()
        self._waiting[number] = response
        self._transport.write(REQUEST_CODEC.encode(Request(number, method, args)))
        try:
            return await response
        finally:
            del self._waiting[number]  # a late response is discarded

    def received(self, message: Response) -> None:
        waiting = self._waiting.get(message.id)
        if waiting is not None and not waiting.done():
            waiting.set_result(message)

    def ended(self) -> None:
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_exception(OutcomeUnknown("connection closed before the response arrived"))
