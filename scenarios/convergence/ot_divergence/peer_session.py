"""A peer-to-peer editing session (`topology=p2p`): each editor serves its edits over RPC and polls the other editors.

Part of the ot-divergence incident, in which the copies of a shared document diverge under concurrent edits.

This module does the networking, and `peers.Peer` transforms and applies the edits. Each edit travels as a
`peers.Request`, which is an operation with a version vector, not an RPC request. A site is an editor's index in the
list of editors.

An editor starts polling only after its first local edit, so the first edits of all editors are concurrent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import msgspec

from scenarios.convergence.ot_divergence.keystrokes import active_editors, initial_text
from scenarios.convergence.ot_divergence.operation import NO_OP, Operation
from scenarios.convergence.ot_divergence.peers import Peer, Request
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve


class PeerSession:
    """An editor's direct connection to the other editors. It implements `Session` from `session.py` in this package.

    Attributes:
        settled: Set once every editor has finished typing and all their edits have arrived.
    """

    def __init__(self, process: Process) -> None:
        self.on_change: Callable[[Operation], None] = lambda _operation: None
        self.on_edits_dropped: Callable[[], None] = lambda: None
        self.settled = asyncio.Event()
        self._process = process
        self._editors = active_editors(process.setting("edits"))
        self._site = self._editors.index(process.name)
        self._peer = Peer(self._site, len(self._editors), initial_text(process.args["workload"]))
        self._local_requests: list[Request] = []
        self._finished_sites: set[int] = set()
        self._new_request = asyncio.Condition()
        self._has_edited = asyncio.Event()

    @property
    def text(self) -> str:
        return self._peer.text

    @property
    def revision(self) -> int:
        """The number of operations applied to the text, from all editors."""
        return sum(self._peer.version)

    @property
    def pending(self) -> int:
        return 0  # there is no server to acknowledge edits

    @property
    def is_locked(self) -> bool:
        """Always False: a local edit never waits for another editor."""
        return False

    async def open(self) -> None:
        """Start serving this editor's edits and polling the other editors."""
        await serve(self._process.socket_path(self._process.name), {"follow": self._handle_follow}, self._process.tasks)
        for name in self._editors:
            if name != self._process.name:
                self._process.tasks.create_task(self._follow(name))

    def edit(self, operation: Operation, keystroke_count: int) -> None:
        """Apply a local edit and make it available to the other editors."""
        self._add_own_request(self._peer.edit(operation, keystroke_count))

    def leave(self) -> None:
        """Announce that the user has finished typing, by publishing a final empty operation."""
        self._add_own_request(self._peer.edit(NO_OP, 0, is_final=True))
        self._check_settled()

    def _add_own_request(self, request: Request) -> None:
        """Add a local edit to those that the other editors can fetch, and wake their waiting polls."""
        self._local_requests.append(request)
        self._has_edited.set()
        self._process.tasks.create_task(self._notify_waiters())

    async def _notify_waiters(self) -> None:
        async with self._new_request:
            self._new_request.notify_all()

    async def _handle_follow(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Long-poll handler: return the local operations after the first `after`, waiting until there is one."""
        async with self._new_request:
            await self._new_request.wait_for(lambda: len(self._local_requests) > args["after"])
        return OK, {"requests": msgspec.to_builtins(self._local_requests[args["after"] :])}

    async def _follow(self, name: str) -> None:
        """Poll another editor forever and apply its operations."""
        await self._has_edited.wait()
        caller = RpcClient(self._process.socket_path(name))
        received = 0
        while True:
            response = await caller.call_until_answered("follow", after=received)
            requests = msgspec.convert(response.body["requests"], list[Request])
            received += len(requests)
            for request in requests:
                for applied, operation in self._peer.receive(request):
                    self._record_received_request(applied)
                    self.on_change(operation)
            self._check_settled()

    def _record_received_request(self, request: Request) -> None:
        """Trace a remote edit that was just applied, and note whether it was its author's last.

        The trace event's `pending` field counts the concurrent local edits: those that the author had not seen.
        """
        unseen = len(self._local_requests) - request.version[self._site]
        self._process.trace("text.heard", by=self._editors[request.site], keys=request.keystroke_count, pending=unseen)
        if request.is_final:
            self._finished_sites.add(request.site)

    def _check_settled(self) -> None:
        """Set `settled` once every editor has finished."""
        own_site = {self._site} if self._local_requests and self._local_requests[-1].is_final else set()
        if len(self._finished_sites | own_site) == len(self._editors):
            self.settled.set()
