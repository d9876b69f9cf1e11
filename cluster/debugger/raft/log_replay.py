"""Reconstructs each node's Raft log from a trace, so that the debugger can look up an entry's term at any step.

Only the terms of the entries are tracked, not their contents. An unknown term is stored as 0.

The terms are run-length encoded. A *run* is a range of consecutive entries with the same term, stored as (first index,
term). For example, `((1, 1), (5, 2))` means that entries 1 to 4 have term 1, and the later entries have term 2.
"""

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter, itemgetter
from typing import Final

import msgspec

from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntries
from cluster.core.raft.ready import MembershipChanged, SnapshotInstalled
from cluster.core.types import NodeId
from cluster.debugger.raft.entry_claims import EntrySource
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn

_TermRuns = tuple[tuple[int, int], ...]  # (first index, term), oldest first
_LOG_FIELDS: Final = frozenset({"last_index", "last_term", "durable_index"})
_step = attrgetter("step")


class LogState(msgspec.Struct, frozen=True, gc=False):
    """A node's log after `turn`, including compacted entries.

    Attributes:
        term_runs: The (first index, term) of each run, oldest first.
        durable_index: The highest index that the node knows to be on disk.
        source: Where the entries that `turn` added came from; None if it added none or their origin is unknown.
    """

    step: int
    turn: Turn | None
    term_runs: _TermRuns
    last_index: int
    durable_index: int
    source: EntrySource | None

    def term_at(self, index: int) -> int | None:
        """Return the term of the entry at `index`: None if there is no entry, 0 if its term is unknown."""
        if not 1 <= index <= self.last_index:
            return None
        return self.term_runs[bisect_right(self.term_runs, index, key=itemgetter(0)) - 1][1]

    def has_synced(self, index: int, term: int) -> bool:
        """Check whether the node holds this entry and knows that it is on disk."""
        return self.term_at(index) == term and self.durable_index >= index


EMPTY_LOG: Final = LogState(0, None, (), 0, 0, None)


class LogReplay:
    """The history of every node's log. Call `add` for every turn, in order."""

    def __init__(self) -> None:
        self.reconfigurations: list[Turn] = []  # the turns in which a leader reported its configuration
        self._logs: dict[NodeId, list[LogState]] = {}
        self._fields: dict[NodeId, dict[str, int]] = {}

    def add(self, turn: Turn) -> None:
        """Record the new state of the node's log if `turn` changed it, and note any membership change."""
        if turn.reports and any(isinstance(report, MembershipChanged) for report in turn.reports):
            self.reconfigurations.append(turn)
        if turn.node not in self._fields:
            self._fields[turn.node] = dict.fromkeys((*_LOG_FIELDS, "term"), 0)
        fields = self._fields[turn.node]
        is_log_changed = turn.input_kind in (START, TRACE_STARTED) or (
            bool(turn.reports) and turn.truncated_range is not None
        )
        for change in turn.changed:
            if change.field in fields and isinstance(change.after, int):
                fields[change.field] = change.after
                is_log_changed |= change.field in _LOG_FIELDS
        if is_log_changed:
            runs, source = _runs_after(turn, fields, self._logs)
            state = LogState(turn.step, turn, runs, fields["last_index"], fields["durable_index"], source)
            self._logs.setdefault(turn.node, []).append(state)

    def history(self, node: NodeId, until_step: int) -> Sequence[LogState]:
        """Return the states of a node's log up to step `until_step`, oldest first."""
        states = self._logs.get(node, [])
        return states[: bisect_right(states, until_step, key=_step)]

    def state_at(self, node: NodeId, step: int) -> LogState:
        """Return the state of a node's log as of `step`, including any change made in that step."""
        states = self._logs.get(node, [])
        position = bisect_right(states, step, key=_step)
        return states[position - 1] if position else EMPTY_LOG


def _installed_snapshot(turn: Turn) -> SnapshotInstalled | None:
    return next((report for report in turn.reports if isinstance(report, SnapshotInstalled)), None)


def _runs_after(
    turn: Turn, fields: dict[str, int], logs: dict[NodeId, list[LogState]]
) -> tuple[_TermRuns, EntrySource | None]:
    """Compute the runs of a node's log after `turn`, and the source of its new entries.

    `fields` has the node's term and log indexes after the turn. `logs` has the earlier log states of every node.
    """
    last_index = fields["last_index"]
    last_term = fields["last_term"]
    node_states = logs.get(turn.node, [])
    if turn.input_kind in (START, TRACE_STARTED):
        return _runs_ending_with(
            node_states, last_index, last_term
        ), EntrySource.DISK if turn.input_kind == START else None
    if (snapshot := _installed_snapshot(turn)) is not None:
        return _runs_ending_with(logs.get(snapshot.leader, []), snapshot.index, snapshot.term), EntrySource.SNAPSHOT
    before = node_states[-1] if node_states else EMPTY_LOG
    kept = before.last_index if turn.truncated_range is None else turn.truncated_range[0] - 1
    runs = before.term_runs if turn.truncated_range is None else _runs_up_to(before.term_runs, kept)
    if last_index <= kept:
        return runs, None
    message = turn.input.message if isinstance(turn.input, FromPeer) else None
    if not isinstance(message, AppendEntries):
        return _runs_with_entry(runs, kept + 1, fields["term"]), EntrySource.PROPOSAL
    # A follower skips the entries that it already has, so the new ones are the end of the message.
    for index, entry in enumerate(message.entries[kept - last_index :], kept + 1):
        runs = _runs_with_entry(runs, index, entry.term)
    return runs, EntrySource.LEADER


def _runs_ending_with(states: Sequence[LogState], index: int, term: int) -> _TermRuns:
    """Return the runs of a log that ends with the entry (`index`, `term`).

    Logs that share an entry are identical up to it (Raft §5.3), so copy the runs from the newest of `states` that has
    the entry. If none has it, the earlier terms are unknown.
    """
    if not index:
        return ()
    source = next((state for state in reversed(states) if state.term_at(index) == term), None)
    if source is not None:
        return _runs_up_to(source.term_runs, index)
    return ((1, 0), (index, term)) if index > 1 else ((1, term),)


def _runs_up_to(runs: _TermRuns, last_index: int) -> _TermRuns:
    return runs[: bisect_right(runs, last_index, key=itemgetter(0))]


def _runs_with_entry(runs: _TermRuns, index: int, term: int) -> _TermRuns:
    return runs if runs and runs[-1][1] == term else (*runs, (index, term))
