"""Row 2: who leads at the chosen row, how much is committed, and whether every law holds.

Law 1: an entry is an index and a term: one log may hold entry 21 of term 1 while that of term 2 is committed.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.causes.broken_laws import laws_judged
from cluster.causes.rendering import violation_text
from cluster.core.types import NodeId
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.view import DebugView, Future
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """One row."""
    future = view.future
    step = selection.step(view, ui)
    traced = [node for node in future.nodes if future.story.gap_at(node, step) is None]
    now = {node: lifelines.node_at_step(future.story, node, step) for node in future.nodes}
    leads = sorted(
        (one.term, node, _leads_nobody(one, now))
        for node, one in now.items()
        if node in traced and one.state in ("leader", "stale")
    )[::-1]
    committed = _committed(future, step)
    parts: list[Span] = []
    for stale in ("is a stale leader of term {}", "is a stale leader"):
        parts = [
            (f"{node} {(stale if old else 'leads term {}').format(term)}", "stale" if old else "leader")
            for term, node, old in leads
        ]
        parts = parts or [
            ("no leader" if len(traced) == len(now) else "leader unknown: the trace has a gap here", "warn")
        ]
        parts += _broken_law(future, step)
        if traced:
            parts.append((committed, "text"))
        if _fits(parts, width):
            break
    holds = ("all invariants hold" if future.over else "no violation so far", "good")
    if not future.violation and _fits([*parts, holds], width):
        parts.append(holds)
    spans = [span for part in parts for span in ((" · ", "line"), part)]
    return fit([[(" ", ""), *spans[1:]]], width, height, ascii=ui.ascii)


def _broken_law(future: Future, step: int) -> list[Span]:
    """The newest up to here, else where the first will be."""
    judged = laws_judged(future.story)
    if known := [law for at, law in judged if at <= step]:
        return [(f"✖ {violation_text(known[-1].light, known[-1].evidence)}", "bad")]
    return [(f"invariant violated at step {judged[0][0]:,}", "warn")] if judged else []


def _leads_nobody(leader: lifelines.NodeAtStep, now: Mapping[NodeId, lifelines.NodeAtStep]) -> bool:
    """Another one leads a later term, or a majority has gone on to one: nothing that it proposes can be committed any more."""
    return leader.state == "stale" or 2 * sum(node.term > leader.term for node in now.values()) > len(now)


def _fits(parts: list[Span], width: int) -> bool:
    return width_of(parts) + len(" · ") * (len(parts) - 1) < width


def _committed(future: Future, step: int) -> str:
    story = future.story
    commit, node = max([(int(story.value(node, "commit", step) or 0), node) for node in future.nodes], default=(0, ""))
    if not commit:
        return "nothing committed"
    term = story.logs.at(node, step).term_at(commit)
    return f"committed up to entry {commit}{f' (term {term})' if term else ''}"
