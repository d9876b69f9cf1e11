"""The PHI SUSPICION pane: a matrix that shows how strongly each node suspects that each other node has failed.

Each cell holds φ, the failure detector's measure of suspicion. The row's node is the *observer*, and the column's node
is the *subject*. For example, if n2 crashes, φ rises in the whole column n2. If φ is high in a whole row, that observer
was paused. In a network partition, φ is high wherever the observer and the subject are on different sides.

When φ reaches the threshold, the observer suspects the subject, which identifiers call a *conviction*. A *verdict* is a
decision to start or to stop suspecting a subject. The latest verdicts are listed below the matrix.

Invariants:
- The cells of an observer that is down or paused are hatched (╱╱), and never shown as zero.
- A cell that covers several nodes shows their maximum, so a suspicion is never averaged away.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.telemetry.events import NodeState
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.memoize import memoize_last_per_node
from cluster.telemetry.view import ClusterView, VerdictView
from tui.modes.lab.connectivity import report_age_us, sorted_by_side
from tui.modes.lab.panes.summary_bar import format_phi
from tui.modes.lab.panes.suspicion import convicted_peers, current_reports, peers_near_conviction, reported_phi_tenths
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, duration, fit, width_of

# Where numbers do not fit, φ is rounded down to one of this many levels, and each level is drawn as a shade.
LEVEL_COUNT = 10
NO_DATA = -1  # in place of a level: the observer's φ is currently unknown
SELF = -2  # in place of a level: the observer is the subject
LABEL_WIDTH = 4
# A cluster with more nodes than this is drawn with half-block characters (▀), which fit two observers on one line.
FULL_MATRIX_NODES_MAX = 16
NUMBER_WIDTH_MIN, NUMBER_WIDTH_MAX = 4, 6  # width of a column that shows φ as a number
FOOTER_ROWS = 5  # screen lines below the matrix: legend, current suspicions and three verdicts
# The glyph for each level, so that the matrix is readable without colour. Level 8 is the threshold.
SHADES = ("  ", " ·", "··", "░░", "░░", "▒▒", "▒▒", "▓▓", "██", "██")
SHADES_ASCII = ("  ", " .", "..", "--", "--", "++", "++", "%%", "##", "##")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the pane's screen lines (each a `Row`): the matrix, then the legend and the verdicts that fit."""
    order = sorted_by_side(view, view.nodes)
    if not order or height < 3:
        return fit([[(" no nodes yet", "dim")]], width, height)
    below = min(6, max(2, height - 2 - len(order)))
    matrix_height = height - below
    column_width = min(NUMBER_WIDTH_MAX, (width - LABEL_WIDTH - max(0, len(view.sides) - 1)) // len(order))
    one_row_each = len(order) <= FULL_MATRIX_NODES_MAX and len(order) + 1 <= matrix_height
    numeric = one_row_each and column_width >= NUMBER_WIDTH_MIN
    if numeric:
        body = _render_number_matrix(view, ui, order, column_width, spaced=2 * len(order) + 1 + FOOTER_ROWS <= height)
    elif one_row_each and LABEL_WIDTH + 2 * len(order) + len(view.sides) <= width:
        body = _render_shaded_matrix(view, ui, order)
    else:
        body = _render_half_block_matrix(view, ui, order, width, matrix_height)
    return fit(
        [*body, _render_legend(view, ui, width, numeric=numeric), *_render_suspicions_and_verdicts(view, ui, width)],
        width,
        height,
    )


def suspicion_level(phi_tenths: int, threshold: float) -> int:
    """Map φ to a level from 0 to 9, where 8 is the threshold."""
    return int(min(LEVEL_COUNT - 1, phi_tenths * 8 / (10 * threshold))) if phi_tenths > 0 else 0


def level_matrix(view: ClusterView, nodes: list[NodeId], subjects_per_cell: int = 1) -> list[tuple[int, ...]]:
    """Return one row of levels per observer. Each value is the highest level of `subjects_per_cell` subjects."""
    threshold = view.lab.threshold if view.lab else 8.0
    subjects = tuple(nodes)
    grid: list[tuple[int, ...]] = []
    for observer in nodes:
        node = view.nodes[observer]
        if node.process == "up" and node.state is not None:
            grid.append(_levels_of_observer(node.state, subjects, threshold, subjects_per_cell))
        else:
            grid.append(
                _merge_columns([SELF if subject == observer else NO_DATA for subject in nodes], subjects_per_cell)
            )
    return grid


@memoize_last_per_node
def _levels_of_observer(
    state: NodeState, subjects: tuple[NodeId, ...], threshold: float, subjects_per_cell: int
) -> tuple[int, ...]:
    levels = [
        NO_DATA if tenths < 0 else suspicion_level(tenths, threshold) for tenths in reported_phi_tenths(state, subjects)
    ]
    levels[subjects.index(state.node)] = SELF
    return _merge_columns(levels, subjects_per_cell)


def _merge_columns(levels: list[int], group_size: int) -> tuple[int, ...]:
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
        spans: list[Span] = [(f"{label[0]:>{LABEL_WIDTH - 1}}", label[1]), (" ", "")]
        for separator, (text, style) in zip(separators, columns, strict=True):
            spans += [(separator, "bad"), (" " * (column_width - 1 - len(text)), ""), (text, style), (" ", "")]
        return tuple(spans)

    names = [(node, "cursor" if node == ui.of(LabState).cursor else "axis") for node in nodes]
    body = [row(("", ""), names)]
    for name, observer in zip(names, nodes, strict=True):
        body.append(row(name, _format_phi_values(view, ui, observer, tuple(nodes))))
        if spaced:
            body.append(row(("", ""), [("", "")] * len(nodes)))
    return body


def _format_phi_values(view: ClusterView, ui: UiState, observer: NodeId, subjects: tuple[NodeId, ...]) -> list[Span]:
    """Return the observer's φ for each subject as text and style."""
    threshold = view.lab.threshold if view.lab else 8.0
    node = view.nodes[observer]
    values = (
        reported_phi_tenths(node.state, subjects)
        if node.process == "up" and node.state is not None
        else (NO_DATA,) * len(subjects)
    )
    spans: list[Span] = []
    for subject, tenths in zip(subjects, values, strict=True):
        if subject == observer or tenths < 0:
            spans.append(_render_shade(SELF if subject == observer else NO_DATA, ui))
        else:
            spans.append((format_phi(tenths).rjust(3), _number_style(tenths, threshold)))
    return spans


def _number_style(phi_tenths: int, threshold: float) -> str:
    if phi_tenths >= 10 * threshold:
        return "badge.bad"
    if phi_tenths >= 5 * threshold:
        return "warn"
    return "" if phi_tenths >= 10 else "dim"


def _render_shaded_matrix(view: ClusterView, ui: UiState, nodes: list[NodeId]) -> list[Row]:
    """Draw φ as shades, two characters per pair of nodes, with a separator between partition sides."""
    state = ui.of(LabState)
    sides = [view.nodes[node].side for node in nodes]
    separator = "│" if not ui.ascii else "|"
    head: list[Span] = [(" " * LABEL_WIDTH, "")]
    for x, node in enumerate(nodes):
        head.append((separator if x and sides[x] != sides[x - 1] else "", "bad"))
        head.append((f"{node[1:]:>2}", "cursor" if node == state.cursor else "axis"))
    body: list[Row] = [tuple(head)]
    for y, line in enumerate(level_matrix(view, nodes)):
        label = (f"{nodes[y]:>{LABEL_WIDTH - 1}} ", "cursor" if nodes[y] == state.cursor else "axis")
        spans: list[Span] = [label]
        for x, value in enumerate(line):
            if x and sides[x] != sides[x - 1]:
                spans.append((separator, "bad"))
            spans.append(_render_shade(value, ui))
        body.append(tuple(spans))
    return body


def _render_shade(level: int, ui: UiState) -> Span:
    if level == SELF:
        return ("\\ " if ui.ascii else "╲ ", "line")
    if level == NO_DATA:
        return ("//" if ui.ascii else "╱╱", "nodata")
    return ((SHADES_ASCII if ui.ascii else SHADES)[level], f"phi.{level}")


def _render_half_block_matrix(
    view: ClusterView, ui: UiState, nodes: list[NodeId], width: int, height: int
) -> list[Row]:
    """Draw φ as half blocks, two observers per line, merging neighbouring nodes if necessary."""
    free_columns = width - LABEL_WIDTH
    free_lines = max(1, height - 2)
    nodes_per_cell = max(-(-len(nodes) // max(1, free_columns)), -(-len(nodes) // (2 * free_lines)), 1)
    grid = _merge_rows(level_matrix(view, nodes, nodes_per_cell), nodes_per_cell)
    pool_heads = nodes[::nodes_per_cell]
    blank = " " * LABEL_WIDTH
    tens = "".join(node[1:].rjust(2)[0] for node in pool_heads)
    body: list[Row] = [((blank + tens, "axis"),)] if any(len(node) > 2 for node in pool_heads) else []
    body.append(((blank + "".join(node[-1] for node in pool_heads), "axis"),))
    for y in range(0, len(grid), 2):
        upper = grid[y]
        lower = grid[y + 1] if y + 1 < len(grid) else (SELF,) * len(upper)
        body.append(((f"{pool_heads[y]:>{LABEL_WIDTH - 1}} ", "axis"), *_render_half_block_row(upper, lower, ui)))
    if nodes_per_cell > 1:
        body.append(((f" each cell: max of {nodes_per_cell}×{nodes_per_cell}", "dim"),))
    return body


def _merge_rows(grid: list[tuple[int, ...]], group_size: int) -> list[tuple[int, ...]]:
    """Return the maximum of each `group_size` adjacent rows."""
    return (
        grid
        if group_size == 1
        else [tuple(map(max, zip(*grid[y : y + group_size], strict=True))) for y in range(0, len(grid), group_size)]
    )


def _render_half_block_row(upper: Sequence[int], lower: Sequence[int], ui: UiState) -> list[Span]:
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
                spans.append((text, style))
            text = glyph
            style = glyph_style
    return [*spans, (text, style)]


def _render_half_block(upper_level: int, lower_level: int, ui: UiState) -> Span:
    if not ui.colour or ui.ascii:
        highest = max(upper_level, lower_level)
        return (str(highest) if highest >= 0 else "/" if NO_DATA in (upper_level, lower_level) else "\\", "")
    if upper_level >= 0 and lower_level >= 0:
        return ("▀", f"phi.{upper_level}/{lower_level}")
    if upper_level >= 0:
        return ("▀", f"phi.{upper_level}")
    if lower_level >= 0:
        return ("▄", f"phi.{lower_level}")
    return ("╱", "nodata") if NO_DATA in (upper_level, lower_level) else ("╲", "line")


def _render_suspicions_and_verdicts(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """Return the lines below the legend: the suspected nodes, the next node to be suspected, and recent verdicts."""
    lines: list[Row] = [
        row for row in (_describe_suspects(view, width), _describe_next_conviction(view, ui, width)) if row
    ] or [((" no node is suspected", "dim"),)]
    lines.extend(clip(_describe_verdict(view, verdict), width) for verdict in reversed(view.verdicts[-4:]))
    return lines


def _render_legend(view: ClusterView, ui: UiState, width: int, *, numeric: bool) -> Row:
    """Return the scale and as many explanations as fit."""
    threshold = view.lab.threshold if view.lab else 8.0
    detector = view.lab.detector if view.lab else ""
    shades = SHADES_ASCII if ui.ascii else SHADES
    spans: list[Span] = (
        [] if numeric else [(" 0", "dim"), *((shades[value], f"phi.{value}") for value in (1, 3, 5, 7, 9))]
    )
    above, hatch = (">=", "//") if ui.ascii else ("≥", "╱╱")
    notes: tuple[Row, ...] = (
        ((f" threshold {threshold:g}" if numeric else f" {above}{threshold:g} suspected", "dim"),),
        ((f" ({detector})", "dim"),),
        (("  7", "key"), (" chart", "dim")),
        (("  ", ""), (hatch, "nodata"), (" no data", "dim")),
    )
    for note in notes:
        if width_of(spans) + width_of(note) <= width:
            spans += note
    return tuple(spans)


def _describe_suspects(view: ClusterView, width: int) -> Row:
    """Name the most widely suspected nodes and their observers, as in `n1 suspected by n2 n3`."""
    observers_by_subject: dict[NodeId, list[NodeId]] = {}
    for observer, subjects in _suspects_by_observer(view).items():
        for subject in subjects:
            observers_by_subject.setdefault(subject, []).append(observer)
    if not observers_by_subject:
        return ()
    max_count = max(map(len, observers_by_subject.values()))
    subjects = [node for node in sorted_by_number(observers_by_subject) if len(observers_by_subject[node]) == max_count]
    same_observers = [node for node in subjects if observers_by_subject[node] == observers_by_subject[subjects[0]]]
    observers = observers_by_subject[subjects[0]]
    forms = [
        f" {_names_or_count(same_observers, names_max)} suspected by {_names_or_count(observers, names_max)}"
        for names_max in (4, 2, 1)
    ]
    return ((next((form for form in forms if len(form) <= width), forms[-1]), "warn"),)


def _suspects_by_observer(view: ClusterView) -> dict[NodeId, list[NodeId]]:
    """Map each running node to the peers it suspects, from its last reported state and its later verdicts."""
    report_by_node = {state.node: state for state in current_reports(view)}
    suspects = {observer: list(convicted_peers(state)) for observer, state in report_by_node.items()}
    for verdict in view.verdicts:
        if verdict.observer not in report_by_node or verdict.at_us < report_by_node[verdict.observer].at_us:
            continue
        others = [subject for subject in suspects[verdict.observer] if subject != verdict.subject]
        suspects[verdict.observer] = [*others, verdict.subject] if verdict.convicted else others
    return suspects


def _names_or_count(nodes: list[NodeId], names_max: int) -> str:
    """List the nodes by name, or count them ("7 nodes") if there are more than `names_max`."""
    return " ".join(sorted_by_number(nodes)) if len(nodes) <= names_max else f"{len(nodes)} nodes"


def _describe_next_conviction(view: ClusterView, ui: UiState, width: int) -> Row:
    """Name the next node to be suspected if it stays silent."""
    soonest: tuple[int, int, NodeId, NodeId] | None = None
    suspects = _suspects_by_observer(view)
    for state in current_reports(view):
        age = report_age_us(view, state)
        for belief in peers_near_conviction(state):
            if belief.node in suspects[state.node]:
                continue
            candidate = (max(0, belief.countdown_us - age), belief.phi_tenths, state.node, belief.node)
            soonest = min(soonest, candidate) if soonest is not None else candidate
    if soonest is None:
        return ()
    remaining_us, tenths, observer, subject = soonest
    phi = f"{'phi' if ui.ascii else 'φ'} {format_phi(tenths)}"
    when = f"in {duration(remaining_us)}" if remaining_us >= MS else "shortly"
    row: Row = ((f" {observer} will suspect {subject} {when}", "warn"), (f" ({phi})", "dim"))
    return row if width_of(row) <= width else row[:1]


def _describe_verdict(view: ClusterView, verdict: VerdictView) -> list[Span]:
    """Describe a verdict, such as `n1 suspects n2: correct`. A suspicion is correct if the subject had an outage."""
    ago = f"{duration(lab_us(view, view.now_us) - lab_us(view, verdict.at_us))} ago"
    if not verdict.convicted:
        return [(f" {verdict.observer} cleared {verdict.subject} {ago}", "dim")]
    accuracy = "correct" if verdict.truth == "true" else "false"
    if not _is_still_suspected(view, verdict):
        return [
            (f" {verdict.observer} suspected {verdict.subject} {ago}", "dim"),
            (": false" if accuracy == "false" else "", "dim"),
        ]
    latency = f" ({duration(verdict.detection_us)})" if verdict.truth == "true" and verdict.detection_us else ""
    style = "bad" if verdict.truth == "false" else "good"
    return [
        (f" {verdict.observer} suspects {verdict.subject}: ", ""),
        (f"{accuracy}{latency}" if accuracy == "correct" else "false suspicion", style),
    ]


def _is_still_suspected(view: ClusterView, verdict: VerdictView) -> bool:
    """Return whether the verdict's observer still suspects its subject."""
    observer = view.nodes.get(verdict.observer)
    state = observer.state if observer is not None else None
    # A report that predates the verdict cannot contradict it.
    return state is not None and (state.at_us <= verdict.at_us or verdict.subject in convicted_peers(state))
