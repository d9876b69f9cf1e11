"""Chooses the faults and the few requests that explain an application's failed check.

The clues are the requests with the ID that the check has printed (`request_ids`), those around a fault
(`request_context`), and overlapping updates (`request_races`).
"""

import sys
from collections.abc import Sequence
from enum import IntEnum, auto
from typing import Final

from cluster.core.types import MS, Micros
from cluster.failure_story.applications.request_context import list_around, list_lockout, list_takeover
from cluster.failure_story.applications.request_ids import Trail
from cluster.failure_story.applications.request_races import Race, list_races
from cluster.failure_story.suspects import EXIT, Fault
from cluster.telemetry.event_types.requests import RequestRecord

REQUESTS_MAX: Final = 8  # most take two rows, and the story must fit on a screen
_NAMED_MAX = 6  # leaves room for the requests around a fault
_UNNAMED_MAX = 2  # an acknowledgement or a change of status rarely takes more requests
HANDLING_US: Final[Micros] = 250 * MS  # a program that has just sent or received an ID is probably still working on it


class Link(IntEnum):
    """How the requests connect a fault with the failure, the closest first."""

    STRUCK_TRAIL = auto()  # it struck a request about the ID
    ENDED_TRAIL = auto()  # the last program with the ID needed its target, and gave up before the fault ended
    STRUCK_HANDLER = auto()  # it struck a program that was working on the ID, or such a request failed meanwhile
    LEFT_MARK = auto()  # it opened a race, or the write that it struck never succeeded again
    STRUCK_WRITE = auto()
    NONE = auto()


class RequestChoice:
    """`requests` are in the order in which they were sent. `named` has the most telling ones with the ID."""

    def __init__(self, requests: Sequence[RequestRecord], trail: Trail) -> None:
        self._requests = requests
        self._trail = trail
        self.named = _select_named(trail.named)
        self._races = list_races(requests)
        if trail.named:
            self._races = [race for race in self._races if any(each in trail.named for each in race.requests)]

    def rate(self, fault: Fault) -> Link:
        # A pause loses nothing, so it is no likelier at one of the ID's requests than between them.
        if fault.request in self._trail.related and fault.verb != "pause":
            return Link.STRUCK_TRAIL
        if self._has_ended_trail(fault):
            return Link.ENDED_TRAIL
        if self._has_struck_handler(fault):
            return Link.STRUCK_HANDLER
        if list_lockout(self._requests, fault) or any(_has_opened(fault, race) for race in self._races):
            return Link.LEFT_MARK
        if fault.has_struck_write:
            return Link.STRUCK_WRITE
        return Link.NONE

    def _has_ended_trail(self, fault: Fault) -> bool:
        """A refused connection leaves no request, so only the timing shows that a job used up its retries."""
        if not self._trail.related or fault.is_shaped:
            return False
        last = self._trail.related[-1]
        if not fault.line.at_us < last.sent_us < fault.ended_us:
            return False
        return any(each.source == last.source and each.target in fault.line.nodes for each in self._requests)

    def _has_struck_handler(self, fault: Fault) -> bool:
        if fault.request in self._trail.related:
            return True
        for request in self._trail.related:
            is_handling = request.ended_us <= fault.line.at_us <= request.ended_us + HANDLING_US
            if is_handling and request.source in fault.line.nodes:
                return True
            if fault.verb != EXIT and _has_failed_during(request, fault):  # an exit is mostly another symptom
                return True
        return False

    def is_interrupted_by(self, fault: Fault) -> bool:
        """Return whether the fault began between two of the `named` requests."""
        return bool(self.named) and self.named[0].sent_us <= fault.line.at_us < self.named[-1].sent_us

    def find_race(self, faults: Sequence[Fault]) -> Race | None:
        """Return the first race that the likeliest fault has opened or, without faults, the first of all."""
        for race in self._races:
            if not faults or _has_opened(faults[0], race):
                return race
        return None

    def choose(self, faults: Sequence[Fault]) -> list[RequestRecord]:
        """Return the requests to show beside `faults`, of which the likeliest is first."""
        chosen = {fault.request for fault in faults if fault.request and not self._has_struck_other_work(fault)}
        race = self.find_race(faults)
        chosen.update(race.requests if race else self.named)
        for fault in faults[:1]:
            chosen.update(list_takeover(self._requests, fault))
            chosen.update(list_lockout(self._requests, fault)[:1])
            for request in self._list_extras(fault):
                if len(chosen) < REQUESTS_MAX:
                    chosen.add(request)
        return sorted(chosen, key=lambda each: each.id)

    def _has_struck_other_work(self, fault: Fault) -> bool:
        """A crash ends all of a worker's jobs. If it struck another job's request, that one would pass for the ID's."""
        return fault.verb == "crash" and self.rate(fault) is Link.STRUCK_HANDLER

    def _list_extras(self, fault: Fault) -> list[RequestRecord]:
        unnamed = [each for each in self._trail.related if each.may_write and each not in self._trail.named]
        earlier = [each for each in unnamed if each.sent_us <= fault.line.at_us]
        later = [each for each in unnamed if each.sent_us > fault.line.at_us]
        if self.rate(fault) is Link.ENDED_TRAIL:
            # Retries repeat their requests. The last new ones move the job to a shared list, such as the failed jobs.
            firsts = {each.shape: each for each in reversed(later) if each.item == each.subject}
            later = sorted(firsts.values(), key=lambda each: -each.id)
        extras = [*self._list_casualties(fault)[-1:], *later[:_UNNAMED_MAX]]
        if self._has_struck_other_work(fault):
            return extras + earlier[-_UNNAMED_MAX:]
        if self.rate(fault) is Link.STRUCK_TRAIL:
            # The victim's last writes to shared lists show where the job was: in none, or among the started jobs.
            moves = [each for each in earlier if each.item == each.subject and each.source in fault.line.nodes]
            extras += moves[-_UNNAMED_MAX:]
        if self.is_interrupted_by(fault) or self.rate(fault) <= Link.ENDED_TRAIL:
            return extras  # the requests with the ID already show what the fault did
        return [*extras, *list_around(self._requests, fault)]

    def _list_casualties(self, fault: Fault) -> list[RequestRecord]:
        """Return the failed requests behind a failed request with the ID, which show why a server returned 500."""
        casualties = []
        for outer in self.named:
            if not _has_failed_during(outer, fault):
                continue
            for inner in self._requests:
                is_within = inner.source == outer.target and outer.sent_us <= inner.sent_us <= outer.ended_us
                if is_within and _has_failed_during(inner, fault):
                    casualties.append(inner)
        return casualties


def _select_named(named: Sequence[RequestRecord]) -> list[RequestRecord]:
    # A read after the last write only shows the damage again.
    last_us = max((max(each.sent_us, each.ended_us) for each in named if each.may_write), default=sys.maxsize)
    results: dict[str, str] = {}
    ranks = {}
    for request in named:
        if request.sent_us > last_us:
            break
        # Writes say more than reads, unless a read's result has changed: a retry then takes another path.
        has_changed = results.get(request.text, request.result) != request.result
        results[request.text] = request.result
        is_dull = not request.may_write and not has_changed
        # A call hides what it does, and a refused attempt has done nothing.
        is_refused = request.is_error and request.fate == "rolled-back"
        ranks[request] = (is_dull, request.access == "call", is_refused)
    best = sorted(ranks, key=ranks.__getitem__)[:_NAMED_MAX]
    return sorted(best, key=lambda each: each.id)


def _has_failed_during(request: RequestRecord, fault: Fault) -> bool:
    has_failed = request.is_error or bool(request.loss)
    return has_failed and request.sent_us <= fault.ended_us and fault.line.at_us <= request.ended_us


def _has_opened(fault: Fault, race: Race) -> bool:
    """Return whether the fault came between the read and the write of the update that ended last."""
    read, write = race.second
    return write.source in fault.line.nodes and read.sent_us <= fault.line.at_us <= write.sent_us
