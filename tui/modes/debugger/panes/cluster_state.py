"""The summary line: the leader, the commit index and the invariant status at the selected step.

The commit index is shown with its term, because logs can hold entries of different terms at the same index.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.causes.rendering import violation_text
from cluster.causes.violations import list_violations
from cluster.core.types import NodeId
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    future = view.future
    step = selection.step(view, ui)
    traced = [node for node in future.nodes if future.story.gap_at(node, step) is None]
    now = {node: lifelines.node_at_step(future.story, node, step) for node in future.nodes}
    leads = sorted(
        (one.term, node, _is_stale_leader(one, now))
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
        parts += _violation_spans(future, step)
        if traced:
            parts.append((committed, "text"))
        if _fits(parts, width):
            break
    holds = ("all invariants hold" if future.over else "no violation so far", "good")
    if not future.violation and _fits([*parts, holds], width):
        parts.append(holds)
    spans = [span for part in parts for span in ((" · ", "line"), part)]
    return fit([[(" ", ""), *spans[1:]]], width, height, ascii=ui.ascii)


def _violation_spans(future: Branch, step: int) -> list[Span]:
    """Describe the latest violation up to `step`, else the step of the first one."""
    violations = list_violations(future.story)
    if known := [check for at, check in violations if at <= step]:
        return [(f"✖ {violation_text(known[-1].light, known[-1].evidence)}", "bad")]
    return [(f"invariant violated at step {violations[0][0]:,}", "warn")] if violations else []


def _is_stale_leader(leader: lifelines.NodeAtStep, now: Mapping[NodeId, lifelines.NodeAtStep]) -> bool:
    """Return whether a leader can no longer commit, because another leader or a majority has a later term."""
    return leader.state == "stale" or 2 * sum(node.term > leader.term for node in now.values()) > len(now)


def _fits(parts: list[Span], width: int) -> bool:
    return width_of(parts) + len(" · ") * (len(parts) - 1) < width


def _committed(future: Branch, step: int) -> str:
    story = future.story
    commit, node = max([(int(story.value(node, "commit", step) or 0), node) for node in future.nodes], default=(0, ""))
    if not commit:
        return "nothing committed"
    term = story.logs.at(node, step).term_at(commit)
    return f"committed up to entry {commit}{f' (term {term})' if term else ''}"
