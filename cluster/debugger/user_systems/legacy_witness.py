"""Finds the messages of a witness in a recording from a release that stored the witness only as text."""

from collections.abc import Iterator, Sequence

from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.exchanges import record_of
from cluster.failure_story.legacy import parse_row
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, CitedOperation, MessageRecord
from cluster.telemetry.tracing.turns import SentMessage


def cite_from_text(trace: RunTrace, witness: Sequence[str]) -> Iterator[CitedOperation]:
    """Yield the operation of each row whose client and start time identify exactly one logged request.

    A witness's times exclude freezes and a trace's times do not, so the rows after a freeze normally match no request.
    """
    sent = [message for turn in trace.turns for message in turn.sent]
    requests = [message for message in sent if message.sender == ALL_CLIENTS]
    for row, text in enumerate(witness):
        if (start := parse_row(text)) is None:
            continue
        candidates = [
            record_of(message)
            for message in requests
            if record_of(message).sender == start.client and start.is_at(message.at_us)
        ]
        if len(candidates) == 1:
            request = candidates[0]
            response_id = _find_response_id(request, sent)
            yield CitedOperation(row, start.client, request.dest, request.id, response_id)


def _find_response_id(request: MessageRecord, sent: Sequence[SentMessage]) -> int:
    """Return the ID of the first message to the client between `request` and the client's next request, or 0."""
    later = (record_of(message) for message in sent if message.number > request.id)
    following = next((each for each in later if request.sender in (each.sender, each.dest)), None)
    return following.id if following is not None and following.dest == request.sender else 0
