"""Finds out why gossip did not bring a heartbeat, key or rumor to a node, for the debugger's `why` command.

For example, a partition may have dropped the gossip between n3 and the nodes that knew a rumor. A node that has the
heartbeat, key or rumor in question is called *informed*. An *obstacle* is lost gossip, delayed gossip or a fault that
may have kept a node uninformed. A *step* is a numbered event in the trace of the run.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Sequence
from operator import attrgetter
from typing import Final

from cluster.causes.claim_builders import summarize_message
from cluster.causes.claims import Claim, MessagePending
from cluster.causes.gossip.claims import GossipLost
from cluster.causes.silence import classify_undelivered, faults_on, relevant_fault_claims
from cluster.causes.trace import RunTrace
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.telemetry.input_kinds import GOSSIP
from cluster.telemetry.turns import SentMessage

# Returns whether a node was informed at a step.
IsInformed = Callable[[NodeId, int], bool]
# A message that has been in flight for less than this is not worth reporting.
_DELAY_MIN_US: Final[Micros] = 50 * MS
_step = attrgetter("step")


def find_obstacles(
    trace: RunTrace,
    node: NodeId,
    related_nodes: Sequence[NodeId],
    is_informed: IsInformed,
    since_step: int,
    until_step: int,
    intended_receivers: Collection[NodeId] = (),
) -> list[Claim]:
    """Return what kept `node` uninformed between two steps, as lines of a `why` answer: losses, a delay, then faults.

    Args:
        related_nodes: Other nodes whose lost gossip and faults matter, such as the origin of the rumor.
        intended_receivers: A lost message counts only if it could have informed one of these nodes. The default is
            `node` and `related_nodes`.
    """
    nodes = (node, *related_nodes)
    period = trace.losses[
        bisect_left(trace.losses, since_step, key=_step) : bisect_right(trace.losses, until_step, key=_step)
    ]
    messages = [message for lost in period if (message := trace.find_message(lost.number)) is not None]
    messages = [
        message for message in messages if _could_inform(message.sent, is_informed, intended_receivers or nodes)
    ]
    found: list[Claim] = []
    # Report the faults that targeted one of the nodes, and also those that caused the losses.
    faults = {fault.id for _, fault in faults_on(trace, nodes, since_step, until_step)}
    for examined in nodes:
        own = [message for message in messages if examined in (message.sent.sender, message.sent.receiver)]
        messages = [message for message in messages if examined not in (message.sent.sender, message.sent.receiver)]
        ends = {message.sent.number: (message.sent.sender, message.sent.receiver) for message in own}
        undelivered = classify_undelivered(trace, own, until_step)
        faults |= undelivered.fault_ids
        for step, losses in undelivered.lost:
            peers = {end for number in losses.messages for end in ends[number]} - {examined}
            found.append(GossipLost(step, examined, tuple(sorted_by_number(peers)), losses))
    delayed = _find_oldest_delayed(trace, node, is_informed, since_step, until_step)
    if delayed is not None:
        found.append(MessagePending(delayed.step, summarize_message(trace.protocols, delayed), until_step))
    return [*found, *relevant_fault_claims(trace, nodes, since_step, until_step, faults)]


def _could_inform(sent: SentMessage, is_informed: IsInformed, intended_receivers: Collection[NodeId]) -> bool:
    """Check whether `sent` is gossip between an informed node and an uninformed node that is in `intended_receivers`.

    The direction does not matter, because a gossip exchange needs messages in both directions.
    """
    uninformed = [node for node in (sent.sender, sent.receiver) if not is_informed(node, sent.step)]
    return sent.kind == GOSSIP and len(uninformed) == 1 and uninformed[0] in intended_receivers


def _find_oldest_delayed(
    trace: RunTrace, node: NodeId, is_informed: IsInformed, since_step: int, until_step: int
) -> SentMessage | None:
    """Return the oldest gossip message from an informed node that is still in flight to `node`, or None."""
    turns = trace.turns[
        bisect_left(trace.turns, since_step, key=_step) : bisect_right(trace.turns, until_step, key=_step)
    ]
    stops = [
        fault for _, fault in faults_on(trace, (node,), since_step, until_step) if fault.kind in ("pause", "crash")
    ]
    # Report no delay if the node was paused or down during the period.
    if stops or trace.process_state(node, until_step) != "up":
        return None
    for turn in turns:
        if turns[-1].at_us - turn.at_us < _DELAY_MIN_US:
            break
        for sent in turn.sent:
            message = (
                trace.find_message(sent.number)
                if sent.receiver == node and _could_inform(sent, is_informed, (node,))
                else None
            )
            if message is not None and trace.message_outcome(message, until_step) is None:
                return sent
    return None
