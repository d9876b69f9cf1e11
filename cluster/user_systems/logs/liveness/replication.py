"""Finds why a test failed although it ended with a current leader."""

from dataclasses import replace
from typing import Final, NamedTuple

from cluster.check.states.log import StateLog
from cluster.check.states.step import RaftState
from cluster.core.types import Micros, NodeId, Role
from cluster.user_systems.logs.liveness.history import History
from cluster.user_systems.logs.liveness.model import STALL_MIN_US, Ending, Finding, Kind

# A node that crashed without a last line seems to miss entries, so the lags that a crash rarely explains come first.
_LAG_ORDER: Final = (Kind.CONFLICTING_ENTRY, Kind.STALE_COMMIT, Kind.MISSING_SNAPSHOT, Kind.MISSING_ENTRY)


class _Lag(NamedTuple):
    """From `line` on, `node` has not caught up with the leader at the index `entry`."""

    kind: Kind
    entry: int
    line: int
    node: NodeId


def find_stuck_replication(history: History, ending: Ending, leader: RaftState) -> Finding | None:
    """Find an entry that is stuck among `leader` and the followers that have not timed out."""
    if "log" not in leader.known:
        return None
    followers = [
        state
        for state in ending.running
        if state.role == Role.FOLLOWER and state.term == leader.term and "log" in state.known
    ]
    search = _Search(history, ending, leader, followers)
    return search.find_uncommitted_entry() or search.find_stuck_followers()


def find_other_terms(history: History, ending: Ending, leader: RaftState) -> Finding | None:
    """Find the nodes outside the term of `leader`, which look the same whether they are faulty or disconnected."""
    nodes = tuple(state.node for state in ending.running if state.term != leader.term)
    win_line = history.nodes[leader.node].role_line
    if not nodes or (ending.has_times and ending.find_age_us(win_line) < STALL_MIN_US):
        return None
    outdated = ending.outdated_leaders
    kind = Kind.OUTDATED_LEADER if outdated else Kind.OTHER_TERM
    return Finding(kind=kind, nodes=nodes, leader=leader, outdated_leaders=outdated)


class _Search:
    def __init__(self, history: History, ending: Ending, leader: RaftState, followers: list[RaftState]) -> None:
        self._history = history
        self._ending = ending
        self._leader = leader
        self._followers = followers

    def find_uncommitted_entry(self) -> Finding | None:
        leader = self._leader
        log = leader.log
        uncommitted = range(max(leader.commit + 1, log.first_index), log.last_index + 1)
        # §5.4.2: a leader must not commit the entries of earlier terms by counting their copies.
        entry = next((index for index in uncommitted if log.term(index) == leader.term), None)
        if entry is None or "commit" not in leader.known:
            return None
        lines = sorted(self._find_append_line(state, entry) for state in self._list_holders(entry))
        if len(lines) < self._ending.quorum:
            return None
        line = lines[self._ending.quorum - 1]
        if not self._is_long_ago(line):
            return None
        return self._build_finding(_Lag(Kind.UNCOMMITTED_ENTRY, entry, line, leader.node))

    def find_stuck_followers(self) -> Finding | None:
        found = (self._find_log_lag(follower) or self._find_commit_lag(follower) for follower in self._followers)
        lags = list(filter(None, found))
        if not lags:
            return None
        first = min(lags, key=lambda lag: (_LAG_ORDER.index(lag.kind), lag.line))
        alike = [lag for lag in lags if (lag.kind, lag.entry) == (first.kind, first.entry)]
        shortest = max(alike, key=lambda lag: lag.line)
        return replace(self._build_finding(shortest), nodes=tuple(lag.node for lag in alike))

    def _find_log_lag(self, follower: RaftState) -> _Lag | None:
        log = self._leader.log
        entry = _find_conflict(follower.log, log)
        kind = Kind.CONFLICTING_ENTRY
        if entry is None:
            entry = follower.log.last_index + 1
            kind = Kind.MISSING_ENTRY if entry >= log.first_index else Kind.MISSING_SNAPSHOT
        if entry > log.last_index:
            return None
        progress = self._history.nodes[follower.node]
        line = max(self._find_append_line(self._leader, entry), progress.role_line, progress.log_line)
        # A follower that was just disconnected misses entries too, and is silent until it times out.
        if not self._is_long_ago(line) or self._ending.find_age_us(line) < self._estimate_timeout_max_us():
            return None
        return _Lag(kind, entry, line, follower.node)

    def _estimate_timeout_max_us(self) -> Micros:
        """The first election began after one timeout, and the usual range is from T to 2T (§5.2)."""
        history = self._history
        if not history.first_candidacy_line:
            return 0
        find_age_us = self._ending.find_age_us
        return 2 * (find_age_us(history.first_line) - find_age_us(history.first_candidacy_line))

    def _find_commit_lag(self, follower: RaftState) -> _Lag | None:
        entry = follower.commit + 1
        commit_line = self._history.find_commit_line(entry)
        if commit_line is None or "commit" not in follower.known or not self._has_entry(follower, entry):
            return None
        # While its log differs from the leader's, a follower rejects the requests that carry the commit index.
        if not self._has_entry(follower, self._leader.log.last_index):
            return None
        progress = self._history.nodes[follower.node]
        line = max(commit_line, self._find_append_line(follower, self._leader.commit), progress.commit_line)
        return _Lag(Kind.STALE_COMMIT, entry, line, follower.node) if self._is_long_ago(line) else None

    def _has_entry(self, state: RaftState, index: int) -> bool:
        log = self._leader.log
        if state.log.holds(index) and log.holds(index):
            return state.log.term(index) == log.term(index)
        return index <= state.log.last_index  # one of the two is in a snapshot, so their terms cannot be compared

    def _list_holders(self, index: int) -> list[RaftState]:
        return [state for state in (self._leader, *self._followers) if self._has_entry(state, index)]

    def _find_append_line(self, state: RaftState, index: int) -> int:
        """Return the first line at which the node had both the entry and its present role."""
        progress = self._history.nodes[state.node]
        return max(progress.append_lines.get(index, progress.log_line), progress.role_line)

    def _is_long_ago(self, line: int) -> bool:
        return self._ending.find_age_us(line) >= STALL_MIN_US

    def _build_finding(self, lag: _Lag) -> Finding:
        return Finding(
            kind=lag.kind,
            nodes=(lag.node,),
            duration_us=self._ending.find_age_us(lag.line),
            leader=self._leader,
            outdated_leaders=self._ending.outdated_leaders,
            entry=lag.entry,
            is_on_majority=len(self._list_holders(lag.entry)) >= self._ending.quorum,
        )


def _find_conflict(one: StateLog, other: StateLog) -> int | None:
    shared = range(max(one.first_index, other.first_index), min(one.last_index, other.last_index) + 1)
    return next((index for index in shared if one.term(index) != other.term(index)), None)
