"""The FAULTS pane: active faults with their remaining time, age and author, followed by past faults."""

from __future__ import annotations

from cluster.commands import display_command
from cluster.commands.verb import FaultDisplay
from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.freeze import lab_age_us, lab_duration_us
from cluster.telemetry.log_lines import display_end_reason
from cluster.telemetry.view import ClusterView, PastFault
from tui.modes.lab.connectivity import fault_remaining_us
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, draw_bar, duration, fit, format_clock, window_around, wrap_to_rows

_OTHER_FAULT = FaultDisplay("!", "!", "")  # such as `every` and `wipe`
PROGRESS_BAR_WIDTH = 12
DETAIL_ROWS_MAX = 3
PAST_OUTCOME_WIDTH_MIN = 36  # minimum width of the column that says how and when a past fault ended
INJECT_HINT: Row = (
    ("Inject one: ", "dim"),
    *(("p", "key"), (" partition, ", "dim"), ("g", "key"), (" pause, ", "dim"), ("x", "key"), (" crash.", "dim")),
)


def selected_fault_id(view: ClusterView, ui: UiState) -> int:
    """Return the id of the selected fault, else of the newest active fault, else 0."""
    state = ui.mode_state(LabState)
    if state.selected_fault_id in view.faults:
        return state.selected_fault_id
    return max(view.faults, default=0)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the active faults with details of the selected one, then the past faults that fit, newest first."""
    lines: list[Row] = [_render_heading(view)]
    if not view.faults and not ui.observer:
        lines.append(INJECT_HINT)
    selected = selected_fault_id(view, ui)
    details = _render_details(view, selected, width) if selected and height >= 8 else []
    fault_ids = sorted(view.faults, reverse=True)
    past_rows_min = min(3, len(view.past_faults)) if height >= 10 else 0
    available = max(1, height - len(lines) - len(details) - past_rows_min)
    shown = window_around(len(fault_ids), fault_ids.index(selected) if selected else 0, available)
    for index in shown:
        lines.append(
            _render_active_fault(view, ui, view.faults[fault_ids[index]].fault, fault_ids[index] == selected, width)
        )
        if fault_ids[index] == selected:
            lines += details
    if len(shown) < len(fault_ids):
        lines[0] = (*lines[0], (f" · {len(fault_ids) - len(shown)} not shown", "warn"))
    lines += _render_past_faults(view, ui, height - len(lines), width)
    return fit(lines, width, height, ascii=ui.ascii)


def _render_heading(view: ClusterView) -> Row:
    if not view.faults:
        return (("No active faults.", "title"),)
    return ((count(len(view.faults), "active fault"), "title"),)


def _render_active_fault(view: ClusterView, ui: UiState, fault: FaultBegan, is_selected: bool, width: int) -> Row:
    display = FAULT_DISPLAYS.get(fault.kind, _OTHER_FAULT)
    right: list[Span] = []
    left = fault_remaining_us(view, fault)
    age_us = lab_age_us(view, fault.at_us)
    if fault.until_us and width >= 100:
        total_us = max(1, age_us + left)
        right.append((draw_bar(left / total_us, PROGRESS_BAR_WIDTH, ascii=ui.ascii) + " ", display.style))
    elif width >= 100:
        right.append((" " * (PROGRESS_BAR_WIDTH + 1), ""))
    right.append(
        ((f"{duration(left)} left" if fault.until_us else "until healed").ljust(13), "" if fault.until_us else "warn")
    )
    right.append((f"{duration(age_us)} old".ljust(12), "dim"))
    right.append((f"by {fault.by[:10]}" if fault.by else "", "dim"))
    spans: list[Span] = [
        ("▸" if is_selected else " ", "cursor"),
        (f"#{fault.id:<4}", "key"),
        ((display.ascii_glyph if ui.ascii else display.glyph) + " ", display.style),
    ]
    available = max(8, width - 8 - sum(len(text) for text, _ in right))
    text = _truncate_command(fault, available)
    spans.append((text.ljust(available), "title" if is_selected else ""))
    return (*spans, *right)


def _truncate_command(fault: FaultBegan, max_width: int) -> str:
    text = display_command(fault.text)
    return text if len(text) < max_width else text[: max_width - 2] + "…"


def _render_details(view: ClusterView, fault_id: int, width: int) -> list[Row]:
    """Describe the active fault with ID `fault_id`: its targets, the command as entered, and how it ends."""
    fault = view.faults[fault_id].fault
    entered_as = (
        f". Entered as “{fault.requested_text}”"
        if display_command(fault.requested_text) != display_command(fault.text)
        else ""
    )
    affected = f"Affects {' '.join(fault.targets)}" if fault.targets else "Affects no specific node"
    text = f"{affected}{entered_as}. {_describe_ending(view, fault)}"
    return wrap_to_rows(text, width, "dim", prefix="        ", lines_max=DETAIL_ROWS_MAX)


def _describe_ending(view: ClusterView, fault: FaultBegan) -> str:
    memory = " In-memory state is not restored." if fault.kind == "crash" else ""
    if fault.until_us:
        return f"Expires in {duration(fault_remaining_us(view, fault))}; press h to heal it now.{memory}"
    return f"Active until you heal it (h), undo it (u) or stop the lab.{memory}"


def _render_past_faults(view: ClusterView, ui: UiState, max_rows: int, width: int) -> list[Row]:
    if not view.past_faults or max_rows < 2:
        return []
    newest = list(reversed(view.past_faults))
    hidden = len(newest) - (max_rows - 1)
    note = f" · oldest {hidden} not shown" if hidden > 0 else ""
    heading: Row = ((f"{count(len(newest), 'past fault')}{note}", "axis"),)
    return [heading, *(_render_past_fault(view, ui, past, width) for past in newest[: max_rows - 1])]


def _render_past_fault(view: ClusterView, ui: UiState, past: PastFault, width: int) -> Row:
    fault = past.fault
    display = FAULT_DISPLAYS.get(fault.kind, _OTHER_FAULT)
    zero_us = view.lab.at_us if view.lab is not None else 0
    ended = f"{display_end_reason(past.reason)} at {format_clock(past.ended_us, zero_us)}"
    tail = f"{ended} after {duration(lab_duration_us(view, fault.at_us, past.ended_us))}"
    residue = f", {past.residue}" if past.residue else ""
    # Truncate the command rather than the outcome: the fault id leads to the full command.
    available = max(8, width - 8 - max(PAST_OUTCOME_WIDTH_MIN, len(tail + residue)))
    text = _truncate_command(fault, available)
    glyph = display.ascii_glyph if ui.ascii else display.glyph
    return ((f" #{fault.id:<4}{glyph} {text.ljust(available)}{tail}", "dim"), (residue, "warn"))
