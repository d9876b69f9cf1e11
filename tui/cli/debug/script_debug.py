"""Reports what a simulated run in `faultline debug` did with its script, with the same outcomes as `faultline sim`."""

from collections.abc import Sequence

import msgspec

from cluster.commands.script import ScriptLine
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.reports.base_report import Remarks
from cluster.reports.skips import FAULT_WITHOUT_EFFECT
from cluster.scripts.results import LineResult
from cluster.scripts.schedule import base_run_length_us, default_run_length_us
from cluster.scripts.verdict import add_script_findings
from cluster.sim.branches.branch import RECORDED_STEPS_MAX, Branch
from cluster.sim.run import Outcome, build_outcome
from cluster.sim.run_policy import describe_implied_settings
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.sweep.totals import SweepTotals
from cluster.telemetry.verdict import decide
from tui.cli.script_report import script_rows, warning_rows


def fit_step_limit(setup: Setup, lines: Sequence[ScriptLine]) -> Setup:
    """If outlasting the script's faults makes a run too long to trace, use the older rules, which cut them short."""
    if default_run_length_us(lines) > base_run_length_us(lines) and _exceeds_step_limit(SteppedRun(setup)):
        return msgspec.structs.replace(setup, script_revision=2)
    return setup


def _exceeds_step_limit(simulation: SteppedRun) -> bool:
    simulation.advance(RECORDED_STEPS_MAX)
    script = simulation.world.script_run
    return not simulation.is_finished and script is not None and not script.is_finished


def preview_run(setup: Setup, lines: Sequence[ScriptLine]) -> Remarks:
    """Return the report of a run before the debugger traces it. Raise `UsageError` if the script is too long to trace.

    `lines` are the lines of `setup.script`, with their numbers in the user's file.
    """
    if not setup.script:
        return Remarks(notes=describe_implied_settings(setup))
    simulation = SteppedRun(setup)
    if _exceeds_step_limit(simulation):
        raise UsageError(
            f"the script is too long to debug: the limit of {RECORDED_STEPS_MAX:,} steps is reached after "
            f"{simulation.world.now / SECOND:.0f} s; shorten it, or use faultline sim --script"
        )
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    return _report_outcome(build_outcome(simulation), lines)


def report_branch(branch: Branch, lines: Sequence[ScriptLine]) -> Remarks:
    if branch.setup.script:
        return _report_outcome(branch.outcome(), lines)
    # The run may be unfinished, so an operation type can still succeed.
    warnings = [warning for warning in branch.skips.list_warnings() if warning.code == FAULT_WITHOUT_EFFECT]
    return Remarks(notes=describe_implied_settings(branch.setup), warnings=warnings)


def _report_outcome(outcome: Outcome, lines: Sequence[ScriptLine]) -> Remarks:
    totals = SweepTotals(template=outcome.setup, script_results=[LineResult(line) for line in lines])
    totals.add(outcome)
    return Remarks(script=totals.script_results, notes=totals.list_notes(), warnings=totals.list_warnings())


def derive_script_exit_code(branch: Branch) -> int:
    """Return the exit code that the results of the script's lines call for."""
    lines = branch.outcome().lines if branch.setup.script else ()
    return int(decide(add_script_findings([], lines)).code)


def format_notices(report: Remarks) -> list[str]:
    """Return one line for each script line that did not succeed, and for each warning and note."""
    unsuccessful = [line for line in report.script if not line.overall.outcome.succeeded]
    return [f"{label}: {text}" for label, text in (*script_rows(unsuccessful), *warning_rows(report))]
