"""The demo's agenda: one line per incident with its planned start time.

The audience can see the agenda, so it shows headlines instead of incident names and verdicts, which reveal answers.
"""

from __future__ import annotations

from tui.modes.demo.state import DemoState
from tui.state import Row
from tui.widgets.drawing.spans import count, fit

LEAD = "   "


def agenda_rows(demo: DemoState, width: int, height: int) -> list[Row]:
    """Render as many agenda entries as fit around the selected one."""
    minutes = len(demo.stops) * demo.each_s // 60
    head = f"{count(len(demo.stops), 'incident')} in {count(minutes, 'minute')}; {clock(demo.gone_s)} elapsed"
    room = max(1, height - 3)
    first = max(0, min(demo.chosen - room // 2, len(demo.stops) - room))
    lines = [_line(demo, place) for place in range(first, min(len(demo.stops), first + room))]
    return fit([(), ((LEAD, ""), (head, "dim")), (), *lines], width, height)


def clock(seconds: int) -> str:
    return f"{seconds // 60}:{seconds % 60:02}"


def _line(demo: DemoState, place: int) -> Row:
    headline = demo.headlines[place] if place < len(demo.headlines) else demo.stops[place]
    first, dot, _ = headline.partition(". ")
    selected = place == demo.chosen
    now = "now" if place == demo.at else clock(place * demo.each_s)
    style = "title" if selected else "text" if place >= demo.at else "dim"
    return (
        (" ▸ " if selected else LEAD, "accent"),
        (f"{now:>5}   ", "good" if place == demo.at else "dim"),
        (first + dot.strip(), style),
    )
