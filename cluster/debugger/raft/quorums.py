"""Counts the voters that have *synced* a Raft log entry: written it durably to disk.

Only the steps up to and including `until_step` are considered.

An entry is identified by index and term. Term 0 means unknown, as for an entry that was appended before tracing began.
"""

from collections.abc import Callable

from cluster.core.raft.quorum import majority
from cluster.core.types import NodeId
from cluster.debugger.raft.configurations import LeaderConfiguration
from cluster.debugger.raft.entries import creation_step, first_synced_step
from cluster.debugger.raft.entry_claims import Quorum, VoterSet
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.traces.trace import RunTrace

# (trace, node, index, term, until_step) -> whether the node counts towards the quorum, or None if that is unknown
SyncTest = Callable[[RunTrace, NodeId, int, int, int], bool | None]


def count_quorum(
    trace: RunTrace, configuration: LeaderConfiguration | None, index: int, term: int, until_step: int, test: SyncTest
) -> Quorum | None:
    """Count the voters that pass `test`: `holds_synced` or `has_ever_synced`.

    Return None if the configuration or the entry's term is unknown.
    """
    if configuration is None or not term:
        return None
    sets = []
    for voters in configuration.membership.voter_sets:
        synced = {voter: test(trace, voter, index, term, until_step) for voter in voters}
        known = tuple([voter for voter in voters if synced[voter]])
        unknown = tuple([voter for voter in voters if synced[voter] is None])
        sets.append(VoterSet(voters, known, unknown, majority(len(voters))))
    return Quorum(configuration.leader, tuple(sets))


def holds_synced(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> bool | None:
    """Check whether `node` still has the entry on disk as of `until_step`. Return None if that is unknown."""
    if trace.gap_at(node, until_step) is not None:
        return None
    state = trace.protocol_index(LogReplay).state_at(node, until_step)
    return None if state.has_synced(index, 0) else state.has_synced(index, term)


def has_ever_synced(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> bool | None:
    """Check whether `node` synced the entry by `until_step`, even if it has lost the entry since.

    Return None if that is unknown.
    """
    if first_synced_step(trace, node, index, term, until_step) is not None:
        return True
    created = creation_step(trace, index, term, until_step)
    if trace.find_gap(node, created, until_step) is not None or any(
        state.has_synced(index, 0) for state in trace.protocol_index(LogReplay).history(node, until_step)
    ):
        return None
    return False
