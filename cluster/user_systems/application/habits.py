"""Finds the *habits* of an application: what each driver, worker and kind of request does without faults.

A *worker* is a program that sends requests, and receives none. A program that others call has no habit as a whole: if
it breaks, its callers show it. `changes` compares the end of a run with the habits, which come from one of two places:

- They are *learned* from a run without faults. That is the baseline of `faultline app`, or a *control run*.
- A run that has neither *presumes* that whatever has worked so far should go on. That costs nothing, and is enough
  for most runs. If such a habit is broken, a control run shows whether it was a habit at all.
"""

from collections import Counter
from collections.abc import Container, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Activity, Baseline, Habit, Pace
from cluster.telemetry.applications.work import Work
from cluster.user_systems.application.activity import NOTHING, REST_FACTOR, STATUSES_MAX, is_regular
from cluster.user_systems.application.declarations import Declarations
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.kinds import RECURRING_MIN, generalize

_REST_MIN_US: Final[Micros] = 2 * SECOND  # in real time, a busy machine can hold up any program for a second
# A leak that a fault has started needs time to empty a pool. This is as long as a cell of `faultline app` gives it.
_TRIAL_US: Final[Micros] = 12 * SECOND
# These say that the caller was not let in, so they show nothing of the work. A sold-out shop's 409 does.
_GATE_STATUSES: Final = ("401", "403", "408", "429")

Key = tuple[str, str, str]  # of an `Activity`


class Roles:
    """The tables of an application by their role, as its requests show it."""

    def __init__(self, servers: Sequence[Server], work: Work) -> None:
        self.drivers = {server.group for server in servers if server.is_driver}
        called = {kind.target for kind in work.kinds if kind.is_work and kind.caller != kind.target}
        self.workers = {server.group for server in servers if not server.is_driver} - called
        self.listeners = {server.group for server in servers if server.ports}  # these may be awaiting a webhook
        # A suite has assertions of its own, and often provokes errors on purpose.
        self._judged = {server.group for server in servers if not server.is_suite}
        self._work = work

    def list_judged(self) -> list[Activity]:
        activities = [each for each in self._work.activities if each.caller in self._judged]
        return [each for each in activities if each.shape or each.caller in self.drivers | self.workers]

    def find_driven_us(self, now_us: Micros) -> Micros:
        """Return when a driver last gave the application work. Without drivers, it makes its own all the time."""
        activities = self._work.activities
        return max((each.successes.last_us for each in activities if each.caller in self.drivers), default=now_us)


def count_successes(work: Work) -> Counter[Key]:
    return Counter({activity.key: activity.successes.count for activity in work.activities})


def count_successes_after_faults(work: Work) -> Counter[Key]:
    return Counter({activity.key: activity.successes_after for activity in work.activities})


def count_driven(successes: Counter[Key], drivers: Container[str]) -> int:
    return sum(count for (caller, _, shape), count in successes.items() if caller in drivers and not shape)


def is_gate(answer: str) -> bool:
    return answer in _GATE_STATUSES


# ---- a run without faults -------------------------------------------------------------------------------------------


def learn_habits(
    servers: Sequence[Server], work: Work, ended_us: Micros, finished: Container[str] = (), earlier: Work | None = None
) -> Baseline:
    """Describe a run without faults. The drivers in `finished` have ended by themselves, before `ended_us`.

    With `earlier`, the rates are only those since then, so that a backlog from the set-up does not count.
    """
    roles = Roles(servers, work)
    driven_us = roles.find_driven_us(ended_us)
    successes = count_successes(work) - count_successes(earlier or Work())
    driven_count = count_driven(successes, roles.drivers)
    habits = []
    for activity in roles.list_judged():
        habit = _learn(activity, roles, driven_us, ended_us)
        if activity.caller in finished:  # perhaps only just before the end
            habit = replace(habit, is_endless=False, exits=True)
        if activity.caller in roles.workers and driven_count:
            habit = replace(habit, share=successes[activity.key] / driven_count)
        if habit.shape or habit.is_driver or habit.is_steady or habit.is_endless:
            habits.append(habit)
    return Baseline(tuple(habits), failing=_list_failing(servers, work))


def _list_failing(servers: Sequence[Server], work: Work) -> tuple[Key, ...]:
    """A shape that has never succeeded may be unique, as `GET /users/alice` is, so it also stands for its family."""
    declarations = Declarations(servers)
    keys = []
    for failing in work.failing:
        kind = failing.kind
        if declarations.is_expected(kind.target, failing.error):
            continue
        keys.append(kind.key)
        if not kind.succeeded:
            keys.append((kind.caller, kind.target, generalize(kind.shape)))
    return tuple(dict.fromkeys(keys))


def _learn(activity: Activity, roles: Roles, driven_us: Micros, ended_us: Micros) -> Habit:
    habit = _describe(activity, roles, ending=activity.latest)
    is_steady = _has_lasted(activity.successes, driven_us)
    rest_us = _allow_rest_us(activity.successes if is_steady else activity.answers)
    # While the drivers are still at work, nothing shows whether a worker would go on without them.
    is_on_its_own = habit.is_driver or not roles.drivers or activity.answers.last_us > driven_us + rest_us
    return replace(
        habit,
        rest_us=rest_us,
        is_steady=is_steady,
        is_endless=is_on_its_own and _has_lasted(activity.answers, ended_us),
        may_fail=bool(activity.failed_us),
        others=activity.statuses,
        is_lasting=_ends_well(activity, activity.latest, habit.usual),
    )


def _describe(activity: Activity, roles: Roles, ending: Sequence[str]) -> Habit:
    """`ending` has its last answers without faults."""
    has_too_many_answers = len(activity.statuses) >= STATUSES_MAX  # then they hold data, such as a user's name
    usual = activity.usual if activity.shape and not has_too_many_answers else ""
    accepted = [] if _ends_well(activity, ending, usual) else [each for each in ending if _is_normal(activity, each)]
    return Habit(
        caller=activity.caller,
        target=activity.target,
        shape=activity.shape,
        is_driver=activity.caller in roles.drivers,
        tries=activity.tries.count,
        span_us=activity.tries.span_us,
        successes=activity.successes.count,
        usual=usual,
        statuses=tuple(dict.fromkeys(accepted)),
    )


def _ends_well(activity: Activity, ending: Sequence[str], usual: str) -> bool:
    if usual:
        return usual in ending or NOTHING in ending
    return any(activity.paces[each].outcome == "ok" for each in ending if each in activity.paces)


def _is_normal(activity: Activity, answer: str) -> bool:
    """Return whether an application may turn to this answer by itself. A new redirect usually leads to an error."""
    has_failed = answer in activity.paces and activity.paces[answer].outcome == "failed"
    return not (has_failed or is_gate(answer) or answer.startswith("3"))


def _has_lasted(pace: Pace, until_us: Micros) -> bool:
    return pace.count >= RECURRING_MIN and pace.last_us >= until_us - _allow_rest_us(pace)


def _allow_rest_us(pace: Pace) -> Micros:
    return max(_REST_MIN_US, round(REST_FACTOR * pace.longest_gap_us))


def _has_rhythm(pace: Pace) -> bool:
    """A subscriber sends a few requests as it starts, and none after that."""
    return pace.count >= RECURRING_MIN and pace.span_us >= SECOND


def list_silent_workers(servers: Sequence[Server], work: Work, ended_us: Micros) -> list[Habit]:
    """Return the habits that some workers had, until they stopped in the middle of a run without faults."""
    roles = Roles(servers, work)
    driven_us = roles.find_driven_us(ended_us)
    silent = []
    for activity in roles.list_judged():
        is_worker = activity.caller in roles.workers and not activity.shape
        if is_worker and _has_rhythm(activity.successes) and not _has_lasted(activity.tries, driven_us):
            habit = _describe(activity, roles, activity.latest)
            silent.append(replace(habit, is_steady=True, rest_us=_allow_rest_us(activity.successes)))
    return silent


# ---- a run that has no other to compare with ------------------------------------------------------------------------


def presume_habits(
    servers: Sequence[Server], work: Work, faults: FaultHistory, finished: Container[str], *, has_control: bool
) -> Baseline:
    """Presume that whatever has worked so far should go on. Presume more if a control run can rule it out."""
    roles = Roles(servers, work)
    is_on_trial = has_control and faults.has_begun and any(driver not in finished for driver in roles.drivers)
    driven_before = count_driven(Counter({each.key: each.successes_before for each in work.activities}), roles.drivers)
    habits = []
    for activity in roles.list_judged():
        habit = _describe(activity, roles, ending=activity.before if faults.has_begun else activity.latest)
        first_failures_us = (pace.first_us for pace in activity.paces.values() if pace.outcome == "failed")
        may_fail = not faults.has_begun or any(faults.to_lab_us(each) < faults.first_us for each in first_failures_us)
        habit = replace(habit, rest_us=_allow_rest_us(activity.successes), may_fail=may_fail)
        if is_on_trial and activity.caller in roles.workers:
            habit = replace(habit, share=_presume_share(activity, driven_before))
        if habit.shape:
            is_steady = _may_be_dropped(activity, habit, roles, faults, has_control=has_control)
            habits.append(replace(habit, is_steady=is_steady, may_wait=activity.was_held and not has_control))
        elif habit.is_driver and habit.caller in finished:
            if has_control and faults.has_begun and _may_have_given_up(activity, faults):
                habits.append(replace(habit, exits=True))
        elif _has_rhythm(activity.answers) or (has_control and faults.has_begun):
            has_polled = activity.answers.count > activity.successes.count
            is_endless = faults.has_begun and (habit.is_driver or has_polled)
            habits.append(replace(habit, is_steady=_has_rhythm(activity.successes), is_endless=is_endless))
    return Baseline(tuple(habits), trial_us=_TRIAL_US if is_on_trial else 0, is_presumed=True)


def _presume_share(activity: Activity, driven_before: int) -> float:
    """If the first fault came too early to see the worker's rate, each success of a driver may be a job for it."""
    if activity.successes_before < RECURRING_MIN or not driven_before:
        return 1.0
    return activity.successes_before / driven_before


def _may_have_given_up(driver: Activity, faults: FaultHistory) -> bool:
    """Return whether its last request has failed, has met a fault, or has got an answer that is new since the first."""
    last = max(driver.paces.values(), key=lambda pace: pace.last_us, default=Pace())
    has_met_fault = last.last_us < driver.tries.last_us
    return driver.has_ended_in_error or has_met_fault or faults.to_lab_us(last.first_us) >= faults.first_us


def _may_be_dropped(activity: Activity, habit: Habit, roles: Roles, faults: FaultHistory, *, has_control: bool) -> bool:
    """Return whether a fault could be the reason if this kind of request is not sent or not answered again."""
    has_met_fault = faults.has_begun and faults.to_lab_us(activity.tries.last_us) >= faults.first_us - habit.rest_us
    has_recurred = activity.successes.count >= RECURRING_MIN
    is_troubled = activity.has_ended_in_error or activity.is_unanswered
    if has_control:
        return has_met_fault and (has_recurred or is_troubled)
    # A driver can move on to other requests, and without drivers the work can run out. But not just after an error.
    is_driven = bool(roles.drivers) and not habit.is_driver
    was_regular = activity.successes_before >= RECURRING_MIN and is_regular(activity.successes)
    return has_met_fault and has_recurred and (is_troubled or (is_driven and was_regular))
