"""The cluster picture of user-supplied nodes and servers. It claims no quorum, because their protocol is unknown."""

from collections.abc import Iterator

from cluster.core.types import NodeId
from cluster.telemetry.event_types.servers import UNRESPONSIVE
from cluster.telemetry.events import PeerState
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.panes.live.scene_builder import SceneBuilder
from tui.modes.lab.panes.suspicion import format_phi
from tui.modes.own.overview import build_overview
from tui.modes.own.panes.nodes import UNREAD_WARNING_US
from tui.modes.own.view import display_state, find_server, name_state, node_noun, reported_number, traffic_of
from tui.shell.privacy import redact_paths
from tui.state import Row, UiState
from tui.widgets.cluster_picture.scene import Label, Opinion
from tui.widgets.drawing.spans import format_number


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return UserNodeSceneBuilder(view, ui).draw(width, height).rows


class UserNodeSceneBuilder(SceneBuilder):
    def __init__(self, view: ClusterView, ui: UiState) -> None:
        members = [server.node for server in view.servers if server.has_role] or list(view.nodes)
        if any(traffic.shard for traffic in view.traffic.counts.nodes):
            members = []  # the followers of each shard are unknown
        super().__init__(view, ui, build_overview(view, ui), members)

    def describe_side(self, index: int, nodes: list[NodeId]) -> Label:
        view = self.view
        if is_partitioned(view) or view.lab is None:
            running = [node for node in nodes if self.overview.states[node] not in ("paused", "dead")]
            share = f"{len(running)} of {len(view.nodes)}"
            full = f"{share} {node_noun(view)}s"
            if view.is_application and not self.overview.has_roles:  # its programs do not vote
                return Label((full, share), "heading")
            size = "MAJORITY" if 2 * len(running) > len(view.nodes) else "NO MAJORITY"
            return Label((f"{size}  {full}", f"{size} {len(running)}/{len(view.nodes)}", full, share), "heading")
        if view.is_application and not view.lab.workload:
            return Label((redact_paths(view.lab.program), ""), "text")
        workload = view.lab.workload or "no workload"
        if view.ops is not None and view.lab.workload:
            workload += f" · {format_number(view.ops.ok)} of {format_number(view.ops.invoked)} operations ok"
        return Label((f"{redact_paths(view.lab.program)} · {workload}", workload), "text")

    def describe_detector(self) -> Label | None:
        if self.overview.has_detector:
            return Label((f"as each {node_noun(self.view)} reports",), "dim")
        return None

    def find_opinion(self, observer: NodeId, peer: NodeId) -> Opinion | None:
        node = self.view.nodes[observer]
        name = self.view.name_of(observer)
        if opinion := node.opinions.get(peer):
            level = f" {format_phi(opinion.level_tenths)}" if opinion.level_tenths >= 0 else ""
            suspects = opinion.state is not PeerState.ALIVE
            return Opinion(name, f"says {opinion.state}{level}", suspects=suspects, state=opinion.state)
        if self.view.servers or node.suspects is None:
            return None
        return Opinion(name, "suspects" if peer in node.suspects else "trusts", suspects=peer in node.suspects)

    def name_role(self, node: NodeId) -> tuple[str, ...]:
        state = display_state(self.view, node)
        if state == UNRESPONSIVE:
            return (UNRESPONSIVE, "silent")
        if state in ("follower", "candidate", "starting") and (name := name_state(self.view, node)) != state:
            return (name,)
        return super().name_role(node)

    def list_notes(self, node: NodeId) -> Iterator[Label]:
        traffic = traffic_of(self.view, node)
        if traffic.unread_age_us >= UNREAD_WARNING_US:
            yield Label((f"{traffic.unread} unread", "unread"), "warn")
        if (commit := reported_number(self.view, node, "commit")) is not None:
            yield Label((f"commit {commit}", ""), "dim")
        if (server := find_server(self.view, node)) is None:
            yield Label((f"{format_number(traffic.sent)} sent", ""), "dim")
        elif server.is_driver:
            yield Label(("driver", ""), "dim")
        elif address := server.faultable_address:
            yield Label((address, f":{address.rpartition(':')[2]}"), "dim")
