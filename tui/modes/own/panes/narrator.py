"""The narrator: two rows below the panes, with the most important fact about the run and a hint on what to do next."""

from __future__ import annotations

from collections.abc import Callable

from cluster.commands import display_command
from cluster.telemetry import traffic
from cluster.telemetry.view import ClusterView
from tui.modes.own.panes.narration import (
    Narration,
    narrate_down_nodes,
    narrate_run_error,
    narrate_shutdown,
    narrate_verdict,
    narration_rows,
)
from tui.modes.own.panes.nodes import UNREAD_WARNING_US
from tui.modes.own.view import find_leader
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, duration, format_number, join_names

_TIMELINE_HINT = "Press 4 to trace the messages."


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return narration_rows(narrate(view), ui, width, height)


def narrate(view: ClusterView) -> Narration:
    """Return the narration of the first rule in `_RULES` that applies."""
    return next(filter(None, (rule(view) for rule in _RULES)))


def _narrate_verdict(view: ClusterView) -> Narration | None:
    if down := _nodes_in_state(view, "down"):
        step = f"Select {down[0]} to read its stderr, and press r to restart it."
    else:
        step = f"{_TIMELINE_HINT} Press C to end the run and see the evidence."
    return narrate_verdict(view, suggestion_during_run=step, suggestion_after_run=f"{_TIMELINE_HINT} Press q to quit.")


def _narrate_start(view: ClusterView) -> Narration | None:
    if view.traffic.phase != traffic.PHASE_STARTING:
        return None
    waiting = join_names(_nodes_in_state(view, "starting")) or "the nodes"
    return Narration(f"Waiting for {waiting} to acknowledge init.", "dim")


def _narrate_freeze(view: ClusterView) -> Narration | None:
    if not view.frozen:
        return None
    stopped_at = view.traffic.interception.stopped_at
    where = f" at a breakpoint, before m{stopped_at}" if stopped_at else ""
    text = f"The lab is frozen{where}. On resume, overdue node timers fire immediately."
    remove = " Type :break off to remove breakpoints." if stopped_at else ""
    return Narration(text, "warn", f"Press f to resume. To step, press 4, then s.{remove}")


def _narrate_held_messages(view: ClusterView) -> Narration | None:
    if not view.traffic.held:
        return None
    text = f"{count(len(view.traffic.held), 'message')} held."
    return Narration(text, "accent", "Press 4 to deliver, drop or edit them, or type :hold off to deliver all.")


def _narrate_unread_input(view: ClusterView) -> Narration | None:
    for node in view.traffic.counts.nodes:
        if node.unread_age_us >= UNREAD_WARNING_US and node.node in _nodes_in_state(view, "up"):
            waiting = f"{count(node.unread, 'line')} unread for {duration(node.unread_age_us)}"
            suggestion = f"Select {node.node} to read its stderr."
            return Narration(f"{node.node} is not reading stdin: {waiting}.", "warn", suggestion, is_command=False)
    return None


def _narrate_active_fault(view: ClusterView) -> Narration | None:
    if not view.faults:
        return None
    fault = view.faults[max(view.faults)].fault
    text = f"Active fault: {display_command(fault.text)}."
    if stale := [node for node in view.traffic.counts.stale_leaders if node in _nodes_in_state(view, "up")]:
        text += f" Stale leader: {join_names(stale)}."
    if dropped := view.traffic.counts.drops_by_fault.get(fault.id):
        text += f" Messages dropped: {format_number(dropped)}."
    elif affected := view.traffic.counts.count_effects(fault.kind):
        text += f" Messages affected in this run: {format_number(affected)}."
    return Narration(text, "warn", "Press H to heal, or 4 to trace the messages.")


def _narrate_normal_operation(view: ClusterView) -> Narration:
    if view.ops is not None and not view.ops.rate:
        return Narration("The workload is off.", "dim", "Press w to start it.")
    if view.ops is not None and view.ops.failed + view.ops.unknown and not view.ops.ok:
        return Narration("No operation has succeeded yet.", "warn", _TIMELINE_HINT, is_command=False)
    leader = find_leader(view)
    text = "No active faults." + (f" {leader} is the leader." if leader is not None else "")
    if view.faults_total:
        return Narration(text, "good", "Press C to run the final checks, or inject another fault.")
    return Narration(text, "good", "Press p and enter to partition the network, or x to crash the selected node.")


def _nodes_in_state(view: ClusterView, state: str) -> list[str]:
    return [name for name, node in view.nodes.items() if node.process == state]


# Most important first. A rule returns None if it does not apply.
_RULES: tuple[Callable[[ClusterView], Narration | None], ...] = (
    narrate_run_error,
    _narrate_freeze,
    _narrate_verdict,
    narrate_shutdown,
    _narrate_start,
    _narrate_held_messages,
    lambda view: narrate_down_nodes(_nodes_in_state(view, "down")),
    _narrate_unread_input,
    _narrate_active_fault,
    _narrate_normal_operation,
)
