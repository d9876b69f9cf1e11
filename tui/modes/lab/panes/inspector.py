"""The node inspector's content: the selected node's actual state, the state it reports, and its peers' view of it.

Invariants:
- Values from a node that has stopped reporting are shown with their age.
- Rows that do not fit are counted, and can be scrolled to.
"""

import re

from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.telemetry.events import NodeState, PeerStatus
from cluster.telemetry.queries.own_clock import mark_own_clock
from cluster.telemetry.queries.quorum import (
    blocked_links,
    current_leader,
    has_quorum_contact,
    quorum_size,
    reachable_voters,
    voters_of,
)
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.reducers.log_lines import LogLine, display_tag
from cluster.telemetry.run_story.wording import name_zones
from cluster.telemetry.view import ClusterView, NodeView
from tui.modes.lab.connectivity import fault_remaining_us, is_partitioned, side_letter
from tui.modes.lab.panes.causes import explain_disk_problem
from tui.modes.lab.panes.events import KIND_STYLES
from tui.modes.lab.panes.log_groups import group_lines
from tui.modes.lab.panes.node_logs import compare_node_logs
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph, state_name
from tui.widgets.drawing.spans import clip, count, duration, fit, format_clock, join_names, width_of, wrap_to_rows
from tui.widgets.logs_picture.comparison import Fate

LABEL_WIDTH = 11
TWO_COLUMNS_WIDTH_MIN = 110
COLUMN_GAP = 2
EVENTS_MAX = 30
# A report older than this is shown with its age.
STALE_REPORT_US: Micros = 1_000_000


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the node's details and the peer table, side by side or stacked, followed by its events."""
    state = ui.mode_state(LabState)
    node = view.nodes.get(state.selected_node)
    if node is None:
        return fit([[Span(f"Unknown node {state.selected_node}.", "dim")]], width, height, ascii=ui.ascii)
    head = [_render_heading(view, ui, node)]
    if width >= TWO_COLUMNS_WIDTH_MIN:
        half = (width - COLUMN_GAP) // 2
        left = [*_render_detail_rows(view, node, half), (Span(" "),), *_render_fault_rows(view, node, half)]
        right = _render_peer_rows(view, ui, node)
        if len(right) <= len(left):  # the events can use the full width
            lines = [*_join_columns(left, right, half), *_render_event_rows(view, node, width)]
        else:
            lines = _join_columns([*left, *_render_event_rows(view, node, half)], right, half)
    else:
        lines = [
            *_render_detail_rows(view, node, width),
            *_render_fault_rows(view, node, width),
            *_render_peer_rows(view, ui, node),
            *_render_event_rows(view, node, width),
        ]
    free_rows = height - 1
    start = min(max(0, ui.scroll), max(0, len(lines) - free_rows))
    shown = lines[start : start + free_rows]
    if start + free_rows < len(lines) and shown:
        shown[-1] = (Span(f"… {len(lines) - start - free_rows + 1} more lines: ", "warn"), Span("pgdn", "key"))
    return fit([*head, *shown], width, height, ascii=ui.ascii)


def _join_columns(left: list[Row], right: list[Row], left_width: int) -> list[Row]:
    lines: list[Row] = []
    for index in range(max(len(left), len(right))):
        row = clip(left[index], left_width) if index < len(left) else ()
        lines.append(
            (*row, Span(" " * (left_width - width_of(row) + COLUMN_GAP)), *(right[index] if index < len(right) else ()))
        )
    return lines


def _render_heading(view: ClusterView, ui: UiState, node: NodeView) -> list[Span]:
    state = display_states(view)[node.node]
    letter = side_letter(node.side)
    spans: list[Span] = [
        Span(f"{node_glyph(state, ui.ascii)} {node.node} ", state),
        Span(state_name(node, state), state),
    ]
    if is_partitioned(view):
        spans.append(Span(f"  side {letter}", f"side.{letter.lower()}"))
    if node.node not in voters_of(view):
        spans.append(Span("  non-voting member", "dim"))
    return spans


def _render_labelled_rows(label: str, text: str, width: int, style: str = "") -> list[Row]:
    """Return a label and its text, wrapped to at most three rows."""
    return wrap_to_rows(text, width, style, prefix=f"{label:<{LABEL_WIDTH}}", prefix_style="axis", lines_max=3)


def _render_field(label: str, value: Span, width: int) -> list[Row]:
    text, style = value
    return _render_labelled_rows(label, text, width, style)


# ---- facts --------------------------------------------------------------------------------------------------------


def _render_detail_rows(view: ClusterView, node: NodeView, width: int) -> list[Row]:
    """Return the labelled rows that describe a node's process, role, log, timer, disk, clock and traffic."""
    lines = _render_process_rows(view, node, width) + _render_place_rows(view, node.node, width)
    state = node.state
    if state is None:
        return lines + _render_labelled_rows("role", "no report since the process started", width, "dim")
    age = max(0, view.now_us - state.at_us)
    stale = age > STALE_REPORT_US or node.process in ("paused", "down")
    role_text, style = _describe_role(view, node, state)
    lines += _render_labelled_rows(
        "role", role_text + (f" (last report {duration(age)} ago)" if stale else ""), width, style
    )
    if state.role != "observer":
        lines += _render_field("log", _describe_log(view, state), width)
        lines += _render_field("timer", _describe_timer(view, node, state), width)
        if state.proposals_waiting or state.reads_waiting:
            text = f"{count(state.proposals_waiting, 'write')} and {count(state.reads_waiting, 'read')} pending"
            lines += _render_labelled_rows("clients", text, width)
    lines += _render_field("disk", _describe_disk(view, state), width)
    lines += _render_field("clock", _describe_clock(node, state), width)
    lines += _render_labelled_rows("traffic", _describe_traffic(state), width)
    if node.warning_count:
        lines += _render_labelled_rows("warnings", f"{node.warning_count}, latest: {node.last_warning}", width, "warn")
    if state.telemetry_lost:
        lines += _render_labelled_rows("telemetry", f"{count(state.telemetry_lost, 'report')} lost", width, "warn")
    return lines


def _render_process_rows(view: ClusterView, node: NodeView, width: int) -> list[Row]:
    status = {"up": "running", "paused": "paused", "down": "down", "starting": "starting"}[node.process]
    since = f" for {duration(lab_age_us(view, node.since_us))}" if node.since_us else ""
    pid = f", pid {node.pid}" if node.pid and node.process in ("up", "paused") else ""
    incarnation = f", incarnation {node.epoch}" if node.epoch > 1 else ""
    reason = f": {node.reason}" if node.reason and node.process != "up" else ""
    lines = _render_labelled_rows(
        "process", f"{status}{since}{pid}{incarnation}{reason}", width, "good" if node.process == "up" else "warn"
    )
    if node.node in voters_of(view) and node.process == "up":
        reached = reachable_voters(view, blocked_links(view), node.node)
        quorum = quorum_size(view)
        text = f"{join_names(reached, 9)}: {len(reached)} of {len(voters_of(view))} voters, {quorum} needed"
        lines += _render_labelled_rows("reaches", text, width, "" if len(reached) >= quorum else "bad")
    return lines


def _render_place_rows(view: ClusterView, node: NodeId, width: int) -> list[Row]:
    lines: list[Row] = []
    zones = view.zones
    if zone := zones.zone_of(node):
        trips = [f"{duration(zones.round_trip_us(zone, other))} to {other}" for other in zones.names if other != zone]
        lines += _render_labelled_rows("zone", f"{zone}; round trips of {join_names(trips)}", width)
    if settings := view.places.settings_of(node):
        text = ", ".join(each.describe() for each in settings)
        lines += _render_labelled_rows("settings", f"{text} (its own)", width, "accent")
    return lines


def _describe_role(view: ClusterView, node: NodeView, state: NodeState) -> Span:
    """Describe the role that the node reports and whether it is stale."""
    if state.role == "observer":
        return Span("observer (gossip only)")
    leader = current_leader(view)
    vote = f"voted for {'itself' if state.vote == node.node else state.vote}" if state.vote else "has not voted"
    if state.role == "leader":
        if leader is None:
            return Span(f"leader in term {state.term}. Stale: a majority is in a later term", "bad")
        if leader.term > state.term:
            return Span(f"leader in term {state.term}. Stale: {leader.node} is the leader in term {leader.term}", "bad")
        quorum_note = "" if has_quorum_contact(view, state) else ". Cannot reach a quorum or commit"
        return Span(f"leader in term {state.term}, {vote}{quorum_note}", "bad" if quorum_note else "good")
    follows = f"follows {state.leader}" if state.leader else "no known leader"
    behind = leader is not None and leader.term > state.term
    stale_note = f". Stale: {leader.node} is the leader in term {leader.term}" if behind and leader is not None else ""
    role = "pre-candidate" if state.role == "precandidate" else state.role
    return Span(
        f"{role} in term {state.term}, {follows}, {vote}{stale_note}",
        "warn" if stale_note or not state.leader else "",
    )


def _describe_log(view: ClusterView, state: NodeState) -> Span:
    """Describe the log indexes, and the entries that are uncommitted or will be overwritten."""
    uncommitted = state.last_index - state.commit
    text = f"last {state.last_index}, committed {state.commit}, applied {state.applied}"
    standing = compare_node_logs(view).standings.get(state.node)
    if standing is not None and standing.fate is Fate.OVERWRITTEN:
        overwritten_from = standing.diverges_at
        lost = state.last_index - overwritten_from + 1
        return Span(
            f"{text}; {count(lost, 'entry', 'entries')} from index {overwritten_from} will be overwritten",
            "bad",
        )
    uncommitted_note = f"; {count(uncommitted, 'entry', 'entries')} not committed" if uncommitted else ""
    return Span(text + uncommitted_note)


def _describe_timer(view: ClusterView, node: NodeView, state: NodeState) -> Span:
    if node.process != "up":
        return Span("stopped: the process is not running", "dim")
    if state.role == "leader":
        if state.quorum_age_us < 0:
            return Span("no quorum contact yet", "warn")
        has_contact = has_quorum_contact(view, state)
        clock = mark_own_clock(view, node.node, state.at_us, state.quorum_age_us)
        return Span(f"last quorum contact {duration(state.quorum_age_us)} ago{clock}", "" if has_contact else "bad")
    if state.election_in_us < 0:
        return Span("no election timer", "dim")
    return Span(f"election timeout in {duration(state.election_in_us)}")


def _describe_disk(view: ClusterView, state: NodeState) -> Span:
    cause = explain_disk_problem(view, state.node)
    busy = f"write pending for {duration(state.disk_busy_us)}" if state.disk_busy_us else "idle"
    if state.fsync_us:  # a simulated node does not measure it, nor one that has not written yet
        median = f"{state.fsync_us} µs" if state.fsync_us < 10_000 else duration(state.fsync_us)
        busy += f", fsync {median} (median)"
    return Span(f"{busy} · {cause}" if cause else busy, "bad" if cause else "")


def _describe_clock(node: NodeView, state: NodeState) -> Span:
    skew = f"skew {'+' if state.skew_us > 0 else '−'}{duration(abs(state.skew_us))}" if state.skew_us else "no skew"
    stall = f", last stall {duration(node.last_pause_us)}" if node.last_pause_us else ""
    return Span(skew + stall, "warn" if state.skew_us else "")


def _describe_traffic(state: NodeState) -> str:
    dropped = sum(number for _, number in state.dropped)
    lost = f", {dropped} dropped by faults" if dropped else ""
    return f"sent {state.sent}, received {state.received}{lost}; {count(state.gossip_rounds, 'gossip round')}"


def _render_fault_rows(view: ClusterView, node: NodeView, width: int) -> list[Row]:
    """Return the active faults that target the node."""
    lines: list[Row] = []
    for number, active in sorted(view.faults.items(), reverse=True):
        if node.node in active.fault.targets:
            left = (
                f"{duration(fault_remaining_us(view, active.fault))} left" if active.fault.until_us else "until healed"
            )
            lines += _render_labelled_rows(
                f"fault #{number}", f"{name_zones(view, active.fault.text)}, {left}", width, "warn"
            )
    return lines


# ---- peers --------------------------------------------------------------------------------------------------------


def _render_peer_rows(view: ClusterView, ui: UiState, node: NodeView) -> list[Row]:
    """Return the peer table: φ in both directions, time until suspicion, round-trip time and dropped messages."""
    own_beliefs = {belief.node: belief for belief in node.state.peer_statuses} if node.state is not None else {}
    rtt = dict(node.state.rtt) if node.state is not None else {}
    dropped = dict(node.state.dropped) if node.state is not None else {}
    states = display_states(view)
    inspected = node.node
    lines: list[Row] = [
        (
            Span(
                f"peer   {f'φ of {inspected}':>9}{f'φ by {inspected}':>9}  {'suspects in':>11}{'rtt':>8}{'dropped':>9}",
                "axis",
            ),
        )
    ]
    for name in sorted_by_number(other for other in view.nodes if other != node.node):
        peer_belief = _belief_about(view, name, inspected)
        spans: list[Span] = [Span(f"{node_glyph(states[name], ui.ascii)} {name:<5}", states[name])]
        spans += [_render_phi(peer_belief, 8), _render_phi(own_beliefs.get(name), 9)]
        own_belief = own_beliefs.get(name)
        left = own_belief.countdown_us if own_belief is not None and own_belief.alive else -1
        countdown = (
            "suspected" if own_belief is not None and not own_belief.alive else duration(left) if left >= 0 else "–"
        )
        spans.append(Span(f"{countdown:>13}", "bad" if countdown == "suspected" else "dim"))
        spans.append(Span(f"{_format_round_trip(rtt.get(name)):>8}"))
        lost = dropped.get(name, 0)
        spans.append(Span(f"{lost or '–':>9}", "warn" if lost else "dim"))
        lines.append(tuple(spans))
    return lines


def _belief_about(view: ClusterView, observer: NodeId, subject: NodeId) -> PeerStatus | None:
    node = view.nodes[observer]
    if node.state is None or node.process != "up":
        return None
    return next((belief for belief in node.state.peer_statuses if belief.node == subject), None)


def _render_phi(belief: PeerStatus | None, width: int) -> Span:
    if belief is None or belief.phi_tenths < 0:
        return Span("–".rjust(width), "faint")
    text = "≥99" if belief.phi_tenths >= 990 else f"{belief.phi_tenths / 10:.1f}"
    return Span(
        text.rjust(width), "dim" if belief.alive and belief.phi_tenths < 30 else "warn" if belief.alive else "bad"
    )


def _format_round_trip(round_trip_us: int | None) -> str:
    return "–" if round_trip_us is None else f"{round_trip_us / 1000:.1f}ms"


def _mentions_node(line: LogLine, node: str) -> bool:
    """Return whether `line`, which another node logged, is about `node`."""
    if line.subject:
        return line.subject == node
    return node in line.text and re.search(rf"\b{re.escape(node)}\b", line.text) is not None


def _render_event_rows(view: ClusterView, node: NodeView, width: int) -> list[Row]:
    """Return the node's own events and those that name it, newest first. Similar events are grouped."""
    zero_us = view.lab.at_us if view.lab is not None else 0
    lines: list[Row] = [(Span("events, newest first", "axis"),)]
    related = group_lines(line for line in view.log if line.node == node.node or _mentions_node(line, node.node))
    for line in reversed(related[-EVENTS_MAX:]):
        reporters = [name for name in line.nodes if name]
        prefix = (
            f"{join_names(sorted_by_number(reporters), 4)}: "
            if reporters not in ([], [node.node]) and not line.fault_id
            else ""
        )
        kind = Span(f"{display_tag(line.kind):<8}", KIND_STYLES.get(line.kind, "dim"))
        time_text = f"{format_clock(line.first_us, zero_us)} "
        first, *rest = wrap_to_rows(prefix + line.text + line.repeat_suffix, width, "", prefix=time_text + kind[0])
        lines += [(Span(time_text, "dim"), kind, first[1]), *rest]
    return lines if len(lines) > 1 else []
