"""The LOGS pane, which takes the place of WHY unless that shows the story or a command's output."""

import re
from bisect import bisect_left
from functools import lru_cache

from cluster.core.types import MS, SECOND
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.text.plaintext import mask_controls
from cluster.text.stderr_errors import names_error
from tui.modes.debugger.panes import story, why
from tui.modes.debugger.view import DebugView
from tui.modes.own.request_debugger.state import selected_entry, shown_timeline
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

_RELATED_US = SECOND  # a line that is further from the selection is probably about something else, so it is dimmed
_REACTION_US = 20 * MS  # a program logs the failure of a request at once
_STACK_TRACE_LINES_MAX = 100
# In a smaller pane, one wrapped line would displace the others.
_WRAPPING_WIDTH_MIN = 70
_WRAPPING_HEIGHT_MIN = 8
_OWN_TIMESTAMP = re.compile(r"^.{0,30}?\d\d:\d\d:\d\d\S* ")  # it would fill a narrow row, which has the time already


def is_shown(view: DebugView, ui: UiState) -> bool:
    return shown_timeline(view, ui) is not None and not view.command and not story.is_shown(view, ui)


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.branch.requests is None or not is_shown(view, ui):
        return why.rows(view, ui, width, height)
    lines = render_logs(view.branch.requests, (), selected_entry(view, ui), width, height)
    return fit(lines, width, height, ascii=ui.ascii)


def render_logs(timeline: RequestTimeline, nodes: tuple[str, ...], entry: Entry, width: int, height: int) -> list[Row]:
    """Draw the lines of `nodes`, or else of all programs, that are nearest in time to an entry."""
    if height <= 0:
        return []
    logs = _select_logs(timeline, nodes)
    if not logs:
        return [(Span(" no lines were recorded", "dim"),)]
    drawn: dict[int, list[Row]] = {}
    free = height
    is_small = width < _WRAPPING_WIDTH_MIN or height < _WRAPPING_HEIGHT_MIN
    for line in _rank_lines(logs, entry, height, is_small=is_small):
        prefix = f" {line.at_us / SECOND:6.3f} s {timeline.name(line.node)} "
        style = "warn" if names_error(line.text) else "text"
        if abs(line.at_us - entry.at_us) >= _RELATED_US:
            style = "dim"
        text = mask_controls(shorten_line(line.text))
        if is_small:
            drawn[line.index] = [(Span(prefix, "dim"), Span(text, style))]
        else:
            drawn[line.index] = wrap_to_rows(text, width, style, prefix)[:free]
        free -= len(drawn[line.index])
        if not free:
            break
    return [row for index in sorted(drawn) for row in drawn[index]]


def shorten_line(text: str) -> str:
    return _OWN_TIMESTAMP.sub("…", text)


def _rank_lines(logs: list[Entry], entry: Entry, height: int, *, is_small: bool) -> list[Entry]:
    """Put the nearest lines first. In a small pane, the error at the end of a stack trace precedes its frames."""
    position = bisect_left(logs, entry.index, key=lambda line: line.index)
    near = logs[max(0, position - height) : position + max(height, _STACK_TRACE_LINES_MAX)]

    def rank(line: Entry) -> tuple[bool, int, int]:
        delay_us = line.at_us - entry.at_us
        is_reaction = is_small and 0 <= delay_us < _REACTION_US and names_error(line.text)
        return not is_reaction, abs(delay_us), abs(line.index - entry.index)

    return sorted(near, key=rank)


@lru_cache(maxsize=64)
def _select_logs(timeline: RequestTimeline, nodes: tuple[str, ...]) -> list[Entry]:
    return [line for line in timeline.logs if not nodes or line.node in nodes]
