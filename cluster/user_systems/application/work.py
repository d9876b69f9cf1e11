"""`WorkTally`: counts the results of each kind of request, before the first fault and after the last one.

Nobody knows which fault will be the last, so each new fault resets what has been counted "after".

Invariants:
- A request counts at most once, as a success or as a failure.
- Every request counts, even if no recording keeps it.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS, Micros, NodeId
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import AnswerOutcome
from cluster.telemetry.applications.work import (
    ERRORS_MAX,
    KINDS_MAX,
    NO_RESPONSE,
    OTHER_SHAPES,
    STRIKES_MAX,
    Purpose,
    RequestKind,
    StruckRequest,
    Work,
    select_telling,
)
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.user_systems.application.activity import NOTHING, SUCCESS, ActivityTally
from cluster.user_systems.application.faults import RESTARTING_VERBS, FaultHistory
from cluster.user_systems.application.kinds import LONG_POLL_MIN_US, Aftermath, Attempt, KindState, Route, generalize
from cluster.user_systems.application.new_work import NewWork
from cluster.user_systems.application.stalls import list_failing, list_stalled, list_standbys
from cluster.user_systems.decoding.model import LOGIN, Blocking, Request, RequestEvent

# A caller that closes its socket sooner has not timed out: it ignores the response, or has closed only one half.
_TIMEOUT_MIN_US: Final[Micros] = 200 * MS
_GENERAL_KINDS_MAX: Final = 100  # one for each command that an application uses

_NO_CONNECTION: Final = "no connection"


class WorkTally:
    """It counts the requests that are sent while `is_counting` is set.

    With `is_repro_13`, it knows no standbys, operations or housekeeping, as the repros up to that format expect.
    """

    def __init__(self, servers: Sequence[Server], *, is_repro_13: bool = False) -> None:
        self.is_counting = False
        self._is_repro_13 = is_repro_13
        self._tables = {server.node: server.group for server in servers}
        # Workers poll and send heartbeats even if no driver ever reaches the application.
        drivers = [server.node for server in servers if server.is_driver]
        self._drivers = {ALL_CLIENTS, *(drivers or self._tables)}
        self._has_drivers = bool(drivers)
        self.faults = FaultHistory()
        self._activities = ActivityTally(self.faults)
        self._new_work = {server.group: NewWork() for server in servers if not server.is_driver}
        self._kinds: dict[tuple[str, str, str, Purpose], KindState] = {}
        self._last_served: dict[Route, KindState] = {}
        self._strikes: list[tuple[Attempt, StruckRequest]] = []
        # The ports and shapes of each program's requests before the work, and those that its restarts will repeat.
        self._first_start = defaultdict[NodeId, Counter[tuple[str, str]]](Counter)
        self._next_start = defaultdict[NodeId, Counter[tuple[str, str]]](Counter)

    def handle_fault(self, event: FaultBegan | FaultEnded) -> None:
        is_first = not self.faults.has_begun
        self.faults.handle_event(event)
        if isinstance(event, FaultBegan) and event.kind in RESTARTING_VERBS:
            for node in event.targets:
                self._next_start[node] = self._first_start[node].copy()
        if not self.faults.is_active:
            return
        self._activities.begin_fault(is_first=is_first)
        for kind in self._kinds.values():
            if is_first:
                kind.was_timing_out = kind.error == NO_RESPONSE
                kind.was_held |= kind.is_held(event.at_us)
            kind.counts.after = 0
            kind.counts.relapses = 0
            kind.aftermath = Aftermath()
            kind.has_met_fault |= bool(kind.waiting) and kind.blocks != "yes"

    def name_tables(self, route: Route) -> tuple[str, str]:
        """Return the tables of the caller and of the target."""
        return self._tables.get(route.source, route.source), self._tables.get(route.target, route.target)

    # ---- requests ---------------------------------------------------------------------------------------------------

    def begin(self, route: Route, request: Request, now_us: Micros) -> Attempt:
        if request.shape != LOGIN and (served := self._last_served.get(route)):
            served.aftermath.failed_connections = 0  # a caller may try `::1` in vain before each connection
            served.aftermath.unconnected_us = 0
        shape = request.shape
        shows_work = request.shows_work
        if self._is_repro_13:  # the kinds decide how long a run waits for recovery
            shape = request.coarse_shape or shape
            shows_work = not (request.is_routine or request.is_framing)
        attempt = self._begin(route, shape, "real" if shows_work else "routine", request.blocks, now_us)
        if new_work := self._find_new_work(route):
            attempt.is_new_write = new_work.add_request(request)
        return attempt

    def _find_new_work(self, route: Route) -> NewWork | None:
        return self._new_work.get(self._tables.get(route.source, ""))

    def _begin(self, route: Route, shape: str, purpose: Purpose, blocks: Blocking, now_us: Micros) -> Attempt:
        if not self.is_counting:
            if not self._kinds:
                self._first_start[route.source][route.port, shape] += 1
            return Attempt(None, route, now_us)
        is_startup = self._next_start[route.source][route.port, shape] > 0
        if is_startup:
            self._next_start[route.source][route.port, shape] -= 1
        caller, target = self.name_tables(route)
        if (caller, target, shape, purpose) not in self._kinds and len(self._kinds) >= KINDS_MAX:
            shape = generalize(shape)
        if (caller, target, shape, purpose) not in self._kinds and len(self._kinds) >= KINDS_MAX + _GENERAL_KINDS_MAX:
            shape = OTHER_SHAPES
            blocks = "yes"  # some of them may
        key = (caller, target, shape, purpose)
        if key not in self._kinds:
            is_from_driver = route.source in self._drivers
            counts = RequestKind(
                caller=caller, target=target, shape=shape, purpose=purpose, is_from_driver=is_from_driver
            )
            self._kinds[key] = KindState(counts, blocks, route)
        kind = self._kinds[key]
        kind.has_met_fault |= self.faults.has_begun
        kind.is_startup &= is_startup
        attempt = Attempt(kind, route, now_us)
        kind.waiting[attempt] = None
        self._activities.count_try(kind.counts, now_us)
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
        self._follow_activity(kind, attempt, event, now_us)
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

    def _follow_activity(self, kind: KindState, attempt: Attempt, event: RequestEvent, now_us: Micros) -> None:
        is_drivers = self._has_drivers and kind.counts.is_from_driver
        if not attempt.is_counted and (event.kind == "answered" or not event.is_error):
            self._activities.count_end(kind.counts, now_us, is_answered=event.outcome != "failed")
            if is_drivers and not event.is_error:
                self._activities.count_success(kind.counts, now_us)
        # Only the end of a response shows where it redirects, and whether a worker's poll has found anything.
        if event.kind != "answered" or attempt.is_lost:
            return
        is_idle = attempt.is_empty and not is_drivers
        answer = NOTHING if is_idle else _name_answer(event)
        outcome: AnswerOutcome = event.outcome if event.outcome in ("refused", "failed") else "ok"
        self._activities.count_answer(kind.counts, answer, outcome, attempt.sent_us, now_us)
        if is_drivers or event.is_error or (is_idle and kind.has_found_data):
            return
        self._activities.count_success(kind.counts, now_us)
        if not attempt.is_new_write and (new_work := self._find_new_work(attempt.route)):
            new_work.add_fetch(event)

    def _count_no_response(self, kind: KindState, attempt: Attempt, now_us: Micros, *, is_failure: bool) -> None:
        attempt.is_lost = True
        self._count_error(kind, NO_RESPONSE, NO_RESPONSE)
        self._activities.count_end(kind.counts, now_us, is_answered=False)
        if is_failure:
            self._activities.count_answer(kind.counts, NO_RESPONSE, "failed", attempt.sent_us, now_us)

    def count_reply(self, route: Route, purpose: Purpose, now_us: Micros) -> None:
        """Count data that has followed the caller's, and that is the result of no decoded request."""
        attempt = self._begin(route, f"{purpose} data", purpose, "no", now_us)
        if attempt.kind and self._end(attempt, now_us):
            self._count_success(attempt.kind, attempt, now_us)
            self._activities.count_end(attempt.kind.counts, now_us, is_answered=True)
            self._activities.count_answer(attempt.kind.counts, SUCCESS, "ok", now_us, now_us)
            self._activities.count_success(attempt.kind.counts, now_us)

    def add_one_way_route(self, route: Route, now_us: Micros) -> None:
        """Record that undecoded data has crossed a route. Without a response, that is no success."""
        self.forget(self._begin(route, "one-way data", "one-way", "no", now_us))

    def lose(self, attempt: Attempt, now_us: Micros) -> None:
        """Count a request whose connection has broken."""
        if attempt.kind and self._end(attempt, now_us):
            self._count_no_response(attempt.kind, attempt, now_us, is_failure=True)
            self._count_failure(attempt.kind, attempt.sent_us, now_us)

    def abandon(self, attempt: Attempt, now_us: Micros) -> None:
        """Count a request for which its caller no longer waits."""
        kind = attempt.kind
        if kind is None or kind.blocks == "yes" or now_us - attempt.sent_us < _TIMEOUT_MIN_US:
            self.forget(attempt)
        elif self._end(attempt, now_us):
            self._count_no_response(kind, attempt, now_us, is_failure=kind.blocks == "no" and kind.has_recurred)
            kind.failed_us = now_us
            kind.was_held |= not self.faults.has_begun
            if self.faults.is_after(attempt.sent_us):
                kind.aftermath.timeouts += 1

    def forget(self, attempt: Attempt) -> None:
        """Expect no response to a request. One that still arrives counts."""
        if attempt.kind:
            attempt.kind.waiting.pop(attempt, None)

    def fail_to_connect(self, route: Route, now_us: Micros, error: str = _NO_CONNECTION) -> None:
        """Without a connection, no request is seen. Presume that it was of the kind that this route served last."""
        if self.is_counting and (kind := self._last_served.get(route)):
            kind.error = error
            self._activities.count_try(kind.counts, now_us)
            kind.has_met_fault |= self.faults.has_begun
            kind.aftermath.unconnected_us = now_us
            if self.faults.is_calm_since(now_us):
                kind.aftermath.failed_connections += 1
            if kind.aftermath.failed_connections > 1:  # the first can have been to `::1`
                self._activities.count_answer(kind.counts, _NO_CONNECTION, "failed", now_us, now_us)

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
        if not self.faults.has_begun and now_us - attempt.sent_us >= LONG_POLL_MIN_US:
            attempt.kind.slow_before += 1
        return True

    def _count_success(self, kind: KindState, attempt: Attempt, now_us: Micros) -> None:
        kind.counts.succeeded += 1
        if not self.faults.has_begun:
            kind.counts.before += 1
        elif self.faults.is_after(attempt.sent_us):
            kind.counts.after += 1
        kind.route = attempt.route
        # When a fault frees a lock, each request that has waited for it can get it in turn.
        is_calm = self.faults.is_calm_since(min(kind.last_success_us, attempt.sent_us))
        kind.has_recurred |= bool(kind.last_success_us) and is_calm
        kind.first_success_us = kind.first_success_us or now_us
        kind.last_success_us = now_us
        kind.error = ""
        kind.failed_us = 0
        kind.failures_before = 0
        if kind.counts.purpose == "real":
            self._last_served[attempt.route] = kind
        elif kind.counts.purpose == "routine":
            self._last_served.setdefault(attempt.route, kind)

    def _count_rejection(self, kind: KindState, attempt: Attempt, event: RequestEvent, now_us: Micros) -> None:
        self._count_error(kind, event.status, event.result)
        if event.request.shape == LOGIN:
            self.fail_to_connect(attempt.route, now_us, event.result)
        elif event.outcome == "failed":
            self._count_failure(kind, attempt.sent_us, now_us)
        elif self.faults.is_after(attempt.sent_us):
            kind.aftermath.refusals += 1

    def _count_error(self, kind: KindState, status: str, text: str) -> None:
        kind.counts.failed += 1
        kind.error = text
        if status in kind.error_texts or len(kind.error_texts) < ERRORS_MAX:
            first_text = kind.error_texts.setdefault(status, text)  # the others differ only in their values
            kind.counts.errors[first_text] = kind.counts.errors.get(first_text, 0) + 1

    def _count_failure(self, kind: KindState, sent_us: Micros, now_us: Micros) -> None:
        kind.failed_us = now_us
        if not self.faults.has_begun:
            kind.failures_before += 1
        elif self.faults.is_after(sent_us):
            kind.aftermath.failures += 1
            if kind.counts.after and not self.faults.is_recent(sent_us):
                kind.counts.relapses += 1

    # ---- results ----------------------------------------------------------------------------------------------------

    def count_answered(self) -> int:
        """Return the drivers' successes so far, for display."""
        kinds = (kind.counts for kind in self._kinds.values() if kind.counts.is_from_driver)
        return sum(kind.succeeded for kind in select_telling(kinds))

    def list_suspects(self, now_us: Micros) -> set[NodeId]:
        """Return the programs that a fault may have left stuck, which a restart would hide."""
        drivers = {self._tables.get(node, node) for node in self._drivers} if self._has_drivers else set()
        blocked = {kind.counts.key for kind in self._kinds.values() if kind.waiting and kind.blocks != "no"}
        tables = set()
        for activity in self._activities.list_interrupted(drivers, now_us):
            if activity.key not in blocked:
                tables.add(activity.target if activity.caller in drivers else activity.caller)
        return {node for node, table in self._tables.items() if table in tables}

    def summarize(self, now_us: Micros) -> Work:
        kinds = list(self._kinds.values())
        working = [kind for kind in kinds if kind.counts.is_work] or kinds
        strikes = []
        for attempt, struck in self._strikes:
            strikes.append(replace(struck, is_empty_poll=attempt.is_empty and attempt.is_poll))
        standbys = [] if self._is_repro_13 else list_standbys(kinds)
        return Work(
            kinds=tuple(kind.copy_counts() for kind in kinds),
            strikes=tuple(dict.fromkeys(strikes)),
            stalled=list_stalled(kinds, standbys, now_us) if self.faults.has_begun else (),
            failing=() if self.faults.has_begun else list_failing(kinds, standbys, now_us),
            activities=self._activities.summarize(kinds, standbys, self._new_work, now_us),
            has_faults=self.faults.has_begun,
            has_met_fault=any(kind.has_met_fault for kind in working),
            startup=tuple(kind.counts.key for kind in kinds if kind.is_startup),
        )


def _name_answer(event: RequestEvent) -> str:
    if not (event.http_status or event.is_error):
        return SUCCESS
    return f"{event.status} {event.detail}".rstrip()
