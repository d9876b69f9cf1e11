"""Decides whether an application works, after a fault, as it did in the baseline of `faultline app`.

`learn_habits` notes what each driver and each *worker* did without faults. A worker is a program that sends requests,
and receives none. A program that others call is not judged by itself: if it breaks, its callers show it, and if it
falls silent, they may have a good reason to do without it.

`Comparison` then looks for a *change*, which denies the cell its pass:

- A worker has fallen silent, and no other has taken over.
- A driver has fallen silent, or has given up early.
- A driver's requests get only statuses that they never got, or still fail at times.

For example, a worker's thread dies at its first error, while its process stays up:

    baseline   The worker took a job every 0.4 s, for as long as the driver sent orders. So it is *steady*.
    1 s        A fault loses the response to one of its requests.
    7 s        The driver's orders still succeed, but the worker has been silent for 6 s. It may only be backing off.
    91 s       It has had as long as any application gets to recover. The cell proves nothing.

If only one kind of request stays away for that long, such as that to a cache, the cell still passes, and `list_dropped`
names it.
"""

from collections.abc import Container, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Activity, Baseline, Habit, Pace
from cluster.telemetry.applications.work import Work
from cluster.text.phrases import join_words
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.kinds import RECURRING_MIN

_REST_MIN_US: Final[Micros] = 2 * SECOND  # in real time, a busy machine can hold up any program for a second
_REST_FACTOR: Final = 1.5  # a loop's next pause can be somewhat longer than any so far


class Change(NamedTuple):
    """A difference from the baseline. It `is_final` if its program has exited, so that no wait can help."""

    text: str
    is_final: bool = False


# ---- the baseline ---------------------------------------------------------------------------------------------------


def learn_habits(
    servers: Sequence[Server], work: Work, began_us: Micros, ended_us: Micros, finished: Container[str] = ()
) -> Baseline:
    """Describe a run without faults. The drivers in `finished` have ended by themselves, before `ended_us`."""
    drivers = {server.group for server in servers if server.is_driver and not server.is_suite}
    has_suite = any(server.is_suite for server in servers)
    if has_suite and not drivers:  # a cell stops the suite, so nothing works afterwards
        return Baseline()
    driven_us = _find_driven_us(work.activities, drivers, ended_us)
    workers = _list_workers(servers, work)
    habits = []
    for activity in work.activities:
        is_driver = activity.caller in drivers
        if has_suite and not is_driver:
            continue
        habit = _learn(activity, driven_us, ended_us, is_driver=is_driver, has_drivers=bool(drivers))
        if activity.caller in finished:  # perhaps only just before the end
            habit = replace(habit, is_endless=False, exits=True)
        is_judged_table = is_driver or (activity.caller in workers and (habit.is_steady or habit.is_endless))
        is_judged = habit.is_steady if habit.shape else is_judged_table
        if is_judged:
            habits.append(habit)
    # With the whole length, a cell that strikes early would outlast the baseline, and could see what is normal later.
    return Baseline(tuple(habits), trial_us=(ended_us - began_us) // 2)


def _learn(activity: Activity, driven_us: Micros, ended_us: Micros, *, is_driver: bool, has_drivers: bool) -> Habit:
    is_steady = _has_lasted(activity.successes, driven_us)
    rest_us = _allow_rest_us(activity.successes if is_steady else activity.answers)
    # While the drivers are still at work, nothing shows whether a worker would go on without them.
    is_on_its_own = is_driver or not has_drivers or activity.answers.last_us > driven_us + rest_us
    return Habit(
        caller=activity.caller,
        target=activity.target,
        shape=activity.shape,
        is_driver=is_driver,
        tries=activity.tries.count,
        span_us=activity.tries.span_us,
        successes=activity.successes.count,
        rest_us=rest_us,
        is_steady=is_steady,
        is_endless=is_on_its_own and _has_lasted(activity.answers, ended_us),
        statuses=activity.statuses if is_driver else (),
        may_fail=bool(activity.failed_us),
    )


def list_silent_workers(servers: Sequence[Server], work: Work, ended_us: Micros) -> list[tuple[str, Micros]]:
    """Return the workers that stopped in the middle of a run without faults, and how long they were silent."""
    drivers = {server.group for server in servers if server.is_driver}
    driven_us = _find_driven_us(work.activities, drivers, ended_us)
    may_finish = {server.group for server in servers if server.on_exit == "finish"}
    workers = _list_workers(servers, work) - may_finish
    silent = []
    for activity in work.activities:
        # A subscriber sends a few requests as it starts, and none after that.
        had_rhythm = activity.successes.count >= RECURRING_MIN and activity.successes.span_us >= SECOND
        is_worker = activity.caller in workers and not activity.shape
        if is_worker and had_rhythm and not _has_lasted(activity.tries, driven_us):
            silent.append((activity.caller, ended_us - activity.tries.last_us))
    return silent


def _list_workers(servers: Sequence[Server], work: Work) -> set[str]:
    called = {kind.target for kind in work.kinds if kind.is_work and kind.caller != kind.target}
    return {server.group for server in servers if not server.is_driver} - called


def _find_driven_us(activities: Sequence[Activity], drivers: Container[str], now_us: Micros) -> Micros:
    """Return when a driver last gave the application work. Without drivers, it makes its own work all the time."""
    return max((each.successes.last_us for each in activities if each.caller in drivers), default=now_us)


def _has_lasted(pace: Pace, until_us: Micros) -> bool:
    return pace.count >= RECURRING_MIN and pace.last_us >= until_us - _allow_rest_us(pace)


def _allow_rest_us(pace: Pace) -> Micros:
    return max(_REST_MIN_US, round(_REST_FACTOR * pace.longest_gap_us))


# ---- a cell ---------------------------------------------------------------------------------------------------------


class Comparison:
    """Compares the `work` at `now_us`, when the fault has ended. `finished` has the tables that have exited."""

    def __init__(
        self, baseline: Baseline, work: Work, faults: FaultHistory, now_us: Micros, finished: Container[str]
    ) -> None:
        self._baseline = baseline
        self._faults = faults
        self._now_us = now_us
        self._finished = finished
        self._activities = {(each.caller, each.target, each.shape): each for each in work.activities}
        self._drivers = {habit.caller for habit in baseline.habits if habit.is_driver}
        self._driven_us = _find_driven_us(work.activities, self._drivers, now_us)
        waited_s = (faults.to_lab_us(now_us) - faults.healed_us) // SECOND
        self._waited = f"{waited_s - waited_s % 10} s after the fault"  # so that similar cells share one reason

    def _find_activity(self, habit: Habit) -> Activity:
        return self._activities.get((habit.caller, habit.target, habit.shape)) or Activity(caller=habit.caller)

    def find_change(self) -> Change | None:
        """Return the change that says most: that of a driver's statuses, of a worker, or else of a driver's pace."""
        return next(filter(None, self._list_changes()), None)

    def _list_changes(self) -> Iterator[Change | None]:
        tables = [habit for habit in self._baseline.habits if not habit.shape]
        drivers = [habit for habit in tables if habit.is_driver]
        requests = [habit for habit in self._baseline.habits if habit.shape and habit.is_driver]
        yield from map(self._compare_statuses, [*requests, *drivers])
        yield from (self._compare_worker(habit) for habit in tables if not habit.is_driver)
        yield from map(self._compare_driver, drivers)

    # ---- drivers ----------------------------------------------------------------------------------------------------

    def _compare_statuses(self, habit: Habit) -> Change | None:
        activity = self._find_activity(habit)
        subject = habit.describe() if habit.shape else f"each request of {habit.caller}"
        has_exited = habit.caller in self._finished
        # The retry of the struck request can rightly get another status, and it may be a driver's last request.
        count_min = RECURRING_MIN if has_exited or not habit.is_endless else 1
        if len(activity.latest) >= count_min and set(activity.latest).isdisjoint(habit.statuses):
            got = join_words(list(dict.fromkeys(activity.latest)), "or")
            usual = join_words(habit.statuses[:RECURRING_MIN], "or")
            if habit.shape and not has_exited and activity.tries.last_us < self._now_us - habit.rest_us:
                return Change(f"{subject} last got {got}, and was not sent again; without faults, it gets {usual}")
            when = f"when {habit.caller} ends" if has_exited else self._waited
            return Change(f"{when}, {subject} still gets {got}; without faults, it gets {usual}", has_exited)
        has_failed_lately = activity.failed_us and activity.failed_us > self._now_us - self._baseline.trial_us
        if has_failed_lately and not habit.may_fail and not has_exited:
            subject = habit.describe() if habit.shape else f"a request of {habit.caller}"
            got = join_words([each for each in activity.statuses if each not in habit.statuses], "or") or "errors"
            return Change(f"{self._waited}, {subject} still gets {got} at times; without faults, it never fails")
        return None

    def _compare_driver(self, habit: Habit) -> Change | None:
        activity = self._find_activity(habit)
        name = habit.caller
        has_exited = name in self._finished
        if (habit.is_endless or habit.exits) and not has_exited:
            if self._has_outlasted_trial(activity.successes, self._now_us - habit.rest_us):
                return None
            return Change(f"no request of {name} succeeds any more, even {self._waited}")
        # A driver may work for a fixed time, or send a fixed number of requests.
        is_cut_short = activity.tries.count < habit.tries and activity.tries.span_us < habit.span_us
        has_recovered = bool(activity.latest) and activity.latest[-1] in habit.statuses
        if is_cut_short and not has_recovered:
            lack = f"{name} gave up before it had sent its usual {habit.tries:,} requests, so recovery is untested"
            return Change(f"{lack}; let it continue after an error", has_exited)
        workers = (each for each in self._activities.values() if each.caller not in self._drivers)
        has_seen_life = activity.latest or any(self._faults.is_after(each.tries.last_us) for each in workers)
        if habit.is_endless and not has_seen_life:
            return Change(f"{name} had finished when the fault ended, and no request succeeded after that")
        return None

    def _has_outlasted_trial(self, pace: Pace, since_us: Micros) -> bool:
        """Return whether it has occurred from `since_us` on, and after the trial. A program can die late in it."""
        trial_end_us = self._faults.healed_us + self._baseline.trial_us
        return pace.last_us >= since_us and self._faults.to_lab_us(pace.last_us) >= trial_end_us

    # ---- workers ----------------------------------------------------------------------------------------------------

    def _compare_worker(self, habit: Habit) -> Change | None:
        activity = self._find_activity(habit)
        name = habit.caller
        has_exited = name in self._finished
        if has_exited and activity.tries.count >= habit.tries:
            return None
        substitutes = self._list_substitutes(habit)
        if any(self._keeps_habit(habit, each) for each in (activity, *substitutes)):
            return None
        if has_exited:
            state = "has exited"
        elif activity.tries.last_us >= self._now_us - habit.rest_us:
            state = f"sends requests {self._waited}, but they only fail or find nothing to do"
        else:
            state = f"is still silent {self._waited}"
        return Change(f"{name} {state}; without faults, it works to the end")

    def _list_substitutes(self, habit: Habit) -> list[Activity]:
        """Return the same kinds of request from other programs, such as a standby that has a table of its own."""
        own = [each for each in self._baseline.habits if each.caller == habit.caller and each.shape]
        kinds = {(each.target, each.shape) for each in ([habit] if habit.shape else own)}
        others = (each for each in self._activities.values() if each.caller not in {habit.caller, *self._drivers})
        return [each for each in others if (each.target, each.shape) in kinds]

    def _keeps_habit(self, habit: Habit, activity: Activity) -> bool:
        if habit.is_steady and self._is_driven(habit):
            return self._has_outlasted_trial(activity.successes, self._driven_us - habit.rest_us)
        # Once the drivers have finished, a correct worker may find nothing more to do. It still gets answers, unlike
        # a standby that times out on the lock of a worker which hangs.
        if habit.is_endless:
            return self._has_outlasted_trial(activity.answers, self._now_us - habit.rest_us)
        return activity.answers.last_us >= self._driven_us - habit.rest_us

    def _is_driven(self, habit: Habit) -> bool:
        """Return whether there must still be work for it."""
        if not self._drivers:  # a backlog from the set-up can run out in a cell that is longer than the baseline
            return self._find_activity(habit).successes.count < habit.successes
        return self._driven_us >= self._now_us - habit.rest_us

    # ---- single kinds of request ------------------------------------------------------------------------------------

    @property
    def may_resume_dropped(self) -> bool:
        """Whether a dropped kind of request can still come back, as after a backoff."""
        return any(map(self._is_driven, self.list_dropped()))

    def list_dropped(self) -> list[Habit]:
        """Return the steady kinds of request that have stopped, although the drivers went on."""
        dropped = []
        for habit in self._baseline.habits:
            if not habit.shape or habit.caller in self._finished:
                continue
            may_be_done = not habit.is_endless if habit.is_driver else not (self._drivers or self._is_driven(habit))
            if may_be_done:
                continue
            activities = (self._find_activity(habit), *self._list_substitutes(habit))
            if all(each.tries.last_us < self._driven_us - habit.rest_us for each in activities):
                dropped.append(habit)
        return dropped
