"""Finds what prevented a heartbeat, key or rumor from reaching a node: lost gossip, delayed gossip and faults.

A node is *informed* once it has the heartbeat, key or rumor in question. The results are claims: the checkable lines of
an answer to the debugger's `why` command.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Sequence
from operator import attrgetter
from typing import Final

from cluster.causes.claims import Claim, MessagePending
from cluster.causes.gossip.claims import GossipLost
from cluster.causes.observations import summarize_message
from cluster.causes.silence import classify_undelivered, faults_on, relevant_fault_claims
from cluster.causes.trace import RunTrace
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.telemetry.turns import GOSSIP, SentMessage

# Returns whether a node was informed at a step.
IsInformed = Callable[[NodeId, int], bool]
# A message that has been in flight for less than this is not worth reporting.
_DELAY_MIN_US: Final[Micros] = 50 * MS
_step = attrgetter("step")


def find_obstacles(
    trace: RunTrace,
    nodes: Sequence[NodeId],
    is_informed: IsInformed,
    since_step: int,
    until_step: int,
    receivers: Collection[NodeId] = (),
) -> list[Claim]:
    """List what hindered gossip to and from `nodes` between steps `since_step` and `until_step`.

    The result has, in order:
    - Lost gossip that one of `nodes` sent or should have received, if its loss may have kept one of `receivers`
      uninformed. By default, `receivers` is `nodes`.
    - The oldest gossip message from an informed node that is still in flight to `nodes[0]`.
    - The faults that caused those losses or targeted one of `nodes`.
    """
    period = trace.losses[
        bisect_left(trace.losses, since_step, key=_step) : bisect_right(trace.losses, until_step, key=_step)
    ]
    messages = [message for lost in period if (message := trace.find_message(lost.number)) is not None]
    messages = [message for message in messages if _could_inform(message.sent, is_informed, receivers or nodes)]
    found: list[Claim] = []
    faults = {fault.id for _, fault in faults_on(trace, nodes, since_step, until_step)}
    for node in nodes:
        own = [message for message in messages if node in (message.sent.sender, message.sent.receiver)]
        messages = [message for message in messages if node not in (message.sent.sender, message.sent.receiver)]
        ends = {message.sent.number: (message.sent.sender, message.sent.receiver) for message in own}
        undelivered = classify_undelivered(trace, own, until_step)
        faults |= undelivered.fault_ids
        for step, losses in undelivered.lost:
            peers = {end for number in losses.messages for end in ends[number]} - {node}
            found.append(GossipLost(step, node, tuple(sorted_by_number(peers)), losses))
    delayed = _find_oldest_delayed(trace, nodes[0], is_informed, since_step, until_step)
    if delayed is not None:
        found.append(MessagePending(delayed.step, summarize_message(trace.protocols, delayed), until_step))
    return [*found, *relevant_fault_claims(trace, nodes, since_step, until_step, faults)]


def _could_inform(sent: SentMessage, is_informed: IsInformed, receivers: Collection[NodeId]) -> bool:
    """Check whether `sent` is gossip between an informed node and an uninformed node that is in `receivers`.

    The direction does not matter, because a gossip exchange needs messages in both directions.
    """
    uninformed = [node for node in (sent.sender, sent.receiver) if not is_informed(node, sent.step)]
    return sent.kind == GOSSIP and len(uninformed) == 1 and uninformed[0] in receivers


def _find_oldest_delayed(
    trace: RunTrace, node: NodeId, is_informed: IsInformed, since_step: int, until_step: int
) -> SentMessage | None:
    """Find the oldest gossip message from an informed node that is still in flight to `node`.

    Return None if there is none, or if `node` was paused or down during the period.
    """
    turns = trace.turns[
        bisect_left(trace.turns, since_step, key=_step) : bisect_right(trace.turns, until_step, key=_step)
    ]
    stops = [
        fault for _, fault in faults_on(trace, (node,), since_step, until_step) if fault.kind in ("pause", "crash")
    ]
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
