"""Runs a user's program for a range of seeds, groups the failures by kind, and shrinks and explains one of each.

Invariants:
- The first seed that runs to its end and every saved repro, except a hang's, have repeated exactly in fresh
  processes. After Ctrl-C, a failure is saved without that check.
- A vacuous seed never counts as a pass.
- A seed that only the drivers' stop signal has failed is undecided, unless its check has already failed.
- Each group of failures has one repro file, named after its first seed. It is removed only if the group is merged into
  another.
- Shrinking and explaining end at most `limit_overtime_s` after the time for the search.
"""

import gc
import math
import os
import time
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.commands.script import ScriptLine
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.diagnosis import UNRECOVERED, VACUOUS
from cluster.processes.cleaner import temporary_directory
from cluster.scripts.results import LineResult
from cluster.server_file.model import ServerFile
from cluster.server_file.tokens import list_secret_variables
from cluster.sim.sweep.base import collect_outcomes
from cluster.sim.sweep.engines import Chunk, Engine, serial_engine
from cluster.telemetry.redaction import Redactor
from cluster.user_systems.programs.options import reject_masked_arguments
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.messages.loops import LOOP
from cluster.user_systems.sim.plan import SweepPlan, choose_setup
from cluster.user_systems.sim.repros.dependencies import list_params
from cluster.user_systems.sim.repros.repro import Program, ServerProgram, identify_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Extension, ProgramOutcome, RunStopped, TurnWatcher
from cluster.user_systems.sim.run.signature import Signature, sign
from cluster.user_systems.sim.run.state_options import StateOptions
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import choose_runtime
from cluster.user_systems.sim.runtimes.native.launch import ServerRuntime
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.search.candidates import CandidateRunner
from cluster.user_systems.sim.search.determinism import find_divergence
from cluster.user_systems.sim.search.driver_stops import StopTest
from cluster.user_systems.sim.search.experiments import wait_for_recovery
from cluster.user_systems.sim.search.known import replay_known
from cluster.user_systems.sim.search.needs import Classified, classify_failures
from cluster.user_systems.sim.search.sweep_repros import SweepRepros
from cluster.user_systems.sim.search.totals import VACUOUS_KINDS, FailureGroup, ProgramTotals, was_stopped
from cluster.user_systems.sim.search.watch_typos import WatchTypos

_NO_STATE_OPTIONS = StateOptions()
_SURGE_MESSAGES_PER_NODE_S = 500
_OVERTIME_SHARE = 0.5  # of the time for the search, which thus stays the larger part
_OVERTIME_MIN_S = 60  # about twice the median time to shrink and explain a seed in `faultline bench shrink`


class _SeedResult(NamedTuple):
    outcome: ProgramOutcome
    classes: dict[tuple[str, str], Classified] | None  # None if the sweep's own process must still classify it

    @property
    def trace_hash(self) -> str:
        return self.outcome.trace_hash


@contextmanager
def open_program(
    argv: Sequence[str], state_options: StateOptions = _NO_STATE_OPTIONS, runtime_choice: str = "auto"
) -> Iterator[Program]:
    """Find the runtime of a command line. The nodes' data is removed afterwards, even if this process is killed."""
    reject_masked_arguments(argv)
    with temporary_directory("faultline-sim-") as work_dir:
        runtime = choose_runtime(argv, runtime_choice, work_dir)
        if state_options.watches and not runtime.can_run_python:
            needed = "the Python shim" if runtime_choice == "native" else "a Python program"
            raise UsageError(f"--watch needs {needed}; other programs write faultline-state lines to stderr")
        variables = tuple(name for name in list_secret_variables(os.environ) if name.isascii())
        identity = replace(identify_program(argv, runtime), options=state_options.list_arguments(), variables=variables)
        try:
            yield Program(Launcher(runtime, work_dir=work_dir, state_options=state_options), identity)
        finally:
            stop_fork_servers()


@contextmanager
def open_servers(
    file: ServerFile, given_params: Container[str] = (), state_options: StateOptions = _NO_STATE_OPTIONS
) -> Iterator[Program]:
    """Like `open_program`, for the result of `load_simulated_servers` and the names of its `params`."""
    with temporary_directory("faultline-sim-") as work_dir:
        runtime = ServerRuntime((file.path,), os.path.abspath(file.path))
        params = (f"{name}={value}" for name, value in list_params(file).items() if name in given_params)
        options = tuple(word for param in params for word in ("--param", param)) + state_options.list_arguments()
        identity = replace(identify_program([os.path.basename(file.path)], runtime), options=options)
        launcher = Launcher(
            runtime, work_dir=work_dir, state_options=state_options, servers=file, opened_ns=time.time_ns()
        )
        yield ServerProgram(launcher, identity, file)


def limit_overtime_s(wall_max_s: float, effort: int) -> float:
    """Return how long a search of `wall_max_s` may then test, shrink and explain its failures."""
    return max(1, effort) * max(_OVERTIME_MIN_S, _OVERTIME_SHARE * wall_max_s)


def sweep_program(
    program: Program,
    plan: SweepPlan,
    seeds: range,
    engine: Engine = serial_engine,
    *,
    stop_after: int = 0,
    wall_max_s: float = math.inf,
    out: Path | None = None,
    effort: int = 1,
    jobs: int = 1,
    file_suffix: str = "",
    script: Sequence[ScriptLine] = (),
    known: Mapping[Signature, str] = {},
    progress: Callable[[ProgramTotals], None] = lambda _: None,
    notify: Callable[[str], None] = lambda _: None,
    notify_failure: Callable[[str], None] = lambda _: None,
) -> ProgramTotals:
    """Run the seeds. If `out` is set, shrink and diagnose one failure of each kind, and save it in that directory.

    `stop_after` and `script`, interrupts and errors are as in `cluster.sim.sweep.seeds.sweep`. `progress` is called at
    the start and after each seed, always with the same object. `effort` multiplies the budgets for each failure, and 0
    saves the failures as they were found. Shrinking uses up to `jobs` processes. The failures in `known` are only
    counted. With any of those, and in an exploration, the failures of one kind are told apart by their signatures.
    `notify` receives early advice. With `out`, `notify_failure` receives a sentence as soon as a new kind of failure is
    found, and another once it is saved. No seed starts after `wall_max_s`.
    """
    program = replace(program, launcher=program.launcher._replace(is_in_sweep=True))
    shown = Redactor(program.launcher.kind.list_secrets()).redact(list(script))
    totals = ProgramTotals(script_results=[LineResult(line) for line in shown], activity=f"running seed {seeds[0]}")
    totals.known = known
    totals.rerun_budget.search_s = wall_max_s
    search_end_s = time.monotonic() + wall_max_s
    stops = StopTest(program.launcher)
    repros = (
        None
        if out is None
        else SweepRepros(program, plan, seeds, totals, stops, out, file_suffix, notify_failure, notify, effort, jobs)
    )
    latest: ProgramOutcome
    is_verified = False

    def add(result: _SeedResult) -> None:
        nonlocal latest
        outcome = result.outcome
        _reject_unusable_code(outcome, totals, is_first=not is_verified)
        latest = outcome
        _count_seed(stops, plan, result, totals, search_end_s)
        _announce_incomplete_invariants(totals, seeds, notify)
        _announce_missing_service(outcome, seeds, notify)

    def follow_up() -> None:
        nonlocal is_verified
        seed = latest.setup.seed
        # Whether a vacuous seed is a failure depends on the other seeds.
        groups = (each for each in totals.groups.values() if each.kind not in VACUOUS_KINDS)
        found = [each for each in groups if each.first.setup.seed == seed]
        if found and repros is not None:
            repros.save_early(found)
            is_verified |= not was_stopped(latest)
        elif not is_verified and not was_stopped(latest):
            totals.begin(f"repeating seed {seed}")
            totals.divergence = find_divergence(program.launcher, latest)
            is_verified = True
        totals.is_late = time.monotonic() >= search_end_s
        totals.begin(f"running seed {min(seed + 1, seeds[-1])}")
        progress(totals)

    watch = totals.follow_turn if engine is serial_engine else None

    def plan_chunk(seed: int) -> Chunk:
        # Workers classify the kinds that have been seen. This process takes a new one, so that the user can follow it.
        seen = {each.kind for each in totals.violations} | {each.kind for each in known}
        return partial(_run_and_classify, program.launcher, plan, known, seen, watch, seeds[0]), seed, seed

    try:
        progress(totals)
        collect_outcomes(engine(map(plan_chunk, seeds)), totals, add, stop_after=stop_after, progress=follow_up)
        _reject_incomplete_invariants(totals)
        vacuous = _settle_vacuous_seeds(program.launcher, totals)
        if repros is not None:
            if vacuous is not None and vacuous.finding.code == UNRECOVERED:
                repros.save_early([vacuous])
            repros.finish(search_end_s + limit_overtime_s(wall_max_s, effort))
        if vacuous is not None:
            totals.quote_vacuous(vacuous.smallest)
        _replay_known_failures(program, totals)
    except KeyboardInterrupt:
        totals.interrupted = True
    if totals.interrupted:
        gc.collect()  # the caller can still hide the complaints of the abandoned tasks
    if totals.hang:
        totals.interrupted = True
        totals.error_message = totals.hang
    return totals


def _count_seed(
    stops: StopTest, plan: SweepPlan, result: _SeedResult, totals: ProgramTotals, search_end_s: float
) -> None:
    outcome, classes = result
    launcher = stops.launcher
    try:
        if _would_be_first_violation(result, totals):
            outcome = stops.excuse(outcome)
            classes = classes if outcome.findings else {}
        if classes is None:
            totals.begin(f"seed {outcome.setup.seed} failed; testing what it needs")
            if _has_rerun_budget(plan, outcome, totals.known):
                classes = _classify_within_budget(launcher, outcome, totals, search_end_s)
            else:
                classes = classify_failures(CandidateRunner(launcher), outcome, totals.known)
    finally:  # an interrupt must not lose the failure
        totals.add(outcome, classes or {})


def _would_be_first_violation(result: _SeedResult, totals: ProgramTotals) -> bool:
    """The later failures of a check cannot change the verdict, so they are not worth the reruns of a `StopTest`."""
    settled = {group.kind for group in totals.violations}
    settled |= {kind for kind, each in (result.classes or {}).items() if each.known_as}
    outcome = result.outcome
    return not was_stopped(outcome) and not any(finding.kind in settled for finding in outcome.findings)


def _has_rerun_budget(plan: SweepPlan, outcome: ProgramOutcome, known: Mapping[Signature, str]) -> bool:
    """Whether a failure is known decides the verdict, so a seed that may have one gets all the reruns that it needs."""
    signatures = (sign(outcome, finding.kind) for finding in outcome.findings)
    may_be_known = any(each.covers(signature) for signature in signatures for each in known)
    return plan.exploration is not None and not may_be_known


def _classify_within_budget(
    launcher: Launcher, outcome: ProgramOutcome, totals: ProgramTotals, search_end_s: float
) -> dict[tuple[str, str], Classified]:
    """Only the sweep's own process spends the budget, in seed order, so the number of workers changes no result."""
    runner = CandidateRunner(launcher, stop_at_s=search_end_s)
    reported = [group.signature for group in totals.violations if not group.has_untested_needs]
    return classify_failures(runner, outcome, totals.known, totals.rerun_budget, reported)


def _replay_known_failures(program: Program, totals: ProgramTotals) -> None:
    for path in () if totals.interrupted else sorted(totals.known_counts):
        totals.begin(f"replaying the known failure {path}")
        if warning := replay_known(path, program):
            totals.known_warnings.append(warning)


def _reject_unusable_code(outcome: ProgramOutcome, totals: ProgramTotals, *, is_first: bool) -> None:
    """Raise `UsageError` for a broken watch or invariant, unless there is a failure to report."""
    if outcome.findings or was_stopped(outcome):
        return
    if is_first and outcome.unusable_code:
        raise UsageError(outcome.unusable_code)
    # A mistake in a rare branch of an invariant would only make a few seeds vacuous, and the sweep would pass.
    mistakes = list(filter(None, outcome.invariant_mistakes.values()))
    if mistakes and not totals.failing_seeds:
        raise UsageError(f"seed {outcome.setup.seed}: {'; '.join(mistakes)}")


def _announce_incomplete_invariants(totals: ProgramTotals, seeds: range, notify: Callable[[str], None]) -> None:
    if totals.seed_count == 1 and seeds[1:]:  # the end of a long sweep would be the first sign of a typo
        for error in totals.incomplete_invariants.values():
            notify(f"seed {seeds[0]}: {error}; trying the other seeds")


def _announce_missing_service(outcome: ProgramOutcome, seeds: range, notify: Callable[[str], None]) -> None:
    """Explain a service that never started at once, because every other seed will probably wait as long."""
    has_hint = outcome.hint and not outcome.findings
    if outcome.setup.seed == seeds[0] and seeds[1:] and has_hint and Extension.NO_SERVICE in outcome.extensions:
        notify(
            f"seed {seeds[0]} proved nothing: {outcome.notes.get('exception', outcome.hint)}; trying the other seeds"
        )


def _reject_incomplete_invariants(totals: ProgramTotals) -> None:
    if totals.incomplete_invariants and not (totals.failing_seeds or totals.interrupted or totals.divergence):
        raise UsageError("; ".join(totals.incomplete_invariants.values()))


def _settle_vacuous_seeds(launcher: Launcher, totals: ProgramTotals) -> FailureGroup | None:
    """Keep and return one group of vacuous seeds if they decide the verdict. A correct program has some too."""
    groups = [totals.groups.pop(kind) for kind in VACUOUS_KINDS if kind in totals.groups]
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


def _run_and_classify(
    launcher: Launcher,
    plan: SweepPlan,
    known: Mapping[Signature, str],
    seen: Container[tuple[str, str]],
    watch: TurnWatcher | None,
    first_seed: int,
    seed: int,
) -> _SeedResult:
    outcome = _run_seed(launcher, plan, watch, first_seed, seed)
    if not outcome.findings or not (plan.exploration or known):
        return _SeedResult(outcome, {})
    is_new = any(finding.kind not in seen for finding in outcome.findings)
    if is_new or _has_rerun_budget(plan, outcome, known):
        return _SeedResult(outcome, None)
    return _SeedResult(outcome, classify_failures(CandidateRunner(launcher), outcome, known))


def _run_seed(
    launcher: Launcher, plan: SweepPlan, watch: TurnWatcher | None, first_seed: int, seed: int
) -> ProgramOutcome:
    """Run a seed. If its traffic surges with thread stalls, and it has a message loop without them, return that run.

    Stalls make a loop slow to simulate, and hide which message caused which.
    """
    setup = replace(choose_setup(plan, seed), loop_stop="early")
    messages = 0
    loop: ProgramOutcome | None = None
    should_probe = launcher.kind.has_messages
    typos = WatchTypos(launcher.runtime.program)

    def probe(now_us: Micros, node: NodeId, turn: Turn) -> None:
        nonlocal messages, loop, should_probe
        if watch is not None:
            watch(now_us, node, turn)
        if seed == first_seed:
            typos.check(now_us, turn)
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

    try:
        outcome = run_program(launcher, setup, watch=probe)
    except EnvironmentFailed as error:
        if setup.params:  # a server may reject one of them
            error.args = (f"seed {seed} ({', '.join(setup.list_settings())}): {error}",)
        raise
    return outcome if loop is None else loop
