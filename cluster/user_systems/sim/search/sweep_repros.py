"""`SweepRepros`: saves, shrinks and explains the failures of a sweep of a user's program."""

import gc
import math
import re
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.errors import EnvironmentFailed
from cluster.failure_story.diagnosis import HANG, VACUOUS, Diagnosis
from cluster.sim.repros.failure_files import FailureFiles
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.phrases import format_count
from cluster.user_systems.checking.checkers import NO_CRASHES
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.plan import SweepPlan
from cluster.user_systems.sim.repros.failure_rate import measure_failure_rate
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro
from cluster.user_systems.sim.run.launcher import OutOfTime
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.run.signature import Signature, sign
from cluster.user_systems.sim.search import lateness
from cluster.user_systems.sim.search.baseline import find_failing_baseline, is_application_failure
from cluster.user_systems.sim.search.candidates import CandidateRunner
from cluster.user_systems.sim.search.determinism import find_divergence
from cluster.user_systems.sim.search.driver_stops import StopTest
from cluster.user_systems.sim.search.experiments import diagnose, skip_experiments
from cluster.user_systems.sim.search.needs import drop_unneeded_kinds, reduce_to_needs
from cluster.user_systems.sim.search.shrink import Shrinker, scale_budget, shrink
from cluster.user_systems.sim.search.totals import FailureGroup, ProgramTotals
from cluster.user_systems.targets import kind_of

# Under a deadline, a failure gets at least this time, if so much is left. With less, few would be shrunk at all.
_FAILURE_TIME_MIN_S = 60
_SHRINKING_SHARE = 0.6  # of a failure's time; the rest is for the runs that save and explain the result


class SweepRepros:
    """Saves the first run of each kind of failure, and later replaces it with a shrunk and explained one."""

    def __init__(
        self,
        program: Program,
        plan: SweepPlan,
        seeds: range,
        totals: ProgramTotals,
        stops: StopTest,
        out: Path,
        file_suffix: str,
        notify: Callable[[str], None],
        advise: Callable[[str], None],
        effort: int,
        jobs: int,
    ) -> None:
        self._program = program
        self._plan = plan
        self._seeds = seeds
        self._totals = totals
        self._out = out
        self._file_suffix = file_suffix
        self._notify = notify
        self._advise = advise
        self._effort = effort
        self._jobs = jobs
        self._stops = stops
        self._files = FailureFiles()

    def save_early(self, groups: Sequence[FailureGroup]) -> None:
        """Report and save the new groups of one seed."""
        seed = groups[0].first.setup.seed
        names = kind_of(self._plan.options.servers).names
        runner = CandidateRunner(self._program.launcher)
        for group in groups:
            check = group.kind[0]
            if is_application_failure(group.first, check):
                self._prefer_baseline(group, runner)
            condition = " without any fault" if group.fails_without_faults else ""
            result = "" if check == UNKNOWN else f" failed{condition}: {display_check(check)}"
            self._notify(f"seed {seed}{result}: {substitute_names(names, group.finding.evidence)}")
        self._totals.begin(f"repeating seed {seed}")
        for group in groups:
            if not self._totals.divergence and (recorded := self._record(group.first)):
                self._save(group, recorded, group.diagnosis or skip_experiments(group.finding))
                remark = " (not yet shrunk)" if self._can_shrink(group) else ""
                self._notify(f"saved {group.repro}{remark}" if group.repro else f"cannot save {group.write_error}")

    def _prefer_baseline(self, group: FailureGroup, runner: CandidateRunner) -> None:
        """Make the seed without its faults the group's run, if that fails too."""
        self._totals.begin(f"seed {group.first.setup.seed} failed; testing it without faults")
        baseline = find_failing_baseline(runner, group.first, group.kind)
        if baseline and self._stops.keeps_cause(group.first, group.kind, baseline):
            group.first = group.smallest = baseline
        if not group.first.injected:
            group.diagnosis = self._test_stop(group, skip_experiments(group.finding))

    def _test_stop(self, group: FailureGroup, diagnosis: Diagnosis) -> Diagnosis:
        return replace(diagnosis, blames_stop=self._stops.is_cause(group.smallest, group.kind))

    def _can_shrink(self, group: FailureGroup) -> bool:
        is_hang = group.first.find((UNKNOWN, HANG))
        return self._effort > 0 and (self._program.launcher.runtime.shrinks_hangs or not is_hang)

    def finish(self, deadline_s: float) -> None:
        """Shrink and explain each group, until `time.monotonic()` reaches `deadline_s`.

        After an interrupt, only save what has been achieved.
        """
        totals = self._totals
        launcher = self._program.launcher._replace(deadline_s=deadline_s)
        self._program = replace(self._program, launcher=launcher)
        self._stops.launcher = launcher
        self._merge_groups()
        # The runs that show a late violation usually have the earlier ones too, which are then nearly shrunk as well.
        waiting = sorted(totals.groups.values(), key=lambda group: -group.first.violated_us.get(group.kind[0], 0))
        if math.isfinite(deadline_s):  # one expensive failure must not take the time in which several could be shrunk
            waiting.sort(key=lambda group: group.smallest.cost)
        try:
            with CandidateRunner(launcher, self._jobs) as runner:
                while waiting and not totals.interrupted and not totals.divergence:
                    group = waiting.pop(0)
                    self._refine_in_time(group, runner, groups_left=1 + len(waiting))
        except KeyboardInterrupt:
            totals.interrupted = True
        for group in waiting:
            group.smallest = group.first  # its file is ready
        self._merge_groups()
        for group in totals.groups.values():
            if totals.interrupted and not totals.divergence and not group.is_repro_current:
                self._save_interrupted(group)

    def _merge_groups(self) -> None:
        if self._totals.interrupted or self._totals.divergence:  # a group's file may not have its smallest run
            return
        for group in self._totals.merge_groups():
            self._files.discard(group.repro)

    def _save_interrupted(self, group: FailureGroup) -> None:
        """Save the smallest run so far. After a second interrupt, keep the file as it is."""
        launcher = self._program.launcher._replace(is_fresh=True)
        with suppress(KeyboardInterrupt, EnvironmentFailed, OutOfTime):
            if group.saved is None and not launcher.kind.is_quick:  # recording a whole seed can take a minute
                self._save(group, (), skip_experiments(group.finding))
            elif group.saved is None or group.saved[0] is not group.smallest:
                self._advise("saving the smallest run so far; to skip that, press Ctrl-C again")
                gc.collect()  # the finalizers of the interrupted run's tasks must not affect the next run
                recorded: list[Event | HistoryLine] = []
                complete = run_program(
                    launcher, group.smallest.setup, record_into(recorded)
                )  # shrinking cuts runs short
                if complete.find(group.kind):
                    group.smallest = complete
                    self._save(group, recorded, skip_experiments(group.finding))
        _revert_to_saved(group)

    def _refine_in_time(self, group: FailureGroup, runner: CandidateRunner, groups_left: int) -> None:
        """Give the group its share of the time before the launcher's deadline."""
        now_s = time.monotonic()
        left_s = runner.launcher.deadline_s - now_s
        share_s = min(left_s, max(left_s / groups_left, _FAILURE_TIME_MIN_S))
        runner.stop_at_s = now_s + _SHRINKING_SHARE * share_s
        try:
            if left_s <= 0:
                raise OutOfTime
            self._refine(group, runner, end_s=now_s + share_s)
            self._test_lateness(group)
        except OutOfTime:
            _revert_to_saved(group)
            if self._can_shrink(group) and not group.is_minimized:
                group.is_budget_spent = group.is_out_of_time = True

    def _test_needs(self, group: FailureGroup, runner: CandidateRunner) -> None:
        """Do the reruns for which the search had no budget."""
        self._totals.begin(f"testing what seed {group.first.setup.seed} needs")
        group.smallest = reduce_to_needs(runner, group.first, group.kind)
        is_complete = not runner.is_late
        if recorded := self._record(group.smallest):
            self._save(group, recorded, self._test_stop(group, skip_experiments(group.finding)))
            group.first = group.smallest
            group.has_untested_needs = not is_complete

    def _refine(self, group: FailureGroup, runner: CandidateRunner, end_s: float) -> None:
        if group.has_untested_needs:
            self._test_needs(group, runner)
        if self._totals.divergence:
            return
        totals = self._totals
        launcher = self._program.launcher._replace(deadline_s=end_s)
        seed = group.smallest.setup.seed
        if not self._can_shrink(group):
            group.smallest = group.first
            if group.finding.code == VACUOUS and (recorded := self._record(group.first)):  # the others are saved early
                self._save(group, recorded, skip_experiments(group.finding))
            return

        def keep(best: ProgramOutcome) -> None:
            group.is_partly_shrunk |= best is not group.smallest
            group.smallest = best
            setup = best.setup
            work = f"{format_count(len(setup.operations), 'operation')}, " if setup.options.workload else ""
            totals.detail = work + format_count(len(setup.faults), "fault")

        def count_rerun(number: int, runs_max: int) -> None:
            totals.detail = f"rerun {number}/{runs_max}"

        if group.finding.code != VACUOUS:  # any run becomes vacuous when its operations are removed
            totals.begin(f"shrinking seed {seed}")
            search = self._shrink(group, runner, keep)
            group.smallest = search.best
            if group.is_classified:
                group.smallest = drop_unneeded_kinds(runner, search.best, group.kind)
            group.is_budget_spent = search.is_budget_spent()
            group.is_out_of_time = runner.is_late
            group.is_minimized, group.is_partly_shrunk = True, False
        if not (recorded := self._record(group.smallest)):
            return
        self._save(group, recorded, skip_experiments(group.finding))
        if group.finding.code not in (VACUOUS, HANG):
            totals.begin(f"explaining seed {seed}")
            effort = self._effort * scale_budget(group.smallest)
            diagnosis = diagnose(launcher, group.smallest, recorded, group.finding, count_rerun, effort)
            self._save(group, recorded, self._test_stop(group, diagnosis))

    def _shrink(self, group: FailureGroup, runner: CandidateRunner, keep: Callable[[ProgramOutcome], None]) -> Shrinker:
        launcher = self._program.launcher
        seeds = self._list_seeds(group)
        keeps_cause = partial(self._stops.keeps_cause, group.first, group.kind)
        # Testing a run's cause takes reruns, so each step is tested only after a search has gone astray.
        search = shrink(launcher, group.smallest, group.kind, keep, self._effort, runner, seeds)
        if keeps_cause(search.best):
            return search
        return shrink(launcher, group.first, group.kind, keep, self._effort, runner, seeds, keeps_cause)

    def _test_lateness(self, group: FailureGroup) -> None:
        """Add to the diagnosis whether a check with `within` would have passed later."""
        output = group.finding.output
        if not (output and output.may_be_late and group.diagnosis and group.is_repro_current):
            return
        self._totals.begin(f"continuing seed {group.smallest.setup.seed}")
        launcher = self._program.launcher
        is_quick = not self._effort or not group.smallest.injected
        turns_max = lateness.QUICK_TURNS_MAX if is_quick else self._effort * lateness.TURNS_MAX
        progress = self._totals.follow_turn
        late = lateness.continue_run(launcher, group.smallest, group.kind[0], turns_max, progress)
        diagnosis = replace(group.diagnosis, late=late)
        if late and late.passes:
            diagnosis = replace(diagnosis, blames_stop=False)
            if group.smallest.trace_hash != group.first.trace_hash:  # shrinking can turn a lost job into a late one
                unshrunk = lateness.continue_run(launcher, group.first, group.kind[0], turns_max, progress)
                diagnosis = replace(diagnosis, unshrunk_late=unshrunk)
        self._save(group, group.recorded, diagnosis)

    def _list_seeds(self, group: FailureGroup) -> set[int]:
        """Return the group's seeds, except those whose shrunk runs could show a bug with other needs instead."""
        needs = set(group.signature.needs)
        others = (each for each in self._totals.groups.values() if not needs.issuperset(each.signature.needs))
        return set(group.seeds).difference(*(each.seeds for each in others if each.is_classified))

    def _record(self, outcome: ProgramOutcome) -> list[Event | HistoryLine]:
        """Return the events of a run. If it does not repeat exactly, set the sweep's divergence and return none."""
        saved = [(group.saved[0], group.recorded) for group in self._totals.groups.values() if group.saved]
        if known := next((events for other, events in saved if other == outcome), None):
            return list(known)
        recorded: list[Event | HistoryLine] = []
        is_first = not saved
        self._totals.divergence = find_divergence(self._program.launcher, outcome, record_into(recorded), is_first)
        return [] if self._totals.divergence else recorded

    def _save(self, group: FailureGroup, recorded: Sequence[Event | HistoryLine], diagnosis: Diagnosis) -> None:
        group.diagnosis = diagnosis
        tried = self._seeds[: self._totals.seed_count]
        repro = ProgramRepro(
            program=self._program.identity,
            finding=group.finding,
            signatures=_list_signatures(group),
            diagnosis=diagnosis,
            trace_hash=group.smallest.trace_hash,
            plan=self._plan,
            seeds=(self._seeds[0], self._seeds[-1]),
            rate=measure_failure_rate(self._plan, group.smallest.setup.seed, group.seeds, group.count, tried),
            setup=group.smallest.setup,
        )
        content = self._program.encode_repro(repro, group.smallest, recorded)
        group.default_path = group.default_path or self._name_repro(group)  # `group.first` can change
        try:
            path = self._files.save(group.default_path, content, group.repro)
        except OSError as error:
            group.write_error = f"{group.repro or group.default_path}: {error.strerror}"
        else:
            group.repro = str(path)
            group.saved = (group.smallest, diagnosis)
            group.recorded = recorded
            group.write_error = ""

    def _name_repro(self, group: FailureGroup) -> Path:
        check, code = group.kind
        stem = Path(self._program.launcher.runtime.program).stem[:40]
        name = f"repro {stem} {code or check} {group.first.setup.seed} {self._file_suffix}"
        return self._out / ("-".join(re.findall(r"\w+", name, re.ASCII)) + ".json")


def _revert_to_saved(group: FailureGroup) -> None:
    """Make the report describe the run that the group's file holds."""
    if group.saved is not None and group.saved[0] is not group.smallest:
        group.is_minimized = group.is_partly_shrunk = group.is_budget_spent = group.is_out_of_time = False
    group.smallest, group.diagnosis = group.saved or (group.first, None)


def _list_signatures(group: FailureGroup) -> tuple[Signature, ...]:
    """Include the other checks that the failure's runs violate, so that one repro marks the whole bug as known."""
    own = group.signature
    runs = (group.smallest, group.first) if group.is_classified else (group.smallest,)
    others = (
        replace(sign(run, finding.kind), needs=own.needs)
        for run in runs
        for finding in run.findings
        if NO_CRASHES not in (finding.check, own.kind[0])  # a crash is rarely the same bug as a wrong response
    )
    return tuple(dict.fromkeys((own, *others)))
