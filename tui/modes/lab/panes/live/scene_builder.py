"""Describes a lab as the `Scene` of the cluster picture. A subclass adds what its kind of node reports."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator
from itertools import groupby

from cluster.core.types import SECOND, NodeId, sorted_by_number
from cluster.telemetry.queries.zones import find_zone_named_by
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import fault_remaining_us, time_in_process_state_us
from tui.modes.lab.overview import Overview
from tui.modes.lab.panes.live.fault_labels import CUT, label_faults
from tui.modes.lab.panes.live.zone_labels import label_settings, label_zone, list_client_groups
from tui.modes.lab.state import LabState
from tui.state import Span, UiState
from tui.widgets.cluster_picture.picture import Picture, draw_picture
from tui.widgets.cluster_picture.scene import (
    CARDS_MAX,
    ROLE_WORDS,
    Label,
    Link,
    Node,
    Opinion,
    Receipt,
    Scene,
    Side,
    Stroke,
    Zone,
    label_role,
)
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import duration, fit

_RUMOR_NEW_US = 5 * SECOND  # enough to watch it spread, and to read who told whom


def group_by_side(view: ClusterView) -> dict[int, list[NodeId]]:
    """Return each side's nodes from left to right. Sides are in the order of their first nodes, so few cards move."""
    positions = {node: index for index, zone in enumerate(view.zones.zones) for node in zone.nodes}
    sides: dict[int, list[NodeId]] = {}
    for node in sorted(sorted_by_number(view.nodes), key=lambda node: positions.get(node, len(positions))):
        sides.setdefault(view.nodes[node].side, []).append(node)
    return sides


class SceneBuilder(ABC):
    """`members` are the nodes to which a leader or a candidate sends its messages."""

    def __init__(self, view: ClusterView, ui: UiState, overview: Overview, members: Collection[NodeId]) -> None:
        self.view = view
        self.overview = overview
        self.members = members
        self._ui = ui
        self._state = ui.mode_state(LabState)
        self._faults = label_faults(view)

    @abstractmethod
    def describe_side(self, index: int, nodes: list[NodeId]) -> Label: ...

    @abstractmethod
    def describe_detector(self) -> Label | None:
        """Return the caption of the opinions, or None if the nodes have no failure detector."""

    @abstractmethod
    def find_opinion(self, observer: NodeId, peer: NodeId) -> Opinion | None: ...

    @abstractmethod
    def list_notes(self, node: NodeId) -> Iterator[Label]:
        """Yield the notes of a running node that follow its faults and suspicions."""

    def name_role(self, node: NodeId) -> tuple[str, ...]:
        return ROLE_WORDS[self.overview.states[node]]

    def find_election_timer(self, node: NodeId) -> float | None:
        return None

    def list_tags(self, node: NodeId) -> Iterator[Label]:
        if settings := self.view.places.settings_of(node):
            yield label_settings(settings)

    def draw(self, width: int, height: int) -> Picture:
        if not self.view.nodes:
            return Picture(fit([[Span(" no nodes yet", "dim")]], width, height, ascii=self._ui.ascii), {})
        return draw_picture(self.build(), width, height, ascii=self._ui.ascii)

    def build(self) -> Scene:
        # Chips show neither notes nor opinions, which are costly to compute for a hundred nodes.
        candidates = (self.view.nodes, self.members, ())
        detailed = {*next(each for each in candidates if len(each) <= CARDS_MAX)}
        detailed.update(self.overview.nodes_in_state("leader", "stale"))
        sides = tuple(
            Side(
                self.describe_side(index, nodes),
                tuple(self._describe(node, node in detailed) for node in nodes),
                tuple(self._list_zones(nodes)),
            )
            for index, nodes in group_by_side(self.view).items()
        )
        links = tuple(self._list_protocol_links(detailed))
        caption = self.describe_detector()
        return Scene(
            sides,
            links=links if self.overview.has_roles else None,
            faulty_links=tuple(self._list_faulty_links(detailed, links)),
            has_gossip=self.overview.has_gossip,
            rumor_noun=self.overview.spread.noun if self.overview.spread else "",
            is_rumor_old=self.overview.spread is not None and self.overview.spread.is_old,
            opinions=None if caption is None else tuple((node, self._list_opinions(node)) for node in sorted(detailed)),
            opinions_caption=caption or Label(),
            is_grid=self._state.layout == "grid",
            is_rumor_new=any(lab_age_us(self.view, each.began_us) < _RUMOR_NEW_US for each in self.view.rumours[-1:]),
            clients=tuple(list_client_groups(self.view)),
        )

    def _list_zones(self, nodes: list[NodeId]) -> Iterator[Zone]:
        if not self.view.zones:
            return
        target = find_zone_named_by(self.view, self._state.marked_nodes)
        for name, members in groupby(nodes, self.view.zones.zone_of):
            heading = label_zone(self.view, name) if name else Label(("no zone",), "dim")
            if name and name == target:
                heading = heading._replace(style="cursor")
            yield Zone(heading, tuple(members))

    def _describe(self, node: NodeId, is_detailed: bool) -> Node:
        spread = self.overview.spread
        receipt = spread.receipts.get(node) if spread else None
        suspicion = (self.overview.suspicions or {}).get(node)
        chip = Node(
            id=node,
            name=self.view.name_of(node),
            state=self.overview.states[node],
            role=Label(),
            receipt=Receipt(receipt[0], f"+{duration(receipt[1])}") if receipt else None,
            lacks_rumor=spread is not None and node in spread.waiting,
            is_suspected=suspicion is not None and suspicion.is_majority,
            is_minor=node not in self.members,
            cursor=self._state.selection.cursor_at(node),
            has_own_settings=bool(self.view.places.settings_of(node)),
        )
        return self._add_details(chip) if is_detailed else chip

    def _add_details(self, node: Node) -> Node:
        notes = list(self._faults.notes[node.id])
        if node.is_suspected:
            notes.append(Label(("suspected", "susp."), "bad"))
        timer = None
        if node.state == "paused" and (left_us := self._pause_remaining_us(node.id)):
            timer = left_us / (left_us + max(0, time_in_process_state_us(self.view, self.view.nodes[node.id])))
            notes.insert(0, Label((f"{duration(left_us)} left", duration(left_us)), "paused"))
        elif node.state not in ("paused", "dead"):
            timer = self.find_election_timer(node.id)
            notes += self.list_notes(node.id)
        role = label_role(node_glyph(node.state, self._ui.ascii), self.name_role(node.id), node.state)
        term = self.overview.terms.get(node.id)
        return node._replace(role=role, term=term, notes=tuple(notes), timer=timer, tags=tuple(self.list_tags(node.id)))

    def _pause_remaining_us(self, node: NodeId) -> int:
        faults = (active.fault for active in self.view.faults.values())
        pauses = (fault for fault in faults if fault.kind == "pause" and node in fault.targets)
        return max((fault_remaining_us(self.view, pause) for pause in pauses), default=0)

    def _list_opinions(self, peer: NodeId) -> tuple[Opinion, ...]:
        """Return the opinions of the running nodes. Those of paused and crashed nodes are out of date."""
        observers = (node for node, state in self.overview.states.items() if state not in ("paused", "dead"))
        return tuple(filter(None, (self.find_opinion(observer, peer) for observer in observers if observer != peer)))

    def _list_protocol_links(self, nodes: Collection[NodeId]) -> Iterator[Link]:
        """Yield the links of the leaders. On a side without one, yield those of the first candidate."""
        senders = self.overview.nodes_in_state("leader", "stale")
        for candidate in self.overview.nodes_in_state("candidate"):
            if all(self.view.nodes[sender].side != self.view.nodes[candidate].side for sender in senders):
                senders.append(candidate)
        for source in senders:
            for target in self.members:
                if target in nodes and target != source:
                    yield self._describe_link(source, target)

    def _describe_link(self, source: NodeId, target: NodeId) -> Link:
        states = self.overview.states
        is_walled = self.view.nodes[source].side != self.view.nodes[target].side
        if states[target] in ("dead", "paused") and not is_walled:
            return Link(source, target, "faint", Stroke.DASHED, is_blocked=states[target] == "dead")
        forward = self._faults.links.get((source, target))
        backward = self._faults.links.get((target, source))
        if backward and (not forward or (backward == CUT and forward != CUT)):
            label = Label(tuple(f"replies {wording}" for wording in backward.wordings), backward.style)
            return Link(source, target, label.style, Stroke.DASHED, label=label)
        if forward:
            return Link(source, target, forward.style, Stroke.DASHED, is_blocked=forward == CUT, label=forward)
        return Link(source, target, states[source], Stroke.LIGHT if states[source] == "candidate" else Stroke.HEAVY)

    def _list_faulty_links(self, nodes: Collection[NodeId], protocol_links: Collection[Link]) -> Iterator[Link]:
        """Yield one link for each pair of nodes whose fault no protocol link shows."""
        shown = {frozenset((link.source, link.target)) for link in protocol_links}
        for (source, target), label in self._faults.links.items():
            if source in nodes and target in nodes and (pair := frozenset((source, target))) not in shown:
                shown.add(pair)
                yield Link(source, target, label.style, Stroke.DASHED, is_blocked=label == CUT, label=label)
