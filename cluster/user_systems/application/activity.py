"""`ActivityTally`: keeps the `Activity` of each kind of real request, and of each table that sends any."""

from collections.abc import Iterable
from copy import copy
from typing import Final

from msgspec.structs import replace

from cluster.core.types import Micros
from cluster.telemetry.applications.activity import Activity
from cluster.telemetry.applications.work import NO_RESPONSE, RequestKind
from cluster.user_systems.application.kinds import RECURRING_MIN

_STATUSES_MAX: Final = 32  # HTTP has few more in use; a database's errors can all differ


class ActivityTally:
    def __init__(self) -> None:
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

    def count_try(self, kind: RequestKind, now_us: Micros) -> None:
        for activity in self._find(kind):
            activity.tries.add(now_us)

    def count_success(self, kind: RequestKind, now_us: Micros) -> None:
        for activity in self._find(kind):
            activity.successes.add(now_us)

    def count_result(self, kind: RequestKind, status: str, now_us: Micros, *, is_failure: bool, is_calm: bool) -> None:
        """`is_calm` means that no fault has met the request."""
        for activity in self._find(kind):
            activity.tries.extend(now_us)
            if not is_failure and status != NO_RESPONSE:
                activity.answers.add(now_us)
            if not is_calm:
                continue
            if status not in activity.statuses and len(activity.statuses) < _STATUSES_MAX:
                activity.statuses += (status,)
            activity.latest = (*activity.latest, status)[-RECURRING_MIN:]
            if is_failure:
                activity.failed_us = now_us

    def forget_results(self) -> None:
        """Call this when a fault begins."""
        for activity in self._activities.values():
            activity.latest = ()
            activity.failed_us = 0

    def summarize(self, waiting: Iterable[RequestKind], now_us: Micros) -> tuple[Activity, ...]:
        """`waiting` has the kinds of the blocking reads that have no response yet."""
        for kind in waiting:
            for activity in self._find(kind):
                activity.tries.extend(now_us)
                activity.answers.extend(now_us)
        return tuple(map(_copy, self._activities.values()))


def _copy(activity: Activity) -> Activity:
    tries, answers, successes = map(copy, (activity.tries, activity.answers, activity.successes))
    return replace(activity, tries=tries, answers=answers, successes=successes)
