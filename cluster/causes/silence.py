"""Explains why one node received nothing from another: lost or delayed messages, and process, clock or disk faults.

A fault is listed if it caused a loss, or if it was active on one of the nodes at the time. Faults are not ranked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import msgspec

from cluster.causes import claims
from cluster.causes.claims import Claim, Losses
from cluster.causes.observations import claim_of_external_event, claim_of_turn, effects_of, gap_claim, group_losses
from cluster.causes.trace import Gap, RunTrace, TracedMessage
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.turns import GOSSIP, LostMessage, Turn

_MACHINE_FAULTS: Final = ("skew", "drift", "disk")
_DELAYING_FAULTS: Final = ("slow", "reorder", "throttle")
# A shorter silence is not worth reporting.
_SILENCE_MIN_US: Final[Micros] = 100 * MS


class Undelivered(msgspec.Struct, frozen=True):
    """Messages that had not arrived by some step.

    Attributes:
        lost: The lost messages grouped by cause, each group with the step of its first loss.
        pending: The ids of the messages that were still in flight.
        gaps: The gaps in the trace that hide what happened to the other messages.
    """

    lost: list[tuple[int, Losses]]
    pending: tuple[int, ...]
    gaps: list[Gap]

    @property
    def faults(self) -> set[int]:
        """The ids of the faults that caused the losses."""
        return {losses.fault for _, losses in self.lost}


def classify_undelivered(trace: RunTrace, deliveries: Iterable[TracedMessage], until: int) -> Undelivered:
    """Classify the messages that had not arrived by step `until`."""
    outcomes = [(delivery.sent.number, trace.outcome(delivery, until)) for delivery in deliveries]
    return Undelivered(
        lost=group_losses(trace, [outcome for _, outcome in outcomes if isinstance(outcome, LostMessage)]),
        pending=tuple([number for number, outcome in outcomes if outcome is None]),
        gaps=list(dict.fromkeys(outcome for _, outcome in outcomes if isinstance(outcome, Gap))),
    )


def gap_claims(trace: RunTrace, nodes: Iterable[NodeId], since: int, until: int) -> list[Claim]:
    """Report each node's newest gap between two steps."""
    return [gap_claim(gap, until) for node in nodes if (gap := trace.gap(node, since, until)) is not None]


def why_nothing_received(trace: RunTrace, node: NodeId, other: NodeId, since: Turn, until: Turn) -> Iterator[Claim]:
    """Explain why `node` received nothing more from `other` between two of its turns."""
    last = trace.message(since.trigger)
    begin = since.step if last is None else last.sent.step
    deliveries = [
        delivery
        for delivery in _raft_messages_between(trace, other, node, begin, until.step)
        if last is None or delivery.sent.number > last.sent.number
    ]
    missing = classify_undelivered(trace, deliveries, until.step)
    for step, losses in missing.lost:
        yield claims.TrafficLost(step, other, node, losses)
    if missing.pending:
        yield claims.TrafficPending(until.step, other, node, missing.pending)
    for turn in trace.turns_of(other, until.step):
        # The leader may have stepped down before its last, delayed message arrived.
        if turn.step > begin and (role := effects_of(turn).role) is not None and role.before == "leader":
            yield claim_of_turn(trace, turn)
            break
    yield from gap_claims(trace, (node, other), begin, until.step)
    yield from active_faults(trace, (node, other), since.step, until.step, missing.faults, late=bool(missing.pending))


def silent_peers(trace: RunTrace, until: Turn, elected: Turn | Gap | None) -> Iterator[Claim]:
    """List the peers that had been silent for a long time at a leader's turn `until`, and the fate of their messages.

    `elected` is the turn in which it became leader, or the gap that hides that turn.
    """
    leader = until.node
    gap = trace.gap(leader, 0, until.step)
    since = elected.step if isinstance(elected, Turn) else 0
    turns = [
        turn for turn in (until, *trace.turns_before(until)) if gap is None or not gap.overlaps(turn.step, until.step)
    ]
    peers = {sent.receiver for turn in turns if turn.step >= since for sent in turn.sent if sent.kind != GOSSIP}
    silent = [leader]
    first = turns[1].step if len(turns) > 1 else until.step
    faults: set[int] = set()
    late = False
    for peer in sorted_by_number(peers):
        last_received = next((turn for turn in turns if turn.sender == peer and turn.input_kind != GOSSIP), None)
        if last_received is None:
            yield from gap_claims(trace, (leader,), since, until.step)
            continue
        if until.at_us - last_received.at_us < _SILENCE_MIN_US:
            continue
        deliveries = [
            *_raft_messages_between(trace, leader, peer, last_received.step, until.step),
            *_raft_messages_between(trace, peer, leader, last_received.step, until.step),
        ]
        missing = classify_undelivered(trace, deliveries, until.step)
        message = last_received.trigger if trace.message(last_received.trigger) is not None else 0
        lost = tuple([losses for _, losses in missing.lost])
        yield claims.PeerSilent(
            last_received.step,
            leader,
            peer,
            message,
            until.step,
            until.at_us - last_received.at_us,
            lost,
            missing.pending,
        )
        yield from gap_claims(trace, (peer,), last_received.step, until.step)
        silent.append(peer)
        first = min(first, last_received.step)
        faults |= missing.faults
        late |= bool(missing.pending)
    yield from active_faults(trace, silent, first, until.step, faults, late=late)


def why_nobody_voted(trace: RunTrace, node: NodeId, since: int, until: int) -> Iterator[Claim]:
    """List the Raft messages from or to a candidate that were lost between two steps."""
    lost = (trace.message(record.number) for record in trace.losses if since <= record.step <= until)
    deliveries = [
        record
        for record in lost
        if record is not None and record.sent.kind != GOSSIP and node in (record.sent.sender, record.sent.receiver)
    ]
    missing = classify_undelivered(trace, deliveries, until)
    for step, losses in missing.lost:
        yield claims.TrafficLost(step, node, None, losses)
    yield from [gap_claim(gap, until) for gap in missing.gaps]
    yield from active_faults(trace, (), until, until, missing.faults)


def active_faults(
    trace: RunTrace, nodes: Sequence[NodeId], since: int, until: int, faults: set[int], *, late: bool = False
) -> Iterator[Claim]:
    """List, newest first, the given `faults` and the faults and process stops that affected `nodes` between two steps.

    With `late`, faults that delay messages count too.
    """
    ended = {
        record.event.id: record.step
        for record in trace.events
        if isinstance(record.event, FaultEnded) and record.step < until
    }
    kinds = (*_MACHINE_FAULTS, *(_DELAYING_FAULTS if late else ()))
    for record in reversed(trace.events):
        event = record.event
        if record.step > until:
            continue
        if isinstance(event, FaultBegan):
            active = (
                event.kind in kinds and ended.get(event.id, until) >= since and not set(nodes).isdisjoint(event.targets)
            )
            if active or event.id in faults:
                yield claims.FaultStarted(record.step, event.id, event.text, ended.get(event.id))
        elif isinstance(event, ProcessChanged) and event.node in nodes and event.state != "up" and record.step >= since:
            yield claim_of_external_event(record)


def _raft_messages_between(
    trace: RunTrace, sender: NodeId, receiver: NodeId, since: int, until: int
) -> list[TracedMessage]:
    sent = [sent for turn in trace.turns_of(sender, until) if turn.step >= since for sent in turn.sent]
    message_ids = [outgoing.number for outgoing in sent if outgoing.receiver == receiver and outgoing.kind != GOSSIP]
    return [delivery for number in message_ids if (delivery := trace.message(number)) is not None]
