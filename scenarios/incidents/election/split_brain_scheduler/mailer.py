"""The mail service: it sends batches of email for the schedulers and records what it has sent.

Runs as the process `mailer`.

This process does not deduplicate, so a repeated request sends the email twice. Broken variant: it accepts requests from
any scheduler. Fixed variant (`fencing=on`): it rejects fencing tokens lower than the highest it has seen. A new leader
can register its token first and then list the sent batches, without racing the old leader.

A scheduler runs each job in its slot, and sends the job's email as several batches. The mailer writes each batch
durably to its ledger before it acknowledges or lists it.

Settings: `fencing`, read on every request.
"""

import sqlite3
from collections.abc import Callable
from typing import Any

from scenarios.kit import fence
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, STALE, Handler, serve
from scenarios.record_writer import now_ns

FENCED_RESOURCE = "mail"  # the name under which the highest fencing token is stored


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)
    mailer = Mailer(ledger, is_fencing_on=lambda: process.setting("fencing") == "on")
    await serve(process.socket_path(process.name), mailer.rpc_handlers, process.tasks)
    await process.serve_forever()


class Mailer:
    """The mail service's RPC handlers for schedulers."""

    def __init__(self, ledger: Ledger, *, is_fencing_on: Callable[[], bool]) -> None:
        self._ledger = ledger
        self._is_fencing_on = is_fencing_on
        self._db = sqlite3.connect(":memory:", isolation_level=None)
        self._db.execute(fence.SCHEMA)
        self._sent: dict[str, list[int]] = {}  # "job@slot" -> batches sent
        self._start_ns: int | None = None

    @property
    def rpc_handlers(self) -> dict[str, Handler]:
        """The handlers by RPC method name."""
        return {
            "began": self.report_start_time,
            "fence": self.register_token,
            "state": self.list_sent_batches,
            "execute": self.send_batch,
        }

    async def report_start_time(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the start time of slot 0, which the first call sets for all schedulers."""
        self._start_ns = self._start_ns or now_ns()
        return OK, {"mono_ns": self._start_ns}

    async def register_token(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Register a fencing token, so that lower tokens are rejected from now on. With fencing off, only log it."""
        higher_token = self._register_unless_stale(args["token"])
        if higher_token is not None:
            return STALE, {"seen": higher_token}
        await self._ledger.append("fenced", token=args["token"], caller=args["caller"])
        return OK, {}

    async def list_sent_batches(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the numbers of the batches sent so far, keyed by job and slot, such as "tick@4"."""
        return OK, {"sent": self._sent}

    async def send_batch(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Send one batch to recipients `first` to `last`. With fencing on, respond with 412 if the token is stale."""
        fields = {name: args[name] for name in ("job", "slot", "batch", "first", "last", "token", "caller")}
        higher_token = self._register_unless_stale(args["token"])
        if higher_token is not None:
            await self._ledger.append("rejected", **fields, seen=higher_token)
            return STALE, {"seen": higher_token}
        await self._ledger.append("delivered", **fields)
        self._sent.setdefault(f"{args['job']}@{args['slot']}", []).append(args["batch"])
        return OK, {}

    def _register_unless_stale(self, token: int) -> int | None:
        """Register a token and return None, or return the higher token that makes it stale.

        With fencing off, accept any token without registering it.
        """
        return fence.admit(self._db, FENCED_RESOURCE, token) if self._is_fencing_on() else None
