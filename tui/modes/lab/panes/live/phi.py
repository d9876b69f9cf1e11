"""The PHI SUSPICION pane: a matrix with a row per observer and a column per subject, ordered by partition side.

φ is the failure detector's suspicion level. A column of high values is a silent node, such a row is an observer that
was paused, and off-diagonal blocks are a partition. A verdict is an observer's decision to suspect or clear a node.

Invariants:
- An observer that is down or paused is hatched, never shown as zero.
- A pooled cell (one shared by several nodes) shows the maximum, so a suspicion is never averaged away.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.telemetry.events import NodeState
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.memoize import memoize_last_per_node
from cluster.telemetry.view import ClusterView, VerdictView
from tui.modes.lab.connectivity import by_side, state_age_us
from tui.modes.lab.panes.pulse import phi_text
from tui.modes.lab.panes.suspicion import convicted, phi_tenths, reports, suspected
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, duration, fit, width_of

LEVELS = 10
NO_DATA = -1
SELF = -2
LABEL_CELLS = 4
WIDE_NODES_MAX = 16
NUMBER_CELLS_MIN, NUMBER_CELLS_MAX = 4, 6  # width of a column that shows φ as a number
FOOTER_ROWS = 5  # legend, current suspicions and three verdicts
# The glyph for each level, so that the matrix is readable without colour. Level 8 is the threshold.
WIDE = ("  ", " ·", "··", "░░", "░░", "▒▒", "▒▒", "▓▓", "██", "██")
WIDE_ASCII = ("  ", " .", "..", "--", "--", "++", "++", "%%", "##", "##")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the matrix, then the legend and the verdicts that fit."""
    order = by_side(view, view.nodes)
    if not order or height < 3:
        return fit([[(" no nodes yet", "dim")]], width, height)
    below = min(6, max(2, height - 2 - len(order)))
    room = height - below
    cells = min(NUMBER_CELLS_MAX, (width - LABEL_CELLS - max(0, len(view.sides) - 1)) // len(order))
    one_row_each = len(order) <= WIDE_NODES_MAX and len(order) + 1 <= room
    numeric = one_row_each and cells >= NUMBER_CELLS_MIN
    if numeric:
        body = _number_matrix(view, ui, order, cells, spaced=2 * len(order) + 1 + FOOTER_ROWS <= height)
    elif one_row_each and LABEL_CELLS + 2 * len(order) + len(view.sides) <= width:
        body = _two_cell_matrix(view, ui, order)
    else:
        body = _half_block_matrix(view, ui, order, width, room)
    return fit(
        [*body, _legend(view, ui, width, numeric=numeric), *_suspicions_and_verdicts(view, ui, width)], width, height
    )


def level(phi_tenths: int, threshold: float) -> int:
    """Map φ to a level from 0 to 9, where 8 is the threshold."""
    return int(min(LEVELS - 1, phi_tenths * 8 / (10 * threshold))) if phi_tenths > 0 else 0


def matrix(view: ClusterView, order: list[NodeId], pool: int = 1) -> list[tuple[int, ...]]:
    """Return levels (or `NO_DATA`, `SELF`) by observer and subject, taking the maximum of each `pool` subjects."""
    threshold = view.lab.threshold if view.lab else 8.0
    subjects = tuple(order)
    grid: list[tuple[int, ...]] = []
    for observer in order:
        node = view.nodes[observer]
        if node.process == "up" and node.state is not None:
            grid.append(_levels(node.state, subjects, threshold, pool))
        else:
            grid.append(_pool_columns([SELF if subject == observer else NO_DATA for subject in order], pool))
    return grid


@memoize_last_per_node
def _levels(state: NodeState, subjects: tuple[NodeId, ...], threshold: float, pool: int) -> tuple[int, ...]:
    levels = [NO_DATA if tenths < 0 else level(tenths, threshold) for tenths in phi_tenths(state, subjects)]
    levels[subjects.index(state.node)] = SELF
    return _pool_columns(levels, pool)


def _pool_columns(line: list[int], pool: int) -> tuple[int, ...]:
    """Return the maximum of each `pool` adjacent values."""
    return tuple(line if pool == 1 else [max(line[x : x + pool]) for x in range(0, len(line), pool)])


def _number_matrix(view: ClusterView, ui: UiState, order: list[NodeId], cells: int, *, spaced: bool) -> list[Row]:
    """Draw φ as numbers in columns `cells` wide. `spaced` adds a blank row after each observer."""
    sides = [view.nodes[node].side for node in order]
    seams = [("|" if ui.ascii else "│") if x and sides[x] != sides[x - 1] else "" for x in range(len(order))]

    def row(label: Span, columns: Sequence[Span]) -> Row:
        spans: list[Span] = [(f"{label[0]:>{LABEL_CELLS - 1}}", label[1]), (" ", "")]
        for seam, (text, style) in zip(seams, columns, strict=True):
            spans += [(seam, "bad"), (" " * (cells - 1 - len(text)), ""), (text, style), (" ", "")]
        return tuple(spans)

    names = [(node, "cursor" if node == ui.of(LabState).cursor else "axis") for node in order]
    body = [row(("", ""), names)]
    for name, observer in zip(names, order, strict=True):
        body.append(row(name, _numbers(view, ui, observer, tuple(order))))
        if spaced:
            body.append(row(("", ""), [("", "")] * len(order)))
    return body


def _numbers(view: ClusterView, ui: UiState, observer: NodeId, subjects: tuple[NodeId, ...]) -> list[Span]:
    """Return the observer's φ for each subject as text and style."""
    threshold = view.lab.threshold if view.lab else 8.0
    node = view.nodes[observer]
    values = (
        phi_tenths(node.state, subjects)
        if node.process == "up" and node.state is not None
        else (NO_DATA,) * len(subjects)
    )
    spans: list[Span] = []
    for subject, tenths in zip(subjects, values, strict=True):
        if subject == observer or tenths < 0:
            spans.append(_cell(SELF if subject == observer else NO_DATA, ui))
        else:
            spans.append((phi_text(tenths).rjust(3), _number_style(tenths, threshold)))
    return spans


def _number_style(tenths: int, threshold: float) -> str:
    if tenths >= 10 * threshold:
        return "badge.bad"
    if tenths >= 5 * threshold:
        return "warn"
    return "" if tenths >= 10 else "dim"


def _two_cell_matrix(view: ClusterView, ui: UiState, order: list[NodeId]) -> list[Row]:
    """Draw φ as shades, two cells per pair, with a line between sides."""
    state = ui.of(LabState)
    sides = [view.nodes[node].side for node in order]
    seam = "│" if not ui.ascii else "|"
    head: list[Span] = [(" " * LABEL_CELLS, "")]
    for x, node in enumerate(order):
        head.append((seam if x and sides[x] != sides[x - 1] else "", "bad"))
        head.append((f"{node[1:]:>2}", "cursor" if node == state.cursor else "axis"))
    body: list[Row] = [tuple(head)]
    for y, line in enumerate(matrix(view, order)):
        label = (f"{order[y]:>{LABEL_CELLS - 1}} ", "cursor" if order[y] == state.cursor else "axis")
        spans: list[Span] = [label]
        for x, value in enumerate(line):
            if x and sides[x] != sides[x - 1]:
                spans.append((seam, "bad"))
            spans.append(_cell(value, ui))
        body.append(tuple(spans))
    return body


def _cell(value: int, ui: UiState) -> Span:
    if value == SELF:
        return ("\\ " if ui.ascii else "╲ ", "line")
    if value == NO_DATA:
        return ("//" if ui.ascii else "╱╱", "nodata")
    return ((WIDE_ASCII if ui.ascii else WIDE)[value], f"phi.{value}")


def _half_block_matrix(view: ClusterView, ui: UiState, order: list[NodeId], width: int, height: int) -> list[Row]:
    """Draw φ as half blocks, two observers per row, pooling nodes if necessary."""
    columns_room = width - LABEL_CELLS
    lines_room = max(1, height - 2)
    pool = max(-(-len(order) // max(1, columns_room)), -(-len(order) // (2 * lines_room)), 1)
    grid = _pool_rows(matrix(view, order, pool), pool)
    firsts = order[::pool]
    blank = " " * LABEL_CELLS
    tens = "".join(node[1:].rjust(2)[0] for node in firsts)
    body: list[Row] = [((blank + tens, "axis"),)] if any(len(node) > 2 for node in firsts) else []
    body.append(((blank + "".join(node[-1] for node in firsts), "axis"),))
    for y in range(0, len(grid), 2):
        upper = grid[y]
        lower = grid[y + 1] if y + 1 < len(grid) else (SELF,) * len(upper)
        body.append(((f"{firsts[y]:>{LABEL_CELLS - 1}} ", "axis"), *_half_row(upper, lower, ui)))
    if pool > 1:
        body.append(((f" each cell: max of {pool}×{pool}", "dim"),))
    return body


def _pool_rows(grid: list[tuple[int, ...]], pool: int) -> list[tuple[int, ...]]:
    """Return the maximum of each `pool` adjacent rows."""
    return (
        grid
        if pool == 1
        else [tuple(map(max, zip(*grid[y : y + pool], strict=True))) for y in range(0, len(grid), pool)]
    )


def _half_row(upper: Sequence[int], lower: Sequence[int], ui: UiState) -> list[Span]:
    """Draw two observers in one row, merging adjacent cells of the same style."""
    spans: list[Span] = []
    text = ""
    style = ""
    for above, below in zip(upper, lower, strict=True):
        glyph, glyph_style = _half(above, below, ui)
        if glyph_style == style:
            text += glyph
        else:
            if text:
                spans.append((text, style))
            text = glyph
            style = glyph_style
    return [*spans, (text, style)]


def _half(above: int, below: int, ui: UiState) -> Span:
    if not ui.colour or ui.ascii:
        highest = max(above, below)
        return (str(highest) if highest >= 0 else "/" if NO_DATA in (above, below) else "\\", "")
    if above >= 0 and below >= 0:
        return ("▀", f"phi.{above}/{below}")
    if above >= 0:
        return ("▀", f"phi.{above}")
    if below >= 0:
        return ("▄", f"phi.{below}")
    return ("╱", "nodata") if NO_DATA in (above, below) else ("╲", "line")


def _suspicions_and_verdicts(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """Return the current suspicions, the next expected one, and the latest verdicts with their accuracy."""
    lines: list[Row] = [row for row in (_convicted(view, width), _next_conviction(view, ui, width)) if row] or [
        ((" no node is suspected", "dim"),)
    ]
    lines.extend(clip(_verdict(view, verdict), width) for verdict in reversed(view.verdicts[-4:]))
    return lines


def _legend(view: ClusterView, ui: UiState, width: int, *, numeric: bool) -> Row:
    """Return the scale and as many explanations as fit."""
    threshold = view.lab.threshold if view.lab else 8.0
    detector = view.lab.detector if view.lab else ""
    marks = WIDE_ASCII if ui.ascii else WIDE
    spans: list[Span] = (
        [] if numeric else [(" 0", "dim"), *((marks[value], f"phi.{value}") for value in (1, 3, 5, 7, 9))]
    )
    above, hatch = (">=", "//") if ui.ascii else ("≥", "╱╱")
    notes: tuple[Row, ...] = (
        ((f" threshold {threshold:g}" if numeric else f" {above}{threshold:g} suspected", "dim"),),
        ((f" ({detector})", "dim"),),
        (("  ", ""), (hatch, "nodata"), (" no data", "dim")),
    )
    for note in notes:
        if width_of(spans) + width_of(note) <= width:
            spans += note
    return tuple(spans)


def _convicted(view: ClusterView, width: int) -> Row:
    """Name the nodes that the most observers suspect, and those observers."""
    by: dict[NodeId, list[NodeId]] = {}
    for observer, subjects in _suspects_by_observer(view).items():
        for subject in subjects:
            by.setdefault(subject, []).append(observer)
    if not by:
        return ()
    most = max(map(len, by.values()))
    subjects = [node for node in sorted_by_number(by) if len(by[node]) == most]
    alike = [node for node in subjects if by[node] == by[subjects[0]]]
    forms = [
        f" {_names_or_count(alike, most)} suspected by {_names_or_count(by[subjects[0]], most)}" for most in (4, 2, 1)
    ]
    return ((next((form for form in forms if len(form) <= width), forms[-1]), "warn"),)


def _suspects_by_observer(view: ClusterView) -> dict[NodeId, list[NodeId]]:
    """Map each running node to the peers it suspects, from its last report and its later verdicts."""
    report_by_node = {state.node: state for state in reports(view)}
    suspects = {observer: list(convicted(state)) for observer, state in report_by_node.items()}
    for verdict in view.verdicts:
        if verdict.observer not in report_by_node or verdict.at_us < report_by_node[verdict.observer].at_us:
            continue
        others = [subject for subject in suspects[verdict.observer] if subject != verdict.subject]
        suspects[verdict.observer] = [*others, verdict.subject] if verdict.convicted else others
    return suspects


def _names_or_count(nodes: list[NodeId], names_max: int) -> str:
    return " ".join(sorted_by_number(nodes)) if len(nodes) <= names_max else f"{len(nodes)} nodes"


def _next_conviction(view: ClusterView, ui: UiState, width: int) -> Row:
    """Name the next node to be suspected if it stays silent."""
    best: tuple[int, int, NodeId, NodeId] | None = None
    suspects = _suspects_by_observer(view)
    for state in reports(view):
        age = state_age_us(view, state)
        for belief in suspected(state):
            if belief.node in suspects[state.node]:
                continue
            found = (max(0, belief.countdown_us - age), belief.phi_tenths, state.node, belief.node)
            best = min(best, found) if best is not None else found
    if best is None:
        return ()
    left, tenths, observer, subject = best
    phi = f"{'phi' if ui.ascii else 'φ'} {phi_text(tenths)}"
    when = f"in {duration(left)}" if left >= MS else "shortly"
    row: Row = ((f" {observer} will suspect {subject} {when}", "warn"), (f" ({phi})", "dim"))
    return row if width_of(row) <= width else row[:1]


def _verdict(view: ClusterView, verdict: VerdictView) -> list[Span]:
    """Describe a verdict. One that no longer holds is shown with its age."""
    ago = f"{duration(lab_us(view, view.now_us) - lab_us(view, verdict.at_us))} ago"
    if not verdict.convicted:
        return [(f" {verdict.observer} cleared {verdict.subject} {ago}", "dim")]
    accuracy = "correct" if verdict.truth == "true" else "false"
    if not _still_holds(view, verdict):
        return [
            (f" {verdict.observer} suspected {verdict.subject} {ago}", "dim"),
            (": false" if accuracy == "false" else "", "dim"),
        ]
    late = f" ({duration(verdict.late_us)})" if verdict.truth == "true" and verdict.late_us else ""
    style = "bad" if verdict.truth == "false" else "good"
    return [
        (f" {verdict.observer} suspects {verdict.subject}: ", ""),
        (f"{accuracy}{late}" if accuracy == "correct" else "false suspicion", style),
    ]


def _still_holds(view: ClusterView, verdict: VerdictView) -> bool:
    """Return whether the observer still suspects the subject. Its last report may predate the verdict."""
    observer = view.nodes.get(verdict.observer)
    state = observer.state if observer is not None else None
    return state is not None and (state.at_us <= verdict.at_us or verdict.subject in convicted(state))
