"""Connects one editor to the document server (`topology=server`): sends its edits and fetches those of all editors.

An edit is an `Operation`, made by one or more keystrokes. The session resends each request to the server
(`docserver.py`) until it is answered, and the server ignores duplicates. The session polls the server's log, and counts
its own edit as acknowledged only once it appears there. `client.OtClient` applies all edits to the editor's text.

A remote edit must be transformed against the unacknowledged local edits. The setting `client_buffer=off` disables this,
so the text diverges from the server's. If the setting is then turned on, the session reloads the document, and the user
retypes the edits that were never sent.
"""

import asyncio
from collections import Counter
from collections.abc import Callable

import msgspec

from scenarios.incidents.convergence.ot_divergence.client import ClientPolicy, OtClient
from scenarios.incidents.convergence.ot_divergence.excerpts import describe_deletion
from scenarios.incidents.convergence.ot_divergence.keystrokes import active_editors
from scenarios.incidents.convergence.ot_divergence.operation import NO_OP, Operation, apply
from scenarios.incidents.convergence.ot_divergence.operation_log import LogEntry
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient


class ServerSession:
    """Implements the `session.Session` protocol by submitting edits to the document server and polling its log."""

    def __init__(self, process: Process, server: RpcClient) -> None:
        self.on_change: Callable[[Operation], None] = lambda _operation: None
        self.on_edits_dropped: Callable[[], None] = lambda: None
        self.all_edits_received = asyncio.Event()
        self._process = process
        self._server = server
        self._client = OtClient(process.name, "")
        self._finished_editors: set[str] = set()
        self._send_wakeup = asyncio.Event()
        self._has_diverged = False
        self._is_loading = False
        self._server_text = ""  # only for the picture, and only until it has its record
        self._has_recorded_deletion = False

    @property
    def text(self) -> str:
        return self._client.text

    @property
    def revision(self) -> int:
        return self._client.revision

    @property
    def unacked_keystroke_count(self) -> int:
        return self._client.unacked_keystroke_count

    @property
    def is_editing_blocked(self) -> bool:
        """Whether typing must wait.

        It waits while the document loads. With the setting `wait_ack=on`, it also waits until edits are acknowledged.
        """
        return self._is_loading or (not self._policy.has_local_echo and self._client.has_unacked_edits)

    @property
    def _policy(self) -> ClientPolicy:
        setting = self._process.setting
        return ClientPolicy(
            transforms_remote_ops=setting("client_buffer") == "on",
            uses_server_tie_break=setting("transform") == "tp1",
            has_local_echo=setting("wait_ack") == "off",
        )

    async def open(self) -> None:
        await self._load_document()
        self._process.tasks.create_task(self._send_submissions())
        self._process.tasks.create_task(self._follow_log())

    async def _load_document(self) -> None:
        body = (await self._server.call_until_answered("open", by=self._process.name)).body
        self._client = OtClient(self._process.name, body["text"], body["revision"], body["number"])
        self._server_text = body["text"]
        self._finished_editors.update(body["left"])

    async def _reload_document(self) -> None:
        """Reload the document from the server after diverging.

        Call this only while no edit is in flight. Otherwise that edit would be applied twice.
        """
        is_leaving = self._client.has_unsent_finish
        self._has_diverged = False
        self._is_loading = True
        self.on_edits_dropped()
        self._client = OtClient(self._process.name, self.text, self.revision)
        await self._load_document()
        self._is_loading = False
        self._process.trace("text.loaded", revision=self.revision)
        self.on_change(NO_OP)
        if is_leaving:
            self._client.finish_typing()
        self._check_all_edits_received()

    def edit(self, operation: Operation, keystroke_count: int) -> None:
        self._client.edit(operation, self._policy, keystroke_count)
        self._send_wakeup.set()

    def finish_typing(self) -> None:
        """Announce to the other editors that this one will make no more edits."""
        self._client.finish_typing()
        self._send_wakeup.set()

    async def _send_submissions(self) -> None:
        while True:
            await self._send_wakeup.wait()
            self._send_wakeup.clear()
            while (submission := self._client.take_submission()) is not None:
                await self._server.call_until_answered("submit", submission=msgspec.to_builtins(submission))

    async def _follow_log(self) -> None:
        """Poll the server's log forever and apply each entry."""
        while True:
            response = await self._server.call_until_answered("follow", after=self._client.revision)
            for entry in msgspec.convert(response.body["entries"], list[LogEntry]):
                self._apply_log_entry(entry)
            self._check_all_edits_received()
            if self._has_diverged and self._policy.transforms_remote_ops and not self._client.has_operation_in_flight:
                await self._reload_document()
            self._send_wakeup.set()

    def _apply_log_entry(self, entry: LogEntry) -> None:
        """Apply one entry of the server's log, and note whether doing so makes this editor diverge."""
        if entry.author != self._process.name:
            self._has_diverged |= (
                self._client.unacked_keystroke_count > 0
                and self._policy.has_local_echo
                and not self._policy.transforms_remote_ops
            )
            self._process.trace(
                "text.heard", by=entry.author, keys=entry.keystroke_count, pending=self._client.unacked_keystroke_count
            )
            if self._client.has_unacked_edits and self._policy.has_local_echo and self._policy.transforms_remote_ops:
                tie_break = "server_order" if self._policy.uses_server_tie_break else "local_first"
                self._process.trace("text.transformed", by=entry.author, tie_break=tie_break)
        text_before = self.text
        operation = self._client.receive(entry, self._policy)
        self._record_first_deletion(entry, text_before, operation)
        if removed := Counter(text_before.split()) - Counter(self.text.split()):
            self._process.trace("text.removed", by=entry.author, revision=self.revision, words=list(removed))
        if entry.is_final:
            self._finished_editors.add(entry.author)
        self.on_change(operation)

    def _record_first_deletion(self, entry: LogEntry, text_before: str, applied: Operation) -> None:
        """Record for the picture where the first remote deletion landed. Later ones meet a text that has diverged."""
        if self._has_recorded_deletion or self._process.setting("edits") != "both_ends":
            return
        fields = describe_deletion(self._server_text, entry.operation, text_before, applied)
        self._server_text = apply(self._server_text, entry.operation)
        if fields and entry.author != self._process.name:
            self._has_recorded_deletion = True
            self._process.record_for_picture("deletion.applied", revision=self.revision, **fields)

    def _check_all_edits_received(self) -> None:
        """Set the event `all_edits_received` if the log shows that every editor has finished typing."""
        if self._finished_editors >= {*active_editors(self._process.setting("edits"))}:
            self.all_edits_received.set()
