"""The verdict of a run of user-supplied nodes, and its one-line summary."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.types import SECOND
from cluster.telemetry.check_names import display_check
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.script.results import LineResult
from cluster.telemetry.script.verdict import ExitCode, RunVerdict, derive_verdict
from cluster.telemetry.traffic import FAILED
from cluster.telemetry.view import ClusterView

_UNFINISHED = (CommandOutcome.NOT_RUN, CommandOutcome.NO_RESPONSE, CommandOutcome.CANCELLED)


def derive_own_verdict(
    view: ClusterView, lines: Sequence[LineResult], *, is_interactive: bool = False, environment: str = ""
) -> RunVerdict:
    """Return the exit code and its reason.

    `lines` are the results of the script's lines. `environment` describes an environment failure, if there was one.
    If the user quit before the final checks (`is_interactive`), only what has failed so far counts.
    """
    traffic = view.traffic
    if traffic.phase == FAILED:
        return RunVerdict(ExitCode.ENVIRONMENT, traffic.failure)
    if is_interactive:
        lines = [line for line in lines if line.overall.outcome not in _UNFINISHED]
    unknown = ""
    if traffic.result is not None and traffic.result.vacuous:
        unknown = f"vacuous run: {traffic.result.vacuous}"
    elif traffic.result is not None:
        undecided = (check for check in view.checks.values() if check.state == "unknown")
        unknown = next((f"{display_check(check.check_name)} is unknown: {check.evidence}" for check in undecided), "")
    elif not is_interactive:
        unknown = "the run ended before the final checks"
    violated = [check for check in view.checks.values() if check.state == "violated"]
    verdict = derive_verdict(lines, violated=bool(violated), environment=environment, unknown=unknown)
    if violated and not verdict.reason:
        return RunVerdict(verdict.code, f"{display_check(violated[0].check_name)} violated: {violated[0].evidence}")
    return verdict


def name_verdict(view: ClusterView, code: int) -> str:
    """Return "pass", "violation", "vacuous", "unknown" or "error"."""
    if code == ExitCode.UNKNOWN and view.traffic.result is not None and view.traffic.result.vacuous:
        return "vacuous"
    return {0: "pass", 1: "violation", 4: "error"}.get(code, "unknown")


def format_own_exit_summary(view: ClusterView) -> str:
    """Summarize a run in one line when the user quits."""
    if view.lab is None:
        return "the lab did not start"
    minutes, seconds = divmod(max(0, view.now_us - view.lab.at_us) // SECOND, 60)
    parts = [
        f"ran {minutes}:{seconds:02}",
        f"{view.traffic.counts.messages} messages",
        f"{view.faults_total} fault{'s' * (view.faults_total != 1)}",
    ]
    if view.ops is not None:
        parts.append(f"{view.ops.ok} of {view.ops.invoked} operations succeeded")
    verdict = derive_own_verdict(view, (), is_interactive=True)
    if verdict.reason:
        parts.append(verdict.reason)
    else:
        parts.append("all checks passed" if view.traffic.result else "final checks not run (use :finish or --for)")
    if view.traffic.interventions:
        parts[-1] += " (manual)"
    return " · ".join([*parts, f"logs in {view.lab.log_dir}"])
