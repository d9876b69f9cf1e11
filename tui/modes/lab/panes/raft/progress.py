"""The REPLICATION pane: each follower's match index, next index, lag and last acknowledgement.

The match index is the highest log entry known to be on the follower. The next index is the next entry to send to it.

All numbers are reported by the leader. The status glyph and the cause of any lag come from the follower's actual
state, which the leader may not know. `✓` marks followers that have all committed entries.
"""

from cluster.core.types import node_number
from cluster.telemetry.events import NodeState, PeerProgress
from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.queries.own_clock import mark_own_clock
from cluster.telemetry.queries.quorum import current_leader, has_quorum_contact, quorum_size, voters_of
from cluster.telemetry.queries.zones import count_in_flight
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import faulty_links
from tui.modes.lab.panes.causes import explain_follower_lag
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import count, duration, fit, window_around
from tui.widgets.logs_picture.comparison import IN_FLIGHT_MAX

STATE_COLUMN_WIDTH_MIN = 76  # a narrower pane needs the room for the cause of a lag


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the current leader's table, then those of stale leaders if they fit."""
    leader = current_leader(view)
    if leader is None:
        return fit([[Span("No leader: replication stopped.", "warn")]], width, height, ascii=ui.ascii)
    table_rows = _render_table(view, ui, leader, width, height)
    for name, node in view.nodes.items():
        state = node.state
        if state is None or state.role != "leader" or name == leader.node or node.process == "down":
            continue
        if height - len(table_rows) >= 4:
            table_rows += [[Span("")], *_render_table(view, ui, state, width, height - len(table_rows) - 1)]
    return fit(table_rows, width, height, ascii=ui.ascii)


def _render_table(view: ClusterView, ui: UiState, leader: NodeState, width: int, height: int) -> list[list[Span]]:
    peers = sorted(leader.progress, key=lambda peer: node_number(peer.node))
    has_state = width >= STATE_COLUMN_WIDTH_MIN
    lines: list[list[Span]] = [_render_title(view, leader, width)]
    if height >= 4:
        heading = (
            f"{'match':>16}{'next':>8}{'lag':>6}  {'last ack':<10}{'state' if has_state else '':<{10 * has_state}}"
        )
        lines.append([Span(f"{heading} cause", "axis")])
    free_rows = height - len(lines)
    focus = next((index for index, peer in enumerate(peers) if peer.node == ui.mode_state(LabState).selected_node), 0)
    shown = window_around(len(peers), focus, free_rows)
    states = display_states(view)
    links = faulty_links(view)
    for index in shown:
        peer = peers[index]
        spans = _render_follower(view, ui, leader, peer, states.get(peer.node, "starting"))
        if has_state:
            spans.append(Span(f"{peer.state:<10}", "warn" if peer.state == "probe" else "dim"))
        spans.append(Span(" " + explain_follower_lag(view, links, leader, peer), "dim"))
        lines.append(spans)
    return lines


def _render_title(view: ClusterView, leader: NodeState, width: int) -> list[Span]:
    holders = 1 + sum(peer.match_index >= leader.commit for peer in leader.progress)
    voters = len(voters_of(view))
    quorum = quorum_size(view)
    has_contact = has_quorum_contact(view, leader)
    commit_note = f" · commit {leader.commit} on {count(holders, 'node')}"
    group = f" is the leader in term {leader.term}: {count(voters, 'voter')}, quorum {quorum}"
    warning = " · no quorum contact, cannot commit" if not has_contact else ""
    if len(leader.node + group + commit_note + warning) > width:
        group = f" term {leader.term} · quorum {quorum} of {voters}"
    spans: list[Span] = [
        Span(leader.node, "leader" if has_contact else "stale"),
        Span(group),
        Span(commit_note, "" if holders >= quorum else "warn"),
    ]
    if not has_contact:
        if len(leader.node + group + commit_note + warning) > width:
            spans.pop()
        spans.append(Span(warning, "bad"))
    elif width >= 112:
        clock = mark_own_clock(view, leader.node, leader.at_us, leader.quorum_age_us)
        age = f"{duration(leader.quorum_age_us)} ago{clock}"
        spans.append(Span(f" · last index {leader.last_index}, quorum contact {age}", "dim"))
    return spans


def _lag_in_entries(leader: NodeState, peer: PeerProgress) -> int | None:
    """Return a follower's lag in entries, or None if the leader does not know its match index yet."""
    return None if leader.last_index and not peer.match_index else leader.last_index - peer.match_index


def _render_follower(
    view: ClusterView, ui: UiState, leader: NodeState, peer: PeerProgress, display_state: str
) -> list[Span]:
    lag = _lag_in_entries(leader, peer)
    has_all_committed = peer.match_index >= leader.commit
    cursor = ui.mode_state(LabState).selection.cursor_at(peer.node)
    is_overdue = view.lab is not None and peer.ack_age_us > find_policy(view, leader.node).raft.election_min_us
    # With zones, some entries are always on the way.
    usual_lag = IN_FLIGHT_MAX + count_in_flight(view, leader.node, peer.node) if view.zones else 0
    is_lagging = lag is not None and lag > usual_lag
    return [
        cursor.margin,
        Span(f"{peer.node:<3}", cursor.style_name("")),
        Span(" "),
        Span(node_glyph(display_state, ui.ascii), display_state),
        Span(" ✓" if has_all_committed and not ui.ascii else " y" if has_all_committed else "  ", "good"),
        Span(f"{'?' if lag is None else peer.match_index:>8}"),
        Span(f"{peer.next_index:>8}"),
        Span(f"{'?' if lag is None else lag:>6}", "warn" if is_lagging else "dim"),
        Span(f"  {duration(peer.ack_age_us):<10}", "bad" if is_overdue else ""),
    ]
