"""The debugger's summary line: the leader, the commit index and the invariant status at the selected step.

The commit index is shown with its term, because logs can hold entries of different terms at the same index.
"""

from collections.abc import Mapping

from cluster.core.types import NodeId
from cluster.debugger.answers.rendering import format_violation
from cluster.debugger.answers.violations import list_violations
from cluster.debugger.raft.log_replay import LogReplay
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.state import LOADING_NOTICE
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    branch = view.branch
    if selection.debugger_state(ui).notice == LOADING_NOTICE or not (branch.step_count or branch.is_finished):
        return fit([[Span(" loading …", "dim")]], width, height, ascii=ui.ascii)
    step = selection.selected_step(view, ui)
    traced = [node for node in branch.nodes if branch.trace.gap_at(node, step) is None]
    states = {node: lifelines.node_at_step(branch.trace, node, step) for node in branch.nodes}
    leaders = sorted(
        (state.term, node, is_stale_leader(state, states))
        for node, state in states.items()
        if node in traced and state.state in ("leader", "stale")
    )[::-1]
    committed = _describe_commit_index(branch, step)
    parts: list[Span] = []
    for stale_text in ("is a stale leader of term {}", "is a stale leader"):
        parts = [
            Span(
                f"{node} {(stale_text if is_stale else 'leads term {}').format(term)}",
                "stale" if is_stale else "leader",
            )
            for term, node, is_stale in leaders
        ]
        parts = parts or [Span(_describe_missing_leader(branch, step, states), "warn")]
        parts += render_violation(branch, step)
        if traced:
            parts.append(Span(committed, "text"))
        if _fits_in_line(parts, width):
            break
    holds = Span("all invariants hold" if branch.is_finished else "no violation so far", "good")
    if view.reenactment is not None:  # its clients differ, so it can miss a violation of the live run
        holds = Span("no simulated violation", "text")
    if not branch.violation and _fits_in_line([*parts, holds], width):
        parts.append(holds)
    spans = [span for part in parts for span in (Span(" · ", "line"), part)]
    return fit([[Span(" "), *spans[1:]]], width, height, ascii=ui.ascii)


def render_violation(branch: Branch, step: int) -> list[Span]:
    """Describe the latest invariant violation at or before `step`.

    If all violations come later, name the step of the first one. Return [] if the branch has no violation.
    """
    trace = branch.trace
    violations = list_violations(trace)
    if so_far := [check for at, check in violations if at <= step]:
        text = format_violation(so_far[-1].check_name, so_far[-1].evidence)
        return [Span(f"✖ {trace.protocols.name_servers(text)}", "bad")]
    return [Span(f"invariant violated at step {violations[0][0]:,}", "warn")] if violations else []


def _describe_missing_leader(branch: Branch, step: int, states: Mapping[NodeId, lifelines.NodeAtStep]) -> str:
    if any(branch.trace.gap_at(node, step) is not None for node in states):
        return "leader unknown: the trace has a gap here"
    for node, state in states.items():
        is_paused_leader = state.state == "paused" and branch.trace.value(node, "role", step) == "leader"
        if is_paused_leader and all(other.term <= state.term for other in states.values()):
            return f"the leader {node} is paused"
    return "no leader"


def is_stale_leader(leader: lifelines.NodeAtStep, states: Mapping[NodeId, lifelines.NodeAtStep]) -> bool:
    """Return whether a leader can no longer commit, because another leader or a majority has a later term."""
    return leader.state == "stale" or 2 * sum(node.term > leader.term for node in states.values()) > len(states)


def _fits_in_line(parts: list[Span], width: int) -> bool:
    return width_of(parts) + len(" · ") * (len(parts) - 1) < width


def _describe_commit_index(branch: Branch, step: int) -> str:
    trace = branch.trace
    commit, node = max([(int(trace.value(node, "commit", step) or 0), node) for node in branch.nodes], default=(0, ""))
    if not commit:
        return "nothing committed"
    term = trace.protocol_index(LogReplay).state_at(node, step).term_at(commit)
    return f"committed up to entry {commit}{f' (term {term})' if term else ''}"
