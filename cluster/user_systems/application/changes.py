"""`Comparison`: finds the *changes* by which the end of a run differs from the application's habits.

For example, a worker's thread dies at its first error, while its process stays up:

    habit      The worker takes a job every 0.4 s, for as long as the driver sends orders. So it is *steady*.
    1 s        A fault loses the response to one of its requests.
    13 s       The driver's orders still succeed, but the worker has been silent for 12 s. It may only be backing off.
    601 s      It has had as long as any application gets to recover. `restarts` will show whether it is stuck.

Each habit must be seen once after a fixed moment, its *due* time. A change that has ended therefore never returns, and
the wait for many rare kinds of request comes to an end.
"""

from collections import Counter
from collections.abc import Container, Iterator, Sequence
from enum import Enum, auto
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.telemetry.applications.activity import Activity, Baseline, Habit, Pace
from cluster.telemetry.applications.work import NO_RESPONSE, Work
from cluster.text.phrases import join_words
from cluster.user_systems.application.activity import NOTHING, SUCCESS
from cluster.user_systems.application.declarations import Declarations, quote_expected, quote_optional
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.habits import Key, Roles, count_driven, count_successes_after_faults
from cluster.user_systems.application.kinds import RECURRING_MIN
from cluster.user_systems.application.recovery import TIMEOUT_US, format_wait

_CLEAN_US: Final[Micros] = 12 * SECOND  # without a failure, after which one of two broken replicas would have shown
# A driver that skips the rest of an order after an error sends somewhat fewer requests, but has not given up.
_GAVE_UP_SHARE: Final = 0.9
# One of two threads can do over half of the work, because it no longer waits for jobs. Noise lasts only for a window.
_SLOW_SHARE: Final = 0.8
_RATE_SUCCESSES_MIN: Final = 10  # with fewer, a single job decides


class Symptom(Enum):
    FAILING = auto()  # its requests only fail
    ANSWERED = auto()  # they get other answers
    FLAKY = auto()
    SILENT_WORKER = auto()
    IDLE_WORKER = auto()  # it sends requests, but does no work
    SILENT_DRIVER = auto()
    GAVE_UP = auto()
    UNANSWERED = auto()  # its requests only wait, as a long poll or a standby may
    DROPPED = auto()
    SLOW = auto()


Question = tuple[Key, Symptom, frozenset[str]]  # what a control run is asked about a change


class Change(NamedTuple):
    """A difference from a habit.

    Attributes:
        text: What differs.
        remedy: What would settle whether that is correct.
        since_us: When the habit was last seen.
        is_final: Whether a program has exited, so that no wait can help.
        answers: Those that it gets instead.
        is_outage: Whether it is a violation if it lasts.
    """

    symptom: Symptom
    habit: Habit
    text: str
    remedy: str
    since_us: Micros
    is_final: bool = False
    answers: tuple[str, ...] = ()
    is_outage: bool = False

    @property
    def question(self) -> Question:
        return self.habit.key, self.symptom, frozenset(self.answers)


class Moment(NamedTuple):
    """The state of a run whose faults have ended.

    Attributes:
        began_us: When the comparisons began.
        finished: The tables that have exited.
        windows: The successes in each whole period since `began_us`.
        is_scripted: Whether the user has chosen the time of a fault, and so can let the drivers outlast it.
    """

    work: Work
    now_us: Micros
    began_us: Micros
    finished: Container[str] = ()
    windows: Sequence[Counter[Key]] = ()
    is_scripted: bool = False


class Comparison:
    def __init__(
        self, baseline: Baseline, moment: Moment, roles: Roles, declarations: Declarations, faults: FaultHistory
    ) -> None:
        self._baseline = baseline
        self._moment = moment
        self._roles = roles
        self._declarations = declarations
        self._faults = faults
        self._to_lab_us = faults.to_lab_us
        self._habits = [habit for habit in baseline.habits if not declarations.is_optional(*habit.key)]
        self._activities = {each.key: each for each in moment.work.activities}
        self._driven_us = self._to_lab_us(roles.find_driven_us(moment.now_us))
        self._now_us = self._to_lab_us(moment.now_us)
        self._otherwise = "earlier in the run" if baseline.is_presumed or not faults.has_begun else "without faults"
        if faults.has_begun:
            self._when = f"{format_wait(self._now_us - faults.healed_us)} after the last fault"
        else:
            self._when = f"after a wait of {format_wait(self._now_us - self._to_lab_us(moment.began_us))}"

    def list_changes(self) -> list[Change]:
        """The first says most: what users would notice comes before what the programs do among themselves."""
        return [change for change in self._compare_all() if change]

    def _compare_all(self) -> Iterator[Change | None]:
        kinds = [habit for habit in self._habits if habit.shape]
        drivers = [habit for habit in self._habits if habit.is_driver and not habit.shape]
        workers = [habit for habit in self._habits if not habit.is_driver and not habit.shape]
        requests = [habit for habit in kinds if habit.is_driver]
        yield from map(self._compare_answers, [*requests, *drivers])
        yield from map(self._compare_failures, [*requests, *drivers])
        yield from map(self._compare_worker, workers)
        yield from map(self._compare_driver, drivers)
        yield from (self._compare_answers(habit) for habit in kinds if not habit.is_driver)
        yield from map(self._compare_waits, kinds)
        yield from self._describe_dropped(list(filter(self._is_dropped, kinds)))
        yield from map(self._compare_rate, workers)

    # ---- shared rules -----------------------------------------------------------------------------------------------

    def _find(self, habit: Habit) -> Activity:
        return self._activities.get(habit.key) or Activity(caller=habit.caller)

    def _has_exited(self, habit: Habit) -> bool:
        return habit.caller in self._moment.finished

    def _find_due_us(self, habit: Habit) -> Micros:
        trial_end_us = self._faults.healed_us + self._baseline.trial_us
        return max(trial_end_us, self._to_lab_us(self._moment.began_us) - habit.rest_us)

    def _is_current(self, at_us: Micros, habit: Habit) -> bool:
        return bool(at_us) and self._to_lab_us(at_us) >= self._find_due_us(habit)

    def _has_kept_up(self, pace: Pace, habit: Habit) -> bool:
        """Like `_is_current`, for a habit that may end when the drivers do."""
        return self._to_lab_us(pace.last_us) >= min(self._find_due_us(habit), self._driven_us - habit.rest_us)

    def _list_substitutes(self, habit: Habit) -> list[Activity]:
        """Return the same requests from another program or to another server, as after a failover."""
        own = [habit] if habit.shape else [each for each in self._habits if each.caller == habit.caller]
        requests = {(each.target, each.shape) for each in own if each.is_steady and each.shape}
        substitutes = []
        for activity in self._activities.values():
            is_other_worker = activity.caller != habit.caller and activity.caller not in self._roles.drivers
            has_other_caller = is_other_worker and not habit.is_driver and (activity.target, activity.shape) in requests
            is_same_request = (activity.caller, activity.shape) == (habit.caller, habit.shape)
            if has_other_caller or (is_same_request and activity.target != habit.target):
                substitutes.append(activity)
        return substitutes

    # ---- answers ----------------------------------------------------------------------------------------------------

    def _accepts(self, habit: Habit, activity: Activity, answer: str) -> bool:
        if answer in (habit.usual, NOTHING, *habit.statuses) or self._declarations.is_expected(habit.target, answer):
            return True
        if habit.usual:  # a body can be too long to show its flags
            return answer == habit.usual.split()[0]
        return answer not in activity.paces or activity.paces[answer].outcome == "ok"

    def _find_accepted_us(self, habit: Habit, activity: Activity) -> Micros:
        accepted = (pace for answer, pace in activity.paces.items() if self._accepts(habit, activity, answer))
        return max((pace.last_us for pace in accepted), default=0)

    def _has_other_answers(self, habit: Habit, activity: Activity) -> bool:
        accepted_us = self._find_accepted_us(habit, activity)
        last_us = max((pace.last_us for pace in activity.paces.values()), default=0)
        has_none_lately = not any(self._accepts(habit, activity, answer) for answer in activity.latest)
        is_overdue = habit.is_steady and not self._has_exited(habit) and not self._is_current(accepted_us, habit)
        if is_overdue and (self._is_current(last_us, habit) or has_none_lately):
            return True
        # The retry of a struck request can rightly get another answer, and it may be the last of its kind.
        is_chance = set(activity.latest) <= set(habit.others) and accepted_us >= last_us - habit.rest_us
        return has_none_lately and len(activity.latest) >= RECURRING_MIN and not is_chance

    def _compare_answers(self, habit: Habit) -> Change | None:
        activity = self._find(habit)
        if not habit.successes or not activity.latest or not self._has_other_answers(habit, activity):
            return None
        if self._is_polling(habit):
            return None
        if any(self._is_current(self._find_accepted_us(habit, each), habit) for each in self._list_substitutes(habit)):
            return None
        answers = tuple(dict.fromkeys(each for each in activity.latest if not self._accepts(habit, activity, each)))
        if not answers:  # it was accepted, but too early
            return None
        outcomes = {activity.paces[each].outcome for each in answers if each in activity.paces}
        is_failing = outcomes == {"failed"}
        is_still_sent = self._to_lab_us(activity.tries.last_us) >= self._now_us - max(habit.rest_us, TIMEOUT_US)
        # Flags and other good statuses can rightly stay changed, as `leader=false` does after a failover.
        is_rejected = all(each.startswith("3") for each in answers) or "ok" not in outcomes
        is_proof = self._is_failure_from_fault(habit) if is_failing else is_rejected and habit.is_lasting
        return Change(
            Symptom.FAILING if is_failing else Symptom.ANSWERED,
            habit,
            self._describe_answers(habit, answers, is_still_sent=is_still_sent),
            self._advise_on_answers(habit, answers, is_failing=is_failing, is_still_sent=is_still_sent),
            since_us=self._find_accepted_us(habit, activity) or activity.successes.last_us,
            is_final=self._has_exited(habit),
            answers=answers,
            is_outage=is_proof and self._faults.has_begun and is_still_sent and habit.is_driver and bool(habit.shape),
        )

    def _is_failure_from_fault(self, habit: Habit) -> bool:
        """Without a control run, a failure that begins only after the faults may as well be a quota."""
        if self._baseline.is_presumed:
            return not self._find(habit).successes_after
        return habit.key not in self._baseline.failing

    def _is_polling(self, habit: Habit) -> bool:
        kinds = (each.kind for each in self._moment.work.stalled if each.is_polling)
        return any(kind.key == habit.key for kind in kinds)

    def _describe_answers(self, habit: Habit, answers: Sequence[str], *, is_still_sent: bool) -> str:
        subject = habit.describe() if habit.shape else f"each request of {habit.caller}"
        got = join_words(answers, "or")
        if self._has_exited(habit):
            symptom = f"{habit.caller} ended before recovery was seen: {subject} still got {got}"
        elif is_still_sent:
            symptom = f"{self._when}, {subject} still gets {got}"
        else:
            symptom = f"{subject} last got {got}, and was not sent again"
        if self._faults.has_begun and habit.key in self._baseline.failing:
            return f"{symptom} (it ends up failing without faults too)"
        otherwise = self._otherwise if habit.is_lasting else "at first"
        usual = f"got {habit.usual}" if habit.usual not in ("", SUCCESS) else "succeeded"
        return f"{symptom} ({otherwise}, it {usual})"

    def _advise_on_answers(self, habit: Habit, answers: Sequence[str], *, is_failing: bool, is_still_sent: bool) -> str:
        longer = f"to see whether it recovers, let {habit.caller} work for longer"
        if is_failing and self._has_exited(habit):
            return longer
        may_be_intended = is_still_sent and (habit.is_driver or habit.key in self._baseline.failing)
        if is_failing and habit.shape and not may_be_intended:
            return f"if the application may do without it, {quote_optional(habit.target, [habit.shape])}"
        line = quote_expected(self._find_target(habit, answers), answers)
        return f"{longer}, or if that is correct, {line}" if self._has_exited(habit) else f"if that is correct, {line}"

    def _find_target(self, habit: Habit, answers: Sequence[str]) -> str:
        """Return the server that gives these answers."""
        own = (each for each in self._activities.values() if each.caller == habit.caller and each.shape)
        return habit.target or next((each.target for each in own if answers[-1] in each.statuses), "NAME")

    def _compare_failures(self, habit: Habit) -> Change | None:
        """Find the failures that go on between successes, as when one of two replicas is broken."""
        activity = self._find(habit)
        if habit.may_fail or not activity.failed_us or self._has_exited(habit):
            return None
        if self._to_lab_us(activity.failed_us) <= self._now_us - (self._baseline.trial_us or _CLEAN_US):
            return None
        failures = [answer for answer, pace in activity.paces.items() if pace.outcome == "failed"]
        failures = [each for each in failures if not self._accepts(habit, activity, each)]
        # Without a trial, a pool's last stale connection must not keep every run waiting.
        if not failures or not (self._baseline.trial_us or self._count_relapses(habit) >= RECURRING_MIN):
            return None
        if not habit.shape and self._has_optional_request(habit.caller):
            return None
        subject = habit.describe() if habit.shape else f"a request of {habit.caller}"
        got = join_words(failures, "or")
        share = activity.describe_failure_share()
        text = f"{self._when}, {subject} still gets {got}, {share} ({self._otherwise}, it never did)"
        remedy = f"if that is correct, {quote_expected(self._find_target(habit, failures), failures)}"
        is_proof = habit.is_driver and bool(habit.shape) and habit.is_lasting and self._faults.has_begun
        return Change(
            Symptom.FLAKY, habit, text, remedy, self._moment.began_us, answers=tuple(failures), is_outage=is_proof
        )

    def _count_relapses(self, habit: Habit) -> int:
        kinds = (kind for kind in self._moment.work.kinds if kind.caller == habit.caller)
        return sum(kind.relapses for kind in kinds if not habit.shape or kind.shape == habit.shape)

    def _has_optional_request(self, caller: str) -> bool:
        return any(self._declarations.is_optional(*key) for key in self._activities if key[0] == caller)

    # ---- drivers ----------------------------------------------------------------------------------------------------

    def _compare_driver(self, habit: Habit) -> Change | None:
        activity = self._find(habit)
        name = habit.caller
        since_us = activity.answers.last_us
        accepted_us = self._find_accepted_us(habit, activity)
        if (habit.is_endless or habit.exits) and not self._has_exited(habit):
            if self._is_current(max(since_us, accepted_us), habit):
                return None
            return self._describe_silent_driver(habit, activity)
        if self._is_cut_short(habit, activity) and accepted_us < activity.tries.last_us:
            text = f"{name} gave up before recovery was seen"
            remedy = "let it continue after an error, and until after the last fault"
            return Change(Symptom.GAVE_UP, habit, text, remedy, since_us, is_final=self._has_exited(habit))
        others = (each for each in self._activities.values() if each.caller not in self._roles.drivers)
        has_seen_life = activity.latest or any(self._faults.is_after(each.tries.last_us) for each in others)
        if self._baseline.trial_us and habit.is_endless and not has_seen_life:
            text = f"{name} had finished when the fault ended, so recovery was not seen"
            return Change(Symptom.GAVE_UP, habit, text, "let it work for longer", since_us)
        return None

    def _describe_silent_driver(self, habit: Habit, activity: Activity) -> Change:
        name = habit.caller
        since_us = activity.answers.last_us
        is_still_trying = activity.has_ended_in_error and self._is_current(activity.tries.last_us, habit)
        if activity.may_be_waiting or is_still_trying:
            text = f"{self._when}, {name} still gets no response"
            remedy = "give its requests a timeout, and let it continue after errors, so that an outage is proven"
            return Change(Symptom.SILENT_DRIVER, habit, text, remedy, since_us)
        # A driver may stay up after a fixed time, or after a fixed number of requests. This one has reached neither.
        has_work_left = activity.tries.count < habit.tries and activity.tries.span_us + habit.rest_us < habit.span_us
        is_proof = has_work_left and habit.is_lasting and name not in self._roles.listeners
        text = f"{self._when}, {name} still does no work"
        remedy = "if its work is done, let it exit"
        return Change(Symptom.SILENT_DRIVER, habit, text, remedy, since_us, is_outage=is_proof)

    def _is_cut_short(self, habit: Habit, activity: Activity) -> bool:
        """A driver may work for a fixed time, or send a fixed number of requests."""
        if self._baseline.is_presumed:
            return habit.exits
        if not habit.successes:  # it gets nothing done without faults either, which makes the run vacuous
            return False
        has_fewer = activity.tries.count < _GAVE_UP_SHARE * habit.tries
        is_unseen = self._moment.is_scripted and not activity.successes_after  # a timeout can fill the rest of its time
        return has_fewer and (is_unseen or activity.tries.span_us < _GAVE_UP_SHARE * habit.span_us)

    # ---- workers ----------------------------------------------------------------------------------------------------

    def _compare_worker(self, habit: Habit) -> Change | None:
        activity = self._find(habit)
        if self._has_exited(habit):  # an exit that is not allowed has its own check
            return None
        if any(self._keeps_habit(habit, each) for each in (activity, *self._list_substitutes(habit))):
            return None
        if self._is_current(activity.tries.last_us, habit):
            symptom = Symptom.IDLE_WORKER
            state = "only fails or finds nothing to do"
        else:
            symptom = Symptom.SILENT_WORKER
            state = "is still silent"
        contrast = " (without faults, it works to the end)" if habit.is_lasting and self._faults.has_begun else ""
        remedy = f"if that is correct, {quote_optional(habit.caller)}"
        since_us = activity.successes.last_us or activity.tries.last_us
        return Change(symptom, habit, f"{self._when}, {habit.caller} {state}{contrast}", remedy, since_us)

    def _keeps_habit(self, habit: Habit, activity: Activity) -> bool:
        # Once the drivers have finished, a correct worker may find nothing more to do. It still gets answers, unlike
        # a standby that times out on the lock of a worker which hangs.
        if habit.is_endless and not self._is_current(activity.answers.last_us, habit):
            return False
        must_succeed = habit.is_steady and self._has_work(habit)
        return self._has_kept_up(activity.successes if must_succeed else activity.answers, habit)

    def _has_work(self, habit: Habit) -> bool:
        if not self._roles.drivers:  # a backlog from the set-up can run out
            return self._find(habit).successes.count < habit.successes
        return self._driven_us >= self._faults.healed_us + habit.rest_us

    def _compare_rate(self, habit: Habit) -> Change | None:
        """Find a worker that does all of its work more slowly, in every window, than the drivers supply it."""
        kinds = [each for each in self._habits if each.caller == habit.caller and each.shape and each.is_steady]
        windows = self._moment.windows
        if self._baseline.is_presumed:
            windows = [count_successes_after_faults(self._moment.work)]
        if not windows or self._has_exited(habit):
            return None
        slow = [kind for kind in kinds if all(self._is_slow(kind, window) for window in windows)]
        # A presumed rate is rough, and only raises the question for a control run. One slow kind is enough for that.
        if not slow or (slow != kinds and not self._baseline.is_presumed):
            return None
        kind = slow[-1]
        expected = kind.share * count_driven(windows[-1], self._roles.drivers)
        percent = round(100 * self._count_done(kind, windows[-1]) / expected, -1)
        text = f"{self._when}, {habit.caller} still does only about {percent:.0f}% as much work as {self._otherwise}"
        remedy = f"if that is correct, {quote_optional(habit.caller)}"
        return Change(Symptom.SLOW, habit, text, remedy, self._moment.began_us)

    def _is_slow(self, habit: Habit, window: Counter[Key]) -> bool:
        expected = habit.share * count_driven(window, self._roles.drivers)
        return expected >= _RATE_SUCCESSES_MIN and self._count_done(habit, window) < _SLOW_SHARE * expected

    def _count_done(self, habit: Habit, window: Counter[Key]) -> int:
        return window[habit.key] + sum(window[each.key] for each in self._list_substitutes(habit))

    # ---- kinds of request that are no longer answered, or no longer sent --------------------------------------------

    def _compare_waits(self, habit: Habit) -> Change | None:
        """On the wire, a route that hangs looks like a long poll with nothing to get, or like the wait for a lock."""
        activity = self._find(habit)
        if not habit.is_steady or habit.may_wait or not activity.is_unanswered:
            return None
        if not self._has_kept_up(activity.tries, habit) or self._declarations.is_expected(habit.target, NO_RESPONSE):
            return None
        if any(self._is_still_answered(habit, each) for each in (activity, *self._list_substitutes(habit))):
            return None
        has_exited = self._has_exited(habit)
        if has_exited:
            symptom = f"{habit.caller} ended before recovery was seen: {habit.describe()} still got no response"
        else:
            symptom = f"{self._when}, {habit.describe()} still gets no response"
        text = f"{symptom} ({self._otherwise}, it was answered)"
        line = quote_optional(habit.target, [habit.shape])
        remedy = f"that is a bug, unless it is a long poll or waits for a lock: then {line}"
        return Change(Symptom.UNANSWERED, habit, text, remedy, activity.successes.last_us, is_final=has_exited)

    def _is_still_answered(self, habit: Habit, activity: Activity) -> bool:
        """A long poll may run dry once the drivers stop. But a driver can also have stopped because it waits."""
        answered_us = max(activity.successes.last_us, self._find_accepted_us(habit, activity))
        has_producer_exited = any(name in self._moment.finished for name in self._roles.drivers - {habit.caller})
        if habit.is_driver and not has_producer_exited and not self._has_exited(habit):
            return self._is_current(answered_us, habit)
        return self._has_kept_up(Pace(last_us=answered_us), habit)

    def _is_dropped(self, habit: Habit) -> bool:
        if not habit.is_steady or self._has_exited(habit):
            return False
        activity = self._find(habit)
        if self._has_kept_up(activity.tries, habit):
            return False
        return not any(self._has_kept_up(each.tries, habit) for each in self._list_substitutes(habit))

    def _describe_dropped(self, dropped: Sequence[Habit]) -> Iterator[Change]:
        """On the wire, a cache that is skipped looks like a charge that is skipped."""
        have_drivers_exited = all(name in self._moment.finished for name in self._roles.drivers)
        for habit in dropped:
            shapes = [each.shape for each in dropped if each.target == habit.target]
            is_whole_server = all(each in dropped for each in self._habits if each.target == habit.target)
            line = quote_optional(habit.target, () if is_whole_server else dict.fromkeys(shapes))
            text = f"{self._when}, {habit.caller} has not sent `{habit.shape}` to {habit.target} again"
            is_final = bool(self._roles.drivers) and have_drivers_exited and habit.caller not in self._roles.workers
            if is_final:
                text = f"{habit.describe()} was not sent again after the fault, until the drivers ended"
            remedy = f"that is a bug, unless the application may do without it: then {line}"
            yield Change(Symptom.DROPPED, habit, text, remedy, self._find(habit).tries.last_us, is_final)
