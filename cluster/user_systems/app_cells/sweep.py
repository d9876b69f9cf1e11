"""`TableSweep`: runs the baseline, plans the table, and fills it in."""

import gc
import time
from collections.abc import Callable, Generator, Sequence
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.diagnosis import Cause, Diagnosis
from cluster.reports.skips import UNUSED_SERVER
from cluster.server_file.model import ServerFile
from cluster.sim.sweep.engines import Chunk, Engine
from cluster.telemetry.applications.work import Work
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.verdict import Finding, FindingKind, Verdict
from cluster.user_systems.app_cells.exit_log import read_exit_log
from cluster.user_systems.app_cells.judging import LATER_STOP_US, Trial, find_stop_doubt, try_cell
from cluster.user_systems.app_cells.plan import Cell, build_plan
from cluster.user_systems.app_cells.runs import Fault, Run, Runner
from cluster.user_systems.app_cells.story import CellStory, Line, tell_story
from cluster.user_systems.app_cells.table import Failure, Table
from cluster.user_systems.application.ending import SETTLE_US
from cluster.user_systems.application.habits import learn_habits

WORK_US: Final[Micros] = 10 * SECOND  # a task that runs every 5 s is seen, and one request a second is enough work
PAUSE_US: Final[Micros] = 35 * SECOND  # just over the commonest lease
_START_COST_US: Final[Micros] = 10 * SECOND  # starting and ending a run costs about as much as this much work
_SIMULATED_START_COST_US: Final[Micros] = 60 * SECOND  # the simulator skips the waiting, which is most of the work
_OUTSIDE_STATE: Final = "state may lie outside {data}, where each cell would change it; move it there"


class TableOptions(NamedTuple):
    work_us: Micros = WORK_US
    pause_us: Micros = PAUSE_US
    only: Sequence[str] = ()
    stop_after: int = 0  # this many failing cells, unless it is 0


# Keeps the run of a failure's example, and sets the failure's paths.
SaveFailure = Callable[[Failure, Run, Diagnosis], None]


def check_file(file: ServerFile) -> None:
    """Raise `UsageError` unless a table can be made of this file."""
    for server in file.servers:
        if server.is_attached:
            raise UsageError(
                f"{file.path}: {server.name} has an `address`, so every cell would run against that live server; "
                "let faultline start it, with a `preset` or a `command`"
            )
    if not file.is_application:
        raise UsageError(f"{file.path} is not an application: add a driver or a [check.NAME], or use `faultline sim`")
    if not file.checks and any(server.is_suite for server in file.servers):
        raise UsageError(
            f"{file.path}: a suite is stopped at each fault, so its own assertions find nothing; add a [check.NAME]"
        )


class TableSweep:
    """Call `run` once. `on_change` is called after the plan is made, and after each cell."""

    def __init__(
        self,
        runner: Runner,
        options: TableOptions,
        engine: Engine,
        save: SaveFailure,
        on_change: Callable[[TableSweep], None] = lambda _: None,
    ) -> None:
        self._runner = runner
        self._options = options
        self._engine = engine
        self._save = save
        self._on_change = on_change
        self._possibly_late: dict[Failure, Run] = {}
        self._start_cost_us = _START_COST_US
        self._cells_began_s = 0.0
        self._last_result_s = 0.0
        self.table = Table(runner.file, options.pause_us)
        self.activity = "running without faults"

    def run(self) -> Table:
        try:
            if baseline := self._run_baseline():
                self._fill(baseline)
                self._test_lateness(baseline)
        except KeyboardInterrupt:
            self.table.interrupt()
            gc.collect()  # the caller can still hide the complaints of the abandoned tasks
        except EnvironmentFailed as error:
            if not self.table.results:
                raise
            self.table.interrupt(str(error))
        return self.table

    # ---- the baseline -----------------------------------------------------------------------------------------------

    def _run_baseline(self) -> Run | None:
        """Return the baseline, or None if it has stopped the table."""
        table = self.table
        baseline = self._runner.run_baseline(self._options.work_us)
        table.remarks += baseline.records.result.notes
        table.unseen = baseline.unseen
        table.stop = self._judge_baseline(baseline)
        # The warning about that exit would repeat the story, and in real time name a log that has been deleted.
        exited = table.exit_log.program.node if table.exit_log else None
        evidence = {status.evidence for status in baseline.records.violations.values()}
        warnings = (each for each in baseline.records.result.warnings if each.text not in evidence)
        table.remarks += [
            warning.text for warning in warnings if warning.node != exited and warning.code != UNUSED_SERVER
        ]
        if table.stop:
            return None
        table.plan = build_plan(table.file, baseline, self._options.pause_us, self._options.only)
        self.activity = "repeating the run without faults"
        self._on_change(self)
        table.stop = self._repeat_baseline(baseline)
        return None if table.stop else baseline

    def _judge_baseline(self, baseline: Run) -> Finding | None:
        stop_later = partial(self._runner.run_baseline, self._options.work_us + LATER_STOP_US)
        if doubt := find_stop_doubt(baseline, stop_later):
            return Finding(FindingKind.UNEXPLAINED, f"without any fault, {doubt}")
        if story := build_failure_story(baseline.records):
            lines = tuple(Line("same", line.text) for line in story.lines)
            self.table.baseline_story = CellStory(story.headline, lines, story.advice)
            log = self.table.exit_log = read_exit_log(self.table.file, baseline, story.check)
            if log and log.program.is_suite:
                headline = f"Without any fault, the suite `{log.program.name}` fails."
                self.table.baseline_story = CellStory(headline, lines, story.advice)
                return Finding(FindingKind.VIOLATED, "the suite fails without any fault; fix that first")
            check = display_check(story.check)
            return Finding(FindingKind.VIOLATED, f"the check `{check}` fails without any fault; fix that first")
        if baseline.verdict is not Verdict.PASS:
            hint = baseline.records.result.hint.replace(" (--log-dir)", " (`faultline own`)")
            reason = baseline.unrecovered.evidence if baseline.unrecovered else baseline.reason
            reason = "; ".join(filter(None, (reason, hint)))
            return Finding(FindingKind(baseline.verdict), f"without any fault, {reason}")
        stopped = {stop.node for stop in baseline.records.driver_stops}
        for server in self.table.file.servers:
            if server.is_suite and server.node in stopped:
                reason = f"without any fault, the suite {server.name} did not finish; raise `ready_timeout`"
                return Finding(FindingKind.UNEXPLAINED, reason)
        return None

    def _repeat_baseline(self, baseline: Run) -> Finding | None:
        """Make sure that a run leaves nothing behind that fails the next. Every cell would be blamed for it."""
        try:
            second = self._runner.repeat_baseline(baseline, self._options.work_us)
        except UsageError as error:  # a check has failed before the work
            return Finding(FindingKind.UNEXPLAINED, f"{_OUTSIDE_STATE}. The second run without faults failed: {error}")
        self.table.start_note = second.start_note
        if check := next(iter(second.records.violations), ""):
            reason = f"{display_check(check)} passed in one run without faults, and failed in the next"
            return Finding(FindingKind.UNEXPLAINED, f"{reason}; {_OUTSIDE_STATE}")
        if baseline.outcome and second.outcome and baseline.outcome.trace_hash != second.outcome.trace_hash:
            self.table.remarks.append(
                "two runs without faults differed, so a repro may not replay; `faultline sim` shows where they differ"
            )
        return None

    # ---- the cells --------------------------------------------------------------------------------------------------

    def _fill(self, baseline: Run) -> None:
        table = self.table
        work = baseline.records.result.work or Work()
        finished = _list_finished_drivers(table.file, baseline)
        habits = learn_habits(table.file.servers, work, baseline.ended_us, finished)
        # A leak must have as long to show as the baseline had, unless that has waited for something.
        trial_us = min(baseline.ended_us - baseline.began_us, self._options.work_us + SETTLE_US)
        habits = replace(habits, trial_us=trial_us)
        self.activity = ""
        self._on_change(self)
        self._cells_began_s = time.monotonic()
        if baseline.outcome:
            self._start_cost_us = _SIMULATED_START_COST_US

        def plan_chunk(cell: Cell) -> Chunk:
            return partial(_try_cell, self._runner, replace(cell.fault, baseline=habits)), 0, 0

        chunks = self._engine(map(plan_chunk, table.cells))
        try:
            for cell, [trial] in zip(table.cells, chunks, strict=True):
                self._add(baseline, cell, trial)
                self._on_change(self)
                if 0 < self._options.stop_after <= len(table.list_cells("fail")) and cell is not table.cells[-1]:
                    table.stop = Finding(FindingKind.VIOLATED, "--stop has left out the others")
                    return
        finally:
            if isinstance(chunks, Generator):
                chunks.close()

    def _add(self, baseline: Run, cell: Cell, trial: Trial) -> None:
        self._last_result_s = time.monotonic()
        run = trial.run
        if run is None:
            new_notes = tuple(note for note in trial.result.notes if note not in self.table.remarks)
            self.table.results[cell] = replace(trial.result, notes=new_notes)
            return
        # The stories come first, so that an interrupt cannot leave a failed cell without one.
        diagnoses = [_diagnose(run, check) for check in trial.result.checks]
        stories = [tell_story(self.table.file, baseline, cell, run, diagnosis) for diagnosis in diagnoses]
        self.table.results[cell] = trial.result
        failures = [self.table.add_failure(cell, *pair) for pair in zip(trial.result.checks, stories, strict=True)]
        for failure, diagnosis in zip(failures, diagnoses, strict=True):
            if failure.example is cell:
                self._save(failure, run, diagnosis)
                output = run.records.violations[failure.check].output
                if output and output.may_be_late:
                    self._possibly_late[failure] = run

    def _test_lateness(self, baseline: Run) -> None:
        """Add to each example's story whether its work is lost, or only late."""
        for failure, run in self._possibly_late.items():
            self.activity = f"testing whether {display_check(failure.check)} would pass later (Ctrl-C skips this)"
            self._on_change(self)
            if late := self._runner.continue_run(run, failure.check):
                diagnosis = replace(_diagnose(run, failure.check), late=late)
                cell = failure.example
                failure.stories[cell] = tell_story(self.table.file, baseline, cell, run, diagnosis)
                self._save(failure, run, diagnosis)

    def estimate_remaining_s(self, workers: int) -> float | None:
        """Scale the time of the finished cells. Return None until each worker has finished one.

        The baseline is no guide, because it has the machine to itself, and never waits for a recovery.
        """
        finished = list(self.table.results)
        remaining_us = sum(map(self._estimate_cost_us, self.table.cells[len(finished) :]))
        if len(finished) < workers:
            return None
        spent_s = self._last_result_s - self._cells_began_s
        return spent_s * remaining_us / sum(map(self._estimate_cost_us, finished))

    def _estimate_cost_us(self, cell: Cell) -> Micros:
        return cell.fault.work_us + self._start_cost_us


def _list_finished_drivers(file: ServerFile, baseline: Run) -> set[str]:
    """Return the tables of the drivers that have ended by themselves, and for good."""
    stopped = {stop.node for stop in baseline.records.driver_stops}
    drivers = [server for server in file.servers if server.is_driver]
    running = {server.group for server in drivers if server.node in stopped or server.on_exit == "restart"}
    return {server.group for server in drivers} - running


def _try_cell(runner: Runner, fault: Fault, _seed: int) -> Trial:
    return try_cell(runner, fault)


def _diagnose(run: Run, check: str) -> Diagnosis:
    """The baseline is the same run without the fault, so it serves as the experiment."""
    strike = run.strike
    assert strike is not None
    text = f"'{strike.text}'; without it, the check passes"
    cause = Cause("fault", strike.id, strike.at_us, "", text, condition="without this")
    return Diagnosis(check, causes=(cause,), runs=1, runs_max=1)
