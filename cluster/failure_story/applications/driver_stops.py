"""Decides whether the signal with which faultline ends a driver may itself have failed a check.

A driver stores an order, and then notes it in a file. A signal between the two leaves an order that the check takes
for a phantom:

    5.08 s  shop to redis: SADD orders A219 → 1    finished, because the driver has since begun the next round
    5.12 s  shop to redis: SADD orders A220 → 1    the *last work*
    5.13 s  faultline stops shop with SIGTERM

The signal can explain "A220 was never confirmed", but not the same finding about A219. If a finding has no ID, as in
"the total is 990", the records cannot decide, and only a rerun can (see
`cluster.user_systems.sim.search.driver_stops`).
"""

from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.applications.request_ids import find_id
from cluster.failure_story.model import StoryLine
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import DriverStopped
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.text.phrases import join_words, shorten

_FINDINGS_MAX = 16  # a signal interrupts one piece of work in each thread, and few drivers have more threads
_EVIDENCE_CHARS_MAX = 80  # so that the advice after it is not cut off
_WORK_MAX_US: Micros = 5 * SECOND  # a driver that has sent nothing for longer is idle
_UNSEEN_WORK_US: Micros = 200 * MS  # a few round trips, for a driver whose own requests are not recorded
_DELIVERY_US: Micros = 50 * MS  # in real time, a signal takes a moment to end a process


class Reach(Enum):
    """Which of a check's findings are about the last work of a stopped driver."""

    ALL = auto()
    SOME = auto()
    UNKNOWN = auto()  # a finding has no recorded ID


class StopSuspicion(NamedTuple):
    """The signals that may have failed a check, and the IDs of the work that they interrupted."""

    reach: Reach
    stops: tuple[DriverStopped, ...]
    ids: tuple[str, ...] = ()

    def describe_stops(self) -> list[StoryLine]:
        lines = []
        for stop in self.stops:
            text = f"faultline stops {stop.node} with {stop.signal}, because the run is ending"
            lines.append(StoryLine(stop.at_us, "exit", (stop.node,), text, verb="stop"))
        return lines

    def advise(self) -> str:
        drivers = join_words([stop.node for stop in self.stops])
        work = f"the work on {join_words(list(self.ids))}" if self.ids else "some work"
        limit = ", but cannot explain the other findings" if self.reach is Reach.SOME else ""
        return (
            f"faultline's stop signal may have left {work} half done{limit}. To rule that out, let {drivers} catch "
            'the signal and finish that work, or set on_exit = "finish" for a driver that ends by itself.'
        )


class _LastWork(NamedTuple):
    stop: DriverStopped
    began_us: Micros
    requests: list[RequestRecord]
    unanswered: list[RequestRecord]

    def includes(self, named: Sequence[RequestRecord]) -> bool:
        """Return whether an ID, which occurs in the `named` requests, first appeared during this work."""
        return named[0].sent_us >= self.began_us

    @property
    def may_be_unfinished(self) -> bool:
        """Even after an answered write, a driver may have a step left that no request shows, such as a file's."""
        return not self.requests or any(each.may_write for each in self.requests)


def suspect_stops(records: StoryRecords, check: str) -> StopSuspicion | None:
    """Return None if no stop signal is a plausible cause of the check's failure."""
    status = records.violations.get(check)
    if status is None or status.output is None or status.output.findings.line_count > _FINDINGS_MAX:
        return None
    requests = sorted(records.requests.values(), key=lambda each: each.id)
    faults = (each for each in records.context if isinstance(each, FaultBegan | FaultEnded))
    healed_us = max((each.at_us for each in faults), default=0)
    # Above a rate limit, the last recorded request of a driver is not its last one.
    complete = [] if records.lacks_requests else requests
    works = [work for stop in records.driver_stops if (work := _find_last_work(stop, complete, healed_us))]
    if not works:
        return None
    named_by_id = {}
    has_other_number = False  # a wrong total or an unrecorded ID, as opposed to a mere heading
    for line in status.output.findings.head:
        word, named = find_id(line, requests)
        if word:
            named_by_id[word] = named
        elif any(map(str.isdigit, line)):
            has_other_number = True
    if not named_by_id:
        stops = tuple(work.stop for work in works if work.may_be_unfinished)
        return StopSuspicion(Reach.UNKNOWN, stops) if stops else None
    owners = {word: work for word, named in named_by_id.items() if (work := _find_owner(works, named))}
    reach = Reach.UNKNOWN if has_other_number else Reach.ALL
    if len(owners) < len(named_by_id):
        # A stuck worker also misses the last job, so beside other findings, only an interrupted request counts.
        reach = Reach.SOME
        owners = {word: work for word, work in owners.items() if set(work.unanswered) & set(named_by_id[word])}
    stops = tuple(dict.fromkeys(work.stop for work in owners.values()))
    return StopSuspicion(reach, stops, tuple(owners)) if stops else None


def is_explained_by_stop(records: StoryRecords, check: str) -> bool:
    """Return whether all findings of a failed check are about the work that a stop signal has interrupted."""
    suspicion = suspect_stops(records, check)
    return suspicion is not None and suspicion.reach is Reach.ALL


def describe_stop_doubt(evidence: str) -> str:
    """Say why a check that has found `evidence` is undecided."""
    return (
        f"it found `{shorten(evidence, _EVIDENCE_CHARS_MAX)}`, but perhaps only because faultline stopped a driver "
        "between two steps; let the driver catch its stop signal, and finish its work"
    )


def _find_owner(works: Sequence[_LastWork], named: Sequence[RequestRecord]) -> _LastWork | None:
    """Prefer the driver that sent the ID. One that a server has generated can belong to any driver."""
    senders = {each.source for each in named}
    candidates = [work for work in works if work.stop.node in senders] or works
    return next((work for work in candidates if work.includes(named)), None)


def _find_last_work(stop: DriverStopped, requests: Sequence[RequestRecord], healed_us: Micros) -> _LastWork | None:
    """Return the last round of a driver's loop, or None if it was idle, or went on working after the signal."""
    own = [each for each in requests if each.source == stop.node]
    if not own:
        return _LastWork(stop, stop.at_us - _UNSEEN_WORK_US, requests=[], unanswered=[])
    # Work that a fault could have affected is better explained by that fault.
    since_us = max(healed_us, stop.at_us - _WORK_MAX_US)
    recent = [each for each in own if each.sent_us > since_us]
    unanswered = [each for each in recent if not each.ended_us or (each.loss and each.ended_us >= stop.at_us)]
    # A later response shows nothing, because a proxy also relays it to a caller that has just died.
    has_continued = any(each.sent_us > stop.at_us + _DELIVERY_US for each in recent)
    if not recent or (has_continued and not unanswered):
        return None
    last_round: dict[str, RequestRecord] = {}
    for request in reversed(recent):
        if request.shape in last_round:
            break
        last_round[request.shape] = request
    began_us = min(each.sent_us for each in (*last_round.values(), *unanswered))
    # In real time, the proxy can see a driver's last request just after the signal. The story must show it first.
    if stop.at_us < recent[-1].sent_us <= stop.at_us + _DELIVERY_US:
        stop = replace(stop, at_us=recent[-1].sent_us)
    return _LastWork(stop, began_us, list(last_round.values()), unanswered)
