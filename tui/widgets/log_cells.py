"""Draws a node's Raft log with one cell per entry, and finds the entries that conflict with the leader's log.

A node reports its log in run-length form: each *run* (`TermRun`) is a sequence of entries with the same term. Entries
older than the first reported run are drawn as unknown. The styles `term.0` to `term.5` colour the terms, modulo six.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence

from cluster.telemetry.events import NodeState, TermRun
from tui.state import Span

TERM_STYLE_COUNT = 6
NOT_REPORTED = -1  # in place of the commit index or the last index of a user-supplied node
COMMIT_MARK = ("┃", "|")  # drawn after the last committed entry: (Unicode, ASCII)


def term_style(term: int) -> str:
    """Return the name of the style that colours a Raft term."""
    return f"term.{term % TERM_STYLE_COUNT}"


def term_at(runs: Sequence[TermRun], index: int) -> int | None:
    """Return the term of the entry at `index`, or None if it precedes the reported runs."""
    position = bisect_right(runs, index, key=lambda run: run.first_index)
    return runs[position - 1].term if position else None


def first_overwritten_index(state: NodeState, leader: NodeState | None) -> int | None:
    """Return the index of the first entry of `state` that the leader will overwrite, or None (Raft §5.3).

    Such an entry is uncommitted, and either has a different term from the leader's entry at that index, or lies beyond
    the leader's log and has an older term than the leader. By log matching, all later entries are overwritten too.
    """
    if leader is None or leader.last_index == NOT_REPORTED or leader.node == state.node or leader.term < state.term:
        return None
    boundaries = {state.commit + 1, leader.last_index + 1}
    boundaries.update(run.first_index for runs in (state.log, leader.log) for run in runs)
    for index in sorted(boundary for boundary in boundaries if state.commit < boundary <= state.last_index):
        own_term = term_at(state.log, index)
        if own_term is None:
            continue
        leader_term = term_at(leader.log, index) if index <= leader.last_index else None
        if (
            (own_term != leader_term)
            if leader_term is not None
            else (index > leader.last_index and own_term < leader.term)
        ):
            return index
    return None


def render_entries(
    state: NodeState, first_index: int, entries_max: int, overwritten_from: int | None, *, ascii: bool = False
) -> list[Span]:
    """Draw up to `entries_max` entries from index `first_index`, with a mark after the last committed entry.

    `overwritten_from` is the first index that conflicts with the leader's log, or None.
    """
    last = min(state.last_index, first_index + entries_max - 1)
    boundaries = {first_index, last + 1, state.commit + 1}
    boundaries.update(run.first_index for run in state.log)
    if overwritten_from is not None:
        boundaries.add(overwritten_from)
    starts = sorted(boundary for boundary in boundaries if first_index <= boundary <= last + 1)
    spans: list[Span] = []
    for position, start in enumerate(starts):
        if start == state.commit + 1:
            spans.append((COMMIT_MARK[ascii], "commit"))
        if start > last:
            break
        length = starts[position + 1] - start
        spans.append(_render_term_run(state, start, length, overwritten_from))
    return spans


def _render_term_run(state: NodeState, first_index: int, entry_count: int, overwritten_from: int | None) -> Span:
    if overwritten_from is not None and first_index >= overwritten_from:
        return ("!" * entry_count, "bad")
    term = term_at(state.log, first_index)
    if term is None:
        return ("·" * entry_count, "dim")
    return (str(term % 10) * entry_count, term_style(term))
