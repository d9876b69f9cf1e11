"""The application of a server drill. It sends its requests through the lab's workload clients.

A *request* is what a customer sees. It consists of one *attempt*, or of several if the settings allow retries.

Invariant: no order is overwritten by another, so an acknowledged order that cannot be found was lost.
"""

import asyncio
import random
from collections.abc import Callable, Sequence
from itertools import count
from statistics import fmean
from typing import Final, NamedTuple

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.lab.session.commander import LabCommander
from scenarios.drill.servers.orders.deployment import TIMEOUT_MAX_MS, OrderDeployment
from scenarios.drill.servers.orders.ledger import Ledger
from scenarios.drill.servers.orders.pool import Pool
from scenarios.drill.servers.releases import Release
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, LATENCY_MAX_S, Request

OBJECTIVE: Final = (
    f"{1 - FAILED_SHARE_MAX:.0%} of requests succeed within {LATENCY_MAX_S:g} s, and no acknowledged order is lost"
)
_REQUEST_INTERVAL_S = 0.1
_FIRST_ORDER = 1001
_TEST_ORDER = 1000  # never in the ledger
_STOPPED = "app is stopped"
_DOUBLED_BACKOFF_MAX_MS = 1_000
_POOL_SAMPLE_INTERVAL_S = 0.07  # out of step with the requests, so that the samples see every phase of them
_AUDIT_READS_MAX = 8  # with the largest pool, these stay below the lab's limit on pending commands
_AUDIT_PAUSE_S = 1.0
_UNREADABLE_READS_MIN = 5


class Load(NamedTuple):
    """The application's use of its pool, as means over one second."""

    attempts_per_s: float
    in_use: float
    queued: float
    pool_size: int

    def describe(self) -> str:
        return (
            f"{self.in_use:.0f} of {self.pool_size} connections in use, {self.queued:.0f} queued, "
            f"{self.attempts_per_s:.0f} attempts/s"
        )


class Application:
    """Alternates between writing a new order and reading an old one.

    Audits bypass the pool and the settings, and are not reported to `on_request`.

    Attributes:
        audit_errors: The error for each order that an audit has tried to read, so far without success.
        on_retry: Receives each failed attempt that will be retried.
        on_load: Receives `load` every second.
    """

    def __init__(
        self,
        lab: LabCommander,
        ledger: Ledger,
        clock: Callable[[], float],
        on_request: Callable[[Request], None],
        releases: Sequence[Release] = (),
    ) -> None:
        self._lab = lab
        self._ledger = ledger
        self._clock = clock
        self._on_request = on_request
        self._audit_due = asyncio.Event()
        self._attempt_count = 0
        self._order_numbers = count(_FIRST_ORDER)
        self._in_progress: dict[asyncio.Task[None], Request] = {}
        self.audit_errors: dict[int, str] = {}
        self.deployment = OrderDeployment(releases)
        self._pool = Pool(self.deployment.settings["pool"])
        self.load = Load(0, 0, 0, self._pool.size)
        self.is_up = True
        self.on_retry: Callable[[Request], None] = lambda attempt: None
        self.on_load: Callable[[Load], None] = lambda load: None

    def copy(self, clock: Callable[[], float], on_request: Callable[[Request], None]) -> Application:
        """Return an idle application with the same release and settings, whose orders stay out of this ledger."""
        copy = Application(self._lab, self._ledger.copy_present(), clock, on_request)
        copy.deployment = self.deployment
        copy.is_up = self.is_up
        copy._order_numbers = self._order_numbers
        return copy

    def start(self) -> None:
        if not self.is_up:
            self.is_up = True
            self.deployment.on_change(f"started {self.deployment.running.version}")

    def stop(self) -> None:
        """Fail the requests in progress, and all further ones. The servers still finish what they have received."""
        if self.is_up:
            self.is_up = False
            self.deployment.on_change(f"stopped {self.deployment.running.version}")
        while self._in_progress:
            task, request = self._in_progress.popitem()
            task.cancel()
            self._on_request(request._replace(answered_s=self._clock(), error=_STOPPED))

    def find_risk(self) -> str:
        """Describe the harm that the responder has done to the application, or return ""."""
        return self.deployment.find_weakened() if self.is_up else _STOPPED

    @property
    def has_overdue_request(self) -> bool:
        """Whether a request in progress has already missed the objective."""
        return any(self._clock() - request.sent_s > LATENCY_MAX_S for request in self._in_progress.values())

    # ---- requests

    async def run(self, rng: random.Random) -> None:
        """Send requests and run the requested audits, until cancelled."""
        async with asyncio.TaskGroup() as self._tasks:
            self._tasks.create_task(self._run_requested_audits())
            self._tasks.create_task(self._measure_load())
            for order in self._order_numbers:
                self._accept("write", order)
                await asyncio.sleep(_REQUEST_INTERVAL_S)
                # Customers keep asking for a missing order, so that even one of them breaks the objective.
                awaited = self._ledger.awaited if order % 2 else []
                if candidates := awaited or self._ledger.present:
                    self._accept("read", rng.choice(candidates))
                await asyncio.sleep(_REQUEST_INTERVAL_S)

    def _accept(self, operation: str, order: int) -> None:
        self._pool.resize(self.deployment.settings["pool"])
        request = Request(operation, order, self._clock(), self._clock())
        if self.is_up:
            self._in_progress[self._tasks.create_task(self._serve(operation, order))] = request
        else:
            self._on_request(request._replace(error=_STOPPED))

    async def _serve(self, operation: str, order: int) -> None:
        task = asyncio.current_task()
        assert task is not None
        was_missing = operation == "read" and self._ledger.is_missing(order)
        sent_s = self._clock()
        attempt = 0
        while True:
            attempt += 1
            request, is_missing = await self._attempt(operation, order, is_retry=attempt > 1)
            self._in_progress[task] = request = request._replace(sent_s=sent_s, attempts=attempt)
            if not request.error or attempt > self.deployment.settings["retries"]:
                break
            self.on_retry(request)
            await asyncio.sleep(_choose_backoff_s(self.deployment.settings["backoff"], attempt))
        del self._in_progress[task]
        if not request.error and operation == "write":
            self._ledger.record_write(order, sent_s, request.answered_s)
        if not request.error and is_missing != was_missing:  # other orders may have gone or returned with it
            self.request_audit()
        if is_missing:
            request = request._replace(error="the order was acknowledged, but is missing or has changed")
        self._on_request(request)

    async def _attempt(self, operation: str, order: int, *, is_retry: bool) -> tuple[Request, bool]:
        """Wait for a connection, and then for the response. Also return whether a read missed the order."""
        self._attempt_count += 1
        timeout_ms = self.deployment.settings["timeout"]
        began_s = self._clock()
        if not await self._pool.acquire(timeout_ms / 1000):
            error = f"no free connection within {timeout_ms} ms"
            return Request(operation, order, began_s, self._clock(), error), False
        work = self._read(order) if operation == "read" else self._write(order, is_retry=is_retry)
        query = self._tasks.create_task(work)
        # A timeout does not cancel the query: the server still runs it, and its connection stays in use.
        query.add_done_callback(lambda _: self._pool.release())
        # The lab enforces the longest timeout itself, so that a busy console cannot make it expire.
        await asyncio.wait([query], timeout=timeout_ms / 1000 if timeout_ms < TIMEOUT_MAX_MS else None)
        if query.done():
            return query.result()
        return Request(operation, order, began_s, self._clock(), f"no response within {timeout_ms} ms"), False

    async def _write(self, order: int, *, is_retry: bool) -> tuple[Request, bool]:
        value = self._ledger.place(order, self.deployment.value_suffix)
        if is_retry and not self.deployment.settings["idempotency"]:
            self._ledger.add_key(order)
        key = self._ledger.list_keys(order)[-1]
        request, _ = await self._send("write", order, f"put {key} {self.deployment.bad_value or value}")
        return request, False

    async def _read(self, order: int) -> tuple[Request, bool]:
        """Look for an order under each of its keys, and update the ledger. Also return whether it is missing."""
        keys = self._ledger.list_keys(order)
        while True:
            request, value = await self._send("read", order, f"get {keys.pop(0)}")
            if request.error:
                return request, False
            is_present = value == self._ledger.value_of(order)
            if is_present or not keys:
                self._ledger.record_read(order, request.sent_s, request.answered_s, is_present=is_present)
                return request, not is_present

    async def _send(self, operation: str, order: int, command: str) -> tuple[Request, str | None]:
        sent_s = self._clock()
        sent_us = now_us()
        response = await self._lab.execute(command)
        answered_s = sent_s + (response.at_us - sent_us) / SECOND  # excludes the time that a busy console adds
        error = "" if response.ok else response.answer.removeprefix("error: ")
        return Request(operation, order, sent_s, answered_s, error), response.value

    async def _measure_load(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            began_s = now_s = loop.time()
            self._attempt_count = 0
            in_use, queued = [], []
            while now_s - began_s < 1:
                await asyncio.sleep(_POOL_SAMPLE_INTERVAL_S)
                in_use.append(self._pool.in_use)
                queued.append(self._pool.queued)
                now_s = loop.time()
            rate = self._attempt_count / (now_s - began_s)
            self.load = Load(rate, fmean(in_use), fmean(queued), self._pool.size)
            self.on_load(self.load)

    # ---- audits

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
            request, _ = await self._read(order)
            if not request.error:
                break
            self.audit_errors[order] = request.error
            was_rejected = request.latency_s <= LATENCY_MAX_S  # a timeout says nothing about the order
            if not was_rejected or not (await self._lab.execute(f"get order-{_TEST_ORDER}")).ok:
                return
        else:
            self._ledger.record_read(order, began_s, self._clock(), is_present=False)
        self.audit_errors.pop(order, None)


def _choose_backoff_s(first_ms: int, attempt: int) -> float:
    """Return the wait after a failed attempt. Half of it is random, so that requests do not retry in step."""
    longest_ms = min(first_ms << (attempt - 1), max(first_ms, _DOUBLED_BACKOFF_MAX_MS))
    return random.uniform(longest_ms / 2, longest_ms) / 1000
