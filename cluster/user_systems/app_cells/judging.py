"""Runs one cell, and decides whether it has passed, has failed, or proves nothing."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import MS, Micros
from cluster.failure_story.applications.driver_stops import (
    Reach,
    describe_stop_doubt,
    is_explained_by_stop,
    suspect_stops,
)
from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.applications.work import Work
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import UnexpectedExit
from cluster.telemetry.verdict import Finding, FindingKind, Verdict, decide
from cluster.text.phrases import join_words
from cluster.user_systems.app_cells.runs import Fault, Run, Runner
from cluster.user_systems.application.declarations import quote_expected
from cluster.user_systems.application.habits import learn_habits
from cluster.user_systems.application.observation import WINDOW_US
from cluster.user_systems.checking.problems import RECOVERY

LATER_STOP_US: Final[Micros] = 271 * MS  # irregular, so that it falls into another part of a driver's loop
_HARMLESS_PAUSE_US: Final[Micros] = MS


class CellResult(msgspec.Struct, frozen=True, kw_only=True):
    """`checks` are those that a "fail" has violated. `reason` explains an "unknown".

    Attributes:
        exited: The drivers that the fault has made exit, and that were restarted.
        is_changed: Whether the `reason` is that the cell has ended unlike the baseline.
        clue: A likely cause of that change, or "".
        dropped: The kinds of request that it then no longer sends.
    """

    state: Literal["pass", "fail", "unknown"]
    checks: tuple[str, ...] = ()
    reason: str = ""
    exited: tuple[str, ...] = ()
    dropped: tuple[str, ...] = ()
    is_changed: bool = False
    clue: str = ""
    notes: tuple[str, ...] = ()


class Trial(NamedTuple):
    """A cell's result. Only a failure keeps its run, for the story and the repro."""

    result: CellResult
    run: Run | None = None


def try_cell(runner: Runner, fault: Fault) -> Trial:
    try:
        run = runner.run_cell(fault)
        stop_later = partial(runner.run_cell, replace(fault, tail_us=fault.tail_us + LATER_STOP_US))
        if _list_blamed_on_stop(run):
            run = stop_later()
        elif run.strike and (doubt := find_stop_doubt(run, stop_later)):
            return Trial(CellResult(state="unknown", reason=doubt))
        result = judge_run(runner.file, run)
        if result.state == "fail" and (repeater := _find_repeating_driver(runner.file, run)):
            result, control = _rule_out_restarted_driver(runner, fault, Trial(result, run), repeater)
            run = control or run
        if result.state == "fail" and any(server.is_suite for server in runner.file.servers):
            result = _rule_out_stopped_suite(runner, fault, result)
        if RECOVERY in result.checks and run.outcome is None:  # a simulated cell has made its own control run
            result = _rule_out_own_outage(runner, fault, run, result)
    except (EnvironmentFailed, UsageError) as error:  # the other cells may well run
        return Trial(CellResult(state="unknown", reason=f"the run failed: {error}"))
    if result.state != "fail":
        return Trial(result)
    return Trial(result, replace(run))  # the copy has none of the cached values, which need not cross to the parent


def judge_run(file: ServerFile, run: Run) -> CellResult:
    violated = list(run.records.violations)
    if run.strike is None:
        reason = "the fault never struck, because its request did not come again"
        if violated:
            reason += f", but {display_check(violated[0])} failed even so"
        return CellResult(state="unknown", reason=reason)
    exited = _list_exited_drivers(file, run)
    blamed_on_stop = _list_blamed_on_stop(run)
    if checks := tuple(check for check in violated if check not in blamed_on_stop):
        return CellResult(state="fail", checks=checks, exited=exited)
    verdict = decide(_list_doubts(file, run, blamed_on_stop, exited))
    notes = (*run.records.result.notes, *filter(None, [run.start_note]))
    result = CellResult(state="pass", exited=exited, notes=notes)
    if verdict.kind is Verdict.PASS:
        return result
    result = replace(result, state="unknown", reason=verdict.reason)
    if (status := run.unrecovered) and status.evidence == verdict.reason:
        dropped = status.detail.values if status.detail else ()
        result = replace(result, is_changed=True, dropped=tuple(filter(None, dropped)))
        if death := run.records.dead_threads.find_last():
            name = next((each.name for each in file.servers if each.node == death.node), death.node)
            result = replace(result, clue=death._replace(node=name).describe())
    return result


def _list_doubts(file: ServerFile, run: Run, blamed_on_stop: list[str], exited: tuple[str, ...]) -> Iterator[Finding]:
    if blamed_on_stop:
        yield Finding(FindingKind.UNEXPLAINED, _describe_stop_doubt(run, blamed_on_stop[0]))
    if run.unrecovered:
        yield Finding(FindingKind.UNEXPLAINED, run.unrecovered.evidence)
    if run.verdict is not Verdict.PASS:
        yield Finding(FindingKind.UNEXPLAINED, run.reason)
    if exited and not file.checks:
        reason = f"{join_words(exited)} exited with an error, and the file has no check that could judge the result"
        yield Finding(FindingKind.UNEXPLAINED, reason)
    if run.records.result.work is None:
        yield Finding(FindingKind.UNEXPLAINED, "the run ended before the final checks")


def _list_exited_drivers(file: ServerFile, run: Run) -> tuple[str, ...]:
    return tuple(dict.fromkeys(driver.name for driver, _ in _list_driver_errors(file, run)))


def _list_driver_errors(file: ServerFile, run: Run) -> Iterator[tuple[Server, UnexpectedExit]]:
    drivers = {server.node: server for server in file.servers if server.is_driver and not server.is_suite}
    for event in run.records.context:
        if not isinstance(event, UnexpectedExit) or event.process not in drivers:
            continue
        driver = drivers[event.process]
        if event.exit_code and not driver.has_reached_time_limit(event.exit_code):
            yield driver, event


def _list_blamed_on_stop(run: Run) -> list[str]:
    """Return the failed checks that name only the work which a driver's stop signal has interrupted."""
    return [check for check in run.records.violations if is_explained_by_stop(run.records, check)]


def find_stop_doubt(run: Run, stop_later: Callable[[], Run]) -> str:
    """Return why the run is undecided if the drivers' stop signal explains all of its failures, or else "".

    If a finding has no ID, as a wrong total has none, only the same run with a later signal can show that.
    """
    suspicions = {check: suspect_stops(run.records, check) for check in run.records.violations}
    reaches = {suspicion and suspicion.reach for suspicion in suspicions.values()}
    if not reaches or not reaches <= {Reach.ALL, Reach.UNKNOWN}:
        return ""
    if Reach.UNKNOWN in reaches:
        later = stop_later()
        if later.verdict is not Verdict.PASS or (run.strike and not later.strike):
            return ""
    return _describe_stop_doubt(run, next(iter(suspicions)))


def _describe_stop_doubt(run: Run, check: str) -> str:
    return f"{check}: {describe_stop_doubt(run.records.violations[check].evidence)}"


def _find_repeating_driver(file: ServerFile, run: Run) -> str:
    """Name a driver that, once restarted, has sent a write again for which it already had a good response."""
    for driver, exit in _list_driver_errors(file, run):
        writes = [each for each in run.requests if each.source == driver.node and each.may_write]
        answered = (each for each in writes if 0 < each.ended_us <= exit.at_us)
        confirmed = {each.text for each in answered if not each.loss and not each.is_error}
        if any(each.sent_us > exit.at_us and each.text in confirmed for each in writes):
            return driver.name
    return ""


def _rule_out_restarted_driver(runner: Runner, fault: Fault, trial: Trial, driver: str) -> Trial:
    """A driver that counts its IDs from the start again can fail a check by itself. So try without its restart."""
    own_checks = {check.name for check in runner.file.checks}
    if not own_checks.issuperset(trial.result.checks):  # a crash or an outage is no matter of IDs
        return trial
    control = runner.run_cell(replace(fault, restarts_drivers=False))
    result = judge_run(runner.file, control)
    if checks := tuple(check for check in trial.result.checks if check in result.checks):
        return Trial(replace(result, checks=checks), control)  # its findings are free of the driver's repetitions
    reason = (
        f"{display_check(trial.result.checks[0])} fails only if faultline restarts {driver}, which then repeats its "
        f"earlier requests; let {driver} continue after an error, or use new IDs after each start"
    )
    return Trial(CellResult(state="unknown", reason=reason, exited=trial.result.exited))


def _rule_out_own_outage(runner: Runner, fault: Fault, run: Run, result: CellResult) -> CellResult:
    """An application can begin to fail by itself after the baseline's end, as at a quota. So run a longer baseline."""
    status = run.records.violations[RECOVERY]
    stalled = status.detail.stalled if status.detail else None
    if stalled is None:
        return result
    failed_us = status.at_us if stalled.is_partial else stalled.succeeded_us + stalled.interval_us
    control = runner.run_baseline(max(fault.work_us, failed_us - run.began_us) + WINDOW_US)
    baseline = learn_habits(runner.file.servers, control.records.result.work or Work(), control.ended_us)
    kind = stalled.kind
    answers = [stalled.error] if kind.key in baseline.failing else []
    for habit in baseline.habits:
        if habit.key == kind.key and (not habit.is_lasting or (stalled.is_partial and habit.may_fail)):
            answers = [each for each in habit.others if each != habit.usual] or answers
    if not answers:
        return result
    if checks := tuple(check for check in result.checks if check != RECOVERY):
        return replace(result, checks=checks)
    symptom = f"{kind.describe()} also gets {join_words(answers, 'or')} in a longer run without faults"
    reason = f"{symptom}; if that is correct, {quote_expected(kind.target, answers)}"
    return CellResult(state="unknown", reason=reason, exited=result.exited)


def _rule_out_stopped_suite(runner: Runner, fault: Fault, result: CellResult) -> CellResult:
    """A suite that stops halfway can fail a check by itself. So stop it at that point, by a fault without effect."""
    control = runner.run_cell(replace(fault, verb="pause", for_us=_HARMLESS_PAUSE_US))
    if control.strike is None:
        return CellResult(state="unknown", reason="a check failed, but the run that should confirm it missed the point")
    if checks := tuple(check for check in result.checks if check not in control.records.violations):
        return replace(result, checks=checks)
    reason = f"{display_check(result.checks[0])} also fails if the suite is stopped at this point without the fault"
    return CellResult(state="unknown", reason=reason)
