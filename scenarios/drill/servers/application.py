"""The application of a server drill. It sends its requests through the lab's workload clients.

Invariant: every order is written once, so an acknowledged order that cannot be found was lost.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable
from itertools import count
from typing import Final, NamedTuple

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.session.commander import LabCommander
from scenarios.drill.servers.ledger import Ledger

APPLICATION: Final = "app"  # its name in the logs
FAILED_SHARE_MAX: Final = 0.05
LATENCY_MAX_S: Final = 0.5
OBJECTIVE: Final = (
    f"{1 - FAILED_SHARE_MAX:.0%} of requests succeed within {LATENCY_MAX_S:g} s, and no acknowledged order is lost"
)
_REQUEST_INTERVAL_S = 0.1
_FIRST_ORDER = 1001
_TEST_ORDER = 1000  # never in the ledger
# Together these stay below the lab's limit on pending commands.
_PENDING_REQUESTS_MAX = 16
_AUDIT_READS_MAX = 8
_AUDIT_PAUSE_S = 1.0
_UNREADABLE_READS_MIN = 5


class Request(NamedTuple):
    """A completed request. Times are seconds since the drill started."""

    operation: str  # "write" or "read"
    order: int
    sent_s: float
    answered_s: float
    error: str = ""
    is_server_stopped: bool = False  # whether a server was down that the incident had not stopped

    @property
    def latency_s(self) -> float:
        return self.answered_s - self.sent_s

    @property
    def is_slow(self) -> bool:
        return not self.error and self.latency_s > LATENCY_MAX_S

    @property
    def has_failed(self) -> bool:
        """Whether the request missed the objective."""
        return bool(self.error) or self.is_slow


class Application:
    """Alternates between writing a new order and reading an old one. Audits are not reported to `on_request`.

    Attributes:
        audit_errors: The error for each order that an audit has tried to read, so far without success.
    """

    def __init__(
        self, lab: LabCommander, ledger: Ledger, clock: Callable[[], float], on_request: Callable[[Request], None]
    ) -> None:
        self._lab = lab
        self._ledger = ledger
        self._clock = clock
        self._on_request = on_request
        self._pending = asyncio.Semaphore(_PENDING_REQUESTS_MAX)
        self._audit_due = asyncio.Event()
        self.audit_errors: dict[int, str] = {}

    async def run(self, rng: random.Random) -> None:
        """Send requests and run the requested audits, until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._run_requested_audits())
            for order in count(_FIRST_ORDER):
                await self._pending.acquire()
                tasks.create_task(self._serve("write", order))
                await asyncio.sleep(_REQUEST_INTERVAL_S)
                # Customers keep asking for a missing order, so that even one of them breaks the objective.
                awaited = self._ledger.awaited if order % 2 else []
                if candidates := awaited or self._ledger.present:
                    await self._pending.acquire()
                    tasks.create_task(self._serve("read", rng.choice(candidates)))
                await asyncio.sleep(_REQUEST_INTERVAL_S)

    async def _serve(self, operation: str, order: int) -> None:
        was_missing = operation == "read" and self._ledger.is_missing(order)
        request, is_missing = await self._send(operation, order)
        self._pending.release()
        if not request.error and is_missing != was_missing:  # other orders may have gone or returned with it
            self.request_audit()
        if is_missing:
            request = request._replace(error="the order was acknowledged, but is missing or has changed")
        self._on_request(request)

    async def _send(self, operation: str, order: int) -> tuple[Request, bool]:
        """Run a request and update the ledger. Also return whether a read missed the order."""
        sent_s = self._clock()
        sent_us = now_us()
        response = await self._lab.execute(
            f"put order-{order} {self._ledger.place(order)}" if operation == "write" else f"get order-{order}"
        )
        answered_s = sent_s + (response.at_us - sent_us) / SECOND  # excludes the time that a busy console adds
        if not response.ok:
            return Request(operation, order, sent_s, answered_s, response.answer.removeprefix("error: ")), False
        is_missing = operation == "read" and response.value != self._ledger.value_of(order)
        if operation == "write":
            self._ledger.record_write(order, sent_s, answered_s)
        else:
            self._ledger.record_read(order, sent_s, answered_s, is_present=not is_missing)
        return Request(operation, order, sent_s, answered_s), is_missing

    async def try_write(self) -> str:
        """Write a test order, and return the error or ""."""
        response = await self._lab.execute(f"put order-{_TEST_ORDER} {_TEST_ORDER}")
        return "" if response.ok else response.answer.removeprefix("error: ")

    def request_audit(self) -> None:
        self._audit_due.set()

    async def _run_requested_audits(self) -> None:
        while True:
            await self._audit_due.wait()
            self._audit_due.clear()
            await self.audit()
            await asyncio.sleep(_AUDIT_PAUSE_S)

    async def audit(self) -> None:
        """Read every acknowledged order, the newest first. This waits for as long as the servers cannot answer."""
        unread = self._ledger.acknowledged
        width = 1  # servers in trouble get only one extra request at a time
        while unread:
            orders = unread[-width:]
            del unread[-width:]
            async with asyncio.TaskGroup() as tasks:
                for order in orders:
                    tasks.create_task(self._verify(order))
            failed = [order for order in orders if order in self.audit_errors]
            unread[:0] = failed  # so that they do not hold up the others
            width = 1 if failed else _AUDIT_READS_MAX
            if failed:
                await asyncio.sleep(_AUDIT_PAUSE_S)

    async def _verify(self, order: int) -> None:
        """Read an order. It is lost if the servers keep rejecting that read, while they serve reads of another key."""
        began_s = self._clock()
        for _ in range(_UNREADABLE_READS_MIN):
            request, _ = await self._send("read", order)
            if not request.error:
                break
            self.audit_errors[order] = request.error
            was_rejected = request.latency_s <= LATENCY_MAX_S  # a timeout says nothing about the order
            if not was_rejected or not (await self._lab.execute(f"get order-{_TEST_ORDER}")).ok:
                return
        else:
            self._ledger.record_read(order, began_s, self._clock(), is_present=False)
        self.audit_errors.pop(order, None)
