"""Servers of an incident where they stand in the cluster: the sign of each one's process, what it does now, and what its records say.

Law 1: the parent's word comes first: who stands still or was killed does nothing, whatever it said last.
Law 2: what a process said before it was started again is over.
"""

from __future__ import annotations

from scenarios.watch.differences import text_of
from scenarios.watch.run_view import ProcessSeen, RunView
from tui.modes.incidents.panes.run_status import sign_of, state_of
from tui.modes.incidents.panes.values import style_of
from tui.modes.incidents.state import IncidentState
from tui.state import Span, UiState
from tui.widgets.drawing.spans import clip, duration, pad

GAP = 1


def racks(run: RunView, ui: UiState, width: int, room: int) -> list[list[Span]]:
    """Rack beside rack, their servers below one another; what else is known of them stands under each, where there is room for it."""
    placed = run.view.racks
    cells = (width - 1) // len(placed)
    tall = max(map(len, placed.values()))
    each = 2 if room > 2 * tall else 1
    lines: list[list[Span]] = [[] for _ in range(1 + each * tall)]
    for number, (rack, names) in enumerate(placed.items()):
        column = [
            [(rack, "axis")],
            *(line for name in names for line in (server_label(run, name, ui), _values_below_name(run, name))[:each]),
        ]
        for line, spans in zip(lines, column, strict=False):
            pad(line, 1 + number * cells)
            line += clip(spans, cells - GAP)
    return lines


def _values_below_name(run: RunView, name: str) -> list[Span]:
    return [("  ", ""), *(span for part in values_of_server(run, name) for span in (*part, (" ", "")))]


def server_label(run: RunView, name: str, ui: UiState) -> list[Span]:
    process = run.processes.get(name, ProcessSeen(name))
    chosen = name == ui.of(IncidentState).process
    said = current_activity(run, name)
    return [
        sign_of(process, run, ascii=ui.ascii),
        (name, "title+cursor" if chosen else "title"),
        *([(" ", ""), said] if said[0] else []),
    ]


def current_activity(run: RunView, name: str) -> Span:
    """ "paused 1.1 s", "down 9.4 s", or its own last words, by the first column."""
    process = run.processes.get(name)
    if process is None or not process.spans:
        return "", ""
    since = duration((max(run.ended_ns or run.now_ns, process.spans[-1].from_ns) - process.spans[-1].from_ns) // 1_000)
    match state_of(process, run):
        case "paused":
            return f"paused {since}", "paused"
        case "gone":
            return f"down {since}", "dead"
    cell = run.rows.get(name, {}).get(0)
    if cell is None or cell.at_ns < _last_start_ns(process):  # law 2
        return "", ""
    return _value(run, name, 0)


def _last_start_ns(process: ProcessSeen) -> int:
    """When it was started last."""
    before = ("gone", *(span.state for span in process.spans))
    return max(
        (
            span.from_ns
            for span, was in zip(process.spans, before, strict=False)
            if was == "gone" and span.state == "up"
        ),
        default=0,
    )


def values_of_server(run: RunView, name: str, first: int = 1) -> list[list[Span]]:
    """What the columns from `first` on say of it; stages speak for themselves."""
    parts: list[list[Span]] = []
    for i, column in enumerate(run.view.column):
        cell = run.rows.get(name, {}).get(i)
        if i >= first and cell is not None and cell.value not in (None, ""):
            parts.append([*([] if column.stage else [(f"{column.title} ", "dim")]), _value(run, name, i)])
    return parts


def _value(run: RunView, name: str, i: int) -> Span:
    sign, style = style_of(run, name, i)
    return f"{text_of(run.rows[name][i].value)} {sign}".rstrip(), style
