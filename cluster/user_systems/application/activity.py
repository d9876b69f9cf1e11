"""`ActivityTally`: keeps the `Activity` of each kind of real request, and of each table that sends any."""

from collections.abc import Container, Iterator, Mapping, Sequence
from copy import copy
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.applications.activity import Activity, AnswerOutcome, AnswerPace, Pace
from cluster.telemetry.applications.work import NO_RESPONSE, RequestKind
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.kinds import RECURRING_MIN, KindState
from cluster.user_systems.application.new_work import NewWork

NOTHING: Final = "nothing"  # the answer to a poll that has found no work, unless a driver has sent it
SUCCESS: Final = "success"  # any good response but HTTP's
STATUSES_MAX: Final = 32  # HTTP has few more in use; a database's errors and the targets of redirects can all differ
REST_FACTOR: Final = 1.5  # a loop's next pause can be somewhat longer than any so far


def is_regular(pace: Pace) -> bool:
    """The queries of a program's start come in a quick burst, and then not again."""
    return pace.count >= RECURRING_MIN and pace.count * pace.longest_gap_us >= SECOND


class ActivityTally:
    def __init__(self, faults: FaultHistory) -> None:
        self._faults = faults
        self._activities: dict[tuple[str, str, str], Activity] = {}

    def _find(self, kind: RequestKind) -> list[Activity]:
        """Return the activities to which a request of this kind adds: its table's and its own."""
        if not kind.is_work:
            return []
        keys = [(kind.caller, "", ""), (kind.caller, kind.target, kind.shape)]
        for caller, target, shape in keys:
            if (caller, target, shape) not in self._activities:
                self._activities[caller, target, shape] = Activity(caller=caller, target=target, shape=shape)
        return [self._activities[key] for key in keys]

    def _add(self, pace: Pace, now_us: Micros) -> None:
        self._extend(pace, now_us)
        pace.count += 1

    def _extend(self, pace: Pace, now_us: Micros) -> None:
        """Record that the latest occurrence has lasted until now."""
        if not pace.count:
            pace.first_us = pace.last_us = now_us
        gap_us = now_us - pace.last_us
        if gap_us > pace.longest_gap_us and self._faults.is_calm_since(pace.last_us):
            pace.longest_gap_us = gap_us
        pace.last_us = max(pace.last_us, now_us)

    def count_try(self, kind: RequestKind, now_us: Micros) -> None:
        for activity in self._find(kind):
            self._add(activity.tries, now_us)

    def count_success(self, kind: RequestKind, now_us: Micros) -> None:
        for activity in self._find(kind):
            self._add(activity.successes, now_us)
            if self._faults.is_calm_since(now_us):
                activity.successes_after += 1

    def count_end(self, kind: RequestKind, now_us: Micros, *, is_answered: bool) -> None:
        for activity in self._find(kind):
            self._extend(activity.tries, now_us)
            if is_answered:
                self._add(activity.answers, now_us)

    def count_answer(
        self, kind: RequestKind, answer: str, outcome: AnswerOutcome, sent_us: Micros, now_us: Micros
    ) -> None:
        if not self._faults.is_calm_since(sent_us):
            return
        for activity in self._find(kind):
            activity.latest = (*activity.latest, answer)[-RECURRING_MIN:]
            if outcome == "failed":
                activity.failed_us = now_us
                activity.failures_after += 1
            if answer not in activity.paces:
                if len(activity.paces) >= STATUSES_MAX:
                    continue
                activity.statuses += (answer,)
                activity.paces[answer] = AnswerPace(outcome=outcome)
            pace = activity.paces[answer]
            self._add(pace, now_us)
            if outcome == "ok" and answer != NOTHING and pace.count >= RECURRING_MIN:
                activity.usual = activity.usual or answer

    def begin_fault(self, *, is_first: bool) -> None:
        for activity in self._activities.values():
            if is_first:
                activity.before = activity.latest
                activity.successes_before = activity.successes.count
                activity.usual = activity.usual or _find_only_good_answer(activity)
            activity.latest = ()
            activity.failed_us = 0
            activity.successes_after = 0
            activity.failures_after = 0

    def list_interrupted(self, drivers: Container[str], now_us: Micros) -> Iterator[Activity]:
        """Yield the regular kinds of request that worked before the first fault, and whose next response is overdue.

        Work can end with that of the `drivers`, and a driver can move on to other requests.
        """
        activities = self._activities.values()
        driven_us = max((each.tries.last_us for each in activities if each.caller in drivers), default=now_us)
        for activity in activities:
            pace = activity.answers
            rest_us = round(REST_FACTOR * pace.longest_gap_us)
            wanted_us = activity.tries.last_us if activity.caller in drivers else driven_us
            is_overdue = self._faults.first_us - rest_us <= pace.last_us < wanted_us - rest_us
            if activity.shape and activity.successes_before and is_regular(pace) and is_overdue:
                yield activity

    def summarize(
        self,
        kinds: Sequence[KindState],
        standbys: Container[KindState],
        new_work: Mapping[str, NewWork],
        now_us: Micros,
    ) -> tuple[Activity, ...]:
        waiting_tables = {kind.counts.caller for kind in kinds if kind.waiting or kind.counts.purpose == "undecoded"}
        for activity in self._activities.values():
            activity.may_be_waiting = activity.caller in waiting_tables
        for kind in kinds:
            if kind.waiting and kind.blocks != "no":
                for activity in self._find(kind.counts):
                    self._extend(activity.tries, now_us)
                    self._extend(activity.answers, now_us)
            if kind.counts.is_work and (own := self._activities.get(kind.counts.key)):
                may_be_poll = kind.blocks == "maybe" or (kind.blocks == "no" and kind in standbys)
                own.is_unanswered = may_be_poll and (kind.error == NO_RESPONSE or kind.is_held(now_us))
                own.was_held = kind.was_held
        for table, work in new_work.items():
            if whole := self._activities.get((table, "", "")):
                whole.new_writes = work.new_writes
                whole.tasks = work.tasks
        return tuple(map(_copy, self._activities.values()))


def _find_only_good_answer(activity: Activity) -> str:
    good = [answer for answer, pace in activity.paces.items() if pace.outcome == "ok" and answer != NOTHING]
    return good[0] if len(good) == 1 else ""


def _copy(activity: Activity) -> Activity:
    return replace(
        activity,
        tries=copy(activity.tries),
        answers=copy(activity.answers),
        successes=copy(activity.successes),
        paces={answer: copy(pace) for answer, pace in activity.paces.items()},
    )
