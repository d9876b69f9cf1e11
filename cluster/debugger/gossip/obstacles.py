"""Finds out why gossip did not bring a heartbeat, key or rumor to a node, for the debugger's `why` command.

For example, a partition may have dropped the gossip between n3 and the nodes that knew a rumor. A node that has the
heartbeat, key or rumor in question is called *informed*. An *obstacle* is lost gossip, delayed gossip or a fault that
may have kept a node uninformed.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import takewhile
from typing import Final

from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.debugger.answers.claim_builders import summarize_message
from cluster.debugger.answers.reasons import remove_repeats
from cluster.debugger.answers.silence import (
    PROCESS_FAULTS,
    classify_undelivered,
    faults_on,
    find_delaying_faults,
    relevant_fault_claims,
)
from cluster.debugger.claims import Claim, MessagePending
from cluster.debugger.gossip.claims import GossipLost
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.telemetry.tracing.input_kinds import GOSSIP
from cluster.telemetry.tracing.turns import SentMessage

# Returns whether a node was informed at a step.
IsInformed = Callable[[NodeId, int], bool]
# A message that has been in flight for less than this is not worth reporting.
_DELAY_MIN_US: Final[Micros] = 50 * MS
_NODE_FAULTS: Final = (*PROCESS_FAULTS, *CLOCK_FAULTS)  # gossip does not use the disk


def find_obstacles(
    trace: RunTrace,
    node: NodeId,
    sources: Mapping[NodeId, int],
    is_informed: IsInformed,
    since_step: int,
    until_step: int,
    intended_receivers: Collection[NodeId] = (),
) -> list[Claim]:
    """Return what kept `node` uninformed between two steps, as lines of a `why` answer: losses, a delay, then faults.

    Args:
        sources: The nodes through which the update had to pass, such as the origin of a rumor. Each has the last step
            at which its own faults matter, which is when it passed the update on.
        intended_receivers: A lost or delayed message counts only if it could have informed one of these nodes. The
            default is `node` and `sources`.
    """
    last_steps = {**sources, node: until_step}
    receivers = intended_receivers or last_steps
    messages = [
        message
        for turn in takewhile(lambda turn: turn.step <= until_step, trace.turns_after(since_step - 1))
        for sent in turn.sent
        if (sent.sender in last_steps or sent.receiver in last_steps)
        and _could_inform(sent, is_informed, receivers)
        and (message := trace.find_message(sent.number)) is not None
    ]
    lost = _find_losses(trace, messages, (node, *sources), is_informed, until_step)
    delayed = _find_oldest_delayed(trace, node, messages, is_informed, since_step, until_step)
    fault_ids = classify_undelivered(trace, messages, until_step).fault_ids
    fault_ids |= find_delaying_faults(trace, messages, until_step)
    faults = list(relevant_fault_claims(trace, (), until_step, until_step, fault_ids))
    for examined, last_step in last_steps.items():
        faults += relevant_fault_claims(trace, (examined,), since_step, last_step, kinds=_NODE_FAULTS)
    return [*lost, *delayed, *sorted(remove_repeats(faults), key=lambda claim: -claim.step)]


def _find_losses(
    trace: RunTrace, messages: list[TracedMessage], nodes: Sequence[NodeId], is_informed: IsInformed, until_step: int
) -> list[GossipLost]:
    """Group the lost `messages` by cause, and by the first of `nodes` that is their sender or receiver."""
    ends = {message.sent.number: {message.sent.sender, message.sent.receiver} for message in messages}
    found = []
    for node in nodes:
        own = [message for message in messages if node in ends[message.sent.number]]
        messages = [message for message in messages if node not in ends[message.sent.number]]
        for step, losses in classify_undelivered(trace, own, until_step).lost:
            peers = {end for number in losses.messages for end in ends[number]} - {node}
            is_reply_path = losses.senders == (node,) and losses.cause != "down" and not is_informed(node, step)
            found.append(GossipLost(step, node, tuple(sorted_by_number(peers)), losses, is_reply_path))
    return found


def _could_inform(sent: SentMessage, is_informed: IsInformed, intended_receivers: Collection[NodeId]) -> bool:
    """Check whether `sent` is gossip between an informed node and an uninformed node that is in `intended_receivers`.

    The direction does not matter, because a gossip exchange needs messages in both directions.
    """
    uninformed = [node for node in (sent.sender, sent.receiver) if not is_informed(node, sent.step)]
    return sent.kind == GOSSIP and len(uninformed) == 1 and uninformed[0] in intended_receivers


def _find_oldest_delayed(
    trace: RunTrace,
    node: NodeId,
    messages: list[TracedMessage],
    is_informed: IsInformed,
    since_step: int,
    until_step: int,
) -> list[Claim]:
    """Describe the oldest of `messages` that is still in flight from an informed node to `node`, if there is one."""
    # Report no delay if the node was paused or down during the period.
    was_stopped = any(fault.kind in PROCESS_FAULTS for _, fault in faults_on(trace, (node,), since_step, until_step))
    if was_stopped or trace.process_state(node, until_step) != "up":
        return []
    for message in messages:
        sent = message.sent
        if trace.last_turn_until(until_step).at_us - sent.at_us < _DELAY_MIN_US:
            break
        is_awaited = sent.receiver == node and is_informed(sent.sender, sent.step)
        if is_awaited and trace.message_outcome(message, until_step) is None:
            return [MessagePending(sent.step, summarize_message(trace.protocols, sent), until_step)]
    return []
