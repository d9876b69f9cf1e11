"""The PHI SUSPICION pane: a matrix of φ.

Each cell holds the φ that one observer (on the left) computes for one subject (at the top). For example, if n2 crashes,
φ rises for the subject n2 at every observer. If one observer has a high φ for every subject, that observer was paused.
In a network partition, φ is high wherever the two nodes are on different sides.

Invariants:
- The cells of an observer that is down or paused are hatched (╱╱), and never shown as zero.
- A cell that covers several nodes shows their maximum, so a high φ is never averaged away.
"""

from collections.abc import Sequence

from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState, PeerState
from cluster.telemetry.queries.memoize import memoize_last_per_node
from cluster.telemetry.queries.node_settings import find_policy, has_own_detector_settings
from cluster.telemetry.view import ClusterView, NodeView, SuspicionCause
from tui.modes.lab.connectivity import sorted_by_side
from tui.modes.lab.panes.live.suspects import STYLE_BY_CAUSE, render_suspects
from tui.modes.lab.panes.reporters import shorten_name
from tui.modes.lab.panes.suspicion import format_phi, reported_phi_tenths
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of

# Where numbers do not fit, φ is rounded down to one of this many levels, and each level is drawn as a shade.
LEVEL_COUNT = 10
NO_DATA = -1  # in place of a level: the observer's φ is currently unknown
SELF = -2  # in place of a level: the observer is the subject
LABEL_WIDTH = 4
# A cluster with more nodes than this is drawn with half-block characters (▀), which fit two observers on one line.
FULL_MATRIX_NODES_MAX = 16
NUMBER_WIDTH_MIN, NUMBER_WIDTH_MAX = 4, 6  # width of a column that shows φ as a number
FOOTER_ROWS = 5  # screen lines below the matrix: one for the legend, and four about suspected nodes
# The glyph for each level, so that the matrix is readable without colour. Level 8 starts at the suspicion threshold.
SHADES = ("  ", " ·", "··", "░░", "░░", "▒▒", "▒▒", "▓▓", "██", "██")
SHADES_ASCII = ("  ", " .", "..", "--", "--", "++", "++", "%%", "##", "##")
# A user-supplied node reports no φ, so its cell shows the real state of the peer that it suspects.
CELL_BY_CAUSE: dict[SuspicionCause | None, str] = {
    SuspicionCause.CRASHED: "crash",
    SuspicionCause.PARTITIONED: "part",
    SuspicionCause.PAUSED: "pause",
    SuspicionCause.DISK: "disk",
    SuspicionCause.FALSE: "false",
}
# A server's cell starts with the glyph of its opinion. Each value is a glyph and a style.
MARK_BY_STATE = {PeerState.SUSPECT: Span("?", "warn"), PeerState.FAILED: Span("✗", "bad")}
# A server's column fits `✗crash`, and with a level, `✗crash 12.5`. Below the minimum, `?pa` would be ambiguous.
SERVER_WIDTH_MIN, SERVER_WIDTH, SERVER_WIDTH_MAX = 5, 7, 12
_SERVER_LABEL_WIDTH_MAX = 12


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the matrix, its legend, and as much text about the suspected nodes as fits."""
    order = sorted_by_side(view, view.nodes)
    if not order or height < 3:
        return fit([[Span(" no nodes yet", "dim")]], width, height)
    below = min(6, max(2, height - 2 - len(order)))
    # A row for each observer matters more than the text below the matrix.
    matrix_height = max(height - below, len(order) + 1 if len(order) < height else 0)
    width_min, width_max = (
        (SERVER_WIDTH_MIN, SERVER_WIDTH_MAX) if view.servers else (NUMBER_WIDTH_MIN, NUMBER_WIDTH_MAX)
    )
    column_width = min(width_max, (width - label_width(view) - max(0, len(view.sides) - 1)) // len(order))
    one_row_each = len(order) <= FULL_MATRIX_NODES_MAX and len(order) + 1 <= matrix_height
    numeric = one_row_each and column_width >= width_min
    if numeric:
        body = _render_number_matrix(view, ui, order, column_width, spaced=2 * len(order) + 1 + FOOTER_ROWS <= height)
    elif one_row_each and label_width(view) + 2 * len(order) + len(view.sides) <= width:
        body = _render_shaded_matrix(view, ui, order)
    else:
        body = _render_half_block_matrix(view, ui, order, width, matrix_height)
    return fit(
        [*body, _render_legend(view, ui, width, numeric=numeric), *render_suspects(view, ui, width)],
        width,
        height,
    )


def label_width(view: ClusterView) -> int:
    """Return the width of the observers' names, including the space after them."""
    return min(_SERVER_LABEL_WIDTH_MAX, max([LABEL_WIDTH, *(len(server.name) + 1 for server in view.servers)]))


def _format_label(view: ClusterView, node: NodeId) -> str:
    width = label_width(view) - 1
    return shorten_name(view.name_of(node), width).rjust(width)


def phi_level(phi_tenths: int, threshold: float) -> int:
    """Map φ, given in tenths, to a level from 0 to 9. Level 8 starts at `threshold`, the suspicion threshold."""
    return int(min(LEVEL_COUNT - 1, phi_tenths * 8 / (10 * threshold))) if phi_tenths > 0 else 0


def level_matrix(view: ClusterView, nodes: list[NodeId], subjects_per_cell: int = 1) -> list[tuple[int, ...]]:
    """Return a tuple of levels for each observer. Each value is the highest level of `subjects_per_cell` subjects."""
    subjects = tuple(nodes)
    grid: list[tuple[int, ...]] = []
    for observer in nodes:
        node = view.nodes[observer]
        if node.process == "up" and node.state is not None:
            threshold = find_policy(view, observer).detect.threshold
            grid.append(_levels_of_observer(node.state, subjects, threshold, subjects_per_cell))
        else:
            grid.append(
                _merge_subjects([SELF if subject == observer else NO_DATA for subject in nodes], subjects_per_cell)
            )
    return grid


@memoize_last_per_node
def _levels_of_observer(
    state: NodeState, subjects: tuple[NodeId, ...], threshold: float, subjects_per_cell: int
) -> tuple[int, ...]:
    levels = [
        NO_DATA if tenths < 0 else phi_level(tenths, threshold) for tenths in reported_phi_tenths(state, subjects)
    ]
    levels[subjects.index(state.node)] = SELF
    return _merge_subjects(levels, subjects_per_cell)


def _merge_subjects(levels: list[int], group_size: int) -> tuple[int, ...]:
    """Return the maximum of each `group_size` adjacent values."""
    return tuple(
        levels if group_size == 1 else [max(levels[x : x + group_size]) for x in range(0, len(levels), group_size)]
    )


def _render_number_matrix(
    view: ClusterView, ui: UiState, nodes: list[NodeId], column_width: int, *, spaced: bool
) -> list[Row]:
    """Draw φ as numbers in columns `column_width` wide. `spaced` adds a blank line after each observer."""
    sides = [view.nodes[node].side for node in nodes]
    separators = [("|" if ui.ascii else "│") if x and sides[x] != sides[x - 1] else "" for x in range(len(nodes))]

    def row(label: Span, columns: Sequence[Span]) -> Row:
        spans: list[Span] = [Span(_format_label(view, label.text), label.style), Span(" ")]
        for separator, (whole_text, style) in zip(separators, columns, strict=True):
            text = whole_text[: column_width - 1] if view.has_user_nodes else whole_text
            spans += [Span(separator, "bad"), Span(" " * (column_width - 1 - len(text))), Span(text, style), Span(" ")]
        return tuple(spans)

    selection = ui.mode_state(LabState).selection
    names = [Span(node, selection.cursor_at(node).style_in_picture("axis")) for node in nodes]
    body = [row(Span(""), [Span(shorten_name(view.name_of(node), column_width - 1), style) for node, style in names])]
    for name, observer in zip(names, nodes, strict=True):
        body.append(row(name, _format_phi_values(view, ui, observer, tuple(nodes), column_width - 1)))
        if spaced:
            body.append(row(Span(""), [Span("")] * len(nodes)))
    return body


def _format_phi_values(
    view: ClusterView, ui: UiState, observer: NodeId, subjects: tuple[NodeId, ...], width: int
) -> list[Span]:
    """Return the observer's φ for each subject as text and style."""
    threshold = find_policy(view, observer).detect.threshold
    node = view.nodes[observer]
    values = (
        reported_phi_tenths(node.state, subjects)
        if node.process == "up" and node.state is not None
        else (NO_DATA,) * len(subjects)
    )
    state = ui.mode_state(LabState)
    spans: list[Span] = []
    for subject, tenths in zip(subjects, values, strict=True):
        if subject == observer or tenths < 0:
            spans.append(_render_shade(SELF if subject == observer else NO_DATA, ui))
        elif view.servers:
            spans.append(_format_opinion(node, subject, width))
        elif node.suspects is not None:
            cause = node.suspects.get(subject)
            spans.append(Span(CELL_BY_CAUSE[cause], STYLE_BY_CAUSE[cause]) if cause else Span("ok", "dim"))
        elif (observer, subject) == (state.observer_node, state.selected_node):
            spans.append(Span(format_phi(tenths).rjust(3), "selected"))
        else:
            spans.append(Span(format_phi(tenths).rjust(3), _number_style(tenths, threshold)))
    return spans


def _format_opinion(observer: NodeView, subject: NodeId, width: int) -> Span:
    """Return a server's opinion, the real state of a peer that it suspects, and the level if that fits."""
    opinion = observer.opinions[subject]
    level = f"{opinion.level_tenths / 10:.1f}" if opinion.level_tenths >= 0 else ""
    if opinion.state is PeerState.ALIVE:
        return Span(level if 0 < len(level) <= width else "ok", "dim")
    glyph, style = MARK_BY_STATE[opinion.state]
    text = glyph + CELL_BY_CAUSE.get((observer.suspects or {}).get(subject), "")
    if level and len(text) + len(level) < width:
        text += f" {level}"
    return Span(text, style)


def _number_style(phi_tenths: int, threshold: float) -> str:
    if phi_tenths >= 10 * threshold:
        return "badge.bad"
    if phi_tenths >= 5 * threshold:
        return "warn"
    return "" if phi_tenths >= 10 else "dim"


def _render_shaded_matrix(view: ClusterView, ui: UiState, nodes: list[NodeId]) -> list[Row]:
    """Draw φ as shades, two characters per pair of nodes, with a separator between partition sides."""
    state = ui.mode_state(LabState)
    sides = [view.nodes[node].side for node in nodes]
    separator = "│" if not ui.ascii else "|"
    head: list[Span] = [Span(" " * label_width(view))]
    for x, node in enumerate(nodes):
        head.append(Span(separator if x and sides[x] != sides[x - 1] else "", "bad"))
        head.append(Span(f"{node[1:]:>2}", state.selection.cursor_at(node).style_in_picture("axis")))
    body: list[Row] = [tuple(head)]
    for y, line in enumerate(level_matrix(view, nodes)):
        label = Span(f"{_format_label(view, nodes[y])} ", state.selection.cursor_at(nodes[y]).style_in_picture("axis"))
        spans: list[Span] = [label]
        for x, value in enumerate(line):
            if x and sides[x] != sides[x - 1]:
                spans.append(Span(separator, "bad"))
            spans.append(_render_shade(value, ui))
        body.append(tuple(spans))
    return body


def _render_shade(level: int, ui: UiState) -> Span:
    if level == SELF:
        return Span("\\ " if ui.ascii else "╲ ", "line")
    if level == NO_DATA:
        return Span("//" if ui.ascii else "╱╱", "nodata")
    return Span((SHADES_ASCII if ui.ascii else SHADES)[level], f"phi.{level}")


def _render_half_block_matrix(
    view: ClusterView, ui: UiState, nodes: list[NodeId], width: int, height: int
) -> list[Row]:
    """Draw φ as half blocks, two observers per line, merging neighbouring nodes if necessary."""
    free_columns = width - LABEL_WIDTH
    free_lines = max(1, height - 2)
    nodes_per_cell = max(-(-len(nodes) // max(1, free_columns)), -(-len(nodes) // (2 * free_lines)), 1)
    grid = _merge_observers(level_matrix(view, nodes, nodes_per_cell), nodes_per_cell)
    pool_heads = nodes[::nodes_per_cell]
    blank = " " * LABEL_WIDTH
    tens = "".join(node[1:].rjust(2)[0] for node in pool_heads)
    body: list[Row] = [(Span(blank + tens, "axis"),)] if any(len(node) > 2 for node in pool_heads) else []
    body.append((Span(blank + "".join(node[-1] for node in pool_heads), "axis"),))
    for y in range(0, len(grid), 2):
        upper = grid[y]
        lower = grid[y + 1] if y + 1 < len(grid) else (SELF,) * len(upper)
        body.append((Span(f"{pool_heads[y]:>{LABEL_WIDTH - 1}} ", "axis"), *_render_half_block_line(upper, lower, ui)))
    if nodes_per_cell > 1:
        body.append((Span(f" each cell: max of {nodes_per_cell}×{nodes_per_cell}", "dim"),))
    return body


def _merge_observers(grid: list[tuple[int, ...]], group_size: int) -> list[tuple[int, ...]]:
    """Return the maximum of each `group_size` adjacent observers."""
    return (
        grid
        if group_size == 1
        else [tuple(map(max, zip(*grid[y : y + group_size], strict=True))) for y in range(0, len(grid), group_size)]
    )


def _render_half_block_line(upper: Sequence[int], lower: Sequence[int], ui: UiState) -> list[Span]:
    """Draw two observers on one line, merging adjacent cells of the same style."""
    spans: list[Span] = []
    text = ""
    style = ""
    for above, below in zip(upper, lower, strict=True):
        glyph, glyph_style = _render_half_block(above, below, ui)
        if glyph_style == style:
            text += glyph
        else:
            if text:
                spans.append(Span(text, style))
            text = glyph
            style = glyph_style
    return [*spans, Span(text, style)]


def _render_half_block(upper_level: int, lower_level: int, ui: UiState) -> Span:
    if not ui.colour or ui.ascii:
        highest = max(upper_level, lower_level)
        return Span(str(highest) if highest >= 0 else "/" if NO_DATA in (upper_level, lower_level) else "\\")
    if upper_level >= 0 and lower_level >= 0:
        return Span("▀", f"phi.{upper_level}/{lower_level}")
    if upper_level >= 0:
        return Span("▀", f"phi.{upper_level}")
    if lower_level >= 0:
        return Span("▄", f"phi.{lower_level}")
    return Span("╱", "nodata") if NO_DATA in (upper_level, lower_level) else Span("╲", "line")


def _render_legend(view: ClusterView, ui: UiState, width: int, *, numeric: bool) -> Row:
    """Return the scale and as many explanations as fit."""
    threshold = view.lab.threshold if view.lab else 8.0
    detector = view.lab.detector if view.lab else ""
    shades = SHADES_ASCII if ui.ascii else SHADES
    spans: list[Span] = (
        [] if numeric else [Span(" 0", "dim"), *(Span(shades[value], f"phi.{value}") for value in (1, 3, 5, 7, 9))]
    )
    above, hatch = (">=", "//") if ui.ascii else ("≥", "╱╱")
    notes: tuple[Row, ...] = (
        (Span(f" threshold {threshold:g}" if numeric else f" {above}{threshold:g} suspected", "dim"),),
        (Span(f" ({detector})", "dim"),),
        (Span("  7", "key"), Span(" chart", "dim")),
        (Span("  "), Span(hatch, "nodata"), Span(" no data", "dim")),
    )
    if has_own_detector_settings(view):
        notes = ((Span(" settings differ by observer", "dim"),), *notes[2:])
    if view.servers:
        suspect, failed = MARK_BY_STATE.values() if numeric else [Span(shades[5], "phi.5"), Span(shades[9], "phi.9")]
        spans = [Span(" "), suspect, Span(" suspect ", "dim"), failed, Span(" failed", "dim")]
        notes = ((Span(" "), Span(hatch, "nodata"), Span(" unknown", "dim")),)
    elif view.has_user_nodes:
        spans = (
            [Span(" a suspect shows its real state", "dim")] if numeric else [Span(f" {shades[9]} suspected", "phi.9")]
        )
        notes = notes[-1:]
    for note in notes:
        if width_of(spans) + width_of(note) <= width:
            spans += note
    return tuple(spans)
