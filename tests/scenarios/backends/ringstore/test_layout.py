"""Tests of rack, token and seed assignment, and of the restart order."""

import pytest

from cluster.core.ringstore.placement import Placement
from scenarios.backends.ringstore.embedded import build_layout

NINE = tuple(f"n{i}" for i in range(1, 10))


def test_each_range_has_a_replica_per_rack_and_nodes_have_equal_shares() -> None:
    layout = build_layout(NINE, ("dc1",), {"racks": "3", "tokens": "3"})
    assert [layout.ring[node].rack for node in NINE] == ["r1"] * 3 + ["r2"] * 3 + ["r3"] * 3
    placement = Placement(layout.ring, {"dc1": 3})
    copies = [placement.replicas(number).natural for number in placement.ranges]
    assert len(copies) == 27
    assert all({layout.ring[node].rack for node in nodes} == {"r1", "r2", "r3"} for nodes in copies)
    assert {node: sum(node in nodes for nodes in copies) for node in NINE} == dict.fromkeys(NINE, 9)


def test_default_is_one_rack_per_node_and_alternating_data_centres() -> None:
    ring = build_layout(NINE[:4], ("eu", "us"), {}).ring
    assert [(member.dc, member.rack) for member in ring.values()] == [
        ("eu", "r1"),
        ("eu", "r2"),
        ("us", "r3"),
        ("us", "r4"),
    ]
    assert sorted(ring, key=lambda node: ring[node].tokens) == ["n1", "n3", "n2", "n4"]


@pytest.mark.parametrize(
    ("seeds", "order", "found", "later"),
    [
        ("none", "together", None, ()),
        ("registry", "seeds_first", (), ()),  # the seeds are not known in advance
        ("one", "seeds_last", ("n1",), ("n1",)),
        ("each_rack", "seeds_first", ("n1", "n4", "n7"), ("n2", "n3", "n5", "n6", "n8", "n9")),
    ],
)
def test_seeds_and_restart_order(seeds: str, order: str, found: tuple, later: tuple) -> None:
    layout = build_layout(NINE, ("dc1",), {"racks": "3", "seeds": seeds, "order": order})
    assert (layout.seeds, layout.delayed_nodes) == (found, frozenset(later))
