"""Answers the debugger's commands about requests: `requests`, `find`, `to` and `why`."""

import re
from collections.abc import Iterator

from cluster.core.types import Micros
from cluster.debugger.claims import Claim
from cluster.debugger.search.patterns import MESSAGE, Match, Pattern
from cluster.debugger.user_systems.claims import EntryCited
from cluster.debugger.user_systems.requests.rows import RequestRow, join_rows, select_all, select_followed
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.debugger.user_systems.requests.wording import describe_row
from cluster.failure_story.model import FailureStory
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.tracing.input_kinds import REQUEST
from cluster.telemetry.tracing.observed import compile_terms
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls

_EARLIER_REQUESTS_LISTED = 4  # enough for a short transaction, or for the attempt that a retry repeats


class EntryMatch(Match, frozen=True, kw_only=True):
    """A match among the requests and responses, several of which can share a step. `entry` tells them apart."""

    entry: int
    at_us: Micros


def cite_row(timeline: RequestTimeline, row: RequestRow) -> EntryCited:
    entry = row.entry
    return EntryCited(entry.step, entry.index, entry.at_us, describe_row(timeline, row))


def list_requests(timeline: RequestTimeline, story: FailureStory | None, word: str) -> tuple[str, list[EntryCited]]:
    """Return a heading and the rows for `requests WORD`, where the word is an ID, "all" or ""."""
    followed_id = word
    entries = []
    if word and word != "all":
        entries = select_followed(timeline, word, None)
    elif story and not word:
        followed_id = story.followed_id
        entries = select_followed(timeline, followed_id, story)
    heading = format_count(len(timeline.sent), "recorded request")
    if entries or word not in ("", "all"):
        count = sum(entry.kind == "request" for entry in entries)
        subject = f"“{mask_controls(followed_id)}”" if followed_id else "the story"
        heading = f"following {subject}: {count:,} of {heading} ('requests all' lists all)"
    else:
        entries = select_all(timeline)
    if not timeline.is_complete:
        heading += "; others were not recorded"
    return heading, [cite_row(timeline, row) for row in join_rows(entries)]


def cite_packet(timeline: RequestTimeline, step: int) -> list[Claim]:
    """Describe the requests and responses that the packet of a step carries."""
    entries = [entry for entry in timeline.list_at_step(step) if entry.request]
    return [cite_row(timeline, RequestRow(entry)) for entry in entries]


def explain_request(timeline: RequestTimeline, request: RequestRecord) -> tuple[str, list[EntryCited]]:
    """Return a heading and the rows of a request, after the last requests that its caller sent or received."""
    numbers = [request.id]
    for earlier in reversed(timeline.entries[: timeline.sent[request.id].index]):
        if len(numbers) > _EARLIER_REQUESTS_LISTED:
            break
        other = earlier.request
        if other and earlier.kind == "request" and request.source in (other.source, other.target):
            numbers.append(other.id)
    entries = [timeline.sent[number] for number in numbers]
    entries += [timeline.answered[number] for number in numbers if number in timeline.answered]
    entries.sort(key=lambda each: each.index)
    entries += [event for event in timeline.events if entries[0].index < event.index < entries[-1].index]
    entries.sort(key=lambda each: each.index)
    heading = f"Causes inside {timeline.name(request.source)} are not traced. Its last requests, up to this one:"
    return heading, [cite_row(timeline, row) for row in join_rows(entries)]


def find_entries(timeline: RequestTimeline, pattern: Pattern, start: int = 0) -> Iterator[Entry]:
    """Yield the requests and responses that match, from the entry at `start`."""
    is_text_search = pattern.event == MESSAGE and not pattern.kinds and (pattern.body_terms or pattern.lost)
    if pattern.event != REQUEST and not is_text_search:
        return
    terms = compile_terms(term.rstrip("…") or term for term in pattern.body_terms)  # as a story shortens a UUID
    for entry in timeline.entries[start:]:
        if _matches(entry, pattern, terms):
            yield entry


def build_match(timeline: RequestTimeline, entry: Entry) -> EntryMatch:
    row = join_rows(timeline.entries[entry.index : entry.index + 2])[0]
    return EntryMatch(entry.step, entry.step, describe_row(timeline, row), entry=entry.index, at_us=entry.at_us)


def _matches(entry: Entry, pattern: Pattern, terms: list[re.Pattern[str]]) -> bool:
    request = entry.request
    if request is None:
        return False
    is_request = entry.kind == "request"
    receiver = request.target if is_request else request.source
    if pattern.sender and entry.node not in pattern.sender:
        return False
    if pattern.receiver and receiver not in pattern.receiver:
        return False
    if pattern.at_nodes and {entry.node, receiver}.isdisjoint(pattern.at_nodes):
        return False
    is_in_text = all(term.search(request.text) for term in terms)
    if is_request:
        return is_in_text and not pattern.lost
    is_in_either = all(term.search(f"{request.text} {request.result}") for term in terms)
    if pattern.lost:
        return is_in_either and bool(request.loss)
    return is_in_either and not is_in_text  # otherwise its request has matched
