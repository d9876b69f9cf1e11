"""The status row of the lab screens."""

from __future__ import annotations

from cluster.telemetry.server_names import name_servers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes.fault_preview import target_nodes
from tui.modes.lab.panes.recent_events import describe_recent_leader_change
from tui.modes.lab.state import LabState
from tui.shell.footer import LAST_COMMAND_LABEL
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, width_of

NODE_NAMES_MAX = 8


def status_rows(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """Return the status row, or a getting-started hint for a new user.

    From left to right, the row shows:
    - The nodes that the fault-injection keys act on, and "disarmed" if those keys are disabled. A read-only client
      shows "observer" instead.
    - Whether the workload is stopped.
    - The filter, if any.
    - The last command and the undo action. A pending command or a recent leader change temporarily replaces both.
    """
    state = ui.mode_state(LabState)
    has_status = view.last_command or ui.observer or state.marked_nodes or ui.filter or is_workload_stopped(view)
    if ui.is_new_user and ui.armed and not has_status and "create-partition" not in state.unusable_actions:
        return [_render_getting_started_hint(width)]
    spans: list[Span] = [
        (" target ", "dim"),
        (_abbreviate_nodes(target_nodes(view, ui)), "marked" if state.marked_nodes else "text"),
    ]
    spans.append((f" ({len(state.marked_nodes)} marked)" if state.marked_nodes else "", "dim"))
    if ui.observer:
        spans = [(" observer (read-only)", "dim")]
    elif not ui.armed:
        spans += [("   ", ""), ("disarmed (! to arm)", "warn")]
    if is_workload_stopped(view):
        spans += [("   ", ""), ("clients stopped" if ui.observer else "clients stopped (w to start)", "warn")]
    if ui.filter:
        spans += [("   filter ", "dim"), (ui.filter, "accent")]
    if ui.pending:
        return [clip((*spans, ("   pending ", "dim"), (name_servers(view, "; ".join(ui.pending)), "warn")), width)]
    if recent := describe_recent_leader_change(view):
        spans.append(("   just now ", "dim"))
        free_width = width - sum(len(text) for text, _ in spans)
        return [
            clip(
                (
                    *spans,
                    (
                        recent if len(recent) <= free_width else describe_recent_leader_change(view, brief=True),
                        "accent",
                    ),
                ),
                width,
            )
        ]
    if ui.status:
        spans += [(LAST_COMMAND_LABEL, "dim"), (ui.status.text, "warn" if ui.status.failed else "text")]
    if state.undo_description and not ui.observer:
        spans.append(("   undo ", "dim"))
        spans.append((state.undo_description.fitted(width - width_of(spans)), "text"))
    return [clip(tuple(spans), width)]


def _render_getting_started_hint(width: int) -> Row:
    begin: Row = (
        (" New here? ", "accent"),
        ("p", "key"),
        (" then ", "text"),
        ("enter", "key"),
        (" partitions the network. ", "text"),
    )
    more: Row = (("?", "key"), (" shows all keys.", "text"))
    return (*begin, *more) if sum(len(text) for text, _ in (*begin, *more)) <= width else clip(begin, width)


def _abbreviate_nodes(nodes: tuple[str, ...]) -> str:
    shown = " ".join(nodes[:NODE_NAMES_MAX])
    return f"{shown} +{len(nodes) - NODE_NAMES_MAX}" if len(nodes) > NODE_NAMES_MAX else shown or "–"
