"""The cluster summary below the title bar: a glyph per node, each partition side's quorum status, and key metrics.

Only voters count towards a quorum. Fifty nodes fit in 80 columns; the metrics are dropped first.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.quorum import NO_LEADER, NO_QUORUM, NO_WRITES, QUORUM, QuorumStatus, quorum_statuses, voters_of
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import highest_term, is_partitioned, side_letter
from tui.modes.lab.panes.suspicion import current_reports, most_suspected_peer
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import fit, width_of

# The style of each quorum status.
QUORUM_STYLES = {QUORUM: "good", NO_WRITES: "bad", NO_LEADER: "warn", NO_QUORUM: "bad"}
SIDE_STYLES = ("side.a", "side.b", "side.c", "side.d")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the summary row: the status and nodes of each partition side, then the metrics that fit."""
    states = display_states(view)
    spans: list[Span] = [(" ", "")]
    for number, (side, quorum) in enumerate(
        zip(view.sides or (tuple(view.nodes),), quorum_statuses(view), strict=True)
    ):
        if number:
            spans.append((" ╳╳ " if not ui.ascii else " XX ", "bad"))
        spans += _render_side(view, ui, states, number, side, quorum)
    for forms in _render_metric_variants(view, ui):
        part = next((form for form in forms if width_of(spans) + 3 + width_of(form) <= width), None)
        if part:
            spans += [(" · " if not ui.ascii else " - ", "faint"), *part]
    return fit([spans], width, height)


def _render_side(
    view: ClusterView,
    ui: UiState,
    states: dict[NodeId, str],
    side_index: int,
    side: tuple[NodeId, ...],
    quorum: QuorumStatus,
) -> list[Span]:
    voters = voters_of(view)
    spans: list[Span] = []
    if is_partitioned(view):
        spans.append((f"{side_letter(side_index)} ", f"{side_style(side_index)}+bold"))
    spans += [(f"{quorum.usable_voter_count}/{len(voters)} ", "dim"), (quorum.status, QUORUM_STYLES[quorum.status])]
    spans += (
        [(f", {quorum.reason}", QUORUM_STYLES[quorum.status])] if quorum.reason and not is_partitioned(view) else []
    )
    spans.append((" [", "faint"))
    order = [n for n in side if n in voters] + [n for n in side if n not in voters]
    spans += [(node_glyph(states[node], ui.ascii), states[node]) for node in order if node in states]
    return [*spans, ("]", "faint")]


def side_style(side: int) -> str:
    return SIDE_STYLES[min(side, len(SIDE_STYLES) - 1)]


class Suspicion(NamedTuple):
    """The suspicion level φ that the failure detector of `observer` reports for `subject`."""

    phi_tenths: int
    observer: NodeId
    subject: NodeId


def find_highest_suspicion(view: ClusterView) -> Suspicion:
    """Return the highest suspicion by any running node. If there is none, the result has φ = 0 and names no nodes."""
    highest = Suspicion(0, "", "")
    for state in current_reports(view):
        tenths, subject = most_suspected_peer(state)
        if tenths > highest.phi_tenths:
            highest = Suspicion(tenths, state.node, subject)
    return highest


def format_phi(phi_tenths: int) -> str:
    """Format φ as `0.3`, `12` or `99+`, or as a dash if there is no evidence."""
    if phi_tenths < 0:
        return "-"
    return f"{phi_tenths / 10:.1f}" if phi_tenths < 100 else f"{phi_tenths // 10}" if phi_tenths < 990 else "99+"


def _render_metric_variants(view: ClusterView, ui: UiState) -> list[list[list[Span]]]:
    """Render the metrics in order of importance, each as a list of alternative texts from longest to shortest."""
    commit = max((n.state.commit for n in view.nodes.values() if n.state is not None), default=0)
    rate = view.series[-1].commit_per_s if view.series else 0.0
    tenths, observer, subject = find_highest_suspicion(view)
    threshold = view.lab.threshold if view.lab else 8.0
    arrow = "→" if not ui.ascii else ">"
    phi = f"{'φ' if not ui.ascii else 'phi'} {format_phi(tenths)}"
    phi_style = "warn" if tenths >= 10 * threshold else "dim"
    return [
        [render_check_summary(view, ui)],
        [[(f"term {highest_term(view)}", "")]],
        [[(f"commit {commit} ", ""), (f"+{rate:.0f}/s", "dim")]],
        [[(f"{phi} {observer}{arrow}{subject}" if tenths >= 10 else phi, phi_style)], [(phi, phi_style)]],
    ]


def render_check_summary(view: ClusterView, ui: UiState) -> list[Span]:
    """Return the summary of the invariant checks, which shows their worst status: violated, unknown or passing."""
    states = [check.state for check in view.checks.values()]
    violated = states.count("violated")
    unknown = states.count("unknown")
    if violated:
        return [(f"{'✖' if not ui.ascii else 'x'} {violated} VIOLATED", "badge.bad")]
    if unknown:
        return [(f"? {unknown}/{len(states)} checks unknown", "warn")]
    if not states:
        return [("not checked yet", "dim")]
    return [(f"{'✓' if not ui.ascii else 'ok'} {len(states)}/{len(states)} checks", "good")]
