"""Looks up the history of a Raft log entry in a trace: which nodes held it, and from when to when.

An entry is identified by index and term, because an index can hold different entries over time. The term is 0 if it
is unknown, for example because the entry was appended before tracing began.
"""

import msgspec

from cluster.core.types import NodeId
from cluster.debugger.raft.entry_claims import EntrySource
from cluster.debugger.raft.log_replay import EMPTY_LOG, LogReplay, LogState
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn


class HeldEntry(msgspec.Struct, frozen=True):
    """An entry in one node's log.

    Attributes:
        append_turn: The turn in which the node obtained the entry.
        removal_turn: The turn in which the node lost the entry, or None if the entry is still in the log.
        source: Where the entry came from, or None if that part of the trace is missing.
    """

    term: int
    append_turn: Turn
    removal_turn: Turn | None
    source: EntrySource | None = None


def log_after(trace: RunTrace, turn: Turn) -> LogState:
    states = reversed(trace.protocol_index(LogReplay).history(turn.node, turn.step))
    position = trace.turn_index(turn)
    return next(
        (state for state in states if state.turn is not None and trace.turn_index(state.turn) <= position), EMPTY_LOG
    )


def list_entries_at_index(trace: RunTrace, node: NodeId, index: int, until_step: int) -> list[HeldEntry]:
    """List the entries that `node` held at `index` up to step `until_step`, oldest first."""
    found: list[HeldEntry] = []
    current: HeldEntry | None = None
    for state in trace.protocol_index(LogReplay).history(node, until_step):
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


def first_synced_step(trace: RunTrace, node: NodeId, index: int, term: int, until_step: int) -> int | None:
    """Return the first step up to `until_step` at which the trace shows the entry durable on the disk of `node`."""
    return next(
        (
            state.step
            for state in trace.protocol_index(LogReplay).history(node, until_step)
            if state.has_synced(index, term)
        ),
        None,
    )


def creation_step(trace: RunTrace, index: int, term: int, until_step: int) -> int:
    """Return the step at which a leader created an entry, or 0 if the trace does not show it."""
    entries = (entry for node in trace.nodes for entry in list_entries_at_index(trace, node, index, until_step))
    return min(
        (entry.append_turn.step for entry in entries if entry.term == term and entry.source is EntrySource.PROPOSAL),
        default=0,
    )
