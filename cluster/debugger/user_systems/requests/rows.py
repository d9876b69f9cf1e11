"""Chooses the entries that a picture or a listing shows, and joins a prompt response to the row of its request."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from cluster.core.types import MS
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.failure_story.applications.request_ids import contains_id
from cluster.failure_story.model import FailureStory
from cluster.telemetry.event_types.requests import RequestRecord

UNDONE_FATES = ("rolled-back", "abandoned", "partial")
_RECOVERY_CHECK = "recovery"
_PROMPT_US = 100 * MS  # a story's times have this resolution, so a later response needs a time of its own


class RequestRow(NamedTuple):
    """With `has_result`, the entry is a request whose response has no row of its own."""

    entry: Entry
    has_result: bool = False


def select_followed(timeline: RequestTimeline, followed_id: str, story: FailureStory | None) -> list[Entry]:
    """Return the requests with the ID and those of the story, and the events around them. [] if there is no request."""
    if story and story.check == _RECOVERY_CHECK:
        return []  # its story has the last successes, but the failures after them are the point
    lines = story.lines if story else ()
    requests = [line.request for line in lines if line.request]
    if followed_id:
        requests += [each for each in timeline.requests.values() if contains_id(each, followed_id)]
    numbers = {each.id for each in requests}
    numbers |= {each.settled_by for each in requests}  # a COMMIT or a ROLLBACK has no ID
    entries = [timeline.sent[number] for number in sorted(numbers & timeline.sent.keys())]
    entries += [timeline.answered[number] for number in sorted(numbers & timeline.answered.keys())]
    if not entries:
        return []
    first_us = min(entry.at_us for entry in entries)
    last_us = max(entry.at_us for entry in entries)
    story_times = {timeline.to_trace_time(line.at_us) for line in lines}
    lasting = set[str | int]()  # the programs and faults whose end must be shown too
    for event in timeline.events:
        subject = event.node or event.fault
        is_related = event.kind == "check" or event.at_us in story_times or first_us <= event.at_us <= last_us
        if not is_related and subject not in lasting:
            continue
        entries.append(event)
        lasting.discard(subject)
        if event.kind == "fault" or timeline.find_condition(event.node, event.step):
            lasting.add(subject)
    return sorted(entries, key=lambda entry: entry.index)


def select_all(timeline: RequestTimeline) -> list[Entry]:
    return [entry for entry in timeline.entries if entry.kind != "log"]


def join_rows(entries: Iterable[Entry]) -> list[RequestRow]:
    """A response keeps its row if it is lost or late, or if another entry comes first, as an RPUSH does for a BLPOP."""
    rows: list[RequestRow] = []
    pipeline: dict[int, int] = {}  # the rows of the latest requests by ID, while they share a connection
    connection = None
    for entry in entries:
        request = entry.request
        if request is None or request.connection != connection:
            pipeline.clear()
            connection = request.connection if request else None
        if request and request.id in pipeline and _is_prompt(request):
            position = pipeline[request.id]
            rows[position] = RequestRow(rows[position].entry, has_result=True)
            continue
        if request:
            pipeline[request.id] = len(rows)
        rows.append(RequestRow(entry))
    return rows


def _is_prompt(request: RequestRecord) -> bool:
    return not request.loss and request.ended_us - request.sent_us < _PROMPT_US


def find_opening(timeline: RequestTimeline, followed: Sequence[Entry], story: FailureStory | None) -> Entry:
    """Return the entry that most likely shows what went wrong, or the first request if nothing did."""
    if story is None:
        return next(iter(timeline.sent.values()))
    for entry in followed:
        if entry.kind == "response" and entry.request and entry.request.id in timeline.strikes:
            return entry
    for entry in followed:
        if entry.kind == "fault" or (entry.request and entry.request.fate in UNDONE_FATES):
            return entry
    for line in reversed(story.lines):
        if line.request and followed:
            return timeline.sent[line.request.id]
    for line in story.lines:
        if line.kind == "fault":
            return timeline.find_until(timeline.to_trace_time(line.at_us))
    return timeline.find_until(timeline.to_trace_time(story.lines[-1].at_us))
