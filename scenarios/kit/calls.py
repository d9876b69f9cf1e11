"""Calls between processes of an incident: a method, its arguments, an answer with a status, many at a time over one Unix socket.

Law 1: the socket lies in the run's private directory: who may enter there is known.
Law 2: a connection that ends leaves its open calls undecided (`Undecided`), and so does the end of one's patience: they may have had
their effect. What was never sent (`Unreached`) had none.
Law 3: what is in flight is bounded on both sides.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from cluster.core.errors import FaultlineError, ProtocolError
from cluster.core.errors import Undecided as Undecided
from cluster.net.connection import FramedConnection
from cluster.net.framing import Codec

IN_FLIGHT_MAX = 1_000
_RETRY_S = 0.05

OK = 200
CONFLICT = 409  # somebody else is at it: `retry_after_ms` says when to ask again
STALE = 412  # the resource has seen a newer token
MISMATCH = 422  # the same key, and not the same request


class Unreached(FaultlineError):
    """The call was not sent: it certainly had no effect."""


class Call(msgspec.Struct, frozen=True, array_like=True):
    id: int
    method: str
    args: dict[str, Any]


class Answer(msgspec.Struct, frozen=True, array_like=True):
    id: int
    status: int
    body: dict[str, Any]


CALLS: Codec[Call] = Codec(Call)
ANSWERS: Codec[Answer] = Codec(Answer)
Handler = Callable[[dict[str, Any]], Awaitable[tuple[int, dict[str, Any]]]]


async def serve(path: str, methods: dict[str, Handler], tasks: asyncio.TaskGroup) -> None:
    """Answer calls at `path` until `tasks` end. Each call is one of them: what a handler raises ends the process, loudly."""
    open_connections: set[_ServerConnection] = set()
    server = await asyncio.get_running_loop().create_unix_server(
        lambda: _ServerConnection(methods, tasks, open_connections), path
    )

    async def keep() -> None:
        try:
            await asyncio.get_running_loop().create_future()
        finally:
            server.close()
            for connection in list(open_connections):
                connection.abort()

    tasks.create_task(keep())


class _ServerConnection(FramedConnection[Call]):
    def __init__(
        self, methods: dict[str, Handler], tasks: asyncio.TaskGroup, open_connections: set[_ServerConnection]
    ) -> None:
        super().__init__(CALLS)
        self._methods = methods
        self._tasks = tasks
        self._open_connections = open_connections
        self._in_flight = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._open_connections.add(self)

    def ended(self) -> None:
        self._open_connections.discard(self)

    def received(self, message: Call) -> None:
        if message.method not in self._methods or self._in_flight == IN_FLIGHT_MAX:
            raise ProtocolError(
                f"cannot call {message.method!r}: unknown method, or {IN_FLIGHT_MAX} calls already in flight"
            )
        self._in_flight += 1
        answer = self._answer(message)
        try:
            self._tasks.create_task(answer)
        except RuntimeError as error:
            answer.close()
            raise ProtocolError("the server is shutting down") from error  # closes the connection

    async def _answer(self, call: Call) -> None:
        status, body = await self._methods[call.method](call.args)
        self._in_flight -= 1
        self.send(ANSWERS, Answer(call.id, status, body))


class Caller:
    """Calls to one server, over one connection at a time; a call that finds it gone makes a new one."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._connection: _Connection | None = None
        self._connecting = asyncio.Lock()

    @classmethod
    async def connect(cls, path: str) -> Caller:
        """Returns when somebody listens there: a server may be down just now, and come back."""
        caller = cls(path)
        while True:
            try:
                await caller._open_connection()
                return caller
            except Unreached:
                await asyncio.sleep(_RETRY_S)

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    async def call(self, method: str, within_ms: float | None = None, **args: Any) -> Answer:
        """Raises `Unreached` when it was not sent, `Undecided` when no answer came: in time, or before the connection ended."""
        try:
            async with asyncio.timeout(None if within_ms is None else within_ms / 1_000):
                connection = await self._open_connection()
                return await connection.call(method, args)
        except TimeoutError:
            raise Undecided(f"{method}: no response within {within_ms:g} ms") from None

    async def call_until_answered(self, method: str, **args: Any) -> Answer:
        """Until there is an answer: for calls that may be made twice."""
        while True:
            try:
                return await self.call(method, **args)
            except (Unreached, Undecided):
                await asyncio.sleep(_RETRY_S)

    async def _open_connection(self) -> _Connection:
        async with self._connecting:
            if self._connection is None or self._connection.gone:
                try:
                    _, self._connection = await asyncio.get_running_loop().create_unix_connection(
                        _Connection, self._path
                    )
                except OSError as error:
                    raise Unreached(f"cannot connect to {self._path}: {error.strerror}") from None
            return self._connection


class _Connection(FramedConnection[Answer]):
    def __init__(self) -> None:
        super().__init__(ANSWERS)
        self._waiting: dict[int, asyncio.Future[Answer]] = {}
        self._last_id = 0

    def close(self) -> None:
        """What was sent still arrives."""
        assert self._transport is not None
        self._transport.close()

    async def call(self, method: str, args: dict[str, Any]) -> Answer:
        assert self._transport is not None
        assert len(self._waiting) < IN_FLIGHT_MAX
        self._last_id += 1
        number = self._last_id
        answer: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        self._waiting[number] = answer
        self._transport.write(CALLS.encode(Call(number, method, args)))
        try:
            return await answer
        finally:
            del self._waiting[number]  # an answer that comes later finds nobody

    def received(self, message: Answer) -> None:
        waiting = self._waiting.get(message.id)
        if waiting is not None and not waiting.done():
            waiting.set_result(message)

    def ended(self) -> None:
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_exception(Undecided("connection closed before the response arrived"))
