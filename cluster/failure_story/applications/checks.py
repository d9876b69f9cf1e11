"""Explains an application's failed check by something other than a fault: its own output, lateness or a stop signal."""

from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.failure_story.applications.driver_stops import Reach, StopSuspicion, suspect_stops
from cluster.failure_story.diagnosis import Diagnosis, LateResult
from cluster.failure_story.model import StoryLine
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.check_output import CheckOutput
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import format_count, join_words


class CheckStory(NamedTuple):
    """Additions to a story. A `headline` replaces the usual one. Only the lines still have node IDs."""

    headline: str = ""
    lines: tuple[StoryLine, ...] = ()
    advice: tuple[str, ...] = ()
    remarks: tuple[str, ...] = ()


def describe_check(records: StoryRecords, view: ClusterView, diagnosis: Diagnosis, *, has_fault: bool) -> CheckStory:
    check = diagnosis.check
    status = records.violations[check]
    headline = "" if has_fault else f"{check} fails without any fault: {status.evidence}"
    if status.output is None:  # an older recording
        return CheckStory(headline)
    advice = describe_wait(status.output, diagnosis)
    remarks = tuple(_describe_stderr(status.output))
    if status.output.is_broken and not has_fault and not diagnosis.blames_stop:
        advice.append("The check's own command seems to be broken: it printed an error, and no finding.")
        return CheckStory(headline, advice=tuple(advice), remarks=remarks)
    suspicion = _select_stops(records, diagnosis, has_fault=has_fault)
    if suspicion is None:
        return CheckStory(headline, advice=tuple(advice), remarks=remarks)
    advice.append(name_servers(view, suspicion.advise()))
    if diagnosis.blames_stop or suspicion.reach is Reach.ALL:
        drivers = join_words([view.name_of(stop.node) for stop in suspicion.stops])
        headline = f"{check} fails, perhaps only because faultline stopped {drivers}: {status.evidence}"
        if has_fault:
            advice.append("The faults may only have changed where in that work the signal fell.")
    lines = suspicion.describe_stops()
    if diagnosis.blames_stop and suspicion.reach is Reach.UNKNOWN:
        lines[-1] = replace(lines[-1], rerun="if a moment later, the check passes")
    return CheckStory(headline, tuple(lines), tuple(advice), remarks)


def _select_stops(records: StoryRecords, diagnosis: Diagnosis, *, has_fault: bool) -> StopSuspicion | None:
    """Return the suspicion of the stop signals, unless the run has a better explanation."""
    if diagnosis.late and diagnosis.late.passes:  # a stopped driver completes nothing later
        return None
    suspicion = suspect_stops(records, diagnosis.check)
    if suspicion and suspicion.reach is Reach.UNKNOWN and has_fault and not diagnosis.blames_stop:
        return None  # nearly every run stops a busy driver
    return suspicion


def _describe_stderr(output: CheckOutput) -> list[str]:
    if not output.stderr.head:
        return []
    if output.stdout.head:
        return [f"The check also wrote to standard error: {output.stderr.summarize()}"]
    if output.status:
        return []
    return ["The check exited with 0, but wrote more than a warning to standard error, which also fails it."]


def describe_wait(output: CheckOutput, diagnosis: Diagnosis | None = None) -> list[str]:
    """Say whether the work that the check misses is lost, or only late."""
    decline = _describe_decline(output)
    if diagnosis is None or diagnosis.late is None:
        return [f"{text} The work may only be late; try a longer `within`." for text in decline]
    remarks = [*decline, _describe_late_result(output, diagnosis.late)]
    if (unshrunk := diagnosis.unshrunk_late) and not unshrunk.passes:
        wait = _format_wait(unshrunk.after_us)
        remarks.append(
            f"But the run before shrinking still fails after {wait}. To shrink that failure, raise `within`."
        )
    return remarks


def _describe_decline(output: CheckOutput) -> list[str]:
    decline = output.decline
    if decline is None:
        return []
    subject = "The number in the check's output" if decline.is_number else "The check's output"
    last = f"{decline.last:,}" if decline.is_number else format_count(decline.last, "line")
    limit = "`within`" if output.has_within else "the time to recover"
    return [f"{subject} was still shrinking when {limit} ran out, from {decline.peak:,} to {last}."]


def _describe_late_result(output: CheckOutput, late: LateResult) -> str:
    wait = _format_wait(late.after_us)
    if late.passes:
        remedy = f"raise `within` from {_format_wait(output.within_us)}" if output.has_within else "set its `within`"
        return (
            f"The check passes after {wait} if this run continues, so the work is only late. "
            f"If that is soon enough, {remedy}."
        )
    text = f"If this run continues, the check still fails after {wait}"
    if late.line_count != output.findings.line_count or output.decline:  # it tells the lost jobs from the late ones
        text += f", with: {late.evidence.removesuffix('.')}"
    if late.is_budget_spent:
        text += ". The CPU budget ended there; to test a longer wait, raise `within`"
    return f"{text}."


def _format_wait(wait_us: Micros) -> str:
    """Return `20 s`, `5 min` or `1 h`."""
    seconds = wait_us / SECOND
    for unit, unit_s in (("h", 3600), ("min", 60)):
        if seconds >= unit_s and seconds % unit_s == 0:
            return f"{seconds / unit_s:g} {unit}"
    return f"{seconds:g} s"
