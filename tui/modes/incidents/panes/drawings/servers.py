"""Draws the servers of an incident run: their labels, and a diagram that groups the labels by rack.

The incident spec defines a table of values that the run's processes report (see `scenarios.spec.view`). Here, each row
of that table is a server. The value in the first column is the server's *activity*: what it last reported to be doing.

A server's *label* consists of a glyph for its process state, its name and its activity. The ring diagram (`ring.py`)
and the table on screen use the same labels.
"""

from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import ObservedProcess, RunView
from tui.modes.incidents.panes.run_status import display_state, process_glyph
from tui.modes.incidents.panes.values import cell_mark_ignoring_row
from tui.modes.incidents.state import IncidentState
from tui.state import Span, UiState
from tui.widgets.drawing.spans import clip, duration, pad

RACK_GAP = 1  # blank cells between two racks


def render_racks(run: RunView, ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the rack diagram: one column of server labels per rack, with values below each label if there is room."""
    servers_by_rack = run.view_spec.racks
    rack_width = (width - 1) // len(servers_by_rack)
    servers_max = max(map(len, servers_by_rack.values()))
    lines_per_server = 2 if height > 2 * servers_max else 1
    lines: list[list[Span]] = [[] for _ in range(1 + lines_per_server * servers_max)]
    for number, (rack, names) in enumerate(servers_by_rack.items()):
        column = [
            [Span(rack, "axis")],
            *(
                line
                for name in names
                for line in (render_server_label(run, name, ui), _render_values_below_name(run, name))[
                    :lines_per_server
                ]
            ),
        ]
        for line, spans in zip(lines, column, strict=False):
            pad(line, 1 + number * rack_width)
            line += clip(spans, rack_width - RACK_GAP)
    return lines


def _render_values_below_name(run: RunView, name: str) -> list[Span]:
    return [Span("  "), *(span for part in render_server_values(run, name) for span in (*part, Span(" ")))]


def render_server_label(run: RunView, name: str, ui: UiState) -> list[Span]:
    """Render a server's state glyph, name and current activity."""
    process = run.processes.get(name, ObservedProcess(name))
    is_selected = name == ui.mode_state(IncidentState).process
    activity = describe_activity(run, name)
    return [
        process_glyph(process, run, ascii=ui.ascii),
        Span(name, "title+selected" if is_selected else "title"),
        *([Span(" "), activity] if activity.text else []),
    ]


def describe_activity(run: RunView, name: str) -> Span:
    """Return the server's activity or, if its process is not running, a text such as "paused 1.1 s" or "down 9.4 s".

    The text is empty if the server has reported no activity since its latest start.
    """
    process = run.processes.get(name)
    if process is None or not process.spans:
        return Span("")
    since = duration((max(run.ended_ns or run.now_ns, process.spans[-1].from_ns) - process.spans[-1].from_ns) // 1_000)
    match display_state(process, run):
        case "paused":
            return Span(f"paused {since}", "paused")
        case "down":
            return Span(f"down {since}", "dead")
    # The activity comes from the server's own records, so it can be out of date.
    cell = run.rows.get(name, {}).get(0)
    if cell is None or cell.at_ns < _last_start_ns(process):
        return Span("")
    return _format_value(run, name, 0)


def _last_start_ns(process: ObservedProcess) -> int:
    before = ("gone", *(span.state for span in process.spans))
    return max(
        (
            span.from_ns
            for span, previous_state in zip(process.spans, before, strict=False)
            if previous_state == "gone" and span.state == "up"
        ),
        default=0,
    )


def render_server_values(run: RunView, name: str, first_column: int = 1) -> list[list[Span]]:
    """Render a server's non-empty table values from `first_column` on, each after its column title."""
    parts: list[list[Span]] = []
    for i, column in enumerate(run.view_spec.column):
        cell = run.rows.get(name, {}).get(i)
        if i >= first_column and cell is not None and cell.value not in (None, ""):
            # A column that sets `stage` in the spec shows the server's state as a phrase, so its title is omitted.
            parts.append([*([] if column.stage else [Span(f"{column.title} ", "dim")]), _format_value(run, name, i)])
    return parts


def _format_value(run: RunView, name: str, column_index: int) -> Span:
    glyph, style = cell_mark_ignoring_row(run, name, column_index)
    return Span(f"{format_cell(run.rows[name][column_index].value)} {glyph}".rstrip(), style)
