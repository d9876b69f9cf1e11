"""Describes an application that never recovered: the last success of a kind of request, and its failures since."""

from cluster.core.types import SECOND
from cluster.failure_story.diagnosis import LateResult
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.processes import quote_log
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.applications.work import StalledKind
from cluster.telemetry.events import CheckStatusChanged, FaultEnded
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView


def describe_dead_kind(
    records: StoryRecords, view: ClusterView, status: CheckStatusChanged, stalled: StalledKind
) -> FailureStory:
    kind = stalled.kind
    subject = f"{kind.caller} to {kind.target}: {kind.shape}"
    ends_us = (event.at_us for event in records.context if isinstance(event, FaultEnded))
    waited_s = lab_duration_us(view, max(ends_us, default=stalled.succeeded_us), status.at_us) // SECOND
    # A fault on any server can break the target, so the lines name all of them as suspects.
    nodes = tuple(dict.fromkeys((stalled.nodes[1], *view.nodes)))
    success = StoryLine(stalled.succeeded_us, "state", nodes, f"{subject} succeeds for the last time")
    text = f"{subject} still fails, {waited_s} s after the last fault: {stalled.error}"
    failure = StoryLine(status.at_us, "check", nodes, text, is_wrong=True, is_final=True)
    headline = f"The application did not recover: {kind.shape} keeps failing."
    lines = (success, *_quote_error(records, stalled), failure)
    return FailureStory(status.check_name, headline, lines, advise_on_outage())


def advise_on_outage(late: LateResult | None = None) -> str:
    """`late` says when the application recovers if the run continues."""
    if late is None:
        return "Hint: if it is only slow to recover, raise ready_timeout, or a check's `within`."
    after_s = late.after_us // SECOND
    minutes = after_s // 60 + 1
    return (
        f"If this run continues, it recovers {after_s} s after the fault. "
        f'If that is soon enough, set within = "{minutes}min" in a check.'
    )


def _quote_error(records: StoryRecords, stalled: StalledKind) -> list[StoryLine]:
    """A status such as 500 does not say why, but the target's log usually does."""
    target = stalled.nodes[1]
    logged = next((each for each in reversed(records.logged_errors) if each.node == target), None)
    if logged is None or logged.at_us < stalled.succeeded_us:
        return []
    return [quote_log(logged)]
