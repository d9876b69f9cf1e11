"""Describes an application that never recovered: its last success, and what has happened instead since then."""

from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.processes import quote_log
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.applications.work import StalledKind
from cluster.telemetry.events import CheckStatusChanged, FaultEnded
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView

_SLOW_HINT: Final = "if it is only slow to recover, raise time_to_recover in the server file"


def describe_dead_kind(
    records: StoryRecords, view: ClusterView, status: CheckStatusChanged, stalled: StalledKind
) -> FailureStory:
    kind = stalled.kind
    subject = f"{kind.caller} to {kind.target}: {kind.shape}"
    # A fault on any server can break the target, so the lines name all of them as suspects.
    nodes = tuple(dict.fromkeys((stalled.nodes[1], *view.nodes)))
    success = StoryLine(stalled.succeeded_us, "state", nodes, f"{subject} succeeds for the last time")
    text = f"{subject} still fails, {_describe_wait(records, view, status, stalled.succeeded_us)}: {stalled.error}"
    failure = StoryLine(status.at_us, "check", nodes, text, is_wrong=True, is_final=True)
    headline = f"The application did not recover: {kind.shape} keeps failing."
    lines = (success, *_quote_error(records, stalled.nodes[1], stalled.succeeded_us), failure)
    if stalled.is_partial:
        headline = f"The application only partly recovered: {kind.shape} keeps failing at times."
        lines = lines[1:]
    return FailureStory(status.check_name, headline, lines, advise_on_outage(status))


def describe_stuck_worker(
    records: StoryRecords, view: ClusterView, status: CheckStatusChanged, worker: NodeId, since_us: Micros
) -> FailureStory:
    nodes = tuple(dict.fromkeys((worker, *view.nodes)))
    success = StoryLine(since_us, "state", nodes, f"{worker} works for the last time")
    wait = _describe_wait(records, view, status, since_us)
    text = f"{worker} is still stuck {wait}, but works again once it is restarted"
    if status.detail and status.detail.is_driver:
        text = f"{worker} still does no work {wait}, and awaits no response; without faults, it goes on"
    failure = StoryLine(status.at_us, "check", nodes, text, is_wrong=True, is_final=True)
    headline = f"{worker} got stuck: its process stayed up, but it did no more work."
    lines = (success, *_quote_error(records, worker, since_us), failure)
    return FailureStory(status.check_name, headline, lines, advise_on_outage(status))


def advise_on_outage(status: CheckStatusChanged) -> str:
    hint = status.detail.hint if status.detail else ""
    return f"Hint: {hint or _SLOW_HINT}."


def _describe_wait(records: StoryRecords, view: ClusterView, status: CheckStatusChanged, since_us: Micros) -> str:
    ends_us = [event.at_us for event in records.context if isinstance(event, FaultEnded)]
    waited_s = lab_duration_us(view, max(ends_us, default=since_us), status.at_us) // SECOND
    return f"{waited_s} s after the last fault" if ends_us else f"{waited_s} s later"


def _quote_error(records: StoryRecords, node: NodeId, since_us: Micros) -> list[StoryLine]:
    """A status such as 500 does not say why, but the program's log usually does."""
    logged = next((each for each in reversed(records.logged_errors) if each.node == node), None)
    if logged is None or logged.at_us < since_us:
        return []
    return [quote_log(logged)]
