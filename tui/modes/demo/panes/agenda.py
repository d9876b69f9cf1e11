"""All incidents of the talk, for whoever has to leave some out or wants one again: a line each, with the minute it was planned for.

Law 1: a room may read it: it has no names, which give answers away, and no verdicts.
"""

from __future__ import annotations

from tui.modes.demo.state import DemoState
from tui.state import Row
from tui.widgets.drawing.spans import count, fit

LEAD = "   "


def listed(demo: DemoState, width: int, height: int) -> list[Row]:
    """For a stage whose list is open: as many as there is room for, around the chosen one."""
    minutes = len(demo.stops) * demo.each_s // 60
    head = f"{count(len(demo.stops), 'incident')} in {count(minutes, 'minute')}; {clock(demo.gone_s)} elapsed"
    room = max(1, height - 3)
    first = max(0, min(demo.chosen - room // 2, len(demo.stops) - room))
    lines = [_line(demo, place) for place in range(first, min(len(demo.stops), first + room))]
    return fit([(), ((LEAD, ""), (head, "dim")), (), *lines], width, height)


def clock(seconds: int) -> str:
    return f"{seconds // 60}:{seconds % 60:02}"


def _line(demo: DemoState, place: int) -> Row:
    told = demo.headlines[place] if place < len(demo.headlines) else demo.stops[place]
    first, dot, _ = told.partition(". ")
    here = place == demo.chosen
    now = "now" if place == demo.at else clock(place * demo.each_s)
    style = "title" if here else "text" if place >= demo.at else "dim"
    return (
        (" ▸ " if here else LEAD, "accent"),
        (f"{now:>5}   ", "good" if place == demo.at else "dim"),
        (first + dot.strip(), style),
    )
