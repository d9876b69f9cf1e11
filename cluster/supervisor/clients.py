"""The workload's clients as their supervisor sees them: what they are told, and what they are asked."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from cluster.clock.lab_clock import LabClock
from cluster.core.errors import ProtocolError
from cluster.core.types import SECOND
from cluster.supervisor.control_connection import ControlConnection
from cluster.telemetry.control import (
    ControlMessage,
    CountAcked,
    Counted,
    History,
    MembersChanged,
    RanOnce,
    RunOnce,
    SetRate,
)

_TELL_WITHIN_S = 1.0

HearHistory = Callable[[History], None]


class ClientConnection:
    """A workload client's connection. Answers are matched to questions by number."""

    def __init__(self, clients: WorkloadClients, party: ControlConnection, name: str) -> None:
        self._clients = clients
        self._connection = party
        self.name = name
        self._questions: dict[int, asyncio.Future[Counted | RanOnce]] = {}
        self._last = 0

    def set_rate(self, rate: float) -> None:
        self._connection.send(SetRate(rate))

    def meet(self, meet: MembersChanged) -> None:
        self._connection.send(meet)

    async def count_acked(self, within_s: float) -> Counted | None:
        """None when it did not answer in time."""
        answer = await self._ask(lambda number: CountAcked(number), within_s)
        return answer if isinstance(answer, Counted) else None

    async def run_once(self, verb: str, key: str, value: str, mode: str, within_s: float) -> RanOnce | None:
        """None when the client itself did not answer: it has `within_s` to ask, and a moment to tell."""
        within_us = round(within_s * 1e6)
        answer = await self._ask(
            lambda number: RunOnce(number, verb, key, value, mode, within_us), within_s + _TELL_WITHIN_S
        )
        return answer if isinstance(answer, RanOnce) else None

    async def _ask(self, question: Callable[[int], ControlMessage], within_s: float) -> Counted | RanOnce | None:
        self._last += 1
        number = self._last
        future: asyncio.Future[Counted | RanOnce] = asyncio.get_running_loop().create_future()
        self._questions[number] = future
        self._connection.send(question(number))
        try:
            return await self._clients.clock.wait_for(future, round(within_s * SECOND))
        except TimeoutError:
            return None
        finally:
            del self._questions[number]

    def heard(self, message: ControlMessage) -> None:
        match message:
            case History():
                self._clients.hear_history(message)
            case Counted(request=number) | RanOnce(request=number):
                future = self._questions.get(number)
                if future is not None and not future.done():
                    future.set_result(message)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from client {self.name}")

    def writable(self) -> None:
        """Nothing waits for a client: what it is sent is little and rare."""

    def left(self) -> None:
        self._clients.left(self)

    def close(self) -> None:
        self._connection.close()


class WorkloadClients:
    """Those that are connected, by name. What all of them were told is told to those who come later."""

    def __init__(self, clock: LabClock, hear_history: HearHistory) -> None:
        self.clock = clock
        self.hear_history = hear_history
        self.connected: dict[str, ClientConnection] = {}
        self._awaited: list[asyncio.Future[None]] = []  # each by somebody who found nobody here
        self.rate_each = 0.0
        self._last_members: MembersChanged | None = None

    def greet(self, party: ControlConnection, name: str) -> ClientConnection:
        if name in self.connected:
            raise ProtocolError(f"client {name} is already connected")
        client = self.connected[name] = ClientConnection(self, party, name)
        client.set_rate(self.rate_each)
        if self._last_members is not None:
            client.meet(self._last_members)
        for waiting in self._awaited:
            if not waiting.done():
                waiting.set_result(None)
        self._awaited.clear()
        return client

    def left(self, client: ClientConnection) -> None:
        if self.connected.get(client.name) is client:
            del self.connected[client.name]

    async def one(self, number: int, within_s: float) -> ClientConnection | None:
        """One of them, in turn. They start after the nodes: whoever asks before that waits for the first. None: nobody came."""
        if not self.connected:
            first: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._awaited.append(first)
            with suppress(TimeoutError):
                await self.clock.wait_for(first, round(within_s * SECOND))
        clients = list(self.connected.values())
        return clients[number % len(clients)] if clients else None

    def set_rate(self, each: float) -> None:
        self.rate_each = each
        for client in self.connected.values():
            client.set_rate(each)

    def meet(self, members: MembersChanged) -> None:
        self._last_members = members
        for client in self.connected.values():
            client.meet(members)

    def close(self) -> None:
        for client in self.connected.values():
            client.close()
