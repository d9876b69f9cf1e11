"""The remarks about an application's failed check: what else it printed, and whether more time would have helped."""

from __future__ import annotations

from cluster.core.types import SECOND, Micros
from cluster.telemetry.check_output import CheckOutput
from cluster.text.phrases import format_count


def describe_stderr(output: CheckOutput) -> list[str]:
    if not output.stderr.head:
        return []
    if output.stdout.head:
        return [f"The check also wrote to standard error: {output.stderr.summarize()}"]
    if output.status:
        return []
    return ["The check exited with 0, but wrote to standard error, which also fails it. Silence any harmless warning."]


def describe_wait(output: CheckOutput) -> list[str]:
    """Say whether the work that the check misses is lost, or only late."""
    decline = output.decline
    if decline is None:
        return []
    subject = "The number in the check's output" if decline.is_number else "The check's output"
    last = f"{decline.last:,}" if decline.is_number else format_count(decline.last, "line")
    ending = f"when `within` ({_format_wait(output.within_us)}) ran out"
    text = f"{subject} was still shrinking {ending}, from {decline.peak:,} to {last}."
    return [f"{text} The work may only be late; try a longer `within`."]


def _format_wait(wait_us: Micros) -> str:
    """Return `20 s`, `5 min` or `1 h`."""
    seconds = wait_us / SECOND
    for unit, unit_s in (("h", 3600), ("min", 60)):
        if seconds >= unit_s and seconds % unit_s == 0:
            return f"{seconds / unit_s:g} {unit}"
    return f"{seconds:g} s"
