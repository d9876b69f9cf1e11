"""The NODES pane: one row per node. During a network partition, the nodes are grouped by side.

Invariants:
- A narrow pane drops the least important columns. The node name and role always stay.
- The selected node is always visible.
"""

from collections.abc import Sequence
from statistics import median_high, median_low
from typing import NamedTuple

from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.core.types import MS, Micros, NodeId, sorted_by_number
from cluster.telemetry.queries.memoize import memoize_last, memoize_last_per_node
from cluster.telemetry.queries.quorum import NO_LEADER, NO_QUORUM, NO_WRITES, QUORUM, current_leader, quorum_statuses
from cluster.telemetry.queries.zones import count_in_flight
from cluster.telemetry.reducers.overload import disk_wait_us
from cluster.telemetry.view import ClusterView, FaultView, NodeView
from tui.modes.lab.connectivity import (
    fault_remaining_us,
    is_partitioned,
    side_letter,
    sorted_by_side,
    with_current_leader_commit,
)
from tui.modes.lab.panes.suspicion import NO_EVIDENCE, current_reports, format_phi, reported_phi_tenths
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.scene import OWN_SETTINGS_MARK
from tui.widgets.cursor import Cursor
from tui.widgets.drawing.node_glyphs import NODE_GLYPHS, display_states, node_glyph, state_name
from tui.widgets.drawing.spans import clip, duration, fit, width_of, window_around

# The heading, width and priority of each column. A narrow pane drops the columns with the highest priority numbers.
COLUMNS = (
    ("term", 5, 1),
    ("commit", 8, 2),
    ("lag", 5, 4),
    ("φ", 6, 3),
    ("rtt", 7, 6),
    ("cpu", 5, 7),
    ("side", 5, 8),
)
QUORUM_STYLES = {QUORUM: "good", NO_WRITES: "bad", NO_LEADER: "warn", NO_QUORUM: "bad"}
SIDE_STYLES = ("side.a", "side.b", "side.c", "side.d")
LAG_ENTRIES_MAX = 8  # a healthy follower trails its leader by a few entries
_RTT_WARNING_MS = 20  # beyond the distance; a busy machine rarely adds this much
NAME_WIDTH = 7
ROLE_LETTER_WIDTH = 4  # width of the role column when roles are shown as letters
ROLE_NAME_WIDTH = 12  # its width when roles are spelled out, such as "follower"
FAULT_WIDTH_BESIDE_LETTERS = 14  # width reserved for the fault column when roles are shown as letters
FAULT_WIDTH_BESIDE_NAMES = 16  # width reserved for it when roles are spelled out
# Roles are spelled out if that leaves room for the term and commit columns, and the cluster is small.
ROLE_NAMES_PANE_WIDTH_MIN = 48
ROLE_NAMES_NODES_MAX = 16
# Abbreviations of the roles that do not fit the role column. The fault column says "stale leader" in full.
SHORT_ROLES = {"stale leader": "leader?", "pre-candidate": "pre-cand."}
# Labels for the fault column, by fault kind. Other kinds are shown by name.
FAULT_LABELS = {kind: display.label for kind, display in FAULT_DISPLAYS.items() if display.label}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return a heading and the nodes that fit, including the selected one."""
    view = with_current_leader_commit(view)
    shown = nodes_in_display_order(view, ui)
    if not shown:
        return fit([[Span(" waiting for the first node …", "dim")]], width, height)
    spell_roles = width >= ROLE_NAMES_PANE_WIDTH_MIN and len(view.nodes) <= ROLE_NAMES_NODES_MAX
    columns = _columns_that_fit(view, width, spell_roles=spell_roles)
    heading = _render_heading(columns, ui, spell_roles=spell_roles)
    body = _render_node_rows(view, ui, shown, columns, width, spell_roles=spell_roles)
    focus = next((y for y, (node, _) in enumerate(body) if node == ui.mode_state(LabState).selected_node), 0)
    available = max(1, height - 1)
    if len(body) <= available or available == 1:
        return fit([heading, *(body[y][1] for y in window_around(len(body), focus, available))], width, height)
    visible = [body[y] for y in window_around(len(body), focus, available - 1)]
    hidden = len(shown) - sum(bool(node) for node, _ in visible)
    return fit([heading, *(row for _, row in visible), (Span(f"   … {hidden} more", "dim"),)], width, height)


def nodes_in_display_order(view: ClusterView, ui: UiState) -> list[NodeId]:
    """Return the nodes that match the filter, in display order.

    If no node matches, return all nodes: the event log shares the filter, so the user is probably searching the log.
    """
    state = ui.mode_state(LabState)
    all_nodes = sorted_by_number(view.nodes)
    matching = [
        node for node in all_nodes if any(ui.filter.strip() in word for word in (node, *_searchable_words(view, node)))
    ] or all_nodes
    if state.order == "commit":
        return sorted(matching, key=lambda node: -_commit_index(view.nodes[node]))
    return sorted_by_side(view, matching) if state.order == "side" else matching


def side_style(side: int) -> str:
    return SIDE_STYLES[min(side, len(SIDE_STYLES) - 1)]


def _searchable_words(view: ClusterView, node: NodeId) -> tuple[str, ...]:
    node_view = view.nodes[node]
    return (node_view.process, node_view.state.role if node_view.state else "", view.zones.zone_of(node))


def _commit_index(node: NodeView) -> int:
    return node.state.commit if node.state is not None else -1


def _columns_that_fit(view: ClusterView, width: int, *, spell_roles: bool) -> list[tuple[str, int]]:
    available = (
        width
        - NAME_WIDTH
        - (
            ROLE_NAME_WIDTH + FAULT_WIDTH_BESIDE_NAMES
            if spell_roles
            else ROLE_LETTER_WIDTH + FAULT_WIDTH_BESIDE_LETTERS
        )
    )
    columns = list(COLUMNS)
    if view.zones:  # they matter more than the commit index, which a narrow pane then drops
        zone_width = 1 + max(map(len, ("zone", *view.zones.names)))
        columns = [
            ("zone", zone_width, 0),
            *((name, cells, 1 if name == "rtt" else rank) for name, cells, rank in COLUMNS),
        ]
    kept: list[str] = []
    for name, cells, _ in sorted(columns, key=lambda column: column[2]):
        if cells <= available:
            kept.append(name)
            available -= cells
    return [(name, cells) for name, cells, _ in columns if name in kept]


def _render_heading(columns: Sequence[tuple[str, int]], ui: UiState, *, spell_roles: bool) -> list[Span]:
    names = "".join(("phi" if name == "φ" and ui.ascii else name).rjust(cells) for name, cells in columns)
    role = "role".ljust(ROLE_NAME_WIDTH - 1) if spell_roles else "st "
    return [Span(f"   {'node':<5}{role}", "axis"), Span(names, "axis"), Span("  fault", "axis")]


class _RowInputs(NamedTuple):
    """The inputs of a node's row, other than the node itself.

    Attributes:
        phi_tenths: The suspicion level φ that a majority of the running nodes has reached for this node, in tenths.
        threshold_tenths: The φ at which a node is suspected, in tenths.
        commit_lag: The number of entries by which the node trails the highest commit index. It is None for the current
            leader, which would otherwise appear to lag whenever its report is older than a follower's.
        fault_column: The content of the fault column.
        distance_us, in_flight: The parts of the round trip and of the lag that are due to distance.
    """

    display_state: str
    phi_tenths: int
    threshold_tenths: float
    commit_lag: int | None
    cursor: Cursor
    name_style: str
    ascii: bool
    spell_roles: bool
    fault_column: tuple[Span, ...]
    zone: str
    has_own_settings: bool
    rtt_us: Micros | None
    distance_us: Micros
    in_flight: int


def _render_node_rows(
    view: ClusterView,
    ui: UiState,
    nodes: list[NodeId],
    columns: Sequence[tuple[str, int]],
    width: int,
    *,
    spell_roles: bool,
) -> list[tuple[NodeId, Row]]:
    state = ui.mode_state(LabState)
    states = display_states(view)
    suspicion = _majority_phi_by_node(view)
    highest_commit = max((_commit_index(node) for node in view.nodes.values()), default=0)
    leader = current_leader(view)
    threshold = 10 * (view.lab.threshold if view.lab else 8.0)
    faults = _faults_by_node(view)
    leader_name = leader.node if leader is not None else ""
    body: list[tuple[NodeId, Row]] = []
    grouped = state.order == "side" and is_partitioned(view)
    side = -1
    for name in nodes:
        node = view.nodes[name]
        if grouped and node.side != side:
            side = node.side
            body.append(("", _render_side_heading(view, ui, side, width)))
        cursor = state.selection.cursor_at(name)
        style = cursor.style_name(side_style(node.side) if is_partitioned(view) else "")
        lag = None if leader is not None and leader.node == name else highest_commit - _commit_index(node)
        note = tuple(_render_fault_column(view, ui, node, states[name], faults.get(name, ())))
        inputs = _RowInputs(
            display_state=states[name],
            phi_tenths=suspicion.get(name, NO_EVIDENCE),
            threshold_tenths=threshold,
            commit_lag=lag,
            cursor=cursor,
            name_style=style,
            ascii=ui.ascii,
            spell_roles=spell_roles,
            fault_column=note,
            zone=view.zones.zone_of(name),
            has_own_settings=bool(view.places.settings_of(name)),
            rtt_us=_find_round_trip_us(view, node, leader_name),
            distance_us=2 * view.zones.one_way_us(leader_name, name),
            in_flight=count_in_flight(view, leader_name, name),
        )
        body.append((name, _render_node_row(node, inputs, tuple(columns), width)))
    return body


def _render_side_heading(view: ClusterView, ui: UiState, side: int, width: int) -> Row:
    quorum = quorum_statuses(view)[side]
    line = "─" if not ui.ascii else "-"
    letter = side_letter(side)
    count = f" {quorum.voters.found}/{quorum.voters.total} "
    head = [
        Span(f" {line} ", "line"),
        Span(letter, f"{side_style(side)}+bold"),
        Span(count, "dim"),
        Span(quorum.status, QUORUM_STYLES[quorum.status]),
    ]
    used = sum(len(text) for text, _ in head)
    return clip([*head, Span(" " + line * max(0, width - used - 2), "line")], width)


@memoize_last
def _majority_phi_by_node(view: ClusterView) -> dict[NodeId, int]:
    """Return the φ, in tenths, that a majority of each node's running observers has reached."""
    nodes = tuple(view.nodes)
    columns = zip(*(reported_phi_tenths(state, nodes) for state in current_reports(view)), strict=True)
    reported = ([tenths for tenths in column if tenths != NO_EVIDENCE] for column in columns)
    return {node: median_low(values) for node, values in zip(nodes, reported, strict=False) if values}


def _column_values(node: NodeView, inputs: _RowInputs) -> dict[str, Span]:
    state = node.state
    phi_style = (
        "bad"
        if inputs.phi_tenths >= inputs.threshold_tenths
        else "warn"
        if inputs.phi_tenths >= inputs.threshold_tenths / 2
        else ""
    )
    values = {
        "φ": Span(format_phi(inputs.phi_tenths), phi_style),
        "side": Span(side_letter(node.side), side_style(node.side)),
        "zone": Span(inputs.zone),
    }
    if state is None:
        return values | dict.fromkeys(("term", "commit", "lag", "rtt", "cpu"), Span("-", "faint"))
    if state.role == "observer":
        return values | dict.fromkeys(("term", "commit", "lag"), Span("")) | _rtt_and_cpu_values(node, inputs)
    return (
        values
        | {
            "term": Span(str(state.term)),
            "commit": Span(str(state.commit)),
            "lag": Span("-", "faint")
            if inputs.commit_lag is None
            else Span(
                str(inputs.commit_lag),
                "warn"
                if inputs.commit_lag > LAG_ENTRIES_MAX + inputs.in_flight
                else "dim"
                if not inputs.commit_lag
                else "",
            ),
        }
        | _rtt_and_cpu_values(node, inputs)
    )


def _find_round_trip_us(view: ClusterView, node: NodeView, leader: NodeId) -> Micros | None:
    """Return the median of the node's round trips. With zones, they differ too much, so return that to the leader."""
    if node.state is None:
        return None
    if view.zones:
        return dict(node.state.rtt).get(leader)
    return median_high(rtt_us for _, rtt_us in node.state.rtt) if node.state.rtt else None


def _rtt_and_cpu_values(node: NodeView, inputs: _RowInputs) -> dict[str, Span]:
    assert node.state is not None
    if node.process == "down":
        return dict.fromkeys(("rtt", "cpu"), Span("-", "faint"))
    rtt_ms = None if inputs.rtt_us is None else inputs.rtt_us / MS
    rtt = "-" if rtt_ms is None else f"{rtt_ms:.1f}ms" if rtt_ms < 10 else f"{rtt_ms:.0f}ms"
    return {
        "rtt": Span(rtt, "dim" if rtt_ms is None or rtt_ms < _RTT_WARNING_MS + inputs.distance_us / MS else "warn"),
        "cpu": Span(f"{node.cpu_percent:.0f}%", "dim"),
    }


@memoize_last_per_node
def _render_node_row(node: NodeView, inputs: _RowInputs, columns: tuple[tuple[str, int], ...], width: int) -> Row:
    pointer = (">" if inputs.ascii else "▸") if inputs.cursor.has_pointer else " "
    mark = ("+" if inputs.ascii else "•") if inputs.cursor.is_marked else " "
    dimmed = node.process != "up"
    values = _column_values(node, inputs)
    glyph = node_glyph(inputs.display_state, inputs.ascii)
    full_name = state_name(node, inputs.display_state)
    role = (
        f" {glyph} {SHORT_ROLES.get(full_name, full_name)}"
        if inputs.spell_roles
        else f"{glyph}{NODE_GLYPHS[inputs.display_state][2]}"
    )
    label = node.node + OWN_SETTINGS_MARK if inputs.has_own_settings else node.node
    spans: list[Span] = [
        Span(pointer + mark, inputs.cursor.style_name("title")),
        Span(f" {label:<4}", inputs.name_style),
        Span(role.ljust(ROLE_NAME_WIDTH if inputs.spell_roles else ROLE_LETTER_WIDTH), inputs.display_state),
    ]
    for name, cells_wide in columns:
        text, style = values[name]
        spans.append(Span(text.rjust(cells_wide), "faint" if dimmed and style in ("", "dim") else style))
    spans.append(Span("  "))
    return clip([*spans, *_fit_parts(inputs.fault_column, width - width_of(spans))], width)


def _fit_parts(parts: Sequence[Span], max_width: int) -> Row:
    """Keep the first part, and the further parts that fit completely. A truncated duration would be misleading."""
    kept = [*parts]
    while len(kept) > 1 and width_of(kept) - 1 > max_width:  # ignore the trailing space
        kept.pop()
    return (*kept[:-1], *(Span(text.rstrip(), style) for text, style in kept[-1:]))


def _render_fault_column(
    view: ClusterView, ui: UiState, node: NodeView, state: str, faults: Sequence[FaultView]
) -> list[Span]:
    """Return a node's fault column.

    It starts with "stale leader" or "disk stuck" if either applies. The injected faults and any pending membership
    change follow.
    """
    spans: list[Span] = []
    if state == "stale":
        spans.append(Span("stale leader ", "stale"))
    elif node.state is not None and node.process == "up" and disk_wait_us(view, node.node) > 300_000:
        spans += [Span("disk stuck ", "warn"), Span(f"{duration(node.state.disk_busy_us)} ", "warn")]
    for fault_view in faults[:2]:
        fault = fault_view.fault
        remaining = [Span(f"{duration(fault_remaining_us(view, fault))} ", "warn")] if fault.until_us else []
        label = FAULT_LABELS.get(fault.kind, fault.kind)
        name = label.split()[-1] if ui.ascii else label
        spans += [Span(f"{name} ", "warn"), *remaining, Span(f"#{fault.id} ", "warn")]
    if node.process == "down" and not faults:
        spans.append(Span(node.reason, "dead"))
    if step := describe_pending_membership_change(view, node.node):
        spans.append(Span(f"{step} ", "warn"))
    return spans


def describe_pending_membership_change(view: ClusterView, node: NodeId) -> str:
    """Return the node's part in a pending membership change, or ""."""
    if view.group is None:
        return ""
    group = view.group.membership
    target_voters = group.goal or group.voters
    if node in target_voters and not group.is_voter(node):
        return "catching up"
    if group.is_voter(node) and node not in target_voters:
        return "leaving" if group.outgoing else "will leave"
    if not view.group.is_committed and node in group.learners:
        return "joining"
    return ""


def _faults_by_node(view: ClusterView) -> dict[NodeId, list[FaultView]]:
    by_node: dict[NodeId, list[FaultView]] = {}
    for fault in view.faults.values():
        if fault.fault.kind == "cut" and is_partitioned(view):
            continue  # shown in the side's heading
        for target in fault.fault.targets:
            by_node.setdefault(target, []).append(fault)
    return by_node
