"""Derives the verdict of a run from its script results and its checks."""

from collections.abc import Sequence

from cluster.commands import display_command
from cluster.scripts.results import LineResult
from cluster.scripts.schedule import executed_command
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.verdict import RunVerdict, Verdict

_NOT_ATTEMPTED = (CommandOutcome.REJECTED, CommandOutcome.NOT_RUN)


def derive_verdict(
    line_results: Sequence[LineResult],
    *,
    violated: bool,
    environment_error: str = "",
    inconclusive_reason: str = "",
    is_vacuous: bool = False,
) -> RunVerdict:
    """Return the verdict and reason for the first of these that applies.

    1. `VIOLATION`: the condition of an `expect` line in the script was not met, or a safety check failed.
    2. `ERROR`: the environment failed.
    3. `UNKNOWN`: the checks are inconclusive, or a script line never succeeded.
    4. `PASS`.

    Args:
        violated: Whether a safety check failed.
        environment_error: A description of an environment failure, if any.
        inconclusive_reason: The reason why the checks are inconclusive, if they are.
        is_vacuous: Whether that reason makes the verdict `VACUOUS` instead of `UNKNOWN`.
    """
    if missed := [line for line in line_results if line.overall.outcome is CommandOutcome.MISSED]:
        return RunVerdict(Verdict.VIOLATION, f"missed: {_describe_first(missed)}")
    if violated:
        return RunVerdict(Verdict.VIOLATION)
    if environment_error:
        return RunVerdict(Verdict.ERROR, environment_error)
    if inconclusive_reason:
        return RunVerdict(Verdict.VACUOUS if is_vacuous else Verdict.UNKNOWN, inconclusive_reason)
    if unsuccessful := [line for line in line_results if not line.overall.outcome.succeeded]:
        return RunVerdict(Verdict.UNKNOWN, f"{_name_failure(unsuccessful[0])}: {_describe_first(unsuccessful)}")
    return RunVerdict(Verdict.PASS)


def _name_failure(result: LineResult) -> str:
    if result.overall.outcome is CommandOutcome.FAILED:
        return f"{display_command(executed_command(result.line.command).verb)} failed"
    return "not executed" if result.overall.outcome in _NOT_ATTEMPTED else "unfinished"


def _describe_first(line_results: Sequence[LineResult]) -> str:
    more = f" (and {len(line_results) - 1} more in the report)" if len(line_results) > 1 else ""
    return line_results[0].describe() + more
