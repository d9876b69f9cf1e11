"""Draws the lanes of an incident run's timeline that show the faults and the vulnerable window."""

from collections.abc import Iterable
from functools import partial
from operator import attrgetter

from msgspec.structs import replace

from cluster.text.phrases import shorten
from scenarios.watch.run_view import ObservedFault, RunView
from scenarios.watch.window import describe_window_position, open_periods
from tui.modes.incidents.panes.lanes.time_axis import (
    LABEL_WIDTH,
    TimeAxis,
    render_label,
)
from tui.modes.incidents.panes.wording.fault_text import format_as_command
from tui.state import Line, Span
from tui.widgets.drawing.spans import duration

FAULT_LANES_MAX = 3
MANUAL_SUFFIX = " (you)"  # follows the label of a fault that the user injected
MANUAL_LABEL_WIDTH = LABEL_WIDTH - 1 - len(MANUAL_SUFFIX)


def render_fault_lanes(run: RunView, axis: TimeAxis) -> list[Line]:
    """Render up to `FAULT_LANES_MAX` lanes. If more are needed, the top lane reads "… N earlier faults"."""
    lanes = _faults_by_lane(run)
    shown = lanes[-FAULT_LANES_MAX:]
    lines = [_render_fault_lane(run, faults, axis) for faults in shown]
    if len(lanes) > len(shown):
        before = sum(len(faults) for faults in lanes[: len(lanes) - len(shown) + 1])
        lines[0] = render_label(f"… {before} earlier faults", "dim")
    return lines


def _faults_by_lane(run: RunView) -> list[list[ObservedFault]]:
    """Group faults into lanes by kind and target, or by kind alone if that needs too many lanes."""
    # Use spec order, which is the same in both variants.
    faults = sorted(merge_typed_words(run.faults), key=lambda fault: (fault.step < 0, max(0, fault.step)))
    lanes: dict[tuple[bool, str], list[ObservedFault]] = {}
    for kind in (partial(format_as_command, run), attrgetter("fault_type")):
        lanes = {}
        for fault in faults:
            lanes.setdefault((fault.step < 0, kind(fault)), []).append(fault)
        if len(lanes) <= FAULT_LANES_MAX:
            break
    return list(lanes.values())


def merge_typed_words(faults: Iterable[ObservedFault]) -> list[ObservedFault]:
    """Merge consecutive `type` faults on the same editor process, so that they do not crowd out other faults.

    In a collaborative editing incident, the run records each word that is typed into an editor as a `type` fault.
    """
    merged: list[ObservedFault] = []
    for fault in faults:
        if (
            fault.fault_type == "type"
            and merged
            and (merged[-1].fault_type, merged[-1].target) == (fault.fault_type, fault.target)
        ):
            merged[-1] = replace(fault, started_ns=merged[-1].started_ns)
        else:
            merged.append(fault)
    return merged


def _fault_lane_label(run: RunView, faults: list[ObservedFault], max_width: int) -> str:
    """Name a lane's first fault and count the others. Abbreviate the label, or truncate it if that is not enough."""
    more = len({format_as_command(run, fault) for fault in faults}) - 1
    full = format_as_command(run, faults[0]) + (f" and {more} more" if more else "")
    compact = format_as_command(run, faults[0], compact=True) + (f" +{more}" if more else "")
    return full if len(full) <= max_width else shorten(compact, max_width)


def _render_fault_lane(run: RunView, faults: list[ObservedFault], axis: TimeAxis) -> Line:
    """Render one lane of faults: a label, a bar for each fault, and a note if there is space for one."""
    manual = faults[0].step < 0
    # Label manual faults, so that color is not the only signal.
    label = (
        f"{_fault_lane_label(run, faults, MANUAL_LABEL_WIDTH)}{MANUAL_SUFFIX}"
        if manual
        else _fault_lane_label(run, faults, LABEL_WIDTH - 1)
    )
    spans = render_label(label, "accent" if manual else "warn")
    cells = [" "] * axis.cell_count
    for fault in faults:
        begin = axis.cell_at(fault.started_ns)
        end = axis.cell_at(fault.ended_ns or axis.now_ns)
        cells[begin : end + 1] = "▒" * (end - begin + 1)
    bars = "".join(cells).rstrip()
    begin = len(bars) - len(bars.lstrip())
    note = _describe_fault_timing(run, faults[0]) if len(faults) == 1 else f"×{len(faults)}"
    if note and len(note) + 1 <= axis.cell_count - len(bars):
        return [*spans, Span(bars, "warn"), Span(f" {note}", "dim")]
    if note and len(note) + 1 <= begin:  # before the bar
        return [*spans, Span(f"{note.rjust(begin - 1)} ", "dim"), Span(bars.lstrip(), "warn")]
    return [*spans, Span(bars, "warn")]


def _describe_fault_timing(run: RunView, fault: ObservedFault) -> str:
    """Describe how often a fault was triggered, its duration, and its position relative to the vulnerable window."""
    duration_text = (
        duration(((fault.ended_ns or run.ended_ns or run.now_ns) - fault.started_ns) // 1_000)
        if fault.ended_ns != fault.started_ns
        else ""
    )
    return " · ".join(
        filter(None, (f"×{fault.hits}" if fault.hits else "", duration_text, describe_window_position(run, fault)))
    )


def render_window_lane(run: RunView, axis: TimeAxis) -> list[Line]:
    """Render the lane of the vulnerable window, or no lines if the incident defines no window."""
    window = run.description.window if run.description is not None else None
    if window is None:
        return []
    spans = render_label("vulnerable window", "accent")
    windows = open_periods(run)
    if not windows:
        return [[*spans, Span("never opened" if run.is_over else "not open yet", "faint")]]
    cells = [" "] * axis.cell_count
    for opened_ns, closed_ns in windows:
        begin = axis.cell_at(opened_ns)
        end = axis.cell_at(closed_ns or axis.now_ns)
        cells[begin : end + 1] = "━" * (end - begin + 1)
    return [[*spans, Span("".join(cells).rstrip(), "accent")]]
