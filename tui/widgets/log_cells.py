"""Draws a node's Raft log with one cell per entry, and finds the entries that conflict with the leader's log.

Nodes report their logs as runs of entries with the same term. Entries older than the first reported run are drawn as
unknown. The styles `term.0` to `term.5` colour the terms, modulo six.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence

from cluster.telemetry.events import NodeState, TermRun
from tui.state import Span

TERM_STYLES = 6
COMMIT_MARK = ("┃", "|")


def term_style(term: int) -> str:
    return f"term.{term % TERM_STYLES}"


def term_at(runs: Sequence[TermRun], index: int) -> int | None:
    """Return the term of the entry at `index`, or None if it precedes the reported runs."""
    place = bisect_right(runs, index, key=lambda run: run.first_index)
    return runs[place - 1].term if place else None


def first_overwritten_index(state: NodeState, leader: NodeState | None) -> int | None:
    """Return the index of the first entry of `state` that the leader will overwrite, or None (Raft §5.3).

    Such an entry is uncommitted, and either has a different term from the leader's entry at that index, or lies beyond
    the leader's log and has an older term than the leader. By log matching, all later entries are overwritten too.
    """
    if leader is None or leader.node == state.node or leader.term < state.term:
        return None
    edges = {state.commit + 1, leader.last_index + 1}
    edges.update(run.first_index for runs in (state.log, leader.log) for run in runs)
    for index in sorted(edge for edge in edges if state.commit < edge <= state.last_index):
        own = term_at(state.log, index)
        if own is None:
            continue
        theirs = term_at(leader.log, index) if index <= leader.last_index else None
        if (own != theirs) if theirs is not None else (index > leader.last_index and own < leader.term):
            return index
    return None


def entry_spans(state: NodeState, first: int, cells: int, doomed: int | None, *, ascii: bool = False) -> list[Span]:
    """Draw up to `cells` entries from index `first`, and the commit mark. Entries from `doomed` on are conflicts."""
    last = min(state.last_index, first + cells - 1)
    edges = {first, last + 1, state.commit + 1}
    edges.update(run.first_index for run in state.log)
    if doomed is not None:
        edges.add(doomed)
    starts = sorted(edge for edge in edges if first <= edge <= last + 1)
    spans: list[Span] = []
    for place, start in enumerate(starts):
        if start == state.commit + 1:
            spans.append((COMMIT_MARK[ascii], "commit"))
        if start > last:
            break
        length = starts[place + 1] - start
        spans.append(_run_span(state, start, length, doomed))
    return spans


def _run_span(state: NodeState, start: int, length: int, doomed: int | None) -> Span:
    if doomed is not None and start >= doomed:
        return ("!" * length, "bad")
    term = term_at(state.log, start)
    if term is None:
        return ("·" * length, "dim")
    return (str(term % 10) * length, term_style(term))
