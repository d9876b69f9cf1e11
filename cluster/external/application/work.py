"""`WorkTally`: counts the results of each kind of request, before the first fault and after the last one.

Nobody knows which fault will be the last, so each new fault resets what has been counted "after".

Invariants:
- A request counts at most once, as a success or as a failure.
- Every request counts, even if no recording keeps it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.commands.targets import without_port
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.application.faults import FaultHistory
from cluster.net.decoding.model import LOGIN, Blocking, Request, RequestEvent
from cluster.server_file.model import Server
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.telemetry.traffic import ALL_CLIENTS
from cluster.telemetry.work import (
    ERRORS_MAX,
    KINDS_MAX,
    NO_RESPONSE,
    OTHER_SHAPES,
    STRIKES_MAX,
    Purpose,
    RequestKind,
    StalledKind,
    StruckRequest,
    Work,
    select_telling,
)

RECURRING_MIN: Final = 3  # fewer requests of a kind may be a login or another first step
# A caller that closes its socket sooner has not timed out: it ignores the response, or has closed only one half.
_TIMEOUT_MIN_US: Final[Micros] = 200 * MS
_LONG_POLL_MIN_US: Final[Micros] = 100 * MS  # on one machine, a server that has the answer takes far less time
_BLOCKED_US: Final[Micros] = 10 * SECOND  # longer than a broken server usually takes to return its error
_NO_CONNECTION: Final = "no connection"


class Route(NamedTuple):
    """The ends of a connection: a node or `ALL_CLIENTS`, and a port such as "n1.http"."""

    source: str
    port: str

    @property
    def target(self) -> NodeId:
        return without_port(self.port)


@dataclass(slots=True)
class _Aftermath:
    """The errors of the requests that were sent after the latest fault. In a *timeout*, the caller stopped waiting."""

    refusals: int = 0
    failures: int = 0
    timeouts: int = 0
    failed_connections: int = 0  # in a row
    unconnected_us: Micros = 0  # the last of them, even during the fault


@dataclass(slots=True)
class _Kind:
    counts: RequestKind
    blocks: Blocking
    route: Route  # of the latest success
    waiting: dict[Attempt, None] = field(default_factory=dict)  # the oldest is first
    aftermath: _Aftermath = field(default_factory=_Aftermath)
    error_texts: dict[str, str] = field(default_factory=dict)  # the first, by status
    first_success_us: Micros = 0
    last_success_us: Micros = 0
    error: str = ""  # the latest since that success
    failed_us: Micros = 0
    slow_before: int = 0  # the requests before the first fault that took as long as a long poll
    failures_before: int = 0  # in a row, until the first fault
    has_met_fault: bool = False
    has_found_data: bool = False
    has_found_nothing: bool = False


@dataclass(slots=True, eq=False)
class Attempt:
    """One request. It has no `kind` if it belongs to the set-up or to the last checks."""

    kind: _Kind | None
    route: Route
    sent_us: Micros
    is_counted: bool = False
    is_lost: bool = False
    is_empty: bool = False

    @property
    def is_poll(self) -> bool:
        """Whether such requests sometimes find data, and sometimes find nothing."""
        return self.kind is not None and self.kind.has_found_data and self.kind.has_found_nothing


class WorkTally:
    """It counts the requests that are sent while `is_counting` is set."""

    def __init__(self, servers: Sequence[Server]) -> None:
        self.is_counting = False
        self._tables = {server.node: server.group for server in servers}
        # Workers poll and send heartbeats even if no driver ever reaches the application.
        drivers = [server.node for server in servers if server.is_driver]
        self._drivers = {ALL_CLIENTS, *(drivers or self._tables)}
        self._faults = FaultHistory()
        self._kinds: dict[tuple[str, str, str, Purpose], _Kind] = {}
        self._last_served: dict[Route, _Kind] = {}
        self._strikes: list[tuple[Attempt, StruckRequest]] = []

    def handle_fault(self, event: FaultBegan | FaultEnded) -> None:
        self._faults.handle_event(event)
        if not self._faults.is_active:
            return
        for kind in self._kinds.values():
            kind.counts.after = 0
            kind.aftermath = _Aftermath()
            kind.has_met_fault |= bool(kind.waiting) and kind.blocks != "yes"

    # ---- requests ---------------------------------------------------------------------------------------------------

    def begin(self, route: Route, request: Request, now_us: Micros) -> Attempt:
        if request.shape != LOGIN and (served := self._last_served.get(route)):
            served.aftermath.failed_connections = 0  # a caller may try `::1` in vain before each connection
            served.aftermath.unconnected_us = 0
        purpose: Purpose = "routine" if request.is_routine or request.is_framing else "real"
        return self._begin(route, request.shape, purpose, request.blocks, now_us)

    def _begin(self, route: Route, shape: str, purpose: Purpose, blocks: Blocking, now_us: Micros) -> Attempt:
        if not self.is_counting:
            return Attempt(None, route, now_us)
        caller = self._tables.get(route.source, route.source)
        target = self._tables.get(route.target, route.target)
        if (caller, target, shape, purpose) not in self._kinds and len(self._kinds) >= KINDS_MAX:
            shape = OTHER_SHAPES
            blocks = "yes"  # some of them may
        key = (caller, target, shape, purpose)
        if key not in self._kinds:
            is_from_driver = route.source in self._drivers
            counts = RequestKind(
                caller=caller, target=target, shape=shape, purpose=purpose, is_from_driver=is_from_driver
            )
            self._kinds[key] = _Kind(counts, blocks, route)
        kind = self._kinds[key]
        kind.has_met_fault |= self._faults.has_begun
        attempt = Attempt(kind, route, now_us)
        kind.waiting[attempt] = None
        return attempt

    def respond(self, attempt: Attempt, event: RequestEvent, now_us: Micros) -> None:
        """Count a response. A good HTTP status counts at once, because the body may be an endless stream."""
        if attempt.kind is None and event.kind == "answered":  # a blocking read can outlast the set-up
            attempt = self.begin(attempt.route, event.request, attempt.sent_us)
        kind = attempt.kind
        if kind is None or event.outcome is None:
            return
        if event.kind == "answered":
            attempt.is_empty = event.outcome == "empty"
            kind.has_found_nothing |= attempt.is_empty
            kind.has_found_data |= event.outcome == "ok"
        if event.is_error:
            if event.kind == "answered" and self._end(attempt, now_us):
                self._count_rejection(kind, attempt, event, now_us)
        elif self._end(attempt, now_us):
            self._count_success(kind, attempt, now_us)
            if event.kind == "responding":
                kind.counts.statuses[event.status] = kind.counts.statuses.get(event.status, 0) + 1
        elif attempt.is_lost:
            attempt.is_lost = False
            kind.counts.unread += 1

    def count_reply(self, route: Route, purpose: Purpose, now_us: Micros) -> None:
        """Count data that has followed the caller's, and that is the result of no decoded request."""
        attempt = self._begin(route, f"{purpose} data", purpose, "no", now_us)
        if attempt.kind and self._end(attempt, now_us):
            self._count_success(attempt.kind, attempt, now_us)

    def lose(self, attempt: Attempt, now_us: Micros) -> None:
        """Count a request whose connection has broken."""
        if attempt.kind and self._end(attempt, now_us):
            attempt.is_lost = True
            self._count_error(attempt.kind, NO_RESPONSE, NO_RESPONSE)
            self._count_failure(attempt.kind, attempt.sent_us, now_us)

    def abandon(self, attempt: Attempt, now_us: Micros) -> None:
        """Count a request for which its caller no longer waits."""
        kind = attempt.kind
        if kind is None or kind.blocks == "yes" or now_us - attempt.sent_us < _TIMEOUT_MIN_US:
            self.forget(attempt)
        elif self._end(attempt, now_us):
            attempt.is_lost = True
            self._count_error(kind, NO_RESPONSE, NO_RESPONSE)
            kind.failed_us = now_us
            if self._faults.is_after(attempt.sent_us):
                kind.aftermath.timeouts += 1

    def forget(self, attempt: Attempt) -> None:
        """Expect no response to a request. One that still arrives counts."""
        if attempt.kind:
            attempt.kind.waiting.pop(attempt, None)

    def fail_to_connect(self, route: Route, now_us: Micros, error: str = _NO_CONNECTION) -> None:
        """Without a connection, no request is seen. Presume that it was of the kind that this route served last."""
        if self.is_counting and (kind := self._last_served.get(route)):
            kind.error = error
            kind.has_met_fault |= self._faults.has_begun
            kind.aftermath.unconnected_us = now_us
            if self._faults.is_after(now_us):
                kind.aftermath.failed_connections += 1

    def count_strike(self, attempt: Attempt) -> None:
        if attempt.kind:
            attempt.kind.counts.struck += 1

    def describe_strike(self, attempt: Attempt, struck: StruckRequest) -> None:
        if len(self._strikes) < STRIKES_MAX:
            self._strikes.append((attempt, struck))

    def _end(self, attempt: Attempt, now_us: Micros) -> bool:
        """Return whether the request must now be counted."""
        self.forget(attempt)
        if attempt.kind is None or attempt.is_counted or not self.is_counting:
            return False
        attempt.is_counted = True
        if not self._faults.has_begun and now_us - attempt.sent_us >= _LONG_POLL_MIN_US:
            attempt.kind.slow_before += 1
        return True

    def _count_success(self, kind: _Kind, attempt: Attempt, now_us: Micros) -> None:
        kind.counts.succeeded += 1
        if not self._faults.has_begun:
            kind.counts.before += 1
        elif self._faults.is_after(attempt.sent_us):
            kind.counts.after += 1
        kind.route = attempt.route
        kind.first_success_us = kind.first_success_us or now_us
        kind.last_success_us = now_us
        kind.error = ""
        kind.failed_us = 0
        kind.failures_before = 0
        if kind.counts.purpose == "real":
            self._last_served[attempt.route] = kind
        elif kind.counts.purpose == "routine":
            self._last_served.setdefault(attempt.route, kind)

    def _count_rejection(self, kind: _Kind, attempt: Attempt, event: RequestEvent, now_us: Micros) -> None:
        self._count_error(kind, event.status, event.result)
        if event.request.shape == LOGIN:
            self.fail_to_connect(attempt.route, now_us, event.result)
        elif event.outcome == "failed":
            self._count_failure(kind, attempt.sent_us, now_us)
        elif self._faults.is_after(attempt.sent_us):
            kind.aftermath.refusals += 1

    def _count_error(self, kind: _Kind, status: str, text: str) -> None:
        kind.counts.failed += 1
        kind.error = text
        if status in kind.error_texts or len(kind.error_texts) < ERRORS_MAX:
            first_text = kind.error_texts.setdefault(status, text)  # the others differ only in their values
            kind.counts.errors[first_text] = kind.counts.errors.get(first_text, 0) + 1

    def _count_failure(self, kind: _Kind, sent_us: Micros, now_us: Micros) -> None:
        kind.failed_us = now_us
        if not self._faults.has_begun:
            kind.failures_before += 1
        elif self._faults.is_after(sent_us):
            kind.aftermath.failures += 1

    # ---- results ----------------------------------------------------------------------------------------------------

    def count_answered(self) -> int:
        """Return the drivers' successes so far, for display."""
        kinds = (kind.counts for kind in self._kinds.values() if kind.counts.is_from_driver)
        return sum(kind.succeeded for kind in select_telling(kinds))

    def summarize(self, now_us: Micros) -> Work:
        kinds = list(self._kinds.values())
        working = [kind for kind in kinds if kind.counts.is_work] or kinds
        strikes = []
        for attempt, struck in self._strikes:
            strikes.append(replace(struck, is_empty_poll=attempt.is_empty and attempt.is_poll))
        return Work(
            kinds=tuple(_copy(kind.counts) for kind in kinds),
            strikes=tuple(dict.fromkeys(strikes)),
            stalled=_list_stalled(kinds, now_us) if self._faults.has_begun else (),
            has_faults=self._faults.has_begun,
            has_met_fault=any(kind.has_met_fault for kind in working),
        )


def _copy(counts: RequestKind) -> RequestKind:
    return replace(counts, statuses=dict(counts.statuses), errors=dict(counts.errors))


def _list_stalled(kinds: Sequence[_Kind], now_us: Micros) -> tuple[StalledKind, ...]:
    # After a failover, the former leader may fail for good what another server now handles.
    served = {(kind.counts.caller, kind.counts.shape) for kind in kinds if kind.counts.after}
    stalled = []
    for kind in kinds:
        counts = kind.counts
        # No fault is to blame for a kind that had already stopped working.
        was_working = counts.succeeded and kind.failures_before < RECURRING_MIN
        if was_working and counts.purpose != "handshake" and (counts.caller, counts.shape) not in served:
            stalled.append(kind)
    has_idle_producer = any(map(_is_idle_producer, stalled))
    return tuple(_describe_stalled(kind, now_us, has_idle_producer=has_idle_producer) for kind in stalled)


def _is_idle_producer(kind: _Kind) -> bool:
    """Return whether a driver has stopped sending these requests, which may leave a long poll with nothing to get."""
    is_recurring = kind.counts.is_work and kind.counts.succeeded >= RECURRING_MIN
    errors = kind.aftermath
    is_trying = kind.waiting or errors.refusals or errors.failures or errors.timeouts or errors.failed_connections
    return kind.counts.is_from_driver and is_recurring and not is_trying


def _describe_stalled(kind: _Kind, now_us: Micros, *, has_idle_producer: bool) -> StalledKind:
    aftermath = kind.aftermath
    stalled = StalledKind(
        kind=_copy(kind.counts),
        nodes=(kind.route.source, kind.route.target),
        succeeded_us=kind.last_success_us,
        interval_us=(kind.last_success_us - kind.first_success_us) // kind.counts.succeeded,
        failures=aftermath.failures + aftermath.failed_connections,
        refusals=aftermath.refusals,
        error=kind.error,
        failed_us=max(kind.failed_us, aftermath.unconnected_us),
    )
    is_usually_slow = 2 * kind.slow_before > kind.counts.before
    is_long_poll = kind.blocks == "maybe" and (is_usually_slow or has_idle_producer)
    waiting_since_us = next((attempt.sent_us for attempt in kind.waiting), 0)
    if kind.blocks != "yes" and not is_long_poll:
        return replace(stalled, failures=stalled.failures + aftermath.timeouts, waiting_since_us=waiting_since_us)
    if stalled.failures:  # the newest request may be just about to fail too
        is_blocked = bool(kind.waiting) and now_us - waiting_since_us >= _BLOCKED_US
    else:
        is_blocked = bool(kind.waiting)
    return replace(stalled, is_polling=is_blocked or aftermath.timeouts > 0)
