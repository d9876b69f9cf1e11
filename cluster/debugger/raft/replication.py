"""Describes how a node obtained a Raft log entry and, if it was the leader, how the entry reached each follower.

This is a part of the answer to the debugger's `why commit INDEX`. An example of a claim is "n2 accepts entry 21 in m906
and syncs it at step 880", where m906 is a message.

The description ignores the steps after `until_step`.
"""

from collections.abc import Iterator

from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntries
from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.answers.claim_builders import build_gap_claim, build_turn_or_gap_claim, summarize_message
from cluster.debugger.answers.silence import classify_undelivered, gap_claims, relevant_fault_claims
from cluster.debugger.claims import Claim, MessagePending
from cluster.debugger.raft.entries import HeldEntry, creation_step, first_synced_step, list_entries_at_index, log_after
from cluster.debugger.raft.entry_claims import (
    EntryAppended,
    EntryMessagesLost,
    EntryRejected,
    EntryReplicated,
    EntrySource,
    Rejection,
)
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.telemetry.tracing.turns import Turn


def describe_replication(trace: RunTrace, index: int, entry: HeldEntry, until_step: int) -> Iterator[Claim]:
    """Describe how a node got the entry at `index`, and whether each follower then received it from that node.

    `entry` identifies the node, and the turn in which the node appended the entry at `index`.
    """
    node = entry.append_turn.node
    gap = trace.find_gap(node, entry.append_turn.step - 1, entry.append_turn.step)
    if gap is not None:
        yield build_gap_claim(gap, until_step)
    elif entry.source is not None and _is_newly_appended(trace, index, entry):
        yield EntryAppended(entry.append_turn.step, node, index, entry.term, entry.source)
        if entry.source is not EntrySource.PROPOSAL:
            yield build_turn_or_gap_claim(trace, entry.append_turn)
    faults: set[int] = set()
    for follower, deliveries in _messages_with_entry(trace, index, entry, until_step).items():
        outcomes = list(_describe_deliveries(trace, follower, index, entry.term, deliveries, until_step))
        faults |= {claim.losses.fault for claim in outcomes if isinstance(claim, EntryMessagesLost)}
        yield from outcomes
    yield from relevant_fault_claims(trace, (), until_step, until_step, faults)


def _is_newly_appended(trace: RunTrace, index: int, entry: HeldEntry) -> bool:
    """Check whether the node certainly did not hold the entry before `entry.append_turn`."""
    if entry.source in (EntrySource.PROPOSAL, EntrySource.LEADER):
        return True
    previous = next(
        (
            held
            for held in list_entries_at_index(trace, entry.append_turn.node, index, entry.append_turn.step)
            if held.removal_turn is entry.append_turn
        ),
        None,
    )
    # If either term is unknown, the entry may be the same as the one that it seems to replace.
    return previous is None or bool(previous.term and entry.term)


def _messages_with_entry(
    trace: RunTrace, index: int, entry: HeldEntry, until_step: int
) -> dict[NodeId, list[TracedMessage]]:
    """Return the AppendEntries messages that carry the entry from the node `entry.append_turn.node`, by follower."""
    found: dict[NodeId, list[TracedMessage]] = {}
    for turn in trace.turns_of(entry.append_turn.node, until_step):
        for sent in turn.sent if turn.step >= entry.append_turn.step else ():
            message = sent.message
            if not isinstance(message, AppendEntries):
                continue
            if not message.prev_index < index <= message.prev_index + len(message.entries):
                continue
            delivery = trace.find_message(sent.number)
            if delivery is not None and message.entries[index - message.prev_index - 1].term == entry.term:
                found.setdefault(sent.receiver, []).append(delivery)
    return {follower: found[follower] for follower in sorted_by_number(found)}


def _describe_deliveries(
    trace: RunTrace, follower: NodeId, index: int, term: int, deliveries: list[TracedMessage], until_step: int
) -> Iterator[Claim]:
    """Report which of `deliveries` gave the follower the entry. If none did, report what happened to them instead."""
    arrivals = sorted(
        [
            traced.received
            for traced in deliveries
            if traced.received is not None and traced.received.step <= until_step
        ],
        key=trace.turn_index,
    )
    for turn in arrivals:
        if (
            trace.gap_at(follower, turn.step) is None
            and _find_rejection_reason(trace, turn) is None
            and log_after(trace, turn).term_at(index) == term
        ):
            yield from _describe_acceptance(trace, turn, index, term, until_step)
            return
    if arrivals:
        yield _describe_rejection(trace, arrivals[-1], index, term)
        yield from gap_claims(trace, (follower,), arrivals[0].step, until_step)
    missing = classify_undelivered(trace, deliveries, until_step)
    for step, losses in missing.lost:
        yield EntryMessagesLost(step, follower, index, term, losses)
    for delivery in deliveries:
        if missing.pending[:1] == (delivery.sent.number,):
            yield MessagePending(delivery.sent.step, summarize_message(trace.protocols, delivery.sent), until_step)
    yield from [build_gap_claim(gap, until_step) for gap in missing.gaps]


def _describe_acceptance(trace: RunTrace, turn: Turn, index: int, term: int, until_step: int) -> list[Claim]:
    synced = first_synced_step(trace, turn.node, index, term, until_step)
    gaps = gap_claims(
        trace, (turn.node,), creation_step(trace, index, term, until_step), until_step if synced is None else synced
    )
    if gaps:
        return [build_turn_or_gap_claim(trace, turn), *gaps]
    return [EntryReplicated(turn.step, turn.node, index, term, turn.trigger, synced, until_step)]


def _describe_rejection(trace: RunTrace, turn: Turn, index: int, term: int) -> Claim:
    """Return the claim for an AppendEntries that did not give the follower the entry, with the reason if known."""
    rejection = _find_rejection_reason(trace, turn) if trace.gap_at(turn.node, turn.step) is None else None
    if rejection is None:
        return build_turn_or_gap_claim(trace, turn)
    return EntryRejected(
        turn.step, turn.node, index, term, turn.trigger, rejection, _received_append_entries(turn).prev_index
    )


def _received_append_entries(turn: Turn) -> AppendEntries:
    assert isinstance(turn.input, FromPeer), "the turn received a message"
    assert isinstance(turn.input.message, AppendEntries), "only AppendEntries carries entries"
    return turn.input.message


def _find_rejection_reason(trace: RunTrace, turn: Turn) -> Rejection | None:
    """Return why a follower rejected the AppendEntries of a turn, or None if the trace shows no rejection.

    The follower's response may be sent in a later turn, after a disk write. The reason is therefore derived from the
    follower's term and log, with the rules in §5.1 and §5.3 of the Raft paper.
    """
    message = _received_append_entries(turn)
    if message.term < int(trace.value_before(turn, "term") or 0):
        return Rejection.STALE_TERM
    log = log_after(trace, turn)
    if log.turn is turn:
        return None  # the log changed
    if message.prev_index > log.last_index:
        return Rejection.MISSING_ENTRY
    compacted = message.prev_index < int(trace.value_before(turn, "first_index") or 0) - 1
    if not compacted and log.term_at(message.prev_index) not in (None, 0, message.prev_term):
        return Rejection.CONFLICT
    return None
