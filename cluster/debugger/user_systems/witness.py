"""Links each operation of a witness to its messages, to the losses that affected it, and to the nodes' stderr.

The *server* of an operation is the node that executed it. That is the node that the client sent it to, unless this node
forwarded the request.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import NodeId
from cluster.debugger.claims import Claim, ProofItem
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.debugger.user_systems.carriers import find_carriers, list_writes, may_hide_value
from cluster.debugger.user_systems.claims import (
    CarriersLost,
    LogGap,
    MessageCited,
    MessageMissing,
    MessageRole,
    OperationWitnessed,
    ValueNotReceived,
)
from cluster.debugger.user_systems.evidence import Evidence
from cluster.debugger.user_systems.exchanges import (
    Period,
    cite_message,
    describe_traffic,
    find_messages,
    is_internal,
    is_truncated,
    list_stderr,
    outcome_step,
    record_of,
)
from cluster.telemetry.event_types.run_results import CitedOperation
from cluster.text.plaintext import mask_controls

_LOST_CARRIERS_LISTED_MAX: Final = 3


class _Operation(NamedTuple):
    """An operation of the witness, as the trace shows it.

    Attributes:
        request, response: None if the message does not exist or is not in the trace.
        forwarded: The request as the client's node forwarded it to `server`, or None.
        period: From the delivery of the request to that of the response. None if the trace begins later.
    """

    cited: CitedOperation
    request: TracedMessage | None
    response: TracedMessage | None
    forwarded: TracedMessage | None
    server: NodeId
    period: Period | None


def explain_witness(trace: RunTrace, evidence: Evidence, violation_step: int) -> tuple[list[Claim], Period]:
    """Return the rows of the witness, each followed by its details, and the period that its operations span."""
    assert evidence.result is not None, "the final checks have run"
    rows = evidence.result.witness
    logged_ids = sorted(sent.number for turn in trace.turns for sent in turn.sent)
    operations = {each.row: _locate(trace, each, logged_ids) for each in evidence.result.cited}
    claims: list[Claim] = []
    for row, text in enumerate(rows):
        observation = mask_controls(text.strip())
        operation = operations.get(row)
        if operation is None:
            claims.append(ProofItem(violation_step, "", observation))
            continue
        step = violation_step if operation.period is None else operation.period.first
        each = operation.cited
        claims.append(OperationWitnessed(step, "", observation, each.client, each.request_id, each.response_id))
        claims += _explain_operation(trace, evidence, operation, list(operations.values()), step)
    periods = [each.period for each in operations.values() if each.period is not None]
    first = min((period.first for period in periods), default=0)
    return claims, Period(first, max((period.last for period in periods), default=violation_step))


def _locate(trace: RunTrace, cited: CitedOperation, logged_ids: Sequence[int]) -> _Operation:
    request = trace.find_message(cited.request_id)
    response = trace.find_message(cited.response_id)
    period = _find_period(trace, cited, logged_ids)
    if request is None or response is None or period is None:
        return _Operation(cited, request, response, None, cited.node, period)
    forwarded = _find_forwarded(trace, request, response, period)
    server = response.sent.sender if forwarded is None else forwarded.sent.receiver
    return _Operation(cited, request, response, forwarded, server, period)


def _find_period(trace: RunTrace, cited: CitedOperation, logged_ids: Sequence[int]) -> Period | None:
    # IDs increase with time, so the nearest logged messages stand in for those above the rate limit.
    before = bisect_right(logged_ids, cited.request_id)
    if not before:
        return None
    after = bisect_left(logged_ids, max(cited.request_id, cited.response_id))
    first = trace.find_message(logged_ids[before - 1])
    last = trace.find_message(logged_ids[min(after, len(logged_ids) - 1)])
    assert first is not None
    assert last is not None
    return Period(outcome_step(first) if first.sent.number == cited.request_id else first.sent.step, outcome_step(last))


def _find_forwarded(
    trace: RunTrace, request: TracedMessage, response: TracedMessage, period: Period
) -> TracedMessage | None:
    """Find the copy of `request` whose receiver responded, to the client or to the forwarding node."""
    client = record_of(request.sent).sender
    node = request.sent.receiver
    body = _decode_body(request)
    messages = [message for message in find_messages(trace, period) if is_internal(message)]
    answered = {record_of(each.sent).cause for each in messages if record_of(each.sent).cause_kind == "request"}
    for message in messages:
        sent = message.sent
        is_copy = sent.sender == node and record_of(sent).src in (client, node) and _decode_body(message) == body
        if is_copy and (sent.receiver == response.sent.sender or sent.number in answered):
            return message
    return None


def _decode_body(message: TracedMessage) -> dict[str, Any]:
    """Return a message's body without its `msg_id`. Return {} if only the start of the body was logged."""
    try:
        body = msgspec.json.decode(record_of(message.sent).body)
    except UNDECODABLE:
        return {}
    return {name: value for name, value in body.items() if name != "msg_id"} if isinstance(body, dict) else {}


def _explain_operation(
    trace: RunTrace, evidence: Evidence, operation: _Operation, witness: Sequence[_Operation], step: int
) -> list[Claim]:
    cited = operation.cited
    period = operation.period
    gap = LogGap.DISCARDED if period is None else LogGap.RATE_LIMIT if evidence.unlogged_count else LogGap.NOT_RECORDED

    def describe(message_id: int, message: TracedMessage | None, role: MessageRole) -> Claim:
        if message is None:
            return MessageMissing(step, role, message_id, gap if message_id else None)
        return cite_message(trace, message, role)

    request = describe(cited.request_id, operation.request, MessageRole.REQUEST)
    response = describe(cited.response_id, operation.response, MessageRole.RESPONSE)
    if not cited.request_id:
        return [request]
    if period is None:
        return [request, response]
    claims = [request]
    forwarded_id = 0
    if operation.forwarded is not None:
        claims.append(cite_message(trace, operation.forwarded, MessageRole.FORWARDED))
        forwarded_id = operation.forwarded.sent.number
    if cited.response_id:
        traffic = describe_traffic(trace, operation.server, period)
        claims += [claim for claim in traffic if not forwarded_id or claim.selected_message_id != forwarded_id]
    listed_ids = {claim.message.id for claim in claims if isinstance(claim, MessageCited)}
    return [
        *claims,
        response,
        *_follow_writes(trace, evidence, operation, witness, listed_ids),
        *list_stderr(trace, evidence.stderr, operation.server, period),
    ]


# ---- carriers --------------------------------------------------------------------------------------------------------


def _follow_writes(
    trace: RunTrace, evidence: Evidence, write: _Operation, witness: Sequence[_Operation], listed_ids: set[int]
) -> Iterator[Claim]:
    """List the lost carriers of `write`, and whether any carrier reached the servers of the later operations.

    The messages in `listed_ids` are already in the answer, and are not repeated.
    """
    assert write.period is not None
    deadlines: dict[NodeId, int] = {}  # the end of each other server's last operation
    for other in witness:
        if other.period is not None and other.server != write.server and other.period.last > write.period.first:
            deadlines[other.server] = max(other.period.last, deadlines.get(other.server, 0))
    writes = [] if write.request is None else list_writes(_decode_body(write.request))
    if not writes:
        return
    period = Period(write.period.first, max([write.period.last, *deadlines.values()]))
    messages = [message for message in find_messages(trace, period) if is_internal(message)]
    for values in writes:
        carriers, doubtful = find_carriers(messages, values)
        lost = [message for message in carriers if message.lost and message.sent.number not in listed_ids]
        # The losses on the way to a server that needed the value matter most.
        lost.sort(key=lambda message: message.sent.receiver not in deadlines)
        for message in lost[:_LOST_CARRIERS_LISTED_MAX]:
            yield cite_message(trace, message, MessageRole.CARRIER, values)
            sent = message.sent
            if sent.sender == write.server and sent.step > write.period.last:  # probably a retry
                yield from list_stderr(trace, evidence.stderr, sent.sender, Period(sent.step, sent.step), 1)
        if rest := lost[_LOST_CARRIERS_LISTED_MAX:]:
            yield CarriersLost(outcome_step(rest[0]), values, tuple(message.sent.number for message in rest))
        for node, until_step in deadlines.items():
            arrival = next(_select_received(carriers, node, until_step), None)
            if arrival is None:
                received = list(_select_received(messages, node, until_step))
                if any(may_hide_value(message, is_sent_plainly=bool(carriers)) for message in received):
                    continue
                truncated_count = sum(is_truncated(record_of(message.sent)) for message in received)
                doubtful_ids = tuple(each.sent.number for each in _select_received(doubtful, node, until_step))
                yield ValueNotReceived(until_step, node, values, doubtful_ids, truncated_count)
            elif arrival.sent.number not in listed_ids:
                yield cite_message(trace, arrival, MessageRole.CARRIER, values)


def _select_received(messages: Sequence[TracedMessage], node: NodeId, until_step: int) -> Iterator[TracedMessage]:
    return (
        message
        for message in messages
        if message.sent.receiver == node and message.received is not None and message.received.step <= until_step
    )
