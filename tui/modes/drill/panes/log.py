"""The LOG pane of the on-call console: the merged log of all processes, optionally filtered by process or text.

The pane shows one batch (one run of the service's workload) at a time.
"""

from __future__ import annotations

import re
from itertools import chain

from scenarios.drill.observations import BatchObservation, ObservedLine
from tui.modes.drill.panes.rendering import format_minutes, is_focused
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.blocks import visible_blocks
from tui.widgets.drawing.spans import fit, width_of, window_around, wrap_to_rows

NAME_CELLS = 11
ID_SHARE_MAX = 0.3  # a value in a larger share of a batch's lines is not an ID
_VALUE = re.compile(r"=([^\s=]*\d[^\s=]*)")


def lines(view: DrillView, ui: UiState) -> tuple[ObservedLine, ...]:
    """Return the log lines that match the filters."""
    observation = _shown_observation(view, ui)
    return observation.matching(ui.filter, ui.of(DrillState).process_filter)


def _shown_observation(view: DrillView, ui: UiState) -> BatchObservation:
    batch = view.shown_batch(ui.of(DrillState).batch)
    return batch.observation if batch is not None else BatchObservation()


def selected_index(view: DrillView, ui: UiState) -> int:
    """Return the index of the selected line (by default the newest), or -1 if there are no lines."""
    state = ui.of(DrillState)
    count = len(lines(view, ui))
    return min(state.log_index, count - 1) if state.log_index >= 0 else count - 1


def line(view: DrillView, ui: UiState) -> ObservedLine | None:
    """Return the selected line, or None."""
    matches = lines(view, ui)
    return matches[selected_index(view, ui)] if matches else None


def followable_id(view: DrillView, ui: UiState) -> str:
    """Return an ID from the selected line that other processes also logged, such as an order or a key, or "".

    The current filter is skipped, as are values so common that they identify a peer rather than a request. Among the
    remaining values, prefer in this order:
    1. Values that contain a letter.
    2. Values that are not process names.
    3. The value that occurs in the most lines.
    """
    selected_line = line(view, ui)
    if selected_line is None:
        return ""
    observation = _shown_observation(view, ui)
    processes = {entry.name for entry in observation.processes} | {entry.process for entry in observation.lines}
    names: list[tuple[bool, bool, int, str]] = []
    for value in dict.fromkeys(
        part for found in _VALUE.findall(selected_line.text) for part in (found, *found.split("/"))
    ):
        others = observation.matching(value)
        logged_by = {entry.process for entry in others}
        if (
            len(value) > 1
            and value != ui.filter
            and len(logged_by) > 1
            and len(others) <= len(observation.lines) * ID_SHARE_MAX
        ):
            names.append((bool(re.search("[a-z]", value, re.IGNORECASE)), value not in processes, len(others), value))
    return max(names)[-1] if names else ""


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render as many complete log lines around the selection as fit."""
    matches = lines(view, ui)
    observation = _shown_observation(view, ui)
    if not matches:
        return fit([((_explain_empty_log(view, ui, observation), "dim"),)], width, height, ascii=ui.ascii)
    selected = selected_index(view, ui)
    focused = is_focused(ui, "log")
    nearby = window_around(len(matches), selected, max(1, height))
    blocks = [_wrapped_rows(observation, matches[i], width, height, marked=focused and i == selected) for i in nearby]
    shown = visible_blocks(blocks, selected - nearby.start, height)
    return fit([*chain(*(blocks[i] for i in shown))], width, height, ascii=ui.ascii)


def _wrapped_rows(
    observation: BatchObservation, entry: ObservedLine, width: int, height: int, *, marked: bool
) -> list[Row]:
    """Render a log line, wrapped with a hanging indent. Only a line that is taller than the pane is truncated."""
    row = _row(observation, entry, marked=marked)
    if width_of(row) <= width:
        return [row]
    text_style = row[-1][1]
    first, *more = wrap_to_rows(entry.text, width, text_style, " " * width_of(row[:-2]), "", max(1, height))
    lead = row[:-2]
    verb, style = row[-2]
    text = first[-1][0]
    return [(*lead, (text[: len(verb)], style), (text[len(verb) :], text_style)), *more]


def _row(observation: BatchObservation, entry: ObservedLine, *, marked: bool) -> Row:
    highlight = "+cursor" if marked else ""
    verb, _, rest = entry.text.partition("=")
    verb, _, name = verb.rpartition(" ") if rest else (entry.text, "", "")
    fields = f" {name}={rest}" if rest else ""
    return (
        ("▸" if marked else " ", "cursor" if marked else ""),
        (f"{_clock(observation.at_s(entry)):>9}  ", "dim"),
        (f"{entry.process:<{NAME_CELLS - 1}} ", f"accent{highlight}"),
        (verb, f"title{highlight}"),
        (fields, f"text{highlight}"),
    )


def _clock(at_s: float) -> str:
    """Format a time as `1:05.32`: the format of alerts and changes, plus hundredths."""
    hundredths = max(0, int(at_s * 100))
    return f"{format_minutes(hundredths // 100)}.{hundredths % 100:02}"


def _explain_empty_log(view: DrillView, ui: UiState, observation: BatchObservation) -> str:
    if not observation.lines:
        return (
            " No log lines yet."
            if not view.batches or not view.completed_batches
            else " No log lines in this batch yet. Press ← for the previous batch."
        )
    process = ui.of(DrillState).process_filter
    prefix = f" No lines from {process}" if process else " No lines"
    return f"{prefix}{f' match {ui.filter!r}' if ui.filter else ' in this batch'}. Press esc to show all lines."
