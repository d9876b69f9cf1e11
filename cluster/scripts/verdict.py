"""Turns the results of a script's lines into findings."""

from collections.abc import Sequence

from cluster.commands import display_command
from cluster.scripts.results import LineResult
from cluster.scripts.schedule import executed_command
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.verdict import Finding, FindingKind

_NOT_ATTEMPTED = (CommandOutcome.REJECTED, CommandOutcome.NOT_RUN)


def add_script_findings(findings: Sequence[Finding], line_results: Sequence[LineResult]) -> list[Finding]:
    """Return the findings of a run's checks together with those of its script."""
    if missed := [line for line in line_results if line.overall.outcome is CommandOutcome.MISSED]:
        return [Finding(FindingKind.VIOLATED, f"missed: {_describe_first(missed)}"), *findings]
    unsuccessful = [line for line in line_results if not line.overall.outcome.succeeded]
    # A run without work explains a line that never succeeded, such as a fault that waited for a request.
    is_explained = any(finding.kind is FindingKind.UNTESTED for finding in findings)
    if is_explained:
        return list(findings)
    if unsuccessful:
        text = f"{_name_failure(unsuccessful[0])}: {_describe_first(unsuccessful)}"
        return [*findings, Finding(FindingKind.UNEXPLAINED, text)]
    idle = [Finding(FindingKind.UNTESTED, _describe_idle(line)) for line in line_results if line.is_idle]
    return [*findings, *idle]


def _describe_idle(result: LineResult) -> str:
    line = result.line
    return f"line {line.number}: {display_command(line.text)} had no effect, so it tested nothing: {result.idle_reason}"


def _name_failure(result: LineResult) -> str:
    if result.overall.outcome is CommandOutcome.FAILED:
        return f"{display_command(executed_command(result.line.command).verb)} failed"
    if result.overall.outcome is CommandOutcome.UNDECIDED:
        return "undecided"
    return "not executed" if result.overall.outcome in _NOT_ATTEMPTED else "unfinished"


def _describe_first(line_results: Sequence[LineResult]) -> str:
    more = f" (and {len(line_results) - 1} more in the report)" if len(line_results) > 1 else ""
    return line_results[0].describe() + more
