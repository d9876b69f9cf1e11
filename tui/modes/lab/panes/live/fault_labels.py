"""Describes the link, clock and disk faults of a lab for the cluster picture."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from cluster.commands.roster import Pair
from cluster.commands.targets import without_port
from cluster.core.types import NodeId
from cluster.faults.plan import CHANCE_FIELDS, FaultPlan, LinkFault, NodeFault
from cluster.telemetry.view import ClusterView
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import duration

CUT = Label(("cut",), "bad")
_DISK_WORDS = {"hang": "hangs", "fail": "fails"}


class FaultLabels(NamedTuple):
    """The label of each faulty link within a side, and the notes on each node's card. Walls show the other links."""

    links: dict[Pair, Label]
    notes: dict[NodeId, list[Label]]


def label_faults(view: ClusterView) -> FaultLabels:
    return _label_faults(view.plan, tuple((name, view.name_of(name), node.side) for name, node in view.nodes.items()))


@lru_cache(maxsize=1)  # a plan can have thousands of links, and seldom changes
def _label_faults(plan: FaultPlan, nodes: tuple[tuple[NodeId, str, int], ...]) -> FaultLabels:
    names = {node: name for node, name, _ in nodes}
    sides = {node: side for node, _, side in nodes}
    links: dict[Pair, Label] = {}
    for link in plan.links:
        source, target = without_port(link.source), without_port(link.target)
        is_walled = source in sides and target in sides and sides[source] != sides[target]
        if not is_walled and source != target and links.get((source, target)) != CUT:
            links[source, target] = _label_link(link)
    notes = {node: list(_note_links(node, links, names)) for node in names}
    for fault in plan.nodes:
        notes[fault.node] = [*_note_node_fault(fault), *notes.get(fault.node, ())]
    return FaultLabels(links, notes)


def _label_link(link: LinkFault) -> Label:
    if link.cut:
        is_whole = (link.source, link.target) == (without_port(link.source), without_port(link.target))
        return CUT if is_whole else Label(("port cut",), "warn")
    chances = ((verb, getattr(link, field)) for verb, field in CHANCE_FIELDS.items())
    effects = {verb: f"{100 * chance:.3g}% {verb}" for verb, chance in chances if chance}
    if link.delay_us:
        effects["slow"] = f"{duration(link.delay_us)} slow"
    if link.bytes_per_s:
        effects.setdefault("slow", "throttled")
    return Label((", ".join(effects.values()) or "faulty", next(iter(effects), "faulty")), "warn")


def _note_links(node: NodeId, links: Mapping[Pair, Label], names: Mapping[NodeId, str]) -> Iterator[Label]:
    """Yield notes such as "cut ↔ n3 n4", with the cuts first. The arrow is the direction of the affected messages."""
    outgoing = {target: label for (source, target), label in links.items() if source == node}
    incoming = {source: label for (source, target), label in links.items() if target == node}
    peers: dict[tuple[Label, str], list[str]] = defaultdict(list)
    for peer, label in outgoing.items():
        peers[label, "↔" if incoming.get(peer) == label else "→"].append(names.get(peer, peer))
    for peer, label in incoming.items():
        if outgoing.get(peer) != label:
            peers[label, "←"].append(names.get(peer, peer))
    for (label, arrow), group in sorted(peers.items(), key=lambda item: item[0][0] != CUT):
        is_all = len(group) > 1 and set(group) == set(names.values()) - {names[node]}
        listed = "all" if is_all else " ".join(group)
        word = label.wordings[-1]
        wordings = [f"{each} {arrow} {listed}" for each in label.wordings]
        yield Label((*wordings, f"{word}{arrow}{listed}", f"{word} ×{len(group)}", word), label.style)


def _note_node_fault(fault: NodeFault) -> Iterator[Label]:
    if fault.disk != "ok":
        yield Label(
            (f"disk {_DISK_WORDS.get(fault.disk, fault.disk)}", "disk!"), "warn" if fault.disk == "slow" else "bad"
        )
    if fault.skew_us:
        skew = f"{'+' if fault.skew_us > 0 else '-'}{duration(abs(fault.skew_us))}"
        yield Label((f"clock {skew}", f"clock {skew.replace(' ', '')}", "clock!"), "warn")
    if fault.drift != 1:
        yield Label((f"clock ×{fault.drift:.3g}", "clock!"), "warn")
