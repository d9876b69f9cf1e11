"""Draws the servers of an incident run on a consistent-hashing ring, with their status inside the ring.

The servers divide the ring into *arcs*. An arc is owned by the server at its clockwise end or, if that server has been
removed, by the next remaining one. The arc is drawn with the last character of its owner's name. For example, if db3 is
removed, its arc changes from "333" to "444".

The incident spec's [view] section defines a table with one row per server. This module reads its columns as follows:
- Column 0 is non-empty while the server is removed from the ring.
- Column 1 is the number of database records that the server has received.
- Further columns are shown as status text.
"""

import math

from scenarios.watch.run_view import ObservedProcess, RunView
from tui.modes.incidents.panes.drawings.servers import describe_activity, render_server_label, render_server_values
from tui.modes.incidents.panes.run_status import process_glyph
from tui.modes.incidents.state import IncidentState
from tui.state import Span, UiState
from tui.widgets.drawing.canvas import Canvas, Point
from tui.widgets.drawing.spans import clip, width_of

MIN_WIDTH = 44
MIN_HEIGHT = 6
LABEL_WIDTH = 10  # fits a server's glyph, name and received records: "●db3 +1200"
SEPARATOR = " · "
# The number of points sampled around the circle. It is large enough to hit every terminal cell on the ring.
ANGLE_STEPS = 720


def render_ring(run: RunView, ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render the ring. The area must be at least `MIN_WIDTH` × `MIN_HEIGHT`."""
    canvas = Canvas(width, height)
    servers = run.view_spec.ring
    middle_x = (width - 1) / 2
    middle_y = (height - 1) / 2
    radius_x = width / 2 - LABEL_WIDTH - 1
    radius_y = middle_y

    def position_at(fraction: float) -> Point:
        """Return the position at a fraction of the circle, clockwise from the top."""
        angle = 2 * math.pi * fraction - math.pi / 2
        return round(middle_x + radius_x * math.cos(angle)), round(middle_y + radius_y * math.sin(angle))

    for (x, y), step in _thin_outline([(position_at(step / ANGLE_STEPS), step) for step in range(ANGLE_STEPS)]):
        primary = math.ceil(step * len(servers) / ANGLE_STEPS) % len(servers)
        owner = _arc_owner(run, primary)
        canvas.put(x, y, servers[owner][-1], "dim" if owner == primary else "warn")
    for number, name in enumerate(servers):
        _draw_server(run, ui, canvas, name, position_at(number / len(servers)))
    _draw_statuses(run, ui, canvas, round(2 * radius_x * 0.8) - 1)
    return [list(row) for row in canvas.to_rows()]


def _thin_outline(points: list[tuple[Point, int]]) -> list[tuple[Point, int]]:
    """Drop repeated points and corner points from the circle's outline, so that it is one character thick.

    Each item of `points` is a screen position and its angle, where `ANGLE_STEPS` is a full circle.
    """
    line: list[tuple[Point, int]] = []
    for place, step in points:
        if line and line[-1][0] == place:
            continue
        if len(line) > 1 and max(abs(place[0] - line[-2][0][0]), abs(place[1] - line[-2][0][1])) == 1:
            line.pop()
        line.append((place, step))
    return line


def _arc_owner(run: RunView, primary_index: int) -> int:
    """Return the index of an arc's current owner. `primary_index` is that of the server at the arc's clockwise end."""
    servers = run.view_spec.ring
    after = [(primary_index + offset) % len(servers) for offset in range(len(servers))]
    # If all servers are removed, the arc keeps its original owner.
    return next((number for number in after if not _is_removed(run, servers[number])), primary_index)


def _is_removed(run: RunView, name: str) -> bool:
    cell = run.rows.get(name, {}).get(0)
    return cell is not None and bool(cell.value)


def _draw_server(run: RunView, ui: UiState, canvas: Canvas, name: str, position: tuple[int, int]) -> None:
    """Draw a server's glyph on the ring. Beside the ring, write its name and the number of records that it received."""
    x, y = position
    glyph, style = process_glyph(run.processes.get(name, ObservedProcess(name)), run, ascii=ui.ascii)
    received = run.rows.get(name, {}).get(1)
    gained = f" +{received.value} " if received is not None else ""
    is_left_half = x < canvas.width // 2 - 1
    canvas.put(x, y, glyph, style)
    # Separate the name from the ring's digits.
    canvas.put(x - len(name) - 1 if is_left_half else x + len(name) + 1, y, " ", "")
    canvas.put(
        x - len(name) if is_left_half else x + 1,
        y,
        name,
        "title+selected" if name == ui.mode_state(IncidentState).process else "title",
    )
    canvas.put(x - len(name) - len(gained) if is_left_half else x + len(name) + 1, y, gained, "warn")


def _draw_statuses(run: RunView, ui: UiState, canvas: Canvas, width: int) -> None:
    """Draw the servers' status texts inside the ring, shortening them if they do not fit."""
    statuses = [status for name in run.view_spec.ring if (status := _render_server_status(run, ui, name, width))]
    max_lines = canvas.height - 4 if canvas.height > 7 else canvas.height - 2
    # Shorten the multi-line texts, starting with the first server's.
    while sum(map(len, statuses)) > max_lines and (
        long := next((status for status in statuses if len(status) > 1), None)
    ):
        long.pop()
    lines = [line for status in statuses for line in status][-max_lines:]
    for number, spans in enumerate(lines):
        x = (canvas.width - width) // 2 + 1
        y = (canvas.height - len(lines) + 1) // 2 + number
        for text, style in clip(tuple(spans), width):
            canvas.put(x, y, text, style)
            x += len(text)


def _render_server_status(run: RunView, ui: UiState, name: str, width: int) -> list[list[Span]]:
    """Render the status lines of one server, wrapped to `width`. Return no lines if it has nothing to report."""
    parts = render_server_values(run, name, first_column=2)
    if not parts and not describe_activity(run, name)[0]:
        return []
    lines = [render_server_label(run, name, ui)]
    for part in parts:
        if width_of(lines[-1]) + len(SEPARATOR) + width_of(part) > width:
            lines.append([Span(" " * min(2 + len(name), width - width_of(part))), *part])
        else:
            lines[-1] += [Span(SEPARATOR if len(lines[-1]) > 2 else " ", "dim"), *part]
    return lines
