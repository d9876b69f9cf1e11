"""Runs a user's program for a range of seeds, groups the failures by kind, and shrinks and explains one of each.

Invariants:
- The first seed that runs to its end and every saved repro, except a hang's, have repeated exactly in fresh
  processes.
- A vacuous seed never counts as a pass.
- Each kind of failure has one repro file. It is named after the first seed that failed, and is only ever replaced.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from tempfile import mkdtemp

import msgspec
from msgspec.structs import replace

from cluster.causes.own.diagnosis import HANG, UNRECOVERED, VACUOUS, Diagnosis
from cluster.check.violation import UNKNOWN
from cluster.commands import display_command
from cluster.commands.script import ScriptLine
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.external.sim.determinism import Divergence, find_divergence
from cluster.external.sim.driver import (
    Finding,
    ProgramOutcome,
    RunStopped,
    TurnWatcher,
    format_hang,
    run_program,
)
from cluster.external.sim.experiments import diagnose, skip_experiments, wait_for_recovery
from cluster.external.sim.loops import LOOP
from cluster.external.sim.nodes import Launcher
from cluster.external.sim.plan import SweepPlan, choose_setup
from cluster.external.sim.process import Turn, stop_fork_servers
from cluster.external.sim.repro import (
    Program,
    ProgramRepro,
    encode_program_repro,
    encode_recording,
    hash_imports,
    identify_program,
)
from cluster.external.sim.runtimes import resolve_runtime
from cluster.external.sim.setup import ProgramSetup
from cluster.external.sim.shrink import shrink
from cluster.external.sim.state_options import StateOptions
from cluster.processes.cleaner import remove_on_exit
from cluster.sweep.engines import Engine, serial_engine, split_into_chunks
from cluster.sweep.seeds import FAILURES_MAX, collect_outcomes
from cluster.sweep.totals import BaseTotals
from cluster.telemetry.check_names import display_check
from cluster.telemetry.events import Event
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.script.results import LineResult
from cluster.text.output_files import write_atomically
from cluster.text.phrases import format_count

_NO_STATE_OPTIONS = StateOptions()
_GROUPS_MAX = 20
_WARNINGS_MAX = 50
_OUTAGES_TESTED_MAX = 3
_VACUOUS_KINDS = ((UNKNOWN, UNRECOVERED), (UNKNOWN, VACUOUS))  # the more specific one first
_SURGE_MESSAGES_PER_NODE_S = 500


@contextmanager
def open_program(argv: Sequence[str], state_options: StateOptions = _NO_STATE_OPTIONS) -> Iterator[Program]:
    """Find the runtime of a command line. The nodes' data is removed afterwards, even if this process is killed."""
    runtime = resolve_runtime(argv)
    if state_options.watches and runtime.name in ("node", "go"):
        raise UsageError("--watch needs a Python program; other programs write faultline-state lines to stderr")
    identity = replace(identify_program(argv, runtime), options=state_options.list_arguments())
    work_dir = mkdtemp(prefix="faultline-sim-")
    with remove_on_exit(Path(work_dir)):
        try:
            yield Program(Launcher(runtime, work_dir=work_dir, state_options=state_options), identity)
        finally:
            stop_fork_servers()


class FailureGroup(msgspec.Struct):
    """The seeds with one kind of finding.

    Attributes:
        first, smallest: The first run that had the finding, and the simplest one.
        repro, saved: The path of the repro file, and the run and the diagnosis that it holds.
    """

    kind: tuple[str, str]
    first: ProgramOutcome
    smallest: ProgramOutcome
    seeds: list[int] = []
    count: int = 0
    is_minimized: bool = False
    is_budget_spent: bool = False  # by shrinking
    diagnosis: Diagnosis | None = None
    repro: str = ""
    saved: tuple[ProgramOutcome, Diagnosis | None] | None = None
    write_error: str = ""

    @property
    def is_repro_current(self) -> bool:
        return self.saved == (self.smallest, self.diagnosis)

    @property
    def finding(self) -> Finding:
        finding = self.smallest.find(self.kind)
        assert finding is not None
        return finding


class SeedsWith(msgspec.Struct):
    """How many seeds have something in common, such as a warning, and its text in the first of them."""

    first_seed: int
    text: str
    count: int = 0


class ProgramTotals(BaseTotals):
    """The running totals of a sweep. `steps` counts the nodes' turns.

    Attributes:
        stopped_seeds: The number of seeds without a violation that a loop or a limit has stopped.
        hang: The error message for a node that did not become idle. It ends the sweep, because each hang takes seconds.
        state_checks: The checks of the nodes' reported state that examined anything.
        outages: The first vacuous runs that ended while the service was down.
        strict_seed: The first seed that only `--strict` would fail.
        activity, detail: What the sweep is doing, such as "shrinking seed 4", and how far that has come.
    """

    operations: int = 0
    succeeded: int = 0
    dropped: int = 0
    verdicts: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    warnings: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    notes: dict[str, SeedsWith] = msgspec.field(default_factory=dict)
    faults: Counter[str] = msgspec.field(default_factory=Counter)  # by the name that `--faults` uses
    groups: dict[tuple[str, str], FailureGroup] = msgspec.field(default_factory=dict)
    divergence: Divergence | None = None
    stopped_seeds: int = 0
    hang: str = ""
    outages: list[ProgramSetup] = msgspec.field(default_factory=list)
    strict_seed: int | None = None
    state_checks: tuple[str, ...] = ()
    activity: str = ""
    detail: str = ""

    @property
    def failing_seeds(self) -> int:
        return self.violating_seeds + self.stopped_seeds

    @property
    def write_error(self) -> str:
        return next((group.write_error for group in self.groups.values() if group.write_error), "")

    @property
    def is_mostly_vacuous(self) -> bool:
        return VACUOUS in self.verdicts and 2 * self.verdicts[VACUOUS].count >= self.seed_count

    def should_stop(self, stop_after: int) -> bool:
        return bool(self.hang or self.divergence) or 0 < stop_after <= self.failing_seeds

    def list_groups(self, *, are_unknown: bool) -> list[FailureGroup]:
        return [group for (check, _), group in self.groups.items() if (check == UNKNOWN) == are_unknown]

    def quote_vacuous(self, outcome: ProgramOutcome) -> None:
        """Make this run the report's example of the vacuous seeds."""
        self.verdicts[VACUOUS] = SeedsWith(outcome.setup.seed, outcome.reason, self.verdicts[VACUOUS].count)

    def begin(self, activity: str) -> None:
        self.activity = activity
        self.detail = ""

    def add(self, outcome: ProgramOutcome) -> None:
        seed = outcome.setup.seed
        self.seed_count += 1
        self.steps += outcome.turns
        self.messages += outcome.messages
        self.virtual_us += outcome.virtual_us
        self.violating_seeds += bool(outcome.findings)
        self.operations += len(outcome.started)
        self.succeeded += outcome.succeeded
        self.dropped += outcome.dropped
        self.verdicts.setdefault(outcome.verdict, SeedsWith(seed, outcome.reason)).count += 1
        verbs = (display_command(line.command.verb) for line in outcome.injected)
        self.faults.update("partition" if verb == "isolate" else verb for verb in verbs)
        self.state_checks = tuple(dict.fromkeys((*self.state_checks, *outcome.state_checks)))
        self.merge_script_results(outcome.script_results)
        for known, remarks in ((self.warnings, outcome.warnings), (self.notes, outcome.notes)):
            for code, text in remarks.items():
                if code in known or len(known) < _WARNINGS_MAX:
                    known.setdefault(code, SeedsWith(seed, text)).count += 1
        if self.strict_seed is None and outcome.fails_if_strict:
            self.strict_seed = seed
        findings = outcome.findings
        if outcome.verdict == UNKNOWN and outcome.undecided is not None:
            findings = (outcome.undecided,)
            self.stopped_seeds += _was_stopped(outcome)
        elif vacuous := next(filter(None, map(outcome.find, _VACUOUS_KINDS)), None):
            findings = (vacuous,)
            if outcome.downtime_us and len(self.outages) < _OUTAGES_TESTED_MAX:
                self.outages.append(outcome.setup)
        if hang := outcome.find((UNKNOWN, HANG)):
            self.hang = format_hang(seed, hang)
            findings = (*outcome.findings, hang)
        self._group(outcome, findings)

    def _group(self, outcome: ProgramOutcome, findings: Sequence[Finding]) -> None:
        has_new_kind = False
        for finding in findings:
            kind = finding.kind
            if kind not in self.groups:
                if len(self.groups) >= _GROUPS_MAX:
                    continue
                self.groups[kind] = FailureGroup(kind, outcome, outcome)
                has_new_kind = True
            elif has_new_kind:  # keep the order of the findings, because an earlier one often causes the later ones
                self.groups[kind] = self.groups.pop(kind)
            group = self.groups[kind]
            group.count += 1
            group.seeds += [outcome.setup.seed] * (group.count <= FAILURES_MAX)
            # The verdict quotes the first vacuous seed.
            if finding.code != VACUOUS and outcome.messages <= group.first.messages:
                group.smallest = min(group.smallest, outcome, key=lambda each: len(each.started))


def _was_stopped(outcome: ProgramOutcome) -> bool:
    return outcome.undecided is not None and bool(outcome.undecided.code)


def sweep_program(
    program: Program,
    plan: SweepPlan,
    seeds: range,
    engine: Engine = serial_engine,
    *,
    stop_after: int = 0,
    out: Path | None = None,
    effort: int = 1,
    file_suffix: str = "",
    script: Sequence[ScriptLine] = (),
    progress: Callable[[ProgramTotals], None] = lambda _: None,
    notify: Callable[[str], None] = lambda _: None,
) -> ProgramTotals:
    """Run the seeds. If `out` is set, shrink and diagnose one failure of each kind, and save it in that directory.

    `stop_after` and `script`, interrupts and errors are as in `cluster.sweep.seeds.sweep`. `progress` is called at the
    start and after each seed, always with the same object. `effort` multiplies the budgets for each failure.
    With `out`, `notify` receives a sentence as soon as a new kind of failure is found, and another once it is saved.
    """
    totals = ProgramTotals(script_results=[LineResult(line) for line in script], activity=f"running seed {seeds[0]}")
    repros = None if out is None else _Repros(program, plan, seeds, totals, out, file_suffix, notify)
    latest: ProgramOutcome
    is_verified = False

    def add(outcome: ProgramOutcome) -> None:
        nonlocal latest
        if not is_verified and outcome.unusable_code and not outcome.findings and not _was_stopped(outcome):
            raise UsageError(outcome.unusable_code)
        latest = outcome
        totals.add(outcome)

    def follow_up() -> None:
        nonlocal is_verified
        seed = latest.setup.seed
        # Whether a vacuous seed is a failure depends on the other seeds.
        found = [group for kind, group in totals.groups.items() if group.first is latest and kind not in _VACUOUS_KINDS]
        if found and repros is not None:
            repros.save_early(found)
            is_verified |= not _was_stopped(latest)
        elif not is_verified and not _was_stopped(latest):
            totals.begin(f"repeating seed {seed}")
            totals.divergence = find_divergence(program.launcher, latest)
            is_verified = True
        totals.begin(f"running seed {min(seed + 1, seeds[-1])}")
        progress(totals)

    def watch(now_us: Micros, _node: NodeId, _turn: Turn) -> None:
        totals.detail = f"at {now_us / SECOND:.3f} s"

    run_seed = partial(_run_seed, program.launcher, plan, watch if engine is serial_engine else None)
    chunks = split_into_chunks(run_seed, seeds[0], seeds[-1], 1)
    try:
        progress(totals)
        collect_outcomes(engine(chunks), totals, add, stop_after=stop_after, progress=follow_up)
        vacuous = _settle_vacuous_seeds(program.launcher, totals)
        if repros is not None:
            if vacuous is not None and vacuous.finding.code == UNRECOVERED:
                repros.save_early([vacuous])
            repros.finish(effort)
        if vacuous is not None:
            totals.quote_vacuous(vacuous.smallest)
    except KeyboardInterrupt:
        totals.interrupted = True
    if totals.hang:
        totals.interrupted = True
        totals.error_message = totals.hang
    return totals


def _settle_vacuous_seeds(launcher: Launcher, totals: ProgramTotals) -> FailureGroup | None:
    """Keep and return one group of vacuous seeds if they decide the verdict. A correct program has some too."""
    groups = [totals.groups.pop(kind) for kind in _VACUOUS_KINDS if kind in totals.groups]
    if not groups or totals.groups or totals.interrupted or totals.divergence:
        return None
    group = groups[0]
    for setup in totals.outages if group.finding.code == VACUOUS else ():
        totals.begin(f"testing whether seed {setup.seed} recovers")
        longer = wait_for_recovery(launcher, setup)
        if finding := longer.find((UNKNOWN, UNRECOVERED)):
            group = FailureGroup(finding.kind, longer, longer, seeds=[setup.seed], count=1)
            break
    totals.quote_vacuous(group.first)
    if not totals.is_mostly_vacuous:
        return None
    totals.groups[group.kind] = group
    return group


def _run_seed(launcher: Launcher, plan: SweepPlan, watch: TurnWatcher | None, seed: int) -> ProgramOutcome:
    """Run a seed. If its traffic surges with thread stalls, and it has a message loop without them, return that run.

    Stalls make a loop slow to simulate, and hide which message caused which.
    """
    setup = replace(choose_setup(plan, seed), loop_stop="early")
    messages = 0
    loop: ProgramOutcome | None = None
    should_probe = True

    def probe(now_us: Micros, node: NodeId, turn: Turn) -> None:
        nonlocal messages, loop, should_probe
        if watch is not None:
            watch(now_us, node, turn)
        messages += len(turn.lines)
        if (
            should_probe
            and turn.stalls
            and messages > _SURGE_MESSAGES_PER_NODE_S * len(setup.nodes) * (1 + now_us / SECOND)
        ):
            should_probe = False
            other = run_program(launcher, replace(setup, stalls_threads=False), watch=watch)
            if other.find((UNKNOWN, LOOP)):
                loop = other
                raise RunStopped(LOOP)

    outcome = run_program(launcher, setup, watch=probe)
    return outcome if loop is None else loop


class _Repros:
    """Saves the first run of each kind of failure, and later replaces it with a shrunk and explained one."""

    def __init__(
        self,
        program: Program,
        plan: SweepPlan,
        seeds: range,
        totals: ProgramTotals,
        out: Path,
        file_suffix: str,
        notify: Callable[[str], None],
    ) -> None:
        self._program = program
        self._plan = plan
        self._seeds = seeds
        self._totals = totals
        self._out = out
        self._file_suffix = file_suffix
        self._notify = notify

    def save_early(self, groups: Sequence[FailureGroup]) -> None:
        """Report and save new groups, which must have the same run."""
        outcome = groups[0].first
        seed = outcome.setup.seed
        for group in groups:
            check = group.kind[0]
            result = "" if check == UNKNOWN else f" failed: {display_check(check)}"
            self._notify(f"seed {seed}{result}: {group.finding.evidence}")
        self._totals.begin(f"repeating seed {seed}")
        if recorded := self._record(outcome):
            for group in groups:
                self._save(group, recorded, skip_experiments(group.finding))
                self._notify(
                    f"saved {group.repro} (not yet shrunk)" if group.repro else f"cannot save {group.write_error}"
                )

    def finish(self, effort: int) -> None:
        """Shrink and explain each group. After an interrupt, only save what has been achieved."""
        totals = self._totals
        waiting = list(totals.groups.values())
        try:
            while waiting and not totals.interrupted and not totals.divergence:
                self._refine(waiting.pop(0), effort)
        except KeyboardInterrupt:
            totals.interrupted = True
        for group in waiting:
            group.smallest = group.first  # its file is ready
        for group in totals.groups.values():
            is_due = totals.interrupted and not totals.divergence and not group.is_repro_current
            if is_due and (recorded := self._record(group.smallest)):
                self._save(group, recorded, skip_experiments(group.finding))

    def _refine(self, group: FailureGroup, effort: int) -> None:
        totals = self._totals
        launcher = self._program.launcher
        seed = group.smallest.setup.seed

        def keep(best: ProgramOutcome) -> None:
            group.smallest = best
            setup = best.setup
            totals.detail = (
                f"{format_count(len(setup.operations), 'operation')}, {format_count(len(setup.faults), 'fault')}"
            )

        def count_rerun(number: int, runs_max: int) -> None:
            totals.detail = f"rerun {number}/{runs_max}"

        if group.finding.code != VACUOUS:  # any run becomes vacuous when its operations are removed
            totals.begin(f"shrinking seed {seed}")
            search = shrink(launcher, group.smallest, group.kind, keep, effort)
            group.smallest = search.best
            group.is_budget_spent = search.is_finished
            group.is_minimized = True
        if not (recorded := self._record(group.smallest)):
            return
        self._save(group, recorded, skip_experiments(group.finding))
        if group.finding.code not in (VACUOUS, HANG):
            totals.begin(f"explaining seed {seed}")
            diagnosis = diagnose(launcher, group.smallest, recorded, group.finding, count_rerun, effort)
            self._save(group, recorded, diagnosis)

    def _record(self, outcome: ProgramOutcome) -> list[Event | HistoryLine]:
        """Return the events of a run. If it does not repeat exactly, set the sweep's divergence and return none."""
        recorded: list[Event | HistoryLine] = []
        self._totals.divergence = find_divergence(self._program.launcher, outcome, recorded.append)
        return [] if self._totals.divergence else recorded

    def _save(self, group: FailureGroup, recorded: Sequence[Event | HistoryLine], diagnosis: Diagnosis) -> None:
        group.diagnosis = diagnosis
        repro = ProgramRepro(
            program=self._program.identity,
            imports=hash_imports(self._program.launcher.runtime, group.smallest),
            finding=group.finding,
            diagnosis=diagnosis,
            trace_hash=group.smallest.trace_hash,
            plan=self._plan,
            seeds=(self._seeds[0], self._seeds[-1]),
            setup=group.smallest.setup,
            recording=encode_recording(recorded),
        )
        path = Path(group.repro) if group.repro else self._choose_path(group)
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(path, encode_program_repro(repro))
        except OSError as error:
            group.write_error = f"{path}: {error.strerror}"
        else:
            group.repro = str(path)
            group.saved = (group.smallest, diagnosis)
            group.write_error = ""

    def _choose_path(self, group: FailureGroup) -> Path:
        check, code = group.kind
        stem = Path(self._program.launcher.runtime.program).stem[:40]
        name = f"repro {stem} {code or check} {group.first.setup.seed} {self._file_suffix}"
        path = self._out / ("-".join(re.findall(r"\w+", name, re.ASCII)) + ".json")
        while any(str(path) == other.repro for other in self._totals.groups.values()):
            path = path.with_stem(f"{path.stem}-2")  # two kinds can differ only in the characters that a name omits
        return path
