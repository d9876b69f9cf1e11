"""An editor's line to the server that orders all operations.

Law 1: what is sent is sent until the server has it, and ordered once, however often that is.
Law 2: an own operation is confirmed when it comes back in the server's order, not when the server says that it has it.
Law 3: an editor that took something in without transforming it has a text of its own for good. When it has learnt to transform it loads the
document anew, and its user writes again what the server never had.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import msgspec

from scenarios.convergence.ot_divergence.client import Client, Policy
from scenarios.convergence.ot_divergence.keystrokes import editors
from scenarios.convergence.ot_divergence.operation import NOTHING, Operation
from scenarios.convergence.ot_divergence.order import Entry
from scenarios.kit.calls import Caller
from scenarios.kit.process import Process


class ServerSession:
    def __init__(self, process: Process, docs: Caller) -> None:
        self.changed: Callable[[Operation], None] = lambda _operation: None
        self.dropped: Callable[[], None] = lambda: None
        self.settled = asyncio.Event()
        self._process = process
        self._docs = docs
        self._client = Client(process.name, "")
        self._left: set[str] = set()
        self._bell = asyncio.Event()
        self._is_astray = False
        self._is_loading = False

    @property
    def text(self) -> str:
        return self._client.text

    @property
    def revision(self) -> int:
        return self._client.revision

    @property
    def pending(self) -> int:
        return self._client.pending

    @property
    def is_locked(self) -> bool:
        return self._is_loading or (not self._policy.echoes and self._client.is_busy)

    @property
    def _policy(self) -> Policy:
        toggle = self._process.toggle
        return Policy(
            transforms=toggle("client_buffer") == "on",
            breaks_ties=toggle("transform") == "tp1",
            echoes=toggle("wait_ack") == "off",
        )

    async def open(self) -> None:
        await self._load()
        self._process.tasks.create_task(self._send())
        self._process.tasks.create_task(self._follow())

    async def _load(self) -> None:
        body = (await self._docs.call_until_answered("open", by=self._process.name)).body
        self._client = Client(self._process.name, body["text"], body["revision"], body["number"])
        self._left.update(body["left"])

    async def _load_anew(self) -> None:
        """Law 3. Nothing is under way, or it would come twice."""
        leaves = self._client.leaves
        self._is_astray = False
        self._is_loading = True
        self.dropped()
        self._client = Client(self._process.name, self.text, self.revision)
        await self._load()
        self._is_loading = False
        self._process.trace("text.loaded", revision=self.revision)
        self.changed(NOTHING)
        if leaves:
            self._client.leave()
        self._look_who_left()

    def edit(self, operation: Operation, keys: int) -> None:
        self._client.edit(operation, self._policy, keys)
        self._bell.set()

    def leave(self) -> None:
        self._client.leave()
        self._bell.set()

    async def _send(self) -> None:
        while True:
            await self._bell.wait()
            self._bell.clear()
            while (submission := self._client.submit()) is not None:
                await self._docs.call_until_answered("submit", submission=msgspec.to_builtins(submission))

    async def _follow(self) -> None:
        while True:
            answer = await self._docs.call_until_answered("follow", after=self._client.revision)
            for entry in msgspec.convert(answer.body["entries"], list[Entry]):
                self._hear(entry)
            self._look_who_left()
            if self._is_astray and self._policy.transforms and not self._client.is_sending:
                await self._load_anew()
            self._bell.set()

    def _hear(self, entry: Entry) -> None:
        if entry.by != self._process.name:
            self._is_astray |= self._client.pending > 0 and self._policy.echoes and not self._policy.transforms
            self._process.trace("text.heard", by=entry.by, keys=entry.keys, pending=self._client.pending)
        operation = self._client.hear(entry, self._policy)
        if entry.last:
            self._left.add(entry.by)
        self.changed(operation)

    def _look_who_left(self) -> None:
        if self._left >= {*editors(self._process.toggle("edits"))}:
            self.settled.set()
