"""The cluster picture of the built-in nodes, with their quorums, replication progress and φ."""

from collections.abc import Iterator

from cluster.core.types import SECOND, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.node_settings import find_policy, has_own_detector_settings
from cluster.telemetry.queries.quorum import QUORUM, cluster_status, current_leader, quorum_statuses, voters_of
from cluster.telemetry.queries.zones import count_in_flight, find_commit_path
from cluster.telemetry.reducers.partition_sides import dropped_between_sides
from cluster.telemetry.reducers.series import compute_commit_rate
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.overview import build_overview
from tui.modes.lab.panes.causes import DISK_BUSY_US
from tui.modes.lab.panes.live.nodes import LAG_ENTRIES_MAX, QUORUM_STYLES, describe_pending_membership_change
from tui.modes.lab.panes.live.scene_builder import SceneBuilder
from tui.modes.lab.panes.live.zone_labels import describe_commit, label_acknowledgement, label_quorum_part
from tui.modes.lab.panes.suspicion import NO_EVIDENCE, convicted_peers, format_phi, reported_phi_tenths
from tui.modes.lab.state import is_in_debugger
from tui.state import Row, UiState
from tui.widgets.cluster_picture.scene import Label, Opinion

_RATE_WINDOW_US = 2 * SECOND  # the write rate is a mean, because single samples jump too much to read


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return LabSceneBuilder(view, ui).draw(width, height).rows


class LabSceneBuilder(SceneBuilder):
    def __init__(self, view: ClusterView, ui: UiState) -> None:
        members = {*voters_of(view), *(view.group.membership.learners if view.group else ())}
        super().__init__(view, ui, build_overview(view, ui), [node for node in view.nodes if node in members])
        self._nodes = tuple(view.nodes)
        self._threshold = view.lab.threshold if view.lab else 0
        self._path = find_commit_path(view)
        self._writes_per_s = compute_commit_rate(view, _RATE_WINDOW_US)

    def describe_side(self, index: int, nodes: list[NodeId]) -> Label:
        quorum = quorum_statuses(self.view)[index]
        glyph = "✓" if quorum.status == QUORUM else "✗"
        usable, total = quorum.voters
        status = f"{glyph} {quorum.status}"
        full = f"{status}  {usable} of {total} voters"
        short = f"{status} {usable}/{total}"
        wordings = (full, short, status, f"{glyph} {usable}/{total}")
        style = f"{QUORUM_STYLES[quorum.status]}+bold"
        if quorum.status == QUORUM and self._path is not None:
            commits = describe_commit(self.view, self._path)
            return Label((*(f"{head}, {commit}" for commit in commits for head in (full, short)), *wordings), style)
        detail = "can write" if quorum.status == QUORUM else quorum.reason or self._describe_drops(index)
        return Label((f"{full}, {detail}", *wordings) if detail else wordings, style)

    def _describe_drops(self, side: int) -> str:
        drops = dropped_between_sides(self.view) if is_partitioned(self.view) else {}
        total = sum(number for (sender, _), number in drops.items() if sender == side)
        return f"{total:,} messages dropped" if total else ""

    def describe_detector(self) -> Label:
        threshold = f"{self._threshold:g}"
        if has_own_detector_settings(self.view):
            return Label(("each observer applies its own settings", "settings differ"), "dim")
        if self.view.lab and self.view.lab.detector == "timeout":
            return Label(("a fixed timeout decides",), "dim")
        return Label(
            (
                f"φ rises with silence; {threshold} means suspected",
                f"a peer is suspected at φ {threshold}",
                f"threshold φ {threshold}",
            ),
            "dim",
        )

    def find_opinion(self, observer: NodeId, peer: NodeId) -> Opinion | None:
        node = self.view.nodes[observer]
        if node.state is None or node.process != "up":
            return None
        tenths = reported_phi_tenths(node.state, self._nodes)[self._nodes.index(peer)]
        if tenths == NO_EVIDENCE:
            return None
        level = tenths / max(1, 10 * find_policy(self.view, observer).detect.threshold)
        return Opinion(observer, format_phi(tenths), suspects=peer in convicted_peers(node.state), level=level)

    def name_role(self, node: NodeId) -> tuple[str, ...]:
        state = self.view.nodes[node].state
        if self.overview.states[node] == "candidate" and state and state.role == "precandidate":
            return ("pre-candidate", "pre-cand.", "pre")
        return super().name_role(node)

    def find_election_timer(self, node: NodeId) -> float | None:
        state = self.view.nodes[node].state
        if state is None or state.role != "follower":
            return None
        timeout_us = find_policy(self.view, node).raft.election_min_us
        heartbeat_us = find_policy(self.view, state.leader or "").raft.heartbeat_us
        # Each heartbeat resets the timer. Show it only once one is overdue, or every healthy border would flicker.
        if 0 < state.election_in_us < timeout_us - 2 * heartbeat_us:
            return state.election_in_us / timeout_us
        return None

    def list_tags(self, node: NodeId) -> Iterator[Label]:
        path = self._path
        if path is not None and path.is_certain and node in path.acks_us and node != path.leader:
            yield label_quorum_part(path, node)
        yield from super().list_tags(node)

    def list_notes(self, node: NodeId) -> Iterator[Label]:
        state = self.view.nodes[node].state
        if change := describe_pending_membership_change(self.view, node):
            yield Label((change,), "warn")
        if state is None or node not in self.members or self.overview.states[node] == "starting":
            return
        if state.role != "leader":
            yield self._describe_progress(state)
        elif (quorum := cluster_status(self.view)).status == QUORUM and quorum.leader == node:
            rate = Label((f"{self._writes_per_s:.0f} writes/s", f"{self._writes_per_s:.0f}/s"))
            yield self._describe_healthy(state, rate)
        else:
            yield Label(("cannot commit", "no commits", "stuck"))

    def _describe_progress(self, follower: NodeState) -> Label:
        leader = current_leader(self.view)
        if leader is None or not cluster_status(self.view).leader:
            return Label(("no leader", ""), "dim")
        # Two nodes' reports differ in age, so use the leader's own record. A new leader has none for a silent peer.
        progress = next((each for each in leader.progress if each.node == follower.node), None)
        stored = progress.match_index if progress and progress.match_index else follower.commit
        ack_us = self._path.acks_us.get(follower.node) if self._path else None
        # It has stored what it knows, even if its responses are lost, late or still on their way from another zone.
        if follower.disk_busy_us <= DISK_BUSY_US or ack_us:
            stored = max(stored, follower.commit)
        behind = leader.commit - stored
        # At a high rate, the entries of one heartbeat interval are normally in flight.
        in_flight = self._writes_per_s * find_policy(self.view, leader.node).raft.heartbeat_us / SECOND
        if ack_us:
            in_flight += count_in_flight(self.view, leader.node, follower.node)
        if behind > LAG_ENTRIES_MAX + in_flight:
            return Label((f"{behind} behind", f"-{behind}"), "warn")
        is_walled = self.view.nodes[follower.node].side != self.view.nodes[leader.node].side
        if is_walled or self.overview.states[follower.node] == "candidate":
            return Label(("no leader", ""), "dim")
        if ack_us is not None:
            return self._describe_healthy(follower, label_acknowledgement(ack_us))
        return self._describe_healthy(follower, Label(("in sync", "synced"), "dim"))

    def _describe_healthy(self, state: NodeState, trend: Label) -> Label:
        """Return the note of a node without problems. A trend is wrong for one step, such as a leader's first."""
        if is_in_debugger(self._ui):
            return Label((f"commit {state.commit}", f"✓{state.commit}"), trend.style)
        return trend
