"""An editing session through the server that orders all operations (`topology=server`).

Invariants:
- A submission is retried until the server accepts it, and the server applies it only once.
- A local operation is acknowledged when it appears in the server's log, not when the submit call returns.
- An editor that applied a remote operation without transforming it has diverged permanently. If transformation is then
  enabled, it reloads the document, and the user retypes the edits that the server never received.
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
    """A `Session` that submits operations to the document server and follows its log."""

    def __init__(self, process: Process, docs: Caller) -> None:
        self.changed: Callable[[Operation], None] = lambda _operation: None
        self.dropped: Callable[[], None] = lambda: None
        self.settled = asyncio.Event()
        self._process = process
        self._docs = docs
        self._client = Client(process.name, "")
        self._finished_editors: set[str] = set()
        self._send_wakeup = asyncio.Event()
        self._has_diverged = False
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
        self._finished_editors.update(body["left"])

    async def _reload(self) -> None:
        """Reload the document after diverging. No submission may be in flight, or it would be applied twice."""
        leaves = self._client.leaves
        self._has_diverged = False
        self._is_loading = True
        self.dropped()
        self._client = Client(self._process.name, self.text, self.revision)
        await self._load()
        self._is_loading = False
        self._process.trace("text.loaded", revision=self.revision)
        self.changed(NOTHING)
        if leaves:
            self._client.leave()
        self._check_settled()

    def edit(self, operation: Operation, keys: int) -> None:
        self._client.edit(operation, self._policy, keys)
        self._send_wakeup.set()

    def leave(self) -> None:
        self._client.leave()
        self._send_wakeup.set()

    async def _send(self) -> None:
        while True:
            await self._send_wakeup.wait()
            self._send_wakeup.clear()
            while (submission := self._client.submit()) is not None:
                await self._docs.call_until_answered("submit", submission=msgspec.to_builtins(submission))

    async def _follow(self) -> None:
        """Poll the server's log forever and apply each entry."""
        while True:
            response = await self._docs.call_until_answered("follow", after=self._client.revision)
            for entry in msgspec.convert(response.body["entries"], list[Entry]):
                self._receive(entry)
            self._check_settled()
            if self._has_diverged and self._policy.transforms and not self._client.is_sending:
                await self._reload()
            self._send_wakeup.set()

    def _receive(self, entry: Entry) -> None:
        if entry.by != self._process.name:
            self._has_diverged |= self._client.pending > 0 and self._policy.echoes and not self._policy.transforms
            self._process.trace("text.heard", by=entry.by, keys=entry.keys, pending=self._client.pending)
        operation = self._client.receive(entry, self._policy)
        if entry.last:
            self._finished_editors.add(entry.by)
        self.changed(operation)

    def _check_settled(self) -> None:
        """Set `settled` once every editor has finished."""
        if self._finished_editors >= {*editors(self._process.toggle("edits"))}:
            self.settled.set()
