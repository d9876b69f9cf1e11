"""Leader inference, the nemesis that targets the leader, and topologies."""

import random

import pytest

from cluster.core.types import MS
from cluster.telemetry.events import RoleReported
from cluster.user_systems.nemesis import Nemesis
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.states.leader import CLAIM_TIMEOUT_US
from cluster.user_systems.workloads.topology import TOPOLOGIES, build_topology
from tests.cluster.user_systems.maelstrom.harness import Harness

NODES = [f"n{number}" for number in range(5)]


def broadcast(lab, node, body):
    for other in lab.names:
        if other != node:
            lab.write(node, other, body)


def roles(lab):
    return [(event.node, event.role, event.term) for event in lab.of_type(RoleReported)]


@pytest.mark.parametrize(("kind", "field"), [("append_entries", "term"), ("AppendEntries", "Term")])
def test_highest_term_leads_and_the_old_leader_is_stale(kind, field):
    lab = Harness()
    for node, term in (("n0", 1), ("n1", 2), ("n0", 1)):
        broadcast(lab, node, {"type": kind, field: term})
    assert roles(lab) == [("n0", "leader", 1), ("n1", "leader", 2)]
    assert lab.engine.count_traffic().stale_leaders == {"n0": 1}
    assert not lab.problems


def test_message_to_a_minority_claims_nothing():
    lab = Harness(nodes=5)
    for other in ("n1", "n2", "n1"):
        lab.write("n0", other, {"type": "append_entries", "term": 1})
    assert not roles(lab)


def test_two_leaders_in_one_term_are_a_violation():
    lab = Harness()
    for node in ("n0", "n1"):
        broadcast(lab, node, {"type": "append_entries", "term": 4})
    assert [problem.kind for problem in lab.problems] == [ProblemKind.TWO_LEADERS]


@pytest.mark.parametrize("field", ["group", "shard_id", "GroupID"])
def test_only_the_leaders_of_one_group_are_compared(field):
    lab = Harness()
    for node, group, term in (("n0", 0, 4), ("n1", 1, 4), ("n2", 2, 9), ("n0", 0, 4), ("n2", 1, 3)):
        broadcast(lab, node, {"type": "append_entries", "term": term, field: group})
    assert not lab.problems
    broadcast(lab, "n2", {"type": "append_entries", "term": 4, field: 0})
    assert [(problem.kind, problem.text) for problem in lab.problems] == [
        (ProblemKind.TWO_LEADERS, "n0 and n2 both acted as leader in term 4 of group 0")
    ]


def test_without_terms_the_latest_claimant_leads_until_it_is_silent():
    lab = Harness(leader_type="beat", leader_field="")
    for node in ("n0", "n1", "n0"):
        broadcast(lab, node, {"type": "beat"})
    assert roles(lab) == [("n0", "leader", 0), ("n1", "leader", 0)]
    lab.run(CLAIM_TIMEOUT_US + 100 * MS, 100 * MS)
    assert roles(lab)[-1] == ("n1", "follower", 0)
    assert not lab.problems


def list_partitions(node_count, leader=None):
    nemesis = Nemesis(["partition"], [f"n{number}" for number in range(node_count)], random.Random(1))
    return [nemesis.next_fault(leader) for _ in range(20)]


def test_nemesis_pairs_the_leader_with_every_peer():
    splits = {command for (command,) in list_partitions(5, "n2")[:8:2]}
    assert splits == {f"partition n2,n{peer} | rest" for peer in (0, 1, 3, 4)}


def test_nemesis_uses_every_peer_position_although_the_leader_changes():
    nemesis = Nemesis(["partition"], NODES, random.Random(1))
    positions = []
    for leader in ("n0", "n3", "n4", "n1"):
        (command,) = nemesis.next_fault(leader)
        nemesis.next_fault(leader)  # another shape
        positions.append([node for node in NODES if node != leader].index(command.split()[1].split(",")[1]))
    assert sorted(positions) == [0, 1, 2, 3]


@pytest.mark.parametrize(("node_count", "sizes"), [(2, {1}), (4, {1, 2}), (5, {1, 2}), (25, {1, 8, 12})])
def test_nemesis_uses_every_shape_of_maelstrom(node_count, sizes):
    commands = [command for (command,) in list_partitions(node_count)]
    assert {command.count(",") + 1 for command in commands if command.endswith("| rest")} == sizes
    assert ("partition ring" in commands) == (node_count > 2)


@pytest.mark.parametrize(
    ("voter_count", "has_ring", "has_one_way_ring"), [(2, False, False), (3, False, True), (4, True, False)]
)
def test_ring_depends_on_the_number_of_voters(voter_count, has_ring, has_one_way_ring):
    nemesis = Nemesis(["partition"], NODES, random.Random(1), NODES[:voter_count])
    commands = [command for _ in range(8) for command in nemesis.next_fault(None)]
    assert ("partition ring" in commands, any(">" in command for command in commands)) == (has_ring, has_one_way_ring)


def test_ring_of_three_nodes_blocks_one_peer_of_each_node():
    sources, targets = zip(*(command.split()[1::2] for command in list_partitions(3)[1]), strict=True)
    assert sorted(sources) == sorted(targets) == ["n0", "n1", "n2"]
    assert not set(zip(sources, targets, strict=True)) & set(zip(targets, sources, strict=True))


def test_nemesis_alternates_kinds_and_rotates_through_all_nodes():
    nemesis = Nemesis(["kill", "pause"], NODES, random.Random(1))
    faults = [command for _ in range(10) for command in nemesis.next_fault(None)]
    assert sorted(faults[::2]) == [f"crash {node}" for node in NODES]
    assert sorted(faults[1::2]) == [f"pause {node}" for node in NODES]


@pytest.mark.parametrize("name", TOPOLOGIES)
@pytest.mark.parametrize("count", [1, 2, 5, 25])
def test_topology_is_connected_and_symmetric(name, count):
    graph = build_topology(name, [f"n{number}" for number in range(count)])
    assert all(node in graph[other] for node in graph for other in graph[node])
    reached = {"n0"}
    for _ in range(count):
        reached |= {other for node in reached for other in graph[node]}
    assert reached == graph.keys()


def test_grid_and_tree_shapes():
    assert build_topology("grid", NODES)["n1"] == ["n4", "n2", "n0"]
    assert build_topology("tree3", NODES)["n0"] == ["n1", "n2", "n3"]


def test_responses_of_the_leaders_type_claim_nothing():
    lab = Harness()
    broadcast(lab, "n0", {"type": "append_entries", "term": 2})
    broadcast(lab, "n1", {"type": "append_entries", "term": 2, "in_reply_to": 1})
    assert roles(lab) == [("n0", "leader", 2)]
    assert not lab.problems
