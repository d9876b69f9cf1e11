"""An editor's lines to all others, with no server between them: each tells what its own user wrote, and asks the others for theirs.

Law 1: it asks for nothing before its own user has written something: the first words of all are written without knowledge of each other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import msgspec

from scenarios.convergence.ot_divergence.keystrokes import draft, editors
from scenarios.convergence.ot_divergence.operation import NOTHING, Operation
from scenarios.convergence.ot_divergence.peers import Peer, Request
from scenarios.kit.calls import OK, Caller, serve
from scenarios.kit.process import Process


class PeerSession:
    def __init__(self, process: Process) -> None:
        self.changed: Callable[[Operation], None] = lambda _operation: None
        self.dropped: Callable[[], None] = lambda: None
        self.settled = asyncio.Event()
        self._process = process
        self._names = editors(process.toggle("edits"))
        self._site = self._names.index(process.name)
        self._peer = Peer(self._site, len(self._names), draft(process.args["workload"]))
        self._own: list[Request] = []
        self._left: set[int] = set()
        self._news = asyncio.Condition()
        self._wrote = asyncio.Event()

    @property
    def text(self) -> str:
        return self._peer.text

    @property
    def revision(self) -> int:
        return sum(self._peer.seen)

    @property
    def pending(self) -> int:
        return 0  # there is nobody who could confirm anything

    @property
    def is_locked(self) -> bool:
        return False

    async def open(self) -> None:
        await serve(self._process.socket_of(self._process.name), {"follow": self._tell}, self._process.tasks)
        for name in self._names:
            if name != self._process.name:
                self._process.tasks.create_task(self._follow(name))

    def edit(self, operation: Operation, keys: int) -> None:
        self._add_own_request(self._peer.edit(operation, keys))

    def leave(self) -> None:
        self._add_own_request(self._peer.edit(NOTHING, 0, last=True))
        self._look_who_left()

    def _add_own_request(self, request: Request) -> None:
        self._own.append(request)
        self._wrote.set()
        self._process.tasks.create_task(self._notify_waiters())

    async def _notify_waiters(self) -> None:
        async with self._news:
            self._news.notify_all()

    async def _tell(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """What this editor's user wrote after the first so many operations, as soon as there is something."""
        async with self._news:
            await self._news.wait_for(lambda: len(self._own) > args["after"])
        return OK, {"requests": msgspec.to_builtins(self._own[args["after"] :])}

    async def _follow(self, name: str) -> None:
        await self._wrote.wait()
        caller = Caller(self._process.socket_of(name))
        heard = 0
        while True:
            answer = await caller.call_until_answered("follow", after=heard)
            requests = msgspec.convert(answer.body["requests"], list[Request])
            heard += len(requests)
            for request in requests:
                for applied, operation in self._peer.hear(request):
                    self._record_received_request(applied)
                    self.changed(operation)
            self._look_who_left()

    def _record_received_request(self, request: Request) -> None:
        """`pending`: how many operations of this editor's own its author had not seen."""
        unseen = len(self._own) - request.seen[self._site]
        self._process.trace("text.heard", by=self._names[request.site], keys=request.keys, pending=unseen)
        if request.last:
            self._left.add(request.site)

    def _look_who_left(self) -> None:
        own = {self._site} if self._own and self._own[-1].last else set()
        if len(self._left | own) == len(self._names):
            self.settled.set()
