"""Looks up the history of a Raft log entry in a trace, for the debugger's `why commit` command.

For example, to explain why entry 21 is not committed, the debugger needs to know which nodes held it, who the voters
were, and which of them had *synced* it (written it durably to disk).

An entry is identified by index and term, because an index can hold different entries over time. Term 0 means unknown,
as for an entry that was appended before tracing began.

The trace records each *turn*, in which a node handles one input, under a *step* number. A *gap* is a period missing
from a node's trace. A leader's *configuration* is the cluster membership, which determines the voters that it counts.
"""

from __future__ import annotations

import msgspec

from cluster.causes.raft.claims import EntrySource, Quorum, VoterSet
from cluster.causes.raft.log_replay import EMPTY_LOG, LogReplay, LogState
from cluster.causes.trace import RunTrace
from cluster.core.raft.membership import Membership
from cluster.core.raft.quorum import majority
from cluster.core.raft.ready import MembershipChanged
from cluster.core.types import NodeId
from cluster.telemetry.turns import Turn


class HeldEntry(msgspec.Struct, frozen=True):
    """An entry in one node's log.

    Attributes:
        append_turn: The turn in which the node obtained the entry.
        removal_turn: The turn in which the node lost the entry, or None if the entry is still in the log.
        source: Where the entry came from, or None if a gap in the trace hides that.
    """

    term: int
    append_turn: Turn
    removal_turn: Turn | None
    source: EntrySource | None = None


def log_after(trace: RunTrace, turn: Turn) -> LogState:
    """Return the state of a node's log after one of its turns."""
    states = reversed(trace.index(LogReplay).history(turn.node, turn.step))
    position = trace.turn_index(turn)
    return next(
        (state for state in states if state.turn is not None and trace.turn_index(state.turn) <= position), EMPTY_LOG
    )


def entries_held_at(trace: RunTrace, node: NodeId, index: int, until_step: int) -> list[HeldEntry]:
    """List the entries that `node` held at `index` up to step `until_step`, oldest first."""
    found: list[HeldEntry] = []
    current: HeldEntry | None = None
    for state in trace.index(LogReplay).history(node, until_step):
        assert state.turn is not None, "every replayed state has a turn"
        term = state.term_at(index)
        if current is not None and term != current.term:
            found.append(msgspec.structs.replace(current, removal_turn=state.turn))
            current = None
        if current is None and term is not None:
            current = HeldEntry(term, state.turn, None, state.source)
    return found if current is None else [*found, current]


def first_step_with_entry(trace: RunTrace, node: NodeId, index: int) -> int | None:
    """Return the first step at which the log of `node` reaches `index`, or None if it never does."""
    turns = trace.changes_of(node, "last_index", trace.last_step)
    return next(
        (turn.step for turn in turns if (change := turn.change("last_index")) and int(change.after or 0) >= index), None
    )


# ---- configurations and quorums --------------------------------------------------------------------------------------


class LeaderConfiguration(msgspec.Struct, frozen=True):
    """A leader and its configuration."""

    leader: NodeId
    membership: Membership


def _membership_reports(turn: Turn) -> list[MembershipChanged]:
    """Return the configurations that the node reported in `turn`."""
    return [report for report in turn.reports if isinstance(report, MembershipChanged)]


def configuration_of_commit(trace: RunTrace, turn: Turn) -> LeaderConfiguration | None:
    """Return the configuration that a leader used for its commit in `turn`, or None if the trace does not show it."""
    role = turn.change("role")
    # A node that became leader in this turn used the first configuration that it reported in the turn.
    if role is not None and role.after == "leader":
        return next((LeaderConfiguration(turn.node, report.membership) for report in _membership_reports(turn)), None)
    # Use the configuration from before the turn: the commit itself can start the next phase of a membership change.
    for earlier in trace.turns_before(turn):
        if reports := _membership_reports(earlier):
            known = trace.find_gap(turn.node, earlier.step, turn.step) is None
            return LeaderConfiguration(turn.node, reports[-1].membership) if known else None
    return None


def current_configuration(trace: RunTrace, node: NodeId, until_step: int) -> LeaderConfiguration | None:
    """Return the newest configuration up to `until_step` of a leader whose term is at most that of `node`.

    Return None if the trace does not show it.
    """
    term = trace.int_value(node, "term", until_step)
    reports = [
        (turn, report)
        for turn in trace.index(LogReplay).reconfigurations
        if turn.step <= until_step
        for report in _membership_reports(turn)
    ]
    # Use the newest configuration that a leader has reported, ignoring leaders with a higher term than `node`.
    candidates = [(turn, report) for turn, report in reversed(reports) if report.term <= term]
    if not candidates:
        return None
    turn, report = max(candidates, key=lambda candidate: (candidate[1].term, candidate[0].node == node))
    # A later configuration could be hidden in a gap of that leader or, if its term is over, of any node.
    suspects = (turn.node,) if report.term == term else trace.nodes
    if any(trace.find_gap(suspect, turn.step, until_step) is not None for suspect in suspects):
        return None
    return LeaderConfiguration(turn.node, report.membership)


def count_quorum(
    trace: RunTrace,
    configuration: LeaderConfiguration | None,
    index: int,
    term: int,
    until_step: int,
    *,
    at_any_time: bool,
) -> Quorum | None:
    """Count the voters that have synced an entry. Return None if the configuration or the entry's term is unknown.

    With `at_any_time`, a voter counts even if it has lost the entry again by `until_step`.
    """
    if configuration is None or not term:
        return None
    sets = []
    for voters in configuration.membership.voter_sets:
        synced = {
            voter: (_has_ever_synced if at_any_time else _holds_synced)(trace, voter, index, term, until_step)
            for voter in voters
        }
        known = tuple([voter for voter in voters if synced[voter]])
        unknown = tuple([voter for voter in voters if synced[voter] is None])
        sets.append(VoterSet(voters, known, unknown, majority(len(voters))))
    return Quorum(configuration.leader, tuple(sets))


def _holds_synced(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> bool | None:
    """Check whether `node` has the entry on disk after step `until_step`. Return None if the trace does not show it."""
    if trace.gap_at(node, until_step) is not None:
        return None
    state = trace.index(LogReplay).state_at(node, until_step)
    return None if state.has_synced(index, 0) else state.has_synced(index, term)


def first_synced_step(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> int | None:
    """Return the first step up to `until_step` at which the trace shows the entry synced by `node`."""
    return next(
        (state.step for state in trace.index(LogReplay).history(node, until_step) if state.has_synced(index, term)),
        None,
    )


def _has_ever_synced(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> bool | None:
    """Check whether `node` synced the entry at any time up to `until_step`.

    Return None if the trace does not show it.
    """
    if first_synced_step(trace, node, index, term, until_step) is not None:
        return True
    created = creation_step(trace, index, term, until_step)
    if trace.find_gap(node, created, until_step) is not None or any(
        state.has_synced(index, 0) for state in trace.index(LogReplay).history(node, until_step)
    ):
        return None
    return False


def creation_step(trace: RunTrace, index: int, term: int, until_step: int) -> int:
    """Return the step at which a leader created an entry, or 0 if the trace does not show it."""
    entries = (entry for node in trace.nodes for entry in entries_held_at(trace, node, index, until_step))
    return min(
        (entry.append_turn.step for entry in entries if entry.term == term and entry.source is EntrySource.PROPOSAL),
        default=0,
    )


def configuration_reports(trace: RunTrace, node: NodeId, step: int) -> tuple[MembershipChanged, ...]:
    """Return zero or one reports: the last one in which the leader `node` stated its configuration, up to `step`.

    There is none if the node is not the leader, or if a gap may hide a newer configuration.
    """
    newest_first = reversed(trace.index(LogReplay).reconfigurations)
    turn = next((turn for turn in newest_first if turn.node == node and turn.step <= step), None)
    if turn is None or trace.value(node, "role", step) != "leader" or trace.find_gap(node, turn.step, step) is not None:
        return ()
    return tuple(_membership_reports(turn)[-1:])
