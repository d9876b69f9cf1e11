"""When a round starts, which peers it contacts, and which keys it changes."""

import random
from collections import Counter

import pytest

from cluster.core.gossip.key_workload import next_key_change
from cluster.core.gossip.machine import EARLY_PURGE_ROUNDS, Gossip
from cluster.core.gossip.messages import Delta, KeyValue, Push
from cluster.core.gossip.ready import DeleteKey, RemoveNode, SetKey, Tick
from cluster.core.gossip.status import WorkloadKeys
from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.types import MS, SECOND
from tests.cluster.core.gossip.test_machine import POLICY, lone, tell


def run_rounds(node, count):
    """Return how often the node contacted each peer."""
    return Counter(peer for _ in range(count) for peer, _ in node.step(Tick(), node.deadline()).sends)


@pytest.mark.parametrize(("late_us", "next_us"), [(0, 100 * MS), (30 * MS, 100 * MS), (SECOND, 1_050 * MS)])
def test_rounds_keep_their_rate_but_stay_half_an_interval_apart(late_us, next_us):
    node = lone()
    run_rounds(node, 1)
    due_us = node.deadline()
    node.step(Tick(), due_us + late_us)
    assert node.deadline() == due_us + next_us
    assert isinstance(node.deadline(), int)


@pytest.mark.parametrize(("interval_us", "wait_us"), [(25 * MS, 20_000), (400 * MS, 80_001)])
def test_only_a_shorter_interval_moves_the_next_round(interval_us, wait_us):
    node = lone()
    run_rounds(node, 2)
    now = node.deadline() - 80_001
    node.retune_and_reschedule(GossipPolicy(interval_us=interval_us), now)
    assert (node.deadline(), node.policy.interval_us) == (now + wait_us, interval_us)


def test_seed_and_unreachable_peer_are_contacted_in_a_share_of_the_rounds():
    node = Gossip("n1", ["live", "down"], 1, POLICY, random.Random(1), seeds=["n1", "seed"])
    node.set_unreachable(["down"])
    assert run_rounds(node, 400) == pytest.approx({"live": 400, "down": 200, "seed": 200}, abs=30)


def test_discovered_node_is_contacted_and_a_removed_one_is_not():
    node = Gossip("n1", ["n2", "n3"], 1, POLICY, random.Random(1), seeds=["n3"])
    node.step(RemoveNode("n3"), 0)
    tell(node, "n2", Delta("n4", 1, 1, 0, ()))
    assert run_rounds(node, 10) == {"n2": 10, "n4": 10}


@pytest.mark.parametrize(("entries", "samples"), [(1, 2), (5, 1)])
def test_random_entries_replace_the_digests_at_any_size(entries, samples):
    node = Gossip("n1", "abcdefgh", 1, GossipPolicy(fanout=8, random_entries=entries), random.Random(1))
    tell(node, "a", Delta("a", 1, 1, 0, ()))
    messages = {message for _, message in node.step(Tick(), 0).sends}
    assert [type(message) for message in messages] == [Push] * samples


@pytest.mark.parametrize(
    ("is_early", "grace_us"), [(False, POLICY.tombstone_grace_us), (True, EARLY_PURGE_ROUNDS * POLICY.interval_us)]
)
def test_tombstone_is_kept_for_its_grace_period(is_early, grace_us):
    node = lone(policy=GossipPolicy(purge_tombstones_early=is_early))
    node.step(SetKey("a", "1"), 0)
    node.step(DeleteKey("a"), SECOND)
    assert node.inspect("n1").tombstones == (("a", SECOND + grace_us),)


def test_workload_sets_four_keys_and_then_deletes_the_oldest():
    node = lone(policy=GossipPolicy(key_workload_rounds=2))
    node.step(SetKey("other", "x"), 0)
    run_rounds(node, 11)
    live = ("workload/3", "workload/4", "workload/5")
    assert node.status(DetectPolicy()).workload_keys == (WorkloadKeys("n1", 0, live),)


def test_workload_waits_while_it_has_too_many_tombstones():
    keys = {str(version): KeyValue(str(version), "", version, deleted=True) for version in range(1, 65)}
    assert next_key_change(keys, 64) is None
