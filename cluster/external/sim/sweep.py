"""Runs a user's program for a range of seeds, groups the failures by kind, and shrinks and explains one of each.

Invariants:
- The first seed that runs to its end and every saved repro, except a hang's, have repeated exactly in fresh
  processes.
- A vacuous seed never counts as a pass.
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

from cluster.causes.own.diagnosis import HANG, VACUOUS, Diagnosis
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
from cluster.external.sim.experiments import diagnose, skip_experiments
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
from cluster.external.sim.shrink import shrink
from cluster.external.sim.state_options import StateOptions
from cluster.processes.cleaner import remove_on_exit
from cluster.sweep.engines import Engine, serial_engine, split_into_chunks
from cluster.sweep.seeds import FAILURES_MAX, collect_outcomes
from cluster.sweep.totals import BaseTotals
from cluster.telemetry.events import Event
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.script.results import LineResult
from cluster.text.output_files import write_atomically
from cluster.text.phrases import format_count

_NO_STATE_OPTIONS = StateOptions()
_GROUPS_MAX = 20
_WARNINGS_MAX = 50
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
    """The seeds with one kind of finding. `smallest` is the simplest run that has it, and `repro` is its file."""

    kind: tuple[str, str]
    smallest: ProgramOutcome
    seeds: list[int] = []
    count: int = 0
    is_minimized: bool = False
    is_budget_spent: bool = False  # by shrinking
    diagnosis: Diagnosis | None = None
    repro: str = ""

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
    write_error: str = ""
    stopped_seeds: int = 0
    hang: str = ""
    strict_seed: int | None = None
    state_checks: tuple[str, ...] = ()
    activity: str = ""
    detail: str = ""

    @property
    def failing_seeds(self) -> int:
        return self.violating_seeds + self.stopped_seeds

    @property
    def is_mostly_vacuous(self) -> bool:
        return VACUOUS in self.verdicts and 2 * self.verdicts[VACUOUS].count >= self.seed_count

    def should_stop(self, stop_after: int) -> bool:
        return bool(self.hang) or 0 < stop_after <= self.failing_seeds

    def list_groups(self, *, are_unknown: bool) -> list[FailureGroup]:
        return [group for (check, _), group in self.groups.items() if (check == UNKNOWN) == are_unknown]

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
        elif vacuous := outcome.find((UNKNOWN, VACUOUS)):
            findings = (vacuous,)
        if hang := outcome.find((UNKNOWN, HANG)):
            self.hang = format_hang(seed, hang)
            findings = (*outcome.findings, hang)
        for finding in findings:
            if finding.kind in self.groups or len(self.groups) < _GROUPS_MAX:
                group = self.groups.setdefault(finding.kind, FailureGroup(finding.kind, outcome))
                group.count += 1
                group.seeds += [seed] * (group.count <= FAILURES_MAX)
                if finding.code != VACUOUS:  # the verdict quotes the first vacuous seed
                    group.smallest = min(group.smallest, outcome, key=lambda each: len(each.started))


def _was_stopped(outcome: ProgramOutcome) -> bool:
    return outcome.undecided is not None and bool(outcome.undecided.code)


class _Diverged(Exception):
    pass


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
) -> ProgramTotals:
    """Run the seeds. If `out` is set, shrink and diagnose one failure of each kind, and save it in that directory.

    `stop_after` and `script`, interrupts and errors are as in `cluster.sweep.seeds.sweep`. `progress` is called at the
    start and after each seed, always with the same object. `effort` multiplies the budgets for each failure.
    """
    totals = ProgramTotals(script_results=[LineResult(line) for line in script], activity=f"running seed {seeds[0]}")
    is_verified = False

    def add(outcome: ProgramOutcome) -> None:
        nonlocal is_verified
        seed = outcome.setup.seed
        if not is_verified and not _was_stopped(outcome):
            if outcome.unusable_code and not outcome.findings:
                raise UsageError(outcome.unusable_code)
            totals.begin(f"repeating seed {seed}")
            if divergence := find_divergence(program.launcher, outcome):
                # A warning may name the cause.
                totals.warnings = {code: SeedsWith(seed, text, 1) for code, text in outcome.warnings.items()}
                raise _Diverged(divergence)
            is_verified = True
        totals.add(outcome)
        totals.begin(f"running seed {min(seed + 1, seeds[-1])}")

    def watch(now_us: Micros, _node: NodeId, _turn: Turn) -> None:
        totals.detail = f"at {now_us / SECOND:.3f} s"

    run_seed = partial(_run_seed, program.launcher, plan, watch if engine is serial_engine else None)
    chunks = split_into_chunks(run_seed, seeds[0], seeds[-1], 1)
    try:
        progress(totals)
        collect_outcomes(engine(chunks), totals, add, stop_after=stop_after, progress=lambda: progress(totals))
        if len(totals.groups) > 1 or totals.interrupted or not totals.is_mostly_vacuous:
            totals.groups.pop((UNKNOWN, VACUOUS), None)  # a correct program has some vacuous seeds too
        if out is not None:
            for group in totals.groups.values():
                repro = _build_repro(program, plan, seeds, group, totals, effort)
                path = out / _name_repro(program, group, file_suffix)
                totals.write_error = _save(repro, path, group) or totals.write_error
    except _Diverged as diverged:
        totals.divergence = diverged.args[0]
    except KeyboardInterrupt:
        totals.interrupted = True
    if totals.hang:
        totals.interrupted = True
        totals.error_message = totals.hang
    return totals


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


def _build_repro(
    program: Program, plan: SweepPlan, seeds: range, group: FailureGroup, totals: ProgramTotals, effort: int
) -> ProgramRepro:
    """Shrink and diagnose the group's run in place. After Ctrl-C, only record the smallest run so far."""
    launcher = program.launcher
    seed = group.smallest.setup.seed

    def keep(best: ProgramOutcome) -> None:
        group.smallest = best
        setup = best.setup
        totals.detail = (
            f"{format_count(len(setup.operations), 'operation')}, {format_count(len(setup.faults), 'fault')}"
        )

    def count_rerun(number: int, runs_max: int) -> None:
        totals.detail = f"rerun {number}/{runs_max}"

    # Any run becomes vacuous when its operations are removed.
    if not totals.interrupted and group.finding.code != VACUOUS:
        with _interruptible(totals, f"shrinking seed {seed}"):
            search = shrink(launcher, group.smallest, group.kind, keep, effort)
            group.smallest = search.best
            group.is_budget_spent = search.is_finished
            group.is_minimized = True
    recorded: list[Event | HistoryLine] = []
    if divergence := find_divergence(launcher, group.smallest, recorded.append):
        raise _Diverged(divergence)
    group.diagnosis = skip_experiments(group.finding)
    if not totals.interrupted and group.finding.code not in (VACUOUS, HANG):
        with _interruptible(totals, f"explaining seed {seed}"):
            group.diagnosis = diagnose(launcher, group.smallest, recorded, group.finding, count_rerun, effort)
    return ProgramRepro(
        program=program.identity,
        imports=hash_imports(launcher.runtime, group.smallest),
        finding=group.finding,
        diagnosis=group.diagnosis,
        trace_hash=group.smallest.trace_hash,
        plan=plan,
        seeds=(seeds[0], seeds[-1]),
        setup=group.smallest.setup,
        recording=encode_recording(recorded),
    )


@contextmanager
def _interruptible(totals: ProgramTotals, activity: str) -> Iterator[None]:
    totals.begin(activity)
    try:
        yield
    except KeyboardInterrupt:
        totals.interrupted = True


def _save(repro: ProgramRepro, path: Path, group: FailureGroup) -> str:
    """Write the group's repro. Return the error, or ""."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, encode_program_repro(repro))
    except OSError as error:
        return f"{path}: {error.strerror}"
    group.repro = str(path)
    return ""


def _name_repro(program: Program, group: FailureGroup, suffix: str) -> str:
    check, code = group.kind
    name = (
        f"repro {Path(program.launcher.runtime.program).stem[:40]} {code or check} {group.smallest.setup.seed} {suffix}"
    )
    return "-".join(re.findall(r"\w+", name, re.ASCII)) + ".json"
