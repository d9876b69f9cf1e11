"""Assembles the moving picture: a summary, the nodes with their messages, logs or gauges, and the events.

Nodes that are too many for cards become *tiles*, which have only a glyph and a name. A rumor then gets a tree.
"""

import re
from collections.abc import Sequence
from itertools import combinations
from typing import NamedTuple

from rich.cells import cell_len

from cluster.debugger.picture.emphasis import read_emphasis
from cluster.debugger.picture.focus import RUMOUR, SUSPICION
from cluster.debugger.picture.frames import Frame
from cluster.debugger.traces.participants import is_node
from cluster.telemetry.tracing.turns import SentMessage
from tui.modes.picture.panes import summary
from tui.modes.picture.panes.gauges import draw_gauges
from tui.modes.picture.panes.legend_row import render_legend
from tui.modes.picture.panes.logs import draw_logs, measure_indexes
from tui.modes.picture.panes.nodes import describe_node
from tui.modes.picture.panes.traffic import list_links, list_messages
from tui.modes.picture.view import PictureView
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.cards import draw_card, draw_tile, find_text_rows
from tui.widgets.cluster_picture.layout import CARD_HEIGHT_MIN, CARD_WIDTH_FULL, LARGE_NAME_HEIGHT, Box, grow_parts
from tui.widgets.cluster_picture.messages import DrawnMessage, Traffic
from tui.widgets.cluster_picture.picture import draw_wall
from tui.widgets.cluster_picture.stage import Stage, arrange_cards, arrange_tiles, count_lanes, count_tile_rows
from tui.widgets.cluster_picture.tree import arrange_tree, join_siblings
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import ASCII_TRANSLATION, count, fit

_SIZE_MIN = (40, 9)  # the summary, the client, a lane, the cards and the legend
_EVENTS_WIDTH = 30
_EVENTS_BESIDE_WIDTH_MIN = 80 + _EVENTS_WIDTH
_EVENT_ROWS = 2  # what an instant replay has to spare at 80x24
_LOG_ROWS_MIN = 3  # as in Figure 8 of the Raft paper
_LOG_WIDTH_MIN = 4  # a term, the commit mark and a gap


class Staging(NamedTuple):
    """What to point out. With a `caption`, the events stay below the picture, which gets the whole width."""

    selection: NodeSelection = NodeSelection()
    selected_message: SentMessage | None = None
    caption: str | None = None


def rows(view: PictureView, ui: UiState, width: int, height: int) -> list[Row]:
    return [] if view.frame is None else render_frame(view.frame, ui, width, height)


def render_frame(frame: Frame, ui: UiState, width: int, height: int, staging: Staging | None = None) -> list[Row]:
    if width < _SIZE_MIN[0] or height < _SIZE_MIN[1]:
        return fit([[Span(" too small for the moving picture", "dim")]], width, height, ascii=ui.ascii)
    drawing = Drawing(frame, width, height, staging or Staging(), ascii=ui.ascii)
    lines = drawing.canvas.to_rows()
    return [tuple(Span(_to_ascii(text), style) for text, style in line) for line in lines] if ui.ascii else lines


def _to_ascii(text: str) -> str:
    translated = text.replace("✓", "+").translate(ASCII_TRANSLATION)
    return re.sub(r"[^ -~]+", lambda match: "?" * cell_len(match[0]), translated)  # users' keys, values and roles


class Drawing:
    """The drawing of one frame. `stage` and `drawn` say where the nodes and the messages are."""

    stage: Stage
    drawn: list[DrawnMessage]

    def __init__(self, frame: Frame, width: int, height: int, staging: Staging, *, ascii: bool) -> None:
        self.canvas = Canvas(width, height)
        self._frame = frame
        self._staging = staging
        self._ascii = ascii
        self._emphasis = read_emphasis(staging.caption or "")
        self._nodes = {
            node.node: describe_node(frame, node)._replace(cursor=staging.selection.cursor_at(node.node))
            for node in frame.nodes
        }
        self._tile_width = 1 + max((cell_len(node.name) for node in self._nodes.values()), default=0)
        # The events may take columns from the cards only while these keep their full wording.
        needed = len(self._nodes) * (CARD_WIDTH_FULL + 1) + _EVENTS_WIDTH
        is_beside = staging.caption is None and width >= max(_EVENTS_BESIDE_WIDTH_MIN, needed)
        self._width = width - _EVENTS_WIDTH if is_beside else width
        # A rumor's tree already says who told whom.
        parts = self._divide_rows(
            height, events_height=0 if is_beside or frame.focus.protocol == RUMOUR else _EVENT_ROWS
        )
        summary.draw_summary(self.canvas, frame)
        self._draw_cluster(parts)
        if is_beside:
            self._draw_rule(range(self._width + 1, width), 1, f"EVENTS ({'s' if frame.began_us is None else 'ms'})")
            events = summary.render_event_column(frame, _EVENTS_WIDTH - 1, height - 2)
            self._put_rows(self._width + 1, 2, events)
        else:
            self._put_rows(0, parts["events"].start, summary.render_event_lines(frame, width, len(parts["events"])))

    def _divide_rows(self, height: int, events_height: int) -> dict[str, range]:
        """Return the rows of each part. `links` starts with the client's row, and `table` with its heading."""
        frame = self._frame
        lanes = min(count_lanes(len(self._nodes)), 2 * len(self._nodes))  # more would dwarf the cards
        table = [0, 0, 0, 0]
        if frame.focus.protocol == SUSPICION:
            observers = len(self._nodes) - 1
            table = [min(observers, 4), min(observers, 8), min(observers, 8), 2 * observers]
        elif frame.has_logs:
            table = [_LOG_ROWS_MIN, _LOG_ROWS_MIN + 1, 2 * _LOG_ROWS_MIN, 4 * _LOG_ROWS_MIN]
        heights = {"links": 2, "cards": CARD_HEIGHT_MIN, "table": 1, "events": 0}
        steps = [
            ("links", 1 + min(lanes, 2)),
            *(("table", 1 + rows) for rows in range(table[0] + 1)),
            *(("links", 1 + rows) for rows in range(min(lanes, 8) + 1)),
            ("events", events_height if self._staging.caption is None else min(1, events_height)),
            ("cards", CARD_HEIGHT_MIN + 1),
            ("cards", CARD_HEIGHT_MIN + 1 + LARGE_NAME_HEIGHT * (not self._ascii)),
            ("table", 1 + table[1]),
            ("events", events_height),
            ("links", 1 + lanes),
            ("table", 1 + table[2]),
            ("links", 1 + 2 * lanes),
            ("table", 1 + table[3]),
        ]
        grow_parts(heights, steps, height - 1)
        heights["links"] += height - 1 - sum(heights.values())
        parts = {}
        top = 1
        for part, rows in heights.items():
            parts[part] = range(top, top + rows)
            top += rows
        return parts

    def _draw_cluster(self, parts: dict[str, range]) -> None:
        frame = self._frame
        table = parts["table"]
        area = Box(range(measure_indexes(frame) if frame.has_logs else 0, self._width), range(1, table.start))
        links = frame.links
        # If every possible link can have a lane, it keeps that lane in all steps of a talk.
        if self._staging.caption is not None and count_lanes(len(self._nodes)) < len(parts["links"]):
            links += tuple(combinations(self._nodes, 2))
        stage = arrange_cards(frame.groups, links, frame.client, area, len(parts["cards"]))
        if stage is not None:
            for node in self._nodes.values():
                draw_card(self.canvas, node, stage.boxes[node.id], find_text_rows(parts["cards"]), ascii=self._ascii)
            notice = self._draw_traffic(stage, is_crowded=False)
        elif frame.focus.protocol == RUMOUR:
            notice = self._draw_tree(area)
        else:
            notice = self._draw_traffic(self._draw_tiles(area), is_crowded=True)
        if frame.focus.protocol == SUSPICION:
            draw_gauges(self.canvas, frame, table, self._width, ascii=self._ascii)
            self._draw_legend(area.rows.start, notice)
            return
        self._draw_legend(table.start, notice)
        if frame.has_logs and stage is not None and len(table) > 1:
            columns = {node: stage.boxes[node].columns for node in self._nodes if is_node(node)}
            draw_logs(self.canvas, frame, columns, table[1:], self._emphasis)
        elif frame.has_logs and len(table) > 2:
            self._draw_named_logs(Box(area.columns, table[1:]))

    def _draw_named_logs(self, area: Box) -> None:
        """Draw the logs of tiles, which have no columns of their own."""
        nodes = list(filter(is_node, self._nodes))
        width = max(_LOG_WIDTH_MIN, self._tile_width, len(area.columns) // len(nodes))
        columns = {node: range(x, x + width) for node, x in zip(nodes, area.columns[: 1 - width : width], strict=False)}
        for node, column in columns.items():
            self.canvas.put(column.start, area.rows.start, self._nodes[node].name, "title")
        draw_logs(self.canvas, self._frame, columns, area.rows[1:], self._emphasis)

    def _draw_tiles(self, area: Box, *, is_quiet: bool = False) -> Stage:
        groups = self._frame.groups
        width = self._tile_width
        if client := self._frame.client:
            groups, width = (*groups[:-1], (*groups[-1], client)), max(width, len(client))
        stage = arrange_tiles(groups, width, area)
        for node in self._nodes.keys() & stage.boxes.keys():
            draw_tile(self.canvas, self._nodes[node], stage.boxes[node], is_quiet=is_quiet)
        return stage

    def _draw_tree(self, area: Box) -> str:
        """Draw all nodes as tiles, and below them the tree of those that the rumor has reached."""
        frame = self._frame
        tile_rows = min(len(area.rows), count_tile_rows(frame.groups, self._tile_width, area.columns))
        if len(frame.deliveries) <= 1:  # there is no tree yet
            tile_rows = len(area.rows)
        tiles = self._draw_tiles(Box(area.columns, area.rows[:tile_rows]), is_quiet=tile_rows < len(area.rows))
        self._draw_walls(tiles)
        tree, lefts = arrange_tree(
            frame.deliveries, self._tile_width, Box(area.columns[1:], area.rows[tile_rows + 1 :])
        )
        reached = [node.node for node in frame.nodes if node.informant is not None and lefts]
        if lefts:
            self._draw_rule(area.columns, area.rows[tile_rows], "")
        for hop, x in enumerate(lefts):
            self.canvas.put(x - 1, area.rows[tile_rows], f" hop {hop} " if hop else " start ", "heading")
        for node in tree.boxes.keys() & reached:
            draw_tile(self.canvas, self._nodes[node], tree.boxes[node])
        join_siblings(self.canvas, [box for node, box in tree.boxes.items() if node in reached])
        self._draw_traffic(tree, is_crowded=True)
        if hidden := len(self._nodes.keys() - tiles.boxes.keys() - (tree.boxes.keys() & reached)):
            return f"{count(hidden, 'node')} not drawn"
        omitted = len(reached - tree.boxes.keys())
        return f"no room for {omitted} in the tree" if omitted else ""

    def _draw_walls(self, stage: Stage) -> Sequence[Box]:
        walls = stage.walls if len(self._frame.sides) > 1 else ()
        for wall in walls:
            draw_wall(self.canvas, wall)
        return walls

    def _draw_traffic(self, stage: Stage, *, is_crowded: bool) -> str:
        """Draw the walls, the client, the links and the messages. Return a notice about what is missing, or ""."""
        frame = self._frame
        links = list(list_links(frame, is_crowded=is_crowded))
        messages = list_messages(frame, self._emphasis, self._staging.selected_message)
        if is_crowded and frame.focus.protocol == RUMOUR:  # the tree has no links for other gossip
            messages = [message for message in messages if message.label.wordings[0]]
        self.stage = stage
        self.drawn = Traffic(self.canvas, stage, self._draw_walls(stage)).draw(links, messages)
        ends = {end for each in (*links, *messages) for end in each[:2]}
        if (box := stage.boxes.get(frame.client)) and frame.client in ends:
            tag = frame.client.center(len(box.columns))
            self.canvas.put(box.columns.start, box.rows[len(box.rows) // 2], tag, "dim+inverse")
        if hidden := len(self._nodes.keys() - stage.boxes.keys()):
            return f"{count(hidden, 'node')} not drawn"
        if missing := len(messages) - len(self.drawn):
            return f"{count(missing, 'message')} not drawn"
        return "some messages hidden" if frame.omits_messages else ""

    def _draw_legend(self, y: int, notice: str) -> None:
        self._put_rows(0, y, [render_legend(self._frame, self._emphasis, notice, self._width)])

    def _draw_rule(self, columns: range, y: int, title: str) -> None:
        self.canvas.put(columns.start, y, "─" * len(columns), "frame")
        self.canvas.put(columns.start + 1, y, f" {title} " if title else "", "heading")

    def _put_rows(self, left: int, top: int, rows: Sequence[Row]) -> None:
        for y, row in enumerate(fit(rows, self.canvas.width - left, len(rows)), top):
            x = left
            for text, style in row:
                self.canvas.put(x, y, text, style)
                x += cell_len(text)
