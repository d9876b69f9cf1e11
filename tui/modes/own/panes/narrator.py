"""The narrator: the two rows below the panes that state the most important fact about the run, and the next step."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from cluster.commands import display_command
from cluster.telemetry import traffic
from cluster.telemetry.view import ClusterView
from tui.modes.own.panes.nodes import UNREAD_WARNING_US
from tui.modes.own.view import describe_verdict, find_leader
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_number, join_names
from tui.widgets.narration import wrap_narration

_TIMELINE_HINT = "Press 4 to trace the messages."


class Narration(NamedTuple):
    """A fact about the run, and a suggested next step.

    `is_command` is true if the step sends a command to the lab. Such a step is not shown to a read-only client.
    """

    text: str
    style: str
    next_step: str = ""
    is_command: bool = True


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return narration_rows(narrate(view), ui, width, height)


def narration_rows(narration: Narration, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the rows of a narration. The next step has its own row, so that a long text cannot displace it."""
    if not narration.next_step or (narration.is_command and ui.observer):
        return fit(wrap_narration(narration.text, narration.style, ui, width, height), width, height, ascii=ui.ascii)
    fact = wrap_narration(narration.text, narration.style, ui, width, height - 1)
    return fit([*fact, ((f" {narration.next_step}", "text"),)], width, height, ascii=ui.ascii)


def narrate(view: ClusterView) -> Narration:
    """Return the narration of the first rule in `_RULES` that applies."""
    return next(filter(None, (rule(view) for rule in _RULES)))


def _narrate_failure(view: ClusterView) -> Narration | None:
    return Narration(f"The run failed: {view.traffic.failure}", "bad") if view.traffic.failure else None


def _narrate_verdict(view: ClusterView) -> Narration | None:
    verdict, reason, style = describe_verdict(view)
    if not verdict:
        return None
    text = f"{verdict}: {reason}"
    if view.traffic.phase != traffic.RUNNING:
        return Narration(text, style, f"{_TIMELINE_HINT} Press q to quit.", is_command=False)
    if down := _nodes_in_state(view, "down"):
        return Narration(text, style, f"Select {down[0]} to read its stderr, and press r to restart it.")
    return Narration(text, style, f"{_TIMELINE_HINT} Press C to end the run and see the evidence.")


def _narrate_start_or_end(view: ClusterView) -> Narration | None:
    if view.closed:
        return Narration(f"The lab has stopped: {view.closed}.", "dim")
    if view.traffic.phase == traffic.STARTING:
        waiting = join_names(_nodes_in_state(view, "starting")) or "the nodes"
        return Narration(f"Waiting for {waiting} to acknowledge init.", "dim")
    if view.traffic.phase == traffic.FINISHING:
        return Narration("All faults are healed. The final reads and checks are running.", "accent")
    return None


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


def _narrate_nodes_down(view: ClusterView) -> Narration | None:
    down = _nodes_in_state(view, "down")
    if not down:
        return None
    return Narration(f"Down: {join_names(down)}.", "warn", f"Select {down[0]} and press r to restart it.")


def _narrate_unread_input(view: ClusterView) -> Narration | None:
    for node in view.traffic.counts.nodes:
        if node.unread_age_us >= UNREAD_WARNING_US and node.node in _nodes_in_state(view, "up"):
            waiting = f"{count(node.unread, 'line')} unread for {duration(node.unread_age_us)}"
            next_step = f"Select {node.node} to read its stderr."
            return Narration(f"{node.node} is not reading stdin: {waiting}.", "warn", next_step, is_command=False)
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
    _narrate_failure,
    _narrate_freeze,
    _narrate_verdict,
    _narrate_start_or_end,
    _narrate_held_messages,
    _narrate_nodes_down,
    _narrate_unread_input,
    _narrate_active_fault,
    _narrate_normal_operation,
)
