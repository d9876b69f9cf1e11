"""Decides whether a program still has the failure of a repro, for `faultline sim --repro FILE PROGRAM`.

Invariants:
- A replay that passes is followed by a new sweep. A changed program can miss the stored schedule and still have the
  bug. The rarer the failure was, the more seeds must pass (see `FailureRate`).
- A program that has not changed never passes.
"""

from collections.abc import Callable

from msgspec.structs import replace

from cluster.commands.model import Action
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from cluster.text.phrases import format_count
from cluster.user_systems.checking.checkers import NO_CRASHES
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.repros.failure_rate import FailureRate
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro, check_replay, explain_difference
from cluster.user_systems.sim.run.outcome import MISSED_POINT_NOTE, ProgramOutcome, name_crash
from cluster.user_systems.sim.search.determinism import find_divergence
from cluster.user_systems.sim.search.report import ProgramReport, Replay, build_program_report
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.sim.setup import parse_lines

_SEARCH_SEEDS_MIN = 50
# Each is 20 default sweeps, which is enough for any failure that a default sweep has found.
_FIX_SEEDS_MAX = 2_000
_SERVER_FIX_SEEDS_MAX = 400

# Sweeps the repro's plan. It takes the default seeds, and a message for the user in which `{}` stands for the seeds.
Sweep = Callable[[tuple[int, int], str], ProgramReport]


def recheck(
    program: Program,
    repro: ProgramRepro,
    path: str,
    outcome: ProgramOutcome,
    recorded: list[Event | HistoryLine],
    sweep: Sweep,
    *,
    has_given_seeds: bool = False,
) -> ProgramReport:
    """Return the report of `outcome`, the replay of the repro at `path`, or of a new sweep if it no longer fails."""
    check_replay(repro, program, outcome)
    if outcome.trace_hash != repro.trace_hash and repro.setup.loop_stop == "at-once":
        # In a changed program, the loop may end by itself.
        recorded = []
        outcome = run_program(program.launcher, replace(repro.setup, loop_stop="early"), record_into(recorded))
    repro = _mask_crash_code(repro, program, outcome)
    if outcome.verdict is Verdict.VACUOUS and outcome.undecided is not None and outcome.find(repro.finding.kind):
        # The run is vacuous only because shrinking left few operations.
        outcome = replace(outcome, verdict=Verdict.UNKNOWN, reason=outcome.undecided.evidence)
    totals = ProgramTotals(trace_hash=outcome.trace_hash)
    if program.launcher.kind.may_be_forked or outcome.trace_hash != repro.trace_hash:
        totals.divergence = find_divergence(program.launcher, outcome)
    totals.add(outcome)
    for each in totals.violations:
        each.recorded = recorded
    difference = explain_difference(repro, program, outcome)
    if not difference and (group := totals.groups.get(repro.finding.kind)):
        group.diagnosis = repro.diagnosis
    is_reproduced = outcome.find(repro.finding.kind) is not None
    is_missed = not is_reproduced and totals.divergence is None
    is_swept = is_missed and outcome.verdict in (Verdict.PASS, Verdict.VACUOUS)
    change = program.find_change(repro, outcome) if is_missed else ""
    replay = Replay(path, repro.finding, difference, is_reproduced, is_swept, change)
    report = replace(build_program_report(program.identity, repro.plan, totals, seeds_planned=1), replay=replay)
    report.coverage = None
    if totals.hang:
        return replace(report, verdict=RunVerdict(report.verdict.kind, totals.hang, ExitCode.ENVIRONMENT))
    if is_missed and not change:
        searched = _search_unchanged(repro, sweep)
        if searched.verdict.code is ExitCode.UNKNOWN and totals.violations:  # the replay found another failure
            return report
        return replace(searched, replay=replace(replay, is_swept=True))
    if not is_swept:
        return report
    report = replace(_confirm_fix(program, repro, sweep, has_given_seeds), replay=replay)
    if missed := outcome.notes.get(MISSED_POINT_NOTE):  # the replay has then tested less than it seems
        report.notes.append(f"in the replay, {missed}")
    return report


def _confirm_fix(program: Program, repro: ProgramRepro, sweep: Sweep, has_given_seeds: bool) -> ProgramReport:
    first, last = repro.seeds
    rate = repro.rate or _guess_rate(repro)
    needed = rate.count_seeds_needed()
    count = min(needed, _FIX_SEEDS_MAX if program.launcher.kind.is_quick else _SERVER_FIX_SEEDS_MAX)
    rarity = f"{rate.failed:,} of {format_count(rate.tried, 'seed')} had failed"
    seeds = (first, max(last, first + count - 1))
    report = sweep(seeds, f"the stored run no longer fails; {rarity}, so sweeping seeds {{}}")
    check = repro.finding.check
    # After a fix, an invariant may run without ever reaching its assert.
    checks = (*report.totals.state_checks, *program.launcher.state_options.invariant_names)
    if report.verdict.code is ExitCode.PASS and repro.finding.is_of_state and check not in checks:
        reason = f"the check that failed ({display_check(check)}) no longer runs; report the same state as before"
        report.verdict = RunVerdict(Verdict.UNKNOWN, reason)
    if report.verdict.code is ExitCode.PASS and repro.setup.is_explored:  # such seeds pass even if their actions fail
        commands = (line.command for line in parse_lines(repro.setup, repro.setup.faults))
        names = (each.name for each in commands if isinstance(each, Action))
        failed = report.totals.action_failures
        if name := next((each for each in names if each in failed and not report.totals.faults[each]), ""):
            reason = f"the repro's action {name} never succeeded, so the fix is untested; repair the action"
            report.verdict = RunVerdict(Verdict.UNKNOWN, reason)
    if report.totals.is_late:  # `--explore` must not make the test shorter than the original sweep
        needed = max(needed, last - first + 1)
    if report.verdict.code is ExitCode.PASS and report.totals.seed_count < needed:
        advice = "omit --explore" if report.totals.is_late else f"use --seeds {first}..{first + needed - 1}"
        reason = f"{rarity}, so a fix must pass {needed:,} seeds, not {report.totals.seed_count:,}; {advice}"
        if has_given_seeds and not report.totals.is_late:  # the user has asked only about these seeds
            report.notes.append(reason)
        else:
            report.verdict = RunVerdict(Verdict.UNKNOWN, reason)
    return report


def _guess_rate(repro: ProgramRepro) -> FailureRate:
    """Assume that no seed failed before the stored one."""
    first, last = repro.seeds
    if repro.plan.exploration:  # its range has at least as many seeds as led up to the failure
        return FailureRate(1, last - first + 1)
    return FailureRate(1, max(1, repro.setup.seed - first + 1))


def _mask_crash_code(repro: ProgramRepro, program: Program, outcome: ProgramOutcome) -> ProgramRepro:
    """In an older repro, the code of a crash can have the words of a secret, so no replay would match it."""
    if repro.finding.check != NO_CRASHES or not repro.setup.is_explored or outcome.find(repro.finding.kind):
        return repro
    target = program.launcher.kind
    code = name_crash(repro.finding.evidence, target.list_private_values(), is_application=target.is_application)
    return replace(repro, finding=replace(repro.finding, code=code))


def _search_unchanged(repro: ProgramRepro, sweep: Sweep) -> ProgramReport:
    first, last = repro.seeds
    seeds = (first, max(last, first + _SEARCH_SEEDS_MIN - 1))
    report = sweep(seeds, "found no change to the program; searching seeds {} for the stored failure")
    if report.verdict.code is ExitCode.PASS:
        searched = format_count(report.totals.seed_count, "seed")
        reason = f"found no change to the program, but {searched} missed the stored failure; search more with --seeds"
        report.verdict = RunVerdict(Verdict.UNKNOWN, reason)
    return report
