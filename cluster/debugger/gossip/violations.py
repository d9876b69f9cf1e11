"""Explains a violated gossip invariant, such as a deleted key that survives on another node.

The explanation is the answer to the debugger command `why violation`.

A violation concerns the *owner* of a state and the *holder* of a wrong copy (an `EndpointSnapshot`). The answer
compares the holder's copy with the owner's own copy.
"""

from collections.abc import Iterator
from itertools import pairwise

from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.answers.silence import PROCESS_FAULTS, gap_claims, relevant_fault_claims
from cluster.debugger.claims import Claim
from cluster.debugger.explainer import ViolationQuery
from cluster.debugger.gossip.claims import DeletionSkipped, EndpointView, GenerationStarted, KeyChanged, KeyState
from cluster.debugger.gossip.heartbeats import explain_missing_heartbeat, new_heartbeat_in
from cluster.debugger.gossip.obstacles import find_obstacles
from cluster.debugger.gossip.state import build_endpoint_claim, endpoints_at
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import received_message_id, reports_of
from cluster.telemetry.event_types.gossip_invariants import DELETED_KEYS, MONOTONIC_VERSIONS
from cluster.telemetry.tracing.gossip_trace import GossipUpdate
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import Turn


def explain_gossip_violation(trace: RunTrace, violation: ViolationQuery) -> list[Claim] | None:
    """List the causes of a violation, or return None if it does not name a holder and an owner."""
    if len(violation.detail.nodes) != 2:
        return None
    holder, owner = violation.detail.nodes
    step = violation.step
    if violation.invariant == DELETED_KEYS:
        return _explain_surviving_key(trace, holder, owner, violation.detail.key, step)
    views = [claim for node in (holder, owner) for claim in _describe_copy(trace, node, owner, step)]
    if violation.invariant == MONOTONIC_VERSIONS:
        return list(dict.fromkeys([*views, *_describe_last_restart(trace, owner, step)]))
    changes = [turn for turn, _ in _list_copy_history(trace, holder, owner, step)]
    since = changes[-1].step if changes else 0
    return [*views, *explain_missing_heartbeat(trace, holder, owner, since, step)]


def _describe_copy(trace: RunTrace, holder: NodeId, owner: NodeId, step: int) -> list[Claim]:
    """Describe the copy of the owner's state at `holder`, or report that this part of the trace is missing."""
    endpoints = endpoints_at(trace, holder, step)
    if not endpoints:
        return gap_claims(trace, (holder,), 0, step)
    return [build_endpoint_claim(step, holder, endpoints[owner])] if owner in endpoints else []


def _describe_last_restart(trace: RunTrace, node: NodeId, step: int) -> Iterator[Claim]:
    """Describe the last restart of `node`.

    List the node's generation before and after the restart, its state before the restart, and the newest copy of its
    state that any peer holds.
    """
    starts = [turn for turn in trace.turns_of(node, step) if turn.input_kind == START][-2:]
    for start in reversed(starts):
        if (version := new_heartbeat_in(start, node)) is not None:
            yield GenerationStarted(start.step, node, version[0])
        last = next(trace.turns_before(start), None) if start is starts[-1] else None
        if last is not None:
            yield from relevant_fault_claims(trace, (node,), last.step, start.step, kinds=PROCESS_FAULTS)
            yield from _describe_copy(trace, node, node, last.step)
    peers = [peer for peer in sorted_by_number(trace.nodes) if peer != node]
    copies = [
        claim for peer in peers for claim in _describe_copy(trace, peer, node, step) if isinstance(claim, EndpointView)
    ]
    if copies:
        yield max(copies, key=lambda copy: (copy.generation, copy.heartbeat))


def _list_copy_history(
    trace: RunTrace, holder: NodeId, owner: NodeId, until_step: int
) -> list[tuple[Turn, EndpointSnapshot]]:
    """List (turn, copy) for each turn in which `holder` reported its copy of the owner's state, oldest first."""
    return [
        (turn, endpoint)
        for turn in trace.turns_of(holder, until_step)
        for update in reports_of(turn, GossipUpdate)
        for endpoint in update.endpoints
        if endpoint.node == owner
    ]


def _key_state_and_version(endpoint: EndpointSnapshot, key: str) -> tuple[KeyState, int]:
    entry = next((entry for entry in endpoint.keys if entry.key == key), None)
    if entry is None:
        return KeyState.ABSENT, 0
    return KeyState.TOMBSTONE if entry.deleted else KeyState.LIVE, entry.version


def _key_changes(trace: RunTrace, holder: NodeId, owner: NodeId, key: str, until_step: int) -> list[KeyChanged]:
    """List the changes of one key in the copy of the owner's state at `holder`, oldest first.

    If part of the trace is missing between two recorded values of the key, the time of the change is unknown, and the
    change is omitted.
    """
    changes = []
    state = (KeyState.ABSENT, 0)
    known_step = 0
    for turn, endpoint in _list_copy_history(trace, holder, owner, until_step):
        new_state = _key_state_and_version(endpoint, key)
        if new_state != state and trace.find_gap(holder, known_step, turn.step) is None:
            changes.append(KeyChanged(turn.step, holder, owner, key, *new_state))
        state = new_state
        known_step = turn.step
    return changes


def _explain_surviving_key(trace: RunTrace, holder: NodeId, owner: NodeId, key: str, step: int) -> list[Claim]:
    """Explain why `holder` still has a deleted key: which node discarded the tombstone, and why `holder` missed it."""
    changes = {node: _key_changes(trace, node, owner, key, step) for node in trace.nodes}
    deletions = [change for change in changes.get(owner, ()) if change.state is KeyState.TOMBSTONE]
    answer: list[Claim] = [*changes.get(holder, [])[-1:], *changes.get(owner, [])[-2:]]
    if not deletions:
        return [
            *answer,
            *_describe_copy(trace, holder, owner, step),
            *gap_claims(trace, (owner, holder), 0, step),
        ]
    deletion = deletions[-1]
    history = _list_copy_history(trace, holder, owner, step)
    for (earlier, before), (turn, after) in pairwise(history):
        is_past_deletion = before.max_version < deletion.version <= after.max_version and turn.step > deletion.step
        is_certain = trace.find_gap(holder, earlier.step, turn.step) is None
        if is_past_deletion and is_certain and turn.sender and _key_state_and_version(after, key)[0] is KeyState.LIVE:
            message = received_message_id(trace, turn)
            answer.append(DeletionSkipped(turn.step, holder, turn.sender, message, owner, key, after.max_version))
            answer += [change for change in changes.get(turn.sender, ()) if deletion.step < change.step < turn.step]
            step = turn.step
            break

    def has_tombstone(node: NodeId, at_step: int) -> bool:
        earlier_changes = [change for change in changes.get(node, ()) if change.step <= at_step]
        return bool(earlier_changes) and earlier_changes[-1].state is KeyState.TOMBSTONE

    newest_first = sorted(dict.fromkeys(answer), key=lambda claim: -claim.step)
    obstacles = find_obstacles(trace, holder, {}, has_tombstone, deletion.step, step)
    return [*newest_first, *obstacles, *gap_claims(trace, (holder,), deletion.step, step)]
