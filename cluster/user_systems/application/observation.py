"""`RecoveryObservation`: keeps an application running after its faults, until it works as before or its time is up."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.applications.work import StalledKind
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.phrases import join_words
from cluster.user_systems.application.changes import Change, Comparison, Moment, Question, Symptom
from cluster.user_systems.application.declarations import Declarations, quote_expected
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.application.exits import ExitPolicy
from cluster.user_systems.application.faults import AFTERMATH_US, FaultHistory
from cluster.user_systems.application.habits import Key, Roles, count_successes, presume_habits
from cluster.user_systems.application.recovery import (
    WAIT_MAX_US,
    Doubt,
    Recovery,
    choose_time_to_recover_us,
    find_lasting_fault,
    format_wait,
)
from cluster.user_systems.application.restarts import RestartTest
from cluster.user_systems.application.runtime import POLL_US, Runtime, Wait
from cluster.user_systems.protocol.control import Problem, ProblemKind

WINDOW_US: Final[Micros] = 8 * SECOND  # in which rates are compared; it fits into the trial of a cell
# Most changes end with the caller's next timeout, and waiting for that costs far less than a control run.
_CONTROL_AFTER_US: Final[Micros] = 10 * SECOND
_CONTROLS_MAX: Final = 3  # before the wait ends; a later one is for an answer that has appeared meanwhile
_QUOTA: Final = re.compile(r"(?i)^(50[79]|OOM)\b|^5\d\d .*quota")  # HTTP's and Redis's errors for a limit
_WORKER_SYMPTOMS: Final = (Symptom.SILENT_WORKER, Symptom.IDLE_WORKER)


class RecoveryObservation:
    """Perform `list_steps` once the faults have ended, and `list_last_steps` after the checks.

    Attributes:
        notes: Says when the application recovered, if that took long.
    """

    def __init__(
        self,
        servers: Sequence[Server],
        faults: FaultHistory,
        exits: ExitPolicy,
        options: UserNodeOptions,
        runtime: Runtime,
    ) -> None:
        self._servers = servers
        self._faults = faults
        self._exits = exits
        self._options = options
        self._runtime = runtime
        self._declarations = Declarations(servers)
        self._allowed_us = min(choose_time_to_recover_us(options, faults.longest_us), WAIT_MAX_US)
        self._began_us = runtime.now_us()
        self._work = runtime.read_work()
        self._baseline = self._choose_baseline()
        self._controlled: set[Question] = set()  # of the changes that have lasted since a control run
        self._controls_us: list[Micros] = []
        self._windows: list[Counter[Key]] = []
        self._window_start = self._began_us, count_successes(self._work)
        self._early_tasks: dict[str, int] | None = None  # of each table, at the end of the first window
        self._changes: list[Change] = []
        self._unproven = Doubt()
        self._excuse = ""
        self.notes: list[str] = []

    def _choose_baseline(self) -> Baseline:
        options = self._options
        if options.baseline is not None:  # a cell whose fault has never struck needs no comparison
            return self._select_habits(options.baseline) if self._faults.has_begun else Baseline()
        if not options.observes_recovery:
            return Baseline()
        finished = self._exits.list_ended_tables()
        has_control = self._runtime.run_control is not None
        return presume_habits(self._servers, self._work, self._faults, finished, has_control=has_control)

    def _select_habits(self, baseline: Baseline) -> Baseline:
        """A cell kills its suites, so only the other drivers are sure to have work afterwards."""
        if not self._options.is_cell or not any(server.is_suite for server in self._servers):
            return baseline
        habits = tuple(habit for habit in baseline.habits if habit.is_driver)
        return replace(baseline, habits=habits) if habits else Baseline()

    # ---- the wait ---------------------------------------------------------------------------------------------------

    def list_steps(self) -> Iterator[Wait]:
        self._exits.is_recovering = True
        first_reason = ""  # a reason that counted down would make an event of each poll
        troubled_us = 0
        while True:
            self._work = self._runtime.read_work()
            recovery = self._assess()
            self._changes = self._compare()
            changed = {change.habit.key for change in self._changes}
            self._controlled = {question for question in self._controlled if question[0] in changed}
            is_overdue = any(map(self._is_overdue, self._changes))
            if self._is_control_due() and self._learn_from_control():
                troubled_us = 0 if is_overdue else troubled_us  # it may have been no trouble at all
                continue
            if self._find_stopped():
                break
            reason = recovery.explain_wait() or self._explain_wait()
            if reason and not self._is_on_trial and (is_overdue or recovery.explain_wait()):
                troubled_us = self._now_us + POLL_US
            reason = reason or self._explain_lack_of_work(troubled_us)
            if recovery.find_outage() or not (reason or self._is_on_trial):
                if self._needs_last_control(recovery) and self._learn_from_control():
                    continue
                break
            first_reason = first_reason or ("" if self._is_on_trial else reason)
            yield Wait(POLL_US, reason=first_reason or "waiting to see whether the application keeps working")
        self._exits.is_recovering = False
        self._conclude(recovery, troubled_us)

    @property
    def _now_us(self) -> Micros:
        return self._faults.to_lab_us(self._runtime.now_us())

    @property
    def _trial_end_us(self) -> Micros:
        return self._faults.healed_us + self._baseline.trial_us

    @property
    def _is_on_trial(self) -> bool:
        """A leak needs time to show, unless the result is already certain."""
        is_certain = bool(self._changes) and self._changes[0].is_final
        return self._now_us < self._trial_end_us and not is_certain

    def _assess(self) -> Recovery:
        stalled = filter(self._is_required, self._work.stalled)
        finished = self._exits.list_ended_tables()
        return Recovery(stalled, self._faults, self._runtime.now_us(), self._allowed_us, finished)

    def _is_required(self, stalled: StalledKind) -> bool:
        kind = stalled.kind
        if kind.key in self._baseline.failing:  # no fault is to blame, and `Comparison` asks whether that is intended
            return False
        is_expected = self._declarations.is_expected(kind.target, stalled.error)
        return not is_expected and not self._declarations.is_optional(*kind.key)

    def _compare(self) -> list[Change]:
        now_us = self._runtime.now_us()
        start_us, earlier = self._window_start
        if now_us >= start_us + WINDOW_US:
            successes = count_successes(self._work)
            self._windows.append(successes - earlier)
            self._window_start = now_us, successes
            self._early_tasks = self._early_tasks or self._count_tasks()
        is_scripted = not self._options.is_cell and not self._faults.are_all_random
        moment = Moment(self._work, now_us, self._began_us, self._exits.list_ended_tables(), self._windows, is_scripted)
        roles = Roles(self._servers, self._work)
        return Comparison(self._baseline, moment, roles, self._declarations, self._faults).list_changes()

    def _count_tasks(self) -> dict[str, int]:
        return {activity.caller: activity.tasks for activity in self._work.activities if not activity.shape}

    def _is_control_due(self) -> bool:
        """Return whether the first change has lasted, and no control run has seen it yet."""
        if not self._changes or len(self._controls_us) >= _CONTROLS_MAX:
            return False
        change = self._changes[0]
        if change.question in self._controlled:
            return False
        due_us = max(self._trial_end_us, self._faults.to_lab_us(self._began_us)) + _CONTROL_AFTER_US
        return change.is_final or self._now_us >= min(due_us, self._find_deadline_us(change))

    def _needs_last_control(self, recovery: Recovery) -> bool:
        """An application can begin to fail by itself at any time, so a control run must reach the failure's start."""
        if self._now_us in self._controls_us:
            return False
        if recovery.find_outage():  # it began before the last fault ended, and so within any control run
            return not self._controls_us
        change = self._find_lasting_change() or next(iter(self._changes), None)
        if change is None:
            return False
        if change.symptom is Symptom.FLAKY:  # nothing shows where the fault's errors end, and its own begin
            return True
        return change.is_outage and change.question not in self._controlled

    def _learn_from_control(self) -> bool:
        """Replace the habits by those of a control run. Return False if this kind of run has none."""
        run_control = self._runtime.run_control
        if run_control is None or not self._options.observes_recovery:
            return False
        self._controls_us.append(self._now_us)
        self._controlled.update(change.question for change in self._changes[:1])
        successes = count_successes(self._work)
        goal = Counter({change.habit.key: successes[change.habit.key] for change in self._changes if change.answers})
        if control := run_control(goal):
            self._baseline = self._select_habits(replace(control, trial_us=self._baseline.trial_us))
        return True

    def _find_deadline_us(self, change: Change) -> Micros:
        return max(self._faults.to_lab_us(change.since_us), self._faults.healed_us) + self._allowed_us

    def _explain_wait(self) -> str:
        for change in self._changes[:1]:
            remaining_us = self._find_deadline_us(change) - self._now_us
            if not change.is_final and remaining_us > 0:
                return f"waiting up to {remaining_us / SECOND:.0f} s for {change.habit.describe()} to work again"
        return ""

    def _is_overdue(self, change: Change) -> bool:
        """Most changes only await the next request of their kind, or the end of a window. That is no late recovery."""
        is_timed = change.symptom not in (Symptom.SLOW, Symptom.FLAKY)
        return is_timed and self._now_us > self._faults.to_lab_us(change.since_us) + change.habit.rest_us

    def _explain_lack_of_work(self, troubled_us: Micros) -> str:
        """After an early fault and a late recovery, the run would otherwise end with too little work to pass."""
        if not self._options.observes_recovery or self._options.is_cell or self._changes or not self._faults.has_begun:
            return ""
        running = Roles(self._servers, self._work).drivers.difference(self._exits.list_ended_tables())
        drivers = [each for each in self._work.activities if each.caller in running and not each.shape]
        successes = sum(each.successes.count for each in drivers)
        is_short = 0 < successes < SUCCESSES_MIN <= sum(each.tries.count for each in drivers)
        if not is_short or self._now_us >= max(troubled_us, self._faults.to_lab_us(self._began_us)) + WINDOW_US:
            return ""
        return f"waiting for {SUCCESSES_MIN} requests to succeed"

    def _find_stopped(self) -> str:
        """Name a program that stays down, although requests may need it. No wait can help then."""
        called = {kind.target for kind in self._work.kinds}
        for server in self._servers:
            may_end = server.is_driver or self._exits.has_finished(server.node)
            # A driver can be called too, as for a webhook.
            is_called = server.group in called if self._options.has_refined_recovery else server.ports
            is_unneeded = (may_end and not is_called) or server.is_optional
            if not is_unneeded and not server.is_attached and self._runtime.stays_down(server.node):
                return server.name
        return ""

    # ---- the result -------------------------------------------------------------------------------------------------

    def _conclude(self, recovery: Recovery, troubled_us: Micros) -> None:
        stopped = self._find_stopped()
        self._excuse = f"the exit of {stopped}" if stopped else find_lasting_fault(self._faults)
        outage = recovery.find_outage() or self._find_lasting_outage()
        quota = self._suspect_quota(outage) if outage else None
        if outage and not (self._excuse or quota):
            self._changes = []
            self._runtime.report(outage)
            return
        if outage:
            self._changes = []
        self._unproven = (quota or Doubt(outage.text)) if outage else recovery.describe_unproven()
        delay_us = troubled_us - self._faults.healed_us
        has_worked = self._faults.has_begun and any(each.successes_after for each in self._work.activities)
        if has_worked and delay_us > AFTERMATH_US and not (self._changes or self._unproven.text):
            self.notes.append(f"the application needed {delay_us // SECOND} s after the last fault to work as before")

    def _suspect_quota(self, outage: Problem) -> Doubt | None:
        """Without a control run, only its error hints that a limit was reached during a fault by chance."""
        stalled = outage.detail.stalled
        if stalled is None or not self._baseline.is_presumed or not _QUOTA.search(stalled.error):
            return None
        line = quote_expected(stalled.kind.target, [stalled.error.split()[0]])
        return Doubt(outage.text, f"`faultline sim` shows whether that happens without faults too; if it may, {line}")

    def _find_lasting_change(self) -> Change | None:
        outages = (each for each in self._changes if each.is_outage and self._now_us >= self._find_deadline_us(each))
        return next(outages, None)

    def _find_lasting_outage(self) -> Problem | None:
        change = self._find_lasting_change()
        if change is None:
            return None
        habit = change.habit
        if change.symptom is Symptom.SILENT_DRIVER:
            detail = ViolationDetail(stuck_since_us=change.since_us, is_driver=True)
            text = f"{change.text}, although it goes on without faults"
            return Problem(self._find_node(habit.caller), ProblemKind.DEAD, text, detail=detail)
        kind = next(each for each in self._work.kinds if each.key == habit.key)
        error = join_words(change.answers, "or")
        if change.symptom is Symptom.ANSWERED and habit.usual:
            error += f", instead of {habit.usual}"
        wait = format_wait(self._now_us - self._faults.to_lab_us(change.since_us))
        text = f"{habit.describe()} has not succeeded for {wait}: it gets {error}"
        is_partial = change.symptom is Symptom.FLAKY
        if is_partial:
            activity = next(each for each in self._work.activities if each.key == habit.key)
            error += f", {activity.describe_failure_share()}"
            text = change.text
        nodes = (self._find_node(habit.caller), self._find_node(habit.target))
        stalled = StalledKind(
            kind=kind, nodes=nodes, succeeded_us=change.since_us, interval_us=0, error=error, is_partial=is_partial
        )
        detail = ViolationDetail(stalled=stalled, hint="" if change.symptom is Symptom.FAILING else change.remedy)
        return Problem(nodes[1], ProblemKind.DEAD, text, detail=detail)

    def _find_node(self, table: str) -> NodeId:
        return next((server.node for server in self._servers if server.group == table), table)

    def list_last_steps(self, *, is_violated: bool) -> Iterator[Wait]:
        """Test the workers that have not resumed, unless a check has failed. Then report whatever remains open."""
        suspects = [change for change in self._changes if self._may_be_stuck(change)]
        if suspects and not is_violated and not self._excuse:
            test = RestartTest(self._servers, [change.habit.caller for change in suspects], self._runtime)
            self._exits.is_over = True
            yield from test.list_steps(self._options.init_timeout_us)
            if stuck := next((change for change in suspects if _is_stuck(change, test)), None):
                self._report_stuck(stuck)
                return
            self._clear_finished(suspects, test)
        self._report_unrecovered()

    def _may_be_stuck(self, change: Change) -> bool:
        """A worker that hangs can still send heartbeats. It then drops its other requests, and does no more tasks."""
        worker = change.habit.caller
        if change.symptom is not Symptom.DROPPED:
            return change.symptom in _WORKER_SYMPTOMS
        if worker not in Roles(self._servers, self._work).workers or not change.habit.is_lasting:
            return False
        has_waited = len(self._windows) > 1 and self._now_us >= self._find_deadline_us(change)
        return has_waited and (self._early_tasks or {}).get(worker) == self._count_tasks().get(worker)

    def _clear_finished(self, suspects: Sequence[Change], test: RestartTest) -> None:
        """Forget the changes of the workers that have turned out to have nothing left to do."""
        unproven = (change.habit.caller for change in suspects if not change.habit.is_lasting)
        finished = {worker for worker in unproven if not test.has_written_anew(worker)}
        self._changes = [change for change in self._changes if change.habit.caller not in finished]

    def _report_stuck(self, change: Change) -> None:
        worker = change.habit.caller
        wait = format_wait(self._allowed_us)
        text = f"{worker} was stuck: it did no work for {wait}, and worked again as soon as it was restarted"
        detail = ViolationDetail(stuck_since_us=change.since_us)
        self._runtime.report(Problem(self._find_node(worker), ProblemKind.DEAD, text, detail=detail))

    def _report_unrecovered(self) -> None:
        text, remedy = (self._changes[0].text, self._changes[0].remedy) if self._changes else self._unproven
        if not text:
            return
        if self._excuse:
            remedy = f"even a correct application may need an operator after {self._excuse}, so test it without that"
        dropped = tuple(change.habit.describe() for change in self._changes if change.symptom is Symptom.DROPPED)
        detail = ViolationDetail(values=dropped)
        self._runtime.report(Problem("", ProblemKind.UNRECOVERED, f"{text}; {remedy}", detail=detail))


def _is_stuck(change: Change, test: RestartTest) -> bool:
    """If the worker works to the end without faults, it cannot be a loader, and any work after its restart counts."""
    worker = change.habit.caller
    if not change.habit.is_lasting or change.symptom is Symptom.DROPPED:
        return test.has_done_tasks(worker)
    return test.has_succeeded(worker) or (change.symptom is Symptom.SILENT_WORKER and test.has_been_answered(worker))
