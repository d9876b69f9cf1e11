"""Derives the exit code of a run from its script results and its checks."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum

import msgspec

from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.script.results import LineResult


class ExitCode(IntEnum):
    PASS = 0
    VIOLATION = 1
    USAGE = 2
    UNKNOWN = 3
    ENVIRONMENT = 4


class RunVerdict(msgspec.Struct, frozen=True):
    """The exit code of a run, and a one-line `reason` for standard error ("" if there is nothing to explain)."""

    code: ExitCode
    reason: str = ""


def derive_verdict(
    line_results: Sequence[LineResult], *, violated: bool, environment_error: str = "", inconclusive_reason: str = ""
) -> RunVerdict:
    """Return the exit code and reason for the first of these that applies.

    1. `VIOLATION`: the condition of an `expect` line in the script was not met, or a safety check failed.
    2. `ENVIRONMENT`: the environment failed.
    3. `UNKNOWN`: the checks are inconclusive, or a script line never succeeded.
    4. `PASS`.

    Args:
        violated: Whether a safety check failed.
        environment_error: A description of an environment failure, if any.
        inconclusive_reason: The reason why the checks are inconclusive, if they are.
    """
    if missed := [line for line in line_results if line.overall.outcome is CommandOutcome.MISSED]:
        return RunVerdict(ExitCode.VIOLATION, f"missed: {_describe_first(missed)}")
    if violated:
        return RunVerdict(ExitCode.VIOLATION)
    if environment_error:
        return RunVerdict(ExitCode.ENVIRONMENT, environment_error)
    if inconclusive_reason:
        return RunVerdict(ExitCode.UNKNOWN, inconclusive_reason)
    if unsuccessful := [line for line in line_results if not line.overall.outcome.succeeded]:
        return RunVerdict(ExitCode.UNKNOWN, f"not executed: {_describe_first(unsuccessful)}")
    return RunVerdict(ExitCode.PASS)


def _describe_first(line_results: Sequence[LineResult]) -> str:
    more = f" (and {len(line_results) - 1} more in the report)" if len(line_results) > 1 else ""
    return line_results[0].describe() + more
