"""The demo's agenda: one line per incident with its planned start time.

The audience can see the agenda, so it shows only each incident's headline. Names and verdicts would reveal the answers
to the questions that the demo asks the audience.
"""

from cluster.text.durations import format_minutes
from tui.modes.demo.state import DemoState
from tui.state import Row, Span
from tui.widgets.drawing.spans import count, fit

INDENT = "   "


def render_agenda(demo: DemoState, width: int, height: int) -> list[Row]:
    """Render as many agenda entries as fit around the selected one."""
    minutes = len(demo.slugs) * demo.incident_duration_s // 60
    head = (
        f"{count(len(demo.slugs), 'incident')} in {count(minutes, 'minute')}; {format_minutes(demo.elapsed_s)} elapsed"
    )
    list_height = max(1, height - 3)
    first = max(0, min(demo.agenda_cursor - list_height // 2, len(demo.slugs) - list_height))
    lines = [_render_entry(demo, index) for index in range(first, min(len(demo.slugs), first + list_height))]
    return fit([(), (Span(INDENT), Span(head, "dim")), (), *lines], width, height)


def _render_entry(demo: DemoState, index: int) -> Row:
    """Render one entry: its start time and the first sentence of its headline."""
    headline = demo.headlines[index] if index < len(demo.headlines) else demo.slugs[index]
    first, dot, _ = headline.partition(". ")
    selected = index == demo.agenda_cursor
    start_time = "now" if index == demo.agenda_index else format_minutes(index * demo.incident_duration_s)
    style = "title" if selected else "text" if index >= demo.agenda_index else "dim"
    return (
        Span(" ▸ " if selected else INDENT, "accent"),
        Span(f"{start_time:>5}   ", "good" if index == demo.agenda_index else "dim"),
        Span(first + dot.strip(), style),
    )
