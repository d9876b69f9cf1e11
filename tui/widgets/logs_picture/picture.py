"""Lays out the picture of the logs: the indexes, each side's rows, the pointers below them, and the legend."""

from collections.abc import Iterator, Sequence
from enum import IntEnum, auto

from rich.cells import cell_len, set_cell_size

from tui.state import Row, Span
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import count, fit, width_of
from tui.widgets.logs_picture import cells
from tui.widgets.logs_picture.bundles import Bundle, bundle_nodes
from tui.widgets.logs_picture.columns import choose_columns
from tui.widgets.logs_picture.comparison import Comparison, Fate, compare_logs
from tui.widgets.logs_picture.description import Side

_CELL_WIDTH_MIN = len("put k3 ✓")
_CELL_WIDTH_WIDE = len(" t2 put k3 ✓ ")
_CELL_WIDTH_MAX = len(" term 12  put k3 ✓ ")
# Seven columns show the shared entries, two disputed ones, those that followed them, and the newest three.
_COLUMNS_WANTED = 7
_COLUMNS_MIN = 5  # the details give way to these
_COLUMNS_MAX = 10  # the nodes name only their newest entries
# This many nodes keep a row each, even if it takes the room of the indexes, or else that of the other annotations.
_NODES_BEFORE_INDEXES = 7
_NODES_BEFORE_ANNOTATIONS = 9
_ROLES = {"leader": "LEADER", "stale": "STALE", "dead": "DOWN", "paused": "PAUSED"}
_ROLE_WIDTH = len("candidate")
_ROLES_WIDTH_MIN = 70  # in a narrower picture, the glyph alone shows the role


class _Need(IntEnum):
    """How much a row is needed. A picture that is too tall loses the rows with the lowest values."""

    PADDING = auto()
    SPACING = auto()
    MARGIN = auto()
    LEGEND = auto()
    WALL = auto()
    MEMBERS = auto()
    MORE_REPLACED = auto()
    REPLACED = auto()
    POINTER = auto()
    HEADING = auto()
    INDEXES = auto()
    NODE = auto()


_Line = tuple[_Need, Sequence[Span]]


def draw_logs(sides: Sequence[Side], width: int, height: int, *, scroll: int = 0, ascii: bool = False) -> list[Row]:
    """Draw the logs. The entries that are not folded end `scroll` entries before the newest."""
    lines = list(_Picture(sides, width, height, scroll, ascii).draw())
    for dropped in _Need:
        if len(lines) > height and dropped is not _Need.NODE:
            lines = [line for line in lines if line[0] is not dropped]
    return fit([spans for _, spans in lines], width, height, ascii=ascii)


class _Picture:
    def __init__(self, sides: Sequence[Side], width: int, height: int, scroll: int, ascii: bool) -> None:
        self._sides = sides
        self._width = width
        self._ascii = ascii
        self._nodes = nodes = [node for side in sides for node in side.nodes]
        self._comparison = compare_logs(nodes)
        self._bundles = bundle_nodes(sides, self._comparison, height - _reserve_rows(len(nodes), len(sides), height))
        self._name_width = max(cell_len(_name_bundle(bundle)) for side in self._bundles for bundle in side)
        self._role_width = _ROLE_WIDTH + 1 if width >= _ROLES_WIDTH_MIN else 0
        self._left = len("▸★ ") + self._name_width + self._role_width
        self._details = {
            heading: 1 + max(len(heading), *(cell_len(node.details[heading]) for node in nodes))
            for heading in nodes[0].details
        }
        room = width - self._left - sum(self._details.values())
        if self._comparison.standings and room < _COLUMNS_MIN * (_CELL_WIDTH_MIN + 1):
            self._details = {}
        self._right = width - sum(self._details.values())
        self._grid = _build_grid(self._comparison, self._right - self._left, scroll)

    def draw(self) -> Iterator[_Line]:
        yield _Need.INDEXES, self._draw_indexes()
        has_commit_pointer = False
        for number, (side, bundles) in enumerate(zip(self._sides, self._bundles, strict=True)):
            if number:
                yield _Need.WALL, [Span(" " + " PARTITION ".center(self._width - 2, "━"), "cut+bold")]
            if side.heading is not None:
                yield _Need.HEADING, [Span(f" {side.heading.fitted(self._width - 1)}", side.heading.style)]
            for position, bundle in enumerate(bundles):
                yield from [(_Need.SPACING, ())] if position else ()
                yield from self._draw_bundle(bundle)
            standings = [each for node in side.nodes if (each := self._comparison.standings.get(node.name))]
            commit = self._comparison.commit
            if commit and not has_commit_pointer and any(e.committed == commit and not e.fate for e in standings):
                has_commit_pointer = True
                yield _Need.POINTER, self._point_at_commit()
            if diverges_at := min((each.diverges_at for each in standings if each.fate), default=0):
                yield _Need.POINTER, self._point_at_divergence(diverges_at)
        if hidden := len(self._nodes) - sum(len(bundle) for side in self._bundles for bundle in side):
            yield _Need.NODE, [Span(f" {count(hidden, 'node')} not shown", "warn")]
        if self._grid.columns:
            yield _Need.MARGIN, ()
            yield _Need.LEGEND, self._draw_legend()

    def _draw_indexes(self) -> list[Span]:
        width = self._grid.cell_width
        text = Label((" entry", " #") if self._grid.columns else ("",)).fitted(self._left).ljust(self._left)
        for column in self._grid.columns:
            first, last = column[0], column[-1]
            label = Label((f"{first}–{last}", f"to {last}", f"…{last}") if first < last else (str(first),))
            text += " " + label.fitted(width).center(width)
        return self._add_details([Span(text, "axis")], {heading: heading for heading in self._details}, "axis")

    def _add_details(self, spans: list[Span], values: dict[str, str], style: str) -> list[Span]:
        if not self._details:
            return spans
        text = "".join(" " * (width - cell_len(values[key])) + values[key] for key, width in self._details.items())
        return [*spans, Span(" " * (self._right - width_of(spans))), Span(text, style)]

    def _draw_bundle(self, bundle: Bundle) -> Iterator[_Line]:
        """Draw the shortest log of the bundle, so that all of its nodes have what is drawn."""
        node = min(bundle, key=lambda each: each.log.last_index if each.log else 0)
        is_uniform = all(each.state == node.state for each in bundle)
        state = node.state if is_uniform else "follower"
        role = _ROLES.get(state, state) if is_uniform else "running"
        if role == "candidate" and all(each.is_pre_candidate for each in bundle):
            role = "pre-cand."
        spans = [
            node.cursor.margin,
            Span(f"{node_glyph(state, self._ascii)} ", state),
            Span(set_cell_size(_name_bundle(bundle), self._name_width), node.cursor.style_name("title")),
            Span(set_cell_size(f" {role}", self._role_width), state),
        ]
        padding: list[Span] = []  # makes the cells three rows tall
        if standing := self._comparison.standings.get(node.name):
            drawn = cells.draw_log(self._grid, standing)
            padding = [Span(" " * self._left), *(Span(" " * cell_len(text), style) for text, style in drawn)]
            spans += drawn
            spans.append(cells.write_note(standing, self._right - width_of(spans)))
        else:
            spans.append(cells.fit_note(("log not reported",), "dim", self._right - self._left))
        shared = {
            key: text if all(e.details[key] == text for e in bundle) else "…" for key, text in node.details.items()
        }
        yield _Need.PADDING, padding
        yield _Need.NODE, self._add_details(spans, shared, "")
        yield _Need.PADDING, padding
        if len(bundle) > 1:
            yield _Need.MEMBERS, [Span("   " + " ".join(each.name for each in bundle), "dim")]
        if node.replaced is not None:
            spans = [
                Span("   └ had".ljust(self._left)[: self._left], "dim"),
                *cells.draw_replaced(self._grid, node.replaced),
            ]
            wordings = (f"← overwritten {node.replaced.when}", "← overwritten")
            spans.append(cells.fit_note(wordings, "warn", self._width - width_of(spans)))
            is_first = next(each for each in self._nodes if each.replaced) in bundle
            yield _Need.REPLACED if is_first else _Need.MORE_REPLACED, spans

    def _find_cell(self, index: int) -> int:
        """Return the position of the left edge of the cell that has `index`."""
        number = next(number for number, column in enumerate(self._grid.columns) if index in column)
        return self._left + number * (self._grid.cell_width + 1) + 1

    def _point_at_commit(self) -> list[Span]:
        commit = self._comparison.commit
        x = self._find_cell(commit) + self._grid.cell_width - 1 - (self._grid.cell_width >= _CELL_WIDTH_WIDE)
        return [_point(x, f"committed up to {commit}", "good", is_text_first=True)]

    def _point_at_divergence(self, index: int) -> list[Span]:
        x = self._find_cell(index)
        text = f"the logs diverge at {index}"
        return [_point(x, text, "warn", is_text_first=x + len(text) + 2 > self._width)]

    def _draw_legend(self) -> list[Span]:
        standings = self._comparison.standings.values()
        fates = {each.fate for each in standings}
        entries = [(cells.COMMITTED_MARK, "good", "committed")] if self._comparison.commit else []
        if Fate.OVERWRITTEN in fates:
            entries.append((cells.OVERWRITTEN_MARK, "bad", "will be overwritten"))
        if Fate.UNDECIDED in fates:
            entries.append((cells.UNDECIDED_MARK, "warn", "undecided"))
        entries += [("color", "text", "= term"), ("1–9", "text", "= entries 1 to 9, folded")]
        spans: list[Span] = []
        for symbol, style, meaning in entries:
            entry = [Span(f" {symbol}", style), Span(f" {meaning}  ", "dim")]
            spans += entry if width_of([*spans, *entry]) <= self._width else ()
        return spans


def _reserve_rows(node_count: int, side_count: int, height: int) -> int:
    """Return how many rows the nodes must leave to the annotations."""
    if node_count <= _NODES_BEFORE_ANNOTATIONS:
        return int(node_count > _NODES_BEFORE_INDEXES)
    return min(2 * side_count + 2, height // 2)  # each side's heading and pointer, the indexes and the legend


def _build_grid(comparison: Comparison, room: int, scroll: int) -> cells.Grid:
    is_wide = room >= _COLUMNS_WANTED * (_CELL_WIDTH_WIDE + 1)
    column_count = max(1, min(_COLUMNS_MAX, room // ((_CELL_WIDTH_WIDE if is_wide else _CELL_WIDTH_MIN) + 1)))
    # Logs that have an entry with the same index and term have the same entry (§5.3), so one name serves them all.
    logs = [each.log for each in comparison.standings.values()]
    names = {(index, log.term_at(index)): name for log in logs for index, name in log.names.items() if name}
    cell_width = max(_CELL_WIDTH_MIN, min(_CELL_WIDTH_MAX, room // column_count - 1))
    return cells.Grid(choose_columns(comparison, column_count, scroll), cell_width, names)


def _name_bundle(bundle: Bundle) -> str:
    return bundle[0].name if len(bundle) == 1 else f"{len(bundle)} nodes"


def _point(x: int, text: str, style: str, *, is_text_first: bool) -> Span:
    """Put an arrow at `x`, with `text` beside it."""
    return Span((f"{text} ↑".rjust(x + 1) if is_text_first and len(text) < x else f"{' ' * x}↑ {text}"), style)
