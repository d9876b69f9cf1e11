"""The server of a shared document: it keeps the one order of all operations, and what is saved.

Law 1: nobody hears of an operation before it is in the ledger.
Law 2: with `save` last_wins a saved text takes the place of the document, whatever it is; with revision_checked only one that is the
document already. Without an order of its own (`topology` p2p) there is nothing to compare it with.

Args: `workload` (whose draft is the document at first). Methods: `open`, `submit`, `follow`, `save`, `until_saved`.
"""

from __future__ import annotations

import asyncio
from typing import Any

import msgspec

from scenarios.convergence.ot_divergence.keystrokes import draft, editors
from scenarios.convergence.ot_divergence.order import Order, Submission
from scenarios.kit.calls import CONFLICT, OK, serve
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process

Reply = tuple[int, dict[str, Any]]


async def main(process: Process) -> None:
    server = DocServer(process, Ledger.open(process.ledger_path, process.tasks))
    methods = {name: getattr(server, name) for name in ("open", "submit", "follow", "save", "until_saved")}
    await serve(process.socket_of(process.name), methods, process.tasks)
    await process.for_ever()


class DocServer:
    def __init__(self, process: Process, ledger: Ledger) -> None:
        self._process = process
        self._ledger = ledger
        self._order = Order(draft(process.args["workload"]))
        self._published = 0  # law 1: how many entries are in the ledger
        self._left: set[str] = set()
        self._saved: set[str] = set()
        self._news = asyncio.Condition()
        self._show()

    async def open(self, args: dict[str, Any]) -> Reply:
        """The document, the number of an author's last operation in it, and who has left."""
        order = self._order
        return OK, {
            "text": order.text,
            "revision": order.revision,
            "number": order.number_of(args["by"]),
            "left": sorted(self._left),
        }

    async def submit(self, args: dict[str, Any]) -> Reply:
        submission = msgspec.convert(args["submission"], Submission)
        entry = self._order.take(submission)
        if entry is None:
            return OK, {}
        revision = self._order.revision
        text = self._order.text
        self._show()
        await self._ledger.append(
            "edit", revision=revision, written_for=submission.revision, **msgspec.structs.asdict(entry)
        )
        if entry.last and entry.by not in self._left:
            self._left.add(entry.by)
            if self._left >= {*editors(self._process.toggle("edits"))}:
                await self._ledger.append("settled", revision=revision, text=text)
        await self._tell(revision)
        return OK, {}

    async def _tell(self, revision: int) -> None:
        async with self._news:
            self._published = max(self._published, revision)
            self._news.notify_all()

    async def follow(self, args: dict[str, Any]) -> Reply:
        """What came after a revision, as soon as there is something."""
        after = args["after"]
        async with self._news:
            await self._news.wait_for(lambda: self._published > after)
        return OK, {"entries": msgspec.to_builtins(self._order.entries[after : self._published])}

    async def save(self, args: dict[str, Any]) -> Reply:
        by = args["by"]
        text = args["text"]
        accepted = self._process.toggle("save") == "last_wins" or text == self._order.text
        kept = text if accepted else self._order.text
        await self._ledger.append("saved" if accepted else "refused", by=by, text=kept)
        async with self._news:
            self._saved.add(by)
            self._news.notify_all()
        return (OK if accepted else CONFLICT), {}

    async def until_saved(self, args: dict[str, Any]) -> Reply:
        """Until that author has saved, or tried to."""
        async with self._news:
            await self._news.wait_for(lambda: args["by"] in self._saved)
        return OK, {}

    def _show(self) -> None:
        self._process.trace("text.shown", text=self._order.text, revision=self._order.revision)
