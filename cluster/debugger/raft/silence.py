"""Explains why a Raft node stopped receiving messages, for example why a follower missed its leader's heartbeats.

The possible causes are lost messages and faults.
"""

from collections.abc import Iterator
from typing import Final

from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.debugger.answers.claim_builders import build_gap_claim, build_turn_or_gap_claim
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.reasons import remove_repeats
from cluster.debugger.answers.silence import (
    classify_undelivered,
    find_delaying_faults,
    gap_claims,
    relevant_fault_claims,
)
from cluster.debugger.blockers import find_blockers
from cluster.debugger.claims import Claim, TrafficLost, TrafficPending
from cluster.debugger.raft.election_claims import PeerSilent
from cluster.debugger.raft.summaries import build_raft_effects
from cluster.debugger.traces.trace import Gap, RunTrace, TracedMessage
from cluster.telemetry.tracing.input_kinds import GOSSIP
from cluster.telemetry.tracing.turns import Turn

# A shorter silence is not worth reporting.
_SILENCE_MIN_US: Final[Micros] = 100 * MS


def explain_silence(trace: RunTrace, node: NodeId, peer: NodeId, since_turn: Turn, until_turn: Turn) -> Iterator[Claim]:
    """Explain why `node` received nothing more from `peer` between two of its turns."""
    last = trace.find_message(since_turn.trigger)
    begin = since_turn.step if last is None else last.sent.step
    deliveries = [
        delivery
        for delivery in _raft_messages_between(trace, peer, node, begin, until_turn.step)
        if last is None or delivery.sent.number > last.sent.number
    ]
    missing = classify_undelivered(trace, deliveries, until_turn.step)
    for step, losses in missing.lost:
        yield TrafficLost(step, peer, node, losses)
    if missing.pending:
        yield TrafficPending(until_turn.step, peer, node, missing.pending)
    for turn in trace.turns_of(peer, until_turn.step):
        # The leader may have stepped down before its last, delayed message arrived.
        if turn.step > begin and (role := build_raft_effects(turn).role) is not None and role.before == "leader":
            yield build_turn_or_gap_claim(trace, turn)
            break
    yield from gap_claims(trace, (node, peer), begin, until_turn.step)
    faults = missing.fault_ids | find_delaying_faults(trace, deliveries, until_turn.step)
    yield from relevant_fault_claims(trace, (node, peer), since_turn.step, until_turn.step, faults)


def find_silencing_step_down(trace: RunTrace, contact: Turn, until_step: int) -> Turn | None:
    """Return the turn in which a leader stepped down, if that is why its follower received nothing after `contact`."""
    leader = contact.sender
    since = trace.sending_turn(contact.trigger) or contact
    for turn in trace.changes_of(leader, "role", until_step):
        role = build_raft_effects(turn).role if turn.step >= since.step else None
        if role is None or role.before != "leader" or role.cause is None:
            continue
        # A leader that is paused or cut off steps down only afterwards, and that fault is then the cause.
        conditions = Conditions(trace, since.at_us, turn.at_us, turn.step)
        wait = conditions.build_wait(conditions.list_one_way(leader, contact.node, since.at_us))
        if not find_blockers([wait]).causes:
            return turn
    return None


def explain_silent_peers(trace: RunTrace, leader_turn: Turn, election_turn: Turn | Gap | None) -> Iterator[Claim]:
    """List the peers from which a leader had received nothing for a long time, and what happened to the messages.

    `leader_turn` is the leader's turn at which the silence is measured. `election_turn` is the turn in which it became
    leader. It is a `Gap` if that part of the trace is missing.
    """
    leader = leader_turn.node
    gap = trace.find_gap(leader, 0, leader_turn.step)
    since = election_turn.step if isinstance(election_turn, Turn) else 0
    turns = [
        turn
        for turn in (leader_turn, *trace.turns_before(leader_turn))
        if gap is None or not gap.overlaps(turn.step, leader_turn.step)
    ]
    peers = {sent.receiver for turn in turns if turn.step >= since for sent in turn.sent if sent.kind != GOSSIP}
    silent = []
    first = turns[1].step if len(turns) > 1 else leader_turn.step
    faults: set[int] = set()
    for peer in sorted_by_number(peers):
        last_received = next((turn for turn in turns if turn.sender == peer and turn.input_kind != GOSSIP), None)
        if last_received is None:
            yield from gap_claims(trace, (leader,), since, leader_turn.step)
            continue
        if leader_turn.at_us - last_received.at_us < _SILENCE_MIN_US:
            continue
        deliveries = [
            *_raft_messages_between(trace, leader, peer, last_received.step, leader_turn.step),
            *_raft_messages_between(trace, peer, leader, last_received.step, leader_turn.step),
        ]
        missing = classify_undelivered(trace, deliveries, leader_turn.step)
        message = last_received.trigger if trace.find_message(last_received.trigger) is not None else 0
        lost = tuple([losses for _, losses in missing.lost])
        yield PeerSilent(
            last_received.step,
            leader,
            peer,
            message,
            leader_turn.step,
            leader_turn.at_us - last_received.at_us,
            lost,
            missing.pending,
        )
        yield from gap_claims(trace, (peer,), last_received.step, leader_turn.step)
        silent.append(peer)
        first = min(first, last_received.step)
        faults |= missing.fault_ids | find_delaying_faults(trace, deliveries, leader_turn.step)
    # The leader's own faults from before its election cannot explain the silence.
    own_faults = relevant_fault_claims(trace, (leader,), max(first, since), leader_turn.step)
    causes = [*own_faults, *relevant_fault_claims(trace, silent, first, leader_turn.step, faults)]
    yield from sorted(remove_repeats(causes), key=lambda claim: -claim.step)


def explain_missing_votes(trace: RunTrace, node: NodeId, since_step: int, until_step: int) -> Iterator[Claim]:
    """List the Raft messages from or to a candidate that were lost between two steps."""
    lost = (trace.find_message(record.number) for record in trace.losses if since_step <= record.step <= until_step)
    deliveries = [
        record
        for record in lost
        if record is not None and record.sent.kind != GOSSIP and node in (record.sent.sender, record.sent.receiver)
    ]
    missing = classify_undelivered(trace, deliveries, until_step)
    for step, losses in missing.lost:
        yield TrafficLost(step, node, None, losses)
    yield from [build_gap_claim(gap, until_step) for gap in missing.gaps]
    yield from relevant_fault_claims(trace, (), until_step, until_step, missing.fault_ids)


def _raft_messages_between(
    trace: RunTrace, sender: NodeId, receiver: NodeId, since_step: int, until_step: int
) -> list[TracedMessage]:
    sent = [sent for turn in trace.turns_of(sender, until_step) if turn.step >= since_step for sent in turn.sent]
    message_ids = [outgoing.number for outgoing in sent if outgoing.receiver == receiver and outgoing.kind != GOSSIP]
    return [delivery for number in message_ids if (delivery := trace.find_message(number)) is not None]
