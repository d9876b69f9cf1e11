"""Words a request and its response: briefly for the arrows of a sequence picture, and in full for the debugger."""

from collections.abc import Callable

from cluster.core.types import MS
from cluster.debugger.user_systems.requests.rows import UNDONE_FATES, RequestRow
from cluster.debugger.user_systems.requests.timeline import RequestTimeline
from cluster.failure_story.applications.request_ids import has_id
from cluster.failure_story.applications.request_wording import abridge, describe_fate, label_request
from cluster.telemetry.display.sequence import Step, Tone
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.text.durations import format_duration
from cluster.text.plaintext import mask_controls

_RESULT_CHARS_MAX = 25  # holds `500 Internal Server Error`; the text beside the picture has the rest


def build_request_arrow(
    request: RequestRecord, at_s: float, name: Callable[[str], str], followed_id: str, *, has_result: bool = False
) -> Step:
    tone: Tone = ""
    warning = ""  # unlike a plain result, it is never left out
    result = ""
    is_lost = request.loss == "request"
    if is_lost:
        tone = "network"
        warning = ", lost"
    elif request.fate in UNDONE_FATES and (fate := describe_fate(request)):
        tone = "failed"
        warning = f", {fate}"
    elif not request.ended_us:
        warning = ", unanswered"
    elif has_result and request.is_error:
        tone = "failed"
        code, space, reason = abridge(request.result, _RESULT_CHARS_MAX, followed_id).partition(" ")
        warning = f" → {code}"
        result = space + reason
    elif has_result and not request.text.startswith(request.result):  # PostgreSQL answers COMMIT with COMMIT
        result = f" → {abridge(request.result, _RESULT_CHARS_MAX, followed_id)}"
    label = label_request(request, followed_id) + warning
    text = abridge(request.text, len(request.text), followed_id)  # shortens only the UUIDs
    longer_texts: tuple[str, ...] = (text + warning + result, label + result)
    if request.access == "write" and not has_id(request.result, followed_id):  # its values say more than its result
        longer_texts = (text + warning + result, text + warning, label + result)
    ends = (name(request.source), name(request.target))
    return Step(at_s, label, *ends, tone, is_blocked=is_lost, longer_texts=longer_texts)


def build_response_arrow(request: RequestRecord, at_s: float, name: Callable[[str], str], followed_id: str) -> Step:
    result = abridge(request.result, _RESULT_CHARS_MAX, followed_id)
    sender = name(request.target)
    receiver = name(request.source)
    if not request.loss:
        tone: Tone = "failed" if request.is_error else ""
        text = result or "answered"
        command = request.text.partition(" ")[0]
        # Other rows can separate a result, such as `1`, from its request.
        longer_texts: tuple[str, ...] = () if text.startswith(command) else (f"{command} → {text}",)
        if result != request.result and has_id(result, followed_id) and not request.is_error:
            longer_texts += (f"{command} → … {followed_id} …",)  # this says more than the pieces of a pickled job
        return Step(at_s, text, sender, receiver, tone, longer_texts=longer_texts, is_response=True)
    if request.loss == "connection" and result:  # the caller has given up, so the network is not to blame
        return Step(at_s, f"never read: {result}", sender, receiver, is_blocked=True, is_response=True)
    text = f"lost: {result}" if result else "no response"
    if request.loss == "request":
        text = "connection reset"
    return Step(at_s, text, sender, receiver, "network", is_blocked=True, is_response=True)


def describe_result(request: RequestRecord) -> str:
    """Return `201 Created after 9 ms`."""
    if not request.ended_us:
        return "no response was recorded"
    elapsed_us = request.ended_us - request.sent_us
    elapsed = format_duration(elapsed_us) if elapsed_us >= MS else "under 1 ms"
    result = request.result or ("no result" if request.loss else "answered")
    return mask_controls(f"{result} after {elapsed}")


def describe_aftermath(timeline: RequestTimeline, request: RequestRecord) -> str:
    """Say what became of a request's write and of its response, or return "" if its result says it all."""
    parts = []
    fault = timeline.strikes.get(request.id)
    if fault and fault.kind == "crash":
        parts.append(f"{timeline.name(request.source)} was killed before it read the response (fault {fault.id})")
    elif request.loss in ("request", "response"):
        cause = f" (fault {fault.id})" if fault else ""
        parts.append(f"the {request.loss} was lost{cause}, and the connection was reset")
    elif fault:
        parts.append(f"fault {fault.id} struck here: {timeline.trace.protocols.name_servers(fault.text)}")
    if request.loss == "connection":
        parts.append(f"the connection ended before {timeline.name(request.source)} had the whole response")
    parts.append(describe_fate(request))
    return mask_controls("; ".join(filter(None, parts)))


def describe_row(timeline: RequestTimeline, row: RequestRow) -> str:
    """Return one line. As in a log line, the quotes keep a value such as `n1` from being read as a node's ID."""
    entry = row.entry
    request = entry.request
    if request is None:
        return mask_controls(entry.text)
    source = timeline.name(request.source)
    target = timeline.name(request.target)
    outcome = describe_result(request)
    if aftermath := describe_aftermath(timeline, request):
        outcome += f"; {aftermath}"
    if entry.kind == "response":
        arrow = "╳" if request.loss else "→"
        return mask_controls(f"{target} to {source}, for “{label_request(request, '')}” {arrow} {outcome}")
    text = f"{source} to {target}: “{request.text}”"
    if row.has_result or not request.ended_us:
        text += f" → {outcome}"
    return mask_controls(text)
