"""A peer-to-peer editing session (`topology=p2p`): each editor serves its edits over RPC and polls the other editors.

This module does the networking, and `peers.Peer` transforms and applies the edits. Each edit travels as a
`peers.PeerEdit`: an operation and the version of the text that its author edited.

An editor starts polling only after its first local edit, so the first edits of all editors are concurrent.
"""

import asyncio
from collections.abc import Callable
from typing import Any

import msgspec

from scenarios.incidents.convergence.ot_divergence.keystrokes import active_editors, initial_text
from scenarios.incidents.convergence.ot_divergence.operation import NO_OP, Operation
from scenarios.incidents.convergence.ot_divergence.peers import Peer, PeerEdit
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve


class PeerSession:
    """An editor's direct connection to the other editors. It implements `Session` from `session.py` in this package.

    Attributes:
        all_edits_received: Set once every editor has finished typing and all their edits have arrived.
    """

    def __init__(self, process: Process) -> None:
        self.on_change: Callable[[Operation], None] = lambda _operation: None
        self.on_edits_dropped: Callable[[], None] = lambda: None
        self.all_edits_received = asyncio.Event()
        self._process = process
        self._editors = active_editors(process.setting("edits"))
        self._editor_index = self._editors.index(process.name)
        self._peer = Peer(self._editor_index, len(self._editors), initial_text(process.args["workload"]))
        self._local_edits: list[PeerEdit] = []
        self._finished_indexes: set[int] = set()
        self._new_edit = asyncio.Condition()
        self._has_edited = asyncio.Event()

    @property
    def text(self) -> str:
        return self._peer.text

    @property
    def revision(self) -> int:
        """The number of operations applied to the text, from all editors."""
        return sum(self._peer.version)

    @property
    def unacked_keystroke_count(self) -> int:
        """Always 0: no server has to acknowledge a local edit."""
        return 0  # there is no server to acknowledge edits

    @property
    def is_editing_blocked(self) -> bool:
        """Always False: a local edit never waits for another editor."""
        return False

    async def open(self) -> None:
        """Start serving this editor's edits and polling the other editors."""
        await serve(self._process.socket_path(self._process.name), {"follow": self._serve_poll}, self._process.tasks)
        for name in self._editors:
            if name != self._process.name:
                self._process.tasks.create_task(self._poll_editor(name))

    def edit(self, operation: Operation, keystroke_count: int) -> None:
        """Apply a local edit and make it available to the other editors."""
        self._publish_local_edit(self._peer.edit(operation, keystroke_count))

    def finish_typing(self) -> None:
        """Announce that the user has finished typing, by publishing a final empty operation."""
        self._publish_local_edit(self._peer.edit(NO_OP, 0, is_final=True))
        self._check_all_edits_received()

    def _publish_local_edit(self, edit: PeerEdit) -> None:
        """Add a local edit to those that the other editors can fetch, and wake their waiting polls."""
        self._local_edits.append(edit)
        self._has_edited.set()
        self._process.tasks.create_task(self._notify_waiters())

    async def _notify_waiters(self) -> None:
        async with self._new_edit:
            self._new_edit.notify_all()

    async def _serve_poll(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Skip the first `args["after"]` local edits and return the rest, waiting until there is one."""
        async with self._new_edit:
            await self._new_edit.wait_for(lambda: len(self._local_edits) > args["after"])
        return OK, {"requests": msgspec.to_builtins(self._local_edits[args["after"] :])}

    async def _poll_editor(self, editor: str) -> None:
        """Poll another editor forever and apply its operations."""
        await self._has_edited.wait()
        caller = RpcClient(self._process.socket_path(editor))
        received = 0
        while True:
            response = await caller.call_until_answered("follow", after=received)
            edits = msgspec.convert(response.body["requests"], list[PeerEdit])
            received += len(edits)
            for edit in edits:
                for applied, operation in self._peer.receive(edit):
                    self._record_remote_edit(applied)
                    self.on_change(operation)
            self._check_all_edits_received()

    def _record_remote_edit(self, edit: PeerEdit) -> None:
        """Trace a remote edit that was just applied, and note whether it was its author's last.

        The trace event's `pending` field counts the concurrent local edits: those that the author had not seen.
        """
        unseen = len(self._local_edits) - edit.base_version[self._editor_index]
        self._process.trace(
            "text.heard", by=self._editors[edit.author_index], keys=edit.keystroke_count, pending=unseen
        )
        if edit.is_final:
            self._finished_indexes.add(edit.author_index)

    def _check_all_edits_received(self) -> None:
        """Set `all_edits_received` once every editor has finished."""
        own_index = {self._editor_index} if self._local_edits and self._local_edits[-1].is_final else set()
        if len(self._finished_indexes | own_index) == len(self._editors):
            self.all_edits_received.set()
