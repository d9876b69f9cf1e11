"""Explains, for the debugger's `why` command, how a gossip heartbeat reached a node and why no newer one arrived.

The subject is the node that produced the heartbeat. Heartbeats are ordered by (generation, heartbeat number).
"""

from collections.abc import Iterator

from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.claims import Claim
from cluster.debugger.gossip.claims import HeartbeatComparison, HeartbeatProduced, HeartbeatReceived
from cluster.debugger.gossip.obstacles import find_obstacles
from cluster.debugger.gossip.state import endpoints_at
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import iter_process_history, received_message_id, reports_of
from cluster.telemetry.tracing.gossip_trace import GossipUpdate
from cluster.telemetry.tracing.turns import Turn


def new_heartbeat_in(turn: Turn, subject: NodeId) -> tuple[int, int] | None:
    """Return the subject's new (generation, heartbeat) if this turn learned or produced one, else None."""
    for update in reports_of(turn, GossipUpdate):
        for node, generation, heartbeat in update.heartbeats:
            if node == subject:
                return generation, heartbeat
    return None


def trace_relay_path(trace: RunTrace, arrival_turn: Turn, subject: NodeId) -> Iterator[Claim]:
    """Follow the heartbeat received in the turn `arrival_turn` back to the subject. Yield one claim for each hop."""
    version = new_heartbeat_in(arrival_turn, subject)
    assert version is not None, "the turn advanced the subject's heartbeat"
    turn = arrival_turn
    while turn.node != subject:
        yield HeartbeatReceived(turn.step, turn.node, turn.sender, received_message_id(trace, turn), subject, *version)
        sending = trace.sending_turn(turn.trigger)
        earlier = () if sending is None else iter_process_history(trace, sending)
        source = next((each for each in earlier if new_heartbeat_in(each, subject) is not None), None)
        if source is None or new_heartbeat_in(source, subject) != version:
            yield from gap_claims(trace, (turn.sender,), 0, turn.step)
            return
        turn = source
    yield HeartbeatProduced(turn.step, subject, *version)


def explain_missing_heartbeat(
    trace: RunTrace, node: NodeId, subject: NodeId, since_step: int, until_step: int
) -> list[Claim]:
    """Explain why `node` has no newer heartbeat of `subject` at step `until_step`.

    The search for lost messages and faults covers the steps from `since_step` to `until_step`. For example, it can
    begin when the subject produced the newest heartbeat that `node` has.
    """
    views = {each: endpoints_at(trace, each, until_step) for each in sorted_by_number(trace.nodes)}
    versions = {
        each: (view[subject].generation, view[subject].heartbeat) for each, view in views.items() if subject in view
    }
    known = versions.get(node)
    source = {subject: until_step}
    if subject not in versions or not views[node]:
        unknown = [each for each in (subject, node) if not views.get(each)]
        obstacles = find_obstacles(trace, node, source, lambda each, step: each != node, since_step, until_step)
        return [*obstacles, *gap_claims(trace, unknown, 0, until_step)]
    informed = [each for each, version in versions.items() if known is None or version > known]
    holders = [each for each in informed if each != subject and trace.process_state(each, until_step) != "down"]
    receivers = (node,) if holders else trace.nodes  # while only the subject has them, any node could have relayed them
    process = process_state(trace, subject, until_step)
    return [
        HeartbeatComparison(until_step, node, subject, process, known, versions[subject], tuple(holders)),
        *find_obstacles(trace, node, source, lambda each, step: each in informed, since_step, until_step, receivers),
    ]


def process_state(trace: RunTrace, node: NodeId, step: int) -> str:
    """Return "up", "paused" or "down". A process that started before the trace counts as up."""
    state = trace.process_state(node, step)
    return "up" if state == "starting" else state
