"""Draws each node's log in the column below its card. A row has the same index in every log."""

from collections.abc import Mapping

from rich.cells import cell_len, set_cell_size

from cluster.core.types import NodeId
from cluster.debugger.picture.emphasis import Emphasis
from cluster.debugger.picture.frames import Frame
from cluster.debugger.picture.node_states import PicturedNode
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.log_cells import term_style, word_entry

_WIDE_MARK_WIDTH_MIN = 13  # narrower entries need the cells for "t2 no-op"
_CONTENT_WIDTH_MIN = len("2:x=1✓")
_TALL_ROWS_MIN = 12  # room for four entries of three rows


def measure_indexes(frame: Frame) -> int:
    """Return the width of the column of indexes. It has room for two digits, so that it is the same in all steps."""
    return len(f"#{max(99, frame.last_index)}")


def names_entries(frame: Frame, emphasis: Emphasis) -> bool:
    return bool(emphasis.indexes) or any(emphasis.names_entry(0, content) for content in frame.contents.values())


def draw_logs(canvas: Canvas, frame: Frame, columns: Mapping[NodeId, range], rows: range, emphasis: Emphasis) -> None:
    nodes = [node for node in frame.nodes if node.node in columns]
    height = 3 if frame.focus.shows_details and len(rows) >= _TALL_ROWS_MIN else 1  # a lesson has few entries
    indexes = _choose_indexes(nodes, len(rows) // height, [i for i in emphasis.indexes if i <= frame.last_index])
    has_named = names_entries(frame, emphasis)
    disputed = _find_disputed(nodes, indexes) if frame.began_us is not None else []  # it would flicker in real time
    for index, top in zip(indexes, rows[::height], strict=False):
        canvas.put(0, top + height // 2, f"#{index}", "title" if index in emphasis.indexes else "axis")
        if index != indexes[-1] and index + 1 not in indexes:
            canvas.put(measure_indexes(frame), top + height - 1, "⋮", "warn+inverse")
    gap = int(any(a.stop == b.start for a in columns.values() for b in columns.values()))  # narrow cards touch
    for node in nodes:
        left, width = columns[node.node].start, len(columns[node.node]) - gap
        mark = " ✓ " if width >= _WIDE_MARK_WIDTH_MIN else "✓"
        if node.log is None or node.log.last_index < min(indexes, default=1):
            canvas.put(left, rows.start, _describe_absence(node).fitted(width).center(width), "dim")
            continue
        for index, top in zip(indexes, rows[::height], strict=False):
            if (term := node.log.term_at(index)) is None:
                break
            content = frame.contents.get((index, term), "")
            label = _describe_entry(frame, node, index, term, content if width >= _CONTENT_WIDTH_MIN else "")
            is_prominent = emphasis.names_entry(index, content) if has_named else index in disputed
            fill = "inverse" if is_prominent else "tinted"
            mark_style = "dim+inverse" if is_prominent else "title+tinted"  # "title+inverse" looks like the cursor
            text = label.fitted(width - len(mark))
            text = f" {text}" if cell_len(text) < width - len(mark) else text
            for y in range(top, top + height):
                is_middle = y == top + height // 2
                canvas.put(left, y, set_cell_size(text if is_middle else "", width), f"{label.style}+{fill}")
                if index <= node.commit:
                    canvas.put(left + width - len(mark), y, mark if is_middle else " " * len(mark), mark_style)


def _choose_indexes(nodes: list[PicturedNode], room: int, named: list[int]) -> list[int]:
    """Choose the entries that the caption names, then the last one of each log, and then the newest."""
    ends = sorted((node.log.last_index for node in nodes if node.log), reverse=True) or [0]
    wanted = dict.fromkeys((*sorted(named), *ends, *range(ends[0], ends[0] - room, -1)))
    return sorted([index for index in wanted if index > 0][:room])


def _find_disputed(nodes: list[PicturedNode], indexes: list[int]) -> list[int]:
    """Return the indexes at which the logs differ. These stand out unless a caption names others."""
    return [index for index in indexes if len({node.log.term_at(index) for node in nodes if node.log}) > 1]


def _describe_absence(node: PicturedNode) -> Label:
    if node.log is None:
        return Label(("unknown", "?"))
    last = node.log.last_index
    return Label((f"ends at #{last}", f"to #{last}", f"#{last}") if last else ("empty",))


def _describe_entry(frame: Frame, node: PicturedNode, index: int, term: int, content: str) -> Label:
    if frame.focus.shows_details and index < node.first_index:
        return Label(("snapshot", "snap"), "dim")
    return Label(word_entry(term, content), term_style(term))
