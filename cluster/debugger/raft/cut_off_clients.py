"""Finds the zones whose clients cannot reach a leader. The trace has no clients, so it infers that from the faults."""

from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.blockers import Blocker, Cause, describe_blockers
from cluster.debugger.traces.trace import RunTrace
from cluster.text.phrases import join_words


def find_cut_off_zones(trace: RunTrace, leader: NodeId, step: int, at_us: Micros) -> dict[str, set[Blocker]]:
    """Map each such zone to what blocks it. Its clients use any link that one of its nodes still has."""
    zones = trace.places_at(step).zones
    conditions = Conditions(trace, at_us, at_us + 1, step)

    def list_blockers(link: tuple[NodeId, NodeId]) -> list[Blocker]:
        losses = conditions.list_losses([link])
        return [each.blocker for each in losses if each.is_total and each.start_us <= at_us < each.end_us]

    found: dict[str, set[Blocker]] = {}
    for zone in zones.client_zones:
        nodes = zones.nodes_in(zone)
        for links in ([(node, leader) for node in nodes], [(leader, node) for node in nodes]):
            blockers = [list_blockers(link) for link in links]
            if all(blockers):
                found.setdefault(zone, set()).update(first for first, *_ in blockers)
    return found


def describe_cut_off_zones(zones: dict[str, set[Blocker]], leader: NodeId) -> Cause:
    """Return a clause such as `a partition (fault #1) blocked the traffic between n1 and the clients in eu`."""
    blockers = [blocker for each in zones.values() for blocker in each]
    return describe_blockers(blockers, f"the traffic between {leader} and the clients in {join_words(list(zones))}")
