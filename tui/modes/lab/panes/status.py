"""The status row of the lab screens.

Invariant: the row starts with the target of the fault keys, because a pane may show no nodes. No other part is cut off:
it is shortened or left out.
"""

from collections.abc import Sequence

from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes.fault_preview import target_nodes, target_zone
from tui.modes.lab.panes.fault_selection import is_timeline_focused
from tui.modes.lab.panes.recent_events import describe_recent_leader_change
from tui.modes.lab.state import LabState
from tui.shell.painting.footer import LAST_COMMAND_LABEL
from tui.state import Row, Span, StatusText, UiState
from tui.widgets.drawing.spans import clip, count, width_of

# Eight names such as n10. More would leave no room for the rest of the row at 80 columns.
_NAMES_WIDTH_MAX = 31
_GAP = "   "
_GETTING_STARTED: Row = (
    Span(f"{_GAP}New here? ", "accent"),
    Span("p", "key"),
    Span(" then ", "text"),
    Span("enter", "key"),
    Span(" partitions the network. ", "text"),
)
_GETTING_STARTED_WITH_ZONES: Row = (
    Span(f"{_GAP}New here? ", "accent"),
    Span("Z", "key"),
    Span(" then ", "text"),
    Span("i", "key"),
    Span(" cuts off a zone. ", "text"),
)
_HELP_HINT: Row = (Span("?", "key"), Span(" shows the keys.", "text"))


def status_rows(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """Return the status row.

    From left to right, the row shows:
    - The nodes that the fault-injection keys act on, and "disarmed" if those keys are disabled. A read-only client
      shows "observer" instead.
    - Whether the workload is stopped.
    - The filter, if any.
    - The last command and the undo action. A pending command or a recent leader change temporarily replaces both, and
      a new user gets a getting-started hint instead.
    """
    row = render_target(view, ui)
    if ui.observer:
        row = (Span(" observer (read-only)", "dim"),)
    elif not ui.armed:
        row += _choose_part(_GAP, ("disarmed (! to arm)", "disarmed"), "warn", width - width_of(row))
    if is_workload_stopped(view):
        wordings = ("clients stopped",) if ui.observer else ("clients stopped (w to start)", "clients stopped")
        row += _choose_part(_GAP, wordings, "warn", width - width_of(row))
    if ui.filter:
        row += _choose_part(f"{_GAP}filter ", (ui.shown_filter, "on"), "accent", width - width_of(row))
    row += _render_activity(view, ui, width - width_of(row))
    return [clip(row, width)]


def render_target(view: ClusterView, ui: UiState) -> Row:
    """Name the nodes that the fault keys strike, in the cursor's style. A read-only client has none."""
    if ui.observer:
        return ()
    names = abbreviate_names([view.name_of(node) for node in target_nodes(view, ui)])
    label: Row = (Span(" target ", "dim"),)
    style = "cursor" if names else "text"
    if is_timeline_focused(ui):  # the cursor is on a fault, so this target is another thing
        label = (Span(" new faults target ", "dim"),)
        style = "text"
    if zone := target_zone(view, ui):
        return (*label, Span(zone, style), Span(f" ({names})", "dim"))
    row: Row = (*label, Span(names or "–", style))
    marked = ui.mode_state(LabState).marked_nodes
    return (*row, Span(f" ({len(marked)} marked)", "dim")) if marked else row


def abbreviate_names(names: Sequence[str]) -> str:
    """Return `n1 n2`, or `n1 n2 +7` if there are too many."""
    shown = list(names)
    while len(shown) > 1 and len(" ".join(shown)) > _NAMES_WIDTH_MAX:
        shown.pop()
    if len(shown) < len(names):
        shown.append(f"+{len(names) - len(shown)}")
    return " ".join(shown)


def _render_activity(view: ClusterView, ui: UiState, width: int) -> Row:
    if _needs_getting_started_hint(view, ui):
        first = _GETTING_STARTED_WITH_ZONES if view.zones else _GETTING_STARTED
        hints = ((*first, *_HELP_HINT), first)
        return next((hint for hint in hints if width_of(hint) <= width), ())
    if ui.pending:
        wordings = (name_servers(view, "; ".join(ui.pending)), count(len(ui.pending), "command"))
        return _choose_part(f"{_GAP}pending ", wordings, "warn", width)
    if recent := describe_recent_leader_change(view):
        wordings = (recent, describe_recent_leader_change(view, brief=True))
        if part := _choose_part(f"{_GAP}just now ", wordings, "accent", width):
            return part
    return _render_last_and_undo(view, ui, width)


def _needs_getting_started_hint(view: ClusterView, ui: UiState) -> bool:
    state = ui.mode_state(LabState)
    has_status = view.last_command or ui.observer or state.marked_nodes or ui.filter or is_workload_stopped(view)
    return ui.is_new_user and ui.armed and not has_status and "create-partition" not in state.unusable_actions


def _render_last_and_undo(view: ClusterView, ui: UiState, width: int) -> Row:
    """Return the last command and what `u` would undo. If only one fits, that is the latter."""
    undoable = StatusText() if ui.observer else ui.mode_state(LabState).undo_description
    undo_label = f"{_GAP}undo "
    undo_wordings = _list_wordings(view, undoable)
    if undoable:
        undo_wordings.append(undoable.shortest.partition(" ")[0])  # only the verb
    reserved = width_of(_choose_part(undo_label, undo_wordings[1:], "text", width))
    style = "warn" if ui.status.failed else "text"
    last = _choose_part(LAST_COMMAND_LABEL, _list_wordings(view, ui.status), style, width - reserved)
    return last + _choose_part(undo_label, undo_wordings, "text", width - width_of(last))


def _list_wordings(view: ClusterView, status: StatusText) -> list[str]:
    return [name_servers(view, text) for text in (status.text, status.shortest) if text]


def _choose_part(label: str, wordings: Sequence[str], style: str, width: int) -> Row:
    """Return the label with the first wording that fits in `width`, or nothing."""
    parts = ((Span(label, "dim"), Span(wording, style)) for wording in wordings)
    return next((part for part in parts if width_of(part) <= width), ())
