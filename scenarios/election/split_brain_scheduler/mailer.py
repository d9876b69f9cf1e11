"""The mail service: it sends batches of email for the schedulers and records what it has sent.

Runs as the process `mailer` in the split-brain-scheduler incident, in which two schedulers lead during a partition and
send the same email.

This process does not deduplicate, so a repeated request is sent again. Broken variant: it accepts requests from any
scheduler. Fixed variant (`fencing=on`): it rejects fencing tokens lower than the highest it has seen. A new leader can
register its token with `fence` and then read `state` without racing the old leader.

Each job is due in a numbered slot, a one-second period (see `scheduler.py`). A ledger record is durable before it is
acknowledged or appears in `state`.

Settings: `fencing`, read on every request.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from typing import Any

from scenarios.kit import fence
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, STALE, serve
from scenarios.record_writer import now_ns

RESOURCE = "mail"


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)
    mailer = Mailer(ledger, fencing=lambda: process.setting("fencing") == "on")
    methods = {name: getattr(mailer, name) for name in ("began", "fence", "state", "execute")}
    await serve(process.socket_path(process.name), methods, process.tasks)
    await process.serve_forever()


class Mailer:
    """The mail service's RPC handlers for schedulers."""

    def __init__(self, ledger: Ledger, *, fencing: Callable[[], bool]) -> None:
        self._ledger = ledger
        self._fencing = fencing
        self._db = sqlite3.connect(":memory:", isolation_level=None)
        self._db.execute(fence.SCHEMA)
        self._sent: dict[str, list[int]] = {}  # "job@slot" -> batches sent
        self._start_ns: int | None = None

    async def began(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the start time of slot 0, which the first call sets for all schedulers."""
        self._start_ns = self._start_ns or now_ns()
        return OK, {"mono_ns": self._start_ns}

    async def fence(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Register a fencing token, so that lower tokens are rejected from now on. With fencing off, only record it."""
        higher_token = self._check_token(args["token"])
        if higher_token is not None:
            return STALE, {"seen": higher_token}
        await self._ledger.append("fenced", token=args["token"], caller=args["caller"])
        return OK, {}

    async def state(self, _args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return the batches sent for each job and slot, with keys such as "tick@4"."""
        return OK, {"sent": self._sent}

    async def execute(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Send one batch to recipients `first` to `last`. With fencing on, respond with 412 if the token is stale."""
        fields = {name: args[name] for name in ("job", "slot", "batch", "first", "last", "token", "caller")}
        higher_token = self._check_token(args["token"])
        if higher_token is not None:
            await self._ledger.append("rejected", **fields, seen=higher_token)
            return STALE, {"seen": higher_token}
        await self._ledger.append("delivered", **fields)
        self._sent.setdefault(f"{args['job']}@{args['slot']}", []).append(args["batch"])
        return OK, {}

    def _check_token(self, token: int) -> int | None:
        """Register a token and return None, or return the higher token that makes it stale.

        With fencing off, accept any token without registering it.
        """
        return fence.admit(self._db, RESOURCE, token) if self._fencing() else None
