"""The document server: it orders all editors' operations and stores the saved document.

Runs as the process `docs`.

The server orders the operations in an in-memory *log*, and applies them to its own copy of the text. A *revision* is
the number of operations in the log.

An editor saves by sending its whole text. The incident's `save` setting decides the result:
- `last_wins` (the bug): the editor's text overwrites the saved document.
- `revision_checked` (the fix): the save is accepted only if the editor's text equals the server's copy.

With the setting `topology=p2p`, operations bypass the server, so the server's copy does not include the edits.

The server records each operation in its ledger before the editors can fetch the operation.

The document's initial text comes from `process.args["workload"]`.
"""

import asyncio
from typing import Any

import msgspec

from scenarios.incidents.convergence.ot_divergence.keystrokes import active_editors, initial_text
from scenarios.incidents.convergence.ot_divergence.operation_log import OperationLog, Submission
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import CONFLICT, OK, Handler, serve

StatusAndBody = tuple[int, dict[str, Any]]


async def main(process: Process) -> None:
    server = DocServer(process, Ledger.open(process.ledger_path, process.tasks))
    methods: dict[str, Handler] = {
        "open": server.open_document,
        "submit": server.submit,
        "follow": server.poll_log,
        "save": server.save,
        "until_saved": server.wait_until_saved,
    }
    await serve(process.socket_path(process.name), methods, process.tasks)
    await process.serve_forever()


class DocServer:
    """The document server's RPC handlers, one per public method. In `args`, `by` is the name of an editor."""

    def __init__(self, process: Process, ledger: Ledger) -> None:
        self._process = process
        self._ledger = ledger
        self._log = OperationLog(initial_text(process.args["workload"]))
        self._published_count = 0  # entries that are in the ledger and may be sent to followers
        self._finished_editors: set[str] = set()
        self._editors_that_saved: set[str] = set()
        self._changed = asyncio.Condition()
        self._trace_text()

    async def open_document(self, args: dict[str, Any]) -> StatusAndBody:
        """Return the state from which an editor starts or resumes.

        The response has the `text`, its `revision`, the sequence `number` of the caller's last accepted operation, and
        the editors that have finished typing (`left`).
        """
        log = self._log
        return OK, {
            "text": log.text,
            "revision": log.revision,
            "number": log.last_sequence_of(args["by"]),
            "left": sorted(self._finished_editors),
        }

    async def submit(self, args: dict[str, Any]) -> StatusAndBody:
        """Append an editor's operation to the log and make it available to all editors. Duplicates are ignored."""
        submission = msgspec.convert(args["submission"], Submission)
        entry = self._log.append(submission)
        if entry is None:
            return OK, {}
        revision = self._log.revision
        text = self._log.text
        self._trace_text()
        await self._ledger.append(
            "edit",
            revision=revision,
            written_for=submission.base_revision,
            by=entry.author,
            number=entry.sequence,
            operation=entry.operation,
            keys=entry.keystroke_count,
            last=entry.is_final,
        )
        if entry.is_final and entry.author not in self._finished_editors:
            self._finished_editors.add(entry.author)
            if self._finished_editors >= {*active_editors(self._process.setting("edits"))}:
                await self._ledger.append("settled", revision=revision, text=text)
        await self._publish_up_to(revision)
        return OK, {}

    async def _publish_up_to(self, revision: int) -> None:
        """Make the log entries up to `revision` available to the editors, and wake their waiting polls."""
        async with self._changed:
            self._published_count = max(self._published_count, revision)
            self._changed.notify_all()

    async def poll_log(self, args: dict[str, Any]) -> StatusAndBody:
        """Return the log entries after the revision `after`, waiting until there is one (long polling)."""
        after = args["after"]
        async with self._changed:
            await self._changed.wait_for(lambda: self._published_count > after)
        return OK, {"entries": msgspec.to_builtins(self._log.entries[after : self._published_count])}

    async def save(self, args: dict[str, Any]) -> StatusAndBody:
        """Save an editor's text. Respond with a conflict if the `save` setting rejects it."""
        editor = args["by"]
        text = args["text"]
        accepted = self._process.setting("save") == "last_wins" or text == self._log.text
        saved_text = text if accepted else self._log.text
        await self._ledger.append("saved" if accepted else "refused", by=editor, text=saved_text)
        async with self._changed:
            self._editors_that_saved.add(editor)
            self._changed.notify_all()
        return (OK if accepted else CONFLICT), {}

    async def wait_until_saved(self, args: dict[str, Any]) -> StatusAndBody:
        """Wait until the given editor has attempted to save."""
        async with self._changed:
            await self._changed.wait_for(lambda: args["by"] in self._editors_that_saved)
        return OK, {}

    def _trace_text(self) -> None:
        self._process.trace("text.shown", text=self._log.text, revision=self._log.revision)
