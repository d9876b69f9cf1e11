"""Answers `why violation` for the gossip invariants, such as a deleted key that survives on another node.

In gossip, each node publishes its own state, and the other nodes hold *copies* of it (`EndpointSnapshot`). A violation
concerns two nodes: the *subject*, which published the state, and the *observer*, whose copy is wrong. The answer
compares the history of the original with that of the copy. Each `Claim` is one line of the answer.

Where a function takes `node` and `subject`, it examines the copy at `node`, which is the original if they are equal.

A *tombstone* is the record of a deleted key. A *turn* is one node's handling of one input.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from cluster.causes.claims import Claim
from cluster.causes.explainer import ViolationSubject
from cluster.causes.gossip.claims import DeletionSkipped, EndpointView, GenerationStarted, KeyChanged, KeyState
from cluster.causes.gossip.heartbeats import explain_missing_heartbeat, new_heartbeat_in
from cluster.causes.gossip.obstacles import find_obstacles
from cluster.causes.gossip.state import endpoint_claim, endpoints_at
from cluster.causes.silence import faults_on, gap_claims, relevant_fault_claims
from cluster.causes.trace import RunTrace
from cluster.causes.turn_queries import received_message_id, reports_of
from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.gossip_invariants import DELETED_KEYS, MONOTONIC_VERSIONS
from cluster.telemetry.gossip_trace import GossipUpdate
from cluster.telemetry.turns import START, Turn


def explain_gossip_violation(trace: RunTrace, violation: ViolationSubject) -> list[Claim] | None:
    """List the causes of a violation, or return None if it does not name an observer and a subject."""
    if len(violation.detail.nodes) != 2:
        return None
    observer, subject = violation.detail.nodes
    step = violation.step
    if violation.invariant == DELETED_KEYS:
        return _explain_surviving_key(trace, observer, subject, violation.detail.key, step)
    views = [claim for node in (observer, subject) for claim in _describe_copy(trace, node, subject, step)]
    if violation.invariant == MONOTONIC_VERSIONS:
        return list(dict.fromkeys([*views, *_describe_last_restart(trace, subject, step)]))
    changes = [turn for turn, _ in _endpoint_history(trace, observer, subject, step)]
    since = changes[-1].step if changes else 0
    return [*views, *explain_missing_heartbeat(trace, observer, subject, since, step)]


def _describe_copy(trace: RunTrace, node: NodeId, subject: NodeId, step: int) -> list[Claim]:
    """Describe the copy of the subject's state at `node`, or report that this part of the trace is missing."""
    endpoints = endpoints_at(trace, node, step)
    if not endpoints:
        return gap_claims(trace, (node,), 0, step)
    return [endpoint_claim(step, node, endpoints[subject])] if subject in endpoints else []


def _describe_last_restart(trace: RunTrace, node: NodeId, step: int) -> Iterator[Claim]:
    """Describe the last restart of `node`.

    List the node's generation (the number that identifies one start of its process) before and after the restart, its
    state before the restart, and the newest copy of its state that any peer holds.
    """
    starts = [turn for turn in trace.turns_of(node, step) if turn.input_kind == START][-2:]
    for start in reversed(starts):
        if (version := new_heartbeat_in(start, node)) is not None:
            yield GenerationStarted(start.step, node, version[0])
        last = next(trace.turns_before(start), None) if start is starts[-1] else None
        if last is not None:
            faults = {fault.id for _, fault in faults_on(trace, (node,), last.step, start.step)}
            yield from relevant_fault_claims(trace, (node,), last.step, start.step, faults)
            yield from _describe_copy(trace, node, node, last.step)
    peers = [peer for peer in sorted_by_number(trace.nodes) if peer != node]
    copies = [
        claim for peer in peers for claim in _describe_copy(trace, peer, node, step) if isinstance(claim, EndpointView)
    ]
    if copies:
        yield max(copies, key=lambda copy: (copy.generation, copy.heartbeat))


def _endpoint_history(
    trace: RunTrace, node: NodeId, subject: NodeId, until_step: int
) -> list[tuple[Turn, EndpointSnapshot]]:
    """List the recorded states of the copy at `node`, oldest first, each with the turn that reported it."""
    return [
        (turn, endpoint)
        for turn in trace.turns_of(node, until_step)
        for update in reports_of(turn, GossipUpdate)
        for endpoint in update.endpoints
        if endpoint.node == subject
    ]


def _key_state_and_version(endpoint: EndpointSnapshot, key: str) -> tuple[KeyState, int]:
    entry = next((entry for entry in endpoint.keys if entry.key == key), None)
    if entry is None:
        return KeyState.ABSENT, 0
    return KeyState.TOMBSTONE if entry.deleted else KeyState.LIVE, entry.version


def _key_changes(trace: RunTrace, node: NodeId, subject: NodeId, key: str, until_step: int) -> list[KeyChanged]:
    """List the changes of one key in the copy of the subject's state at `node`, oldest first.

    If part of the trace is missing between two recorded values of the key, the time of the change is unknown, and the
    change is omitted.
    """
    changes = []
    state = (KeyState.ABSENT, 0)
    known_step = 0
    for turn, endpoint in _endpoint_history(trace, node, subject, until_step):
        new_state = _key_state_and_version(endpoint, key)
        if new_state != state and trace.find_gap(node, known_step, turn.step) is None:
            changes.append(KeyChanged(turn.step, node, subject, key, *new_state))
        state = new_state
        known_step = turn.step
    return changes


def _explain_surviving_key(trace: RunTrace, observer: NodeId, subject: NodeId, key: str, step: int) -> list[Claim]:
    """Explain why `observer` still has a deleted key: who discarded the tombstone, and why the observer missed it."""
    changes = {node: _key_changes(trace, node, subject, key, step) for node in trace.nodes}
    deletions = [change for change in changes.get(subject, ()) if change.state is KeyState.TOMBSTONE]
    answer: list[Claim] = [*changes.get(observer, [])[-1:], *changes.get(subject, [])[-2:]]
    if not deletions:
        return [
            *answer,
            *_describe_copy(trace, observer, subject, step),
            *gap_claims(trace, (subject, observer), 0, step),
        ]
    deletion = deletions[-1]
    history = _endpoint_history(trace, observer, subject, step)
    for (earlier, before), (turn, after) in pairwise(history):
        is_past_deletion = before.max_version < deletion.version <= after.max_version and turn.step > deletion.step
        is_certain = trace.find_gap(observer, earlier.step, turn.step) is None
        if is_past_deletion and is_certain and turn.sender and _key_state_and_version(after, key)[0] is KeyState.LIVE:
            message = received_message_id(trace, turn)
            answer.append(DeletionSkipped(turn.step, observer, turn.sender, message, subject, key, after.max_version))
            answer += [change for change in changes.get(turn.sender, ()) if deletion.step < change.step < turn.step]
            step = turn.step
            break

    def has_tombstone(node: NodeId, at_step: int) -> bool:
        earlier_changes = [change for change in changes.get(node, ()) if change.step <= at_step]
        return bool(earlier_changes) and earlier_changes[-1].state is KeyState.TOMBSTONE

    newest_first = sorted(dict.fromkeys(answer), key=lambda claim: -claim.step)
    obstacles = find_obstacles(trace, (observer,), has_tombstone, deletion.step, step)
    return [*newest_first, *obstacles, *gap_claims(trace, (observer,), deletion.step, step)]
