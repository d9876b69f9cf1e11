"""Answers the debugger's `why commit INDEX`: why a Raft log entry is or is not committed at a node.

The answer says whether the entry is committed, which voters have it on disk, and which messages failed. If the node
previously held other entries at that index, the answer ends by explaining why those entries were removed.
"""

from collections.abc import Iterator

from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, InstallSnapshot
from cluster.core.raft.ready import SnapshotInstalled
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_gap_claim, build_turn_or_gap_claim
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.claims import Claim, InputHandled
from cluster.debugger.raft.configurations import configuration_of_commit, current_configuration
from cluster.debugger.raft.entries import HeldEntry, list_entries_at_index, log_after
from cluster.debugger.raft.entry_claims import (
    CommitLearned,
    CommitNotTraced,
    EntryCommitted,
    EntryNotCommitted,
    EntryRemoved,
    EntrySource,
    Obstacle,
    Quorum,
    Removal,
)
from cluster.debugger.raft.quorums import count_quorum, has_ever_synced, holds_synced
from cluster.debugger.raft.replication import describe_replication
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


def explain_commit(trace: RunTrace, node: NodeId, index: int, step: int) -> list[Claim]:
    """Explain why entry `index` is or is not committed at `node`, as of `step`.

    Return an empty list if the node never had an entry at that index.
    """
    commit_turn = _first_commit(trace, node, index, step)
    answer = [] if commit_turn is None else list(_explain_commit_advance(trace, commit_turn, index))
    gap = trace.gap_at(node, step)
    if commit_turn is None and gap is not None:
        answer.append(build_gap_claim(gap, step))
    for entry in reversed(list_entries_at_index(trace, node, index, step)):
        if entry.removal_turn is not None:
            answer += _explain_removal(trace, index, entry, entry.removal_turn)
        elif commit_turn is None and gap is None:
            answer += _explain_uncommitted(trace, index, entry, step)
    return list(dict.fromkeys(answer))


# ---- committed entries -----------------------------------------------------------------------------------------------


def _turns_reaching_commit(trace: RunTrace, node: NodeId, index: int, until_step: int) -> Iterator[Turn]:
    """Yield the turns in which the commit index of `node` reached `index`.

    There can be several, because a restart resets the commit index.
    """
    for turn in trace.changes_of(node, "commit", until_step):
        commit = turn.change("commit")
        if commit is not None and int(commit.before or 0) < index <= int(commit.after or 0):
            yield turn


def _first_commit(trace: RunTrace, node: NodeId, index: int, until_step: int) -> Turn | None:
    return next(_turns_reaching_commit(trace, node, index, until_step), None)


def _is_leader_decision(turn: Turn) -> bool:
    """Check whether a commit index rose because the node counted a quorum, and not because it learned the value."""
    from_leader = isinstance(turn.input, FromPeer) and isinstance(turn.input.message, AppendEntries | InstallSnapshot)
    return not from_leader and turn.input_kind not in (START, TRACE_STARTED)


def _explain_commit_advance(trace: RunTrace, commit_turn: Turn, index: int) -> Iterator[Claim]:
    """Explain how a node's commit index reached `index`, back to the leader that committed the entry."""
    term = log_after(trace, commit_turn).term_at(index) or 0
    if _is_leader_decision(commit_turn):
        yield from _describe_leader_commit(trace, commit_turn, index)
        return
    if commit_turn.input_kind == TRACE_STARTED:
        yield CommitNotTraced(commit_turn.step, commit_turn.node, index, term, trace.gap_before(commit_turn).cause)
    else:
        yield CommitLearned(
            commit_turn.step, commit_turn.node, index, term, _commit_source(commit_turn), commit_turn.sender or None
        )
        yield build_turn_or_gap_claim(trace, commit_turn)
    decision = _find_original_commit(trace, index, term, commit_turn.step)
    if decision is not None:
        yield from _describe_leader_commit(trace, decision, index)
    elif commit_turn.input_kind != TRACE_STARTED:
        senders = [commit_turn.sender] if commit_turn.sender else []
        yield from gap_claims(trace, senders, 0, commit_turn.step) or gap_claims(
            trace, trace.nodes, 0, commit_turn.step
        )


def _commit_source(commit_turn: Turn) -> EntrySource:
    if commit_turn.input_kind == START:
        return EntrySource.DISK
    if any(isinstance(report, SnapshotInstalled) for report in commit_turn.reports):
        return EntrySource.SNAPSHOT
    return EntrySource.LEADER


def _find_original_commit(trace: RunTrace, index: int, term: int, until_step: int) -> Turn | None:
    """Find the first turn up to step `until_step` in which a leader committed this entry."""
    decisions = [
        turn
        for node in trace.nodes
        for turn in _turns_reaching_commit(trace, node, index, until_step)
        if _is_leader_decision(turn)
    ]
    matching = [turn for turn in decisions if not term or log_after(trace, turn).term_at(index) in (term, 0)]
    return min(matching, key=lambda turn: turn.step, default=None)


def _describe_leader_commit(trace: RunTrace, turn: Turn, index: int) -> Iterator[Claim]:
    """Describe a leader's commit, its quorum and the acknowledgements that it had received."""
    term = log_after(trace, turn).term_at(index) or 0
    quorum = count_quorum(trace, configuration_of_commit(trace, turn), index, term, turn.step, has_ever_synced)
    yield EntryCommitted(turn.step, turn.node, index, term, quorum)
    yield build_turn_or_gap_claim(trace, turn)
    leader_term = trace.int_value(turn.node, "term", turn.step)
    acknowledgements: dict[NodeId, Turn] = {}
    for earlier in trace.turns_before(turn):
        response = earlier.input.message if isinstance(earlier.input, FromPeer) else None
        if (
            isinstance(response, AppendEntriesResponse)
            and response.accepted
            and response.match_index >= index
            and response.term == leader_term
        ):
            acknowledgements[earlier.sender] = earlier  # newest first, so each follower's first one remains
        if earlier.change("role") is not None:
            break
    for acknowledgement in sorted(acknowledgements.values(), key=trace.turn_index, reverse=True):
        yield build_turn_or_gap_claim(trace, acknowledgement)
    yield from _report_gaps_in_quorum(trace, turn.node, quorum, turn.step)


def _report_gaps_in_quorum(trace: RunTrace, node: NodeId, quorum: Quorum | None, step: int) -> list[Claim]:
    """Return a claim for each missing part of the trace that prevents determining the quorum."""
    if quorum is None:
        leader = trace.value(node, "leader", step)
        nodes = (node, leader) if isinstance(leader, str) else (node,)
        return gap_claims(trace, nodes, 0, step) or gap_claims(trace, trace.nodes, 0, step)
    return gap_claims(trace, [voter for voter_set in quorum.sets for voter in voter_set.unknown], 0, step)


# ---- entries that are not committed ----------------------------------------------------------------------------------


def _explain_uncommitted(trace: RunTrace, index: int, entry: HeldEntry, step: int) -> Iterator[Claim]:
    """Explain why an entry that a node still holds is not committed at that node, as of `step`."""
    node = entry.append_turn.node
    quorum = count_quorum(trace, current_configuration(trace, node, step), index, entry.term, step, holds_synced)
    obstacle = _find_commit_obstacle(trace, node, entry.term, step) if quorum is not None and quorum.reached else None
    yield EntryNotCommitted(step, node, index, entry.term, trace.int_value(node, "commit", step), quorum, obstacle)
    if entry.term and (decision := _find_original_commit(trace, index, entry.term, step)) is not None:
        yield from [
            claim for claim in _describe_leader_commit(trace, decision, index) if not isinstance(claim, InputHandled)
        ]
    yield from describe_replication(trace, index, entry, step)
    yield from _report_gaps_in_quorum(trace, node, quorum, step)


def _find_commit_obstacle(trace: RunTrace, node: NodeId, term: int, step: int) -> Obstacle:
    if trace.value(node, "role", step) != "leader":
        return Obstacle.NOT_LEADER
    return Obstacle.ACKS_PENDING if trace.int_value(node, "term", step) == term else Obstacle.OLDER_TERM


def _explain_removal(trace: RunTrace, index: int, entry: HeldEntry, removal_turn: Turn) -> Iterator[Claim]:
    """Explain how a node lost an entry in `removal_turn`, and how far the entry had been replicated."""
    node = removal_turn.node
    successor = log_after(trace, removal_turn).term_at(index)
    truncated = removal_turn.truncated_range is not None and removal_turn.truncated_range[0] <= index
    if successor is not None and not truncated and not (entry.term and successor):
        return  # only the trace's knowledge of the term changed: it may be the same entry
    gap = trace.find_gap(node, entry.append_turn.step, removal_turn.step)
    if gap is not None:
        yield build_gap_claim(gap, removal_turn.step)
        return
    if truncated:
        removal = Removal.TRUNCATED
    else:
        removal = Removal.RESTART if removal_turn.input_kind == START else Removal.SNAPSHOT
    until = removal_turn.step - 1
    quorum = count_quorum(trace, current_configuration(trace, node, until), index, entry.term, until, has_ever_synced)
    yield EntryRemoved(removal_turn.step, node, index, entry.term, removal, quorum)
    yield build_turn_or_gap_claim(trace, removal_turn)
    yield from describe_replication(trace, index, entry, until)
    yield from _report_gaps_in_quorum(trace, node, quorum, until)
