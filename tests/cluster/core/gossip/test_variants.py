"""Gossip variants: random entries, push-only gossip, no heartbeats, and restoring saved state."""

import random

import pytest

from cluster.core.gossip.machine import Gossip
from cluster.core.gossip.messages import Ack, Ack2, Digest, Push, Syn
from cluster.core.gossip.ready import GossipReceived, SetKey, Tick
from cluster.core.policy import GossipPolicy
from tests.cluster.core.gossip.world import World


def rounds(policy: GossipPolicy, seed: int) -> float:
    world = World(30, policy, seed=seed)
    world.run_ms(3_000)
    world.do("n1", SetKey("rumour", "the moon is out"))
    return world.rounds_until_all_know("n1", "rumour", limit=400)


@pytest.mark.exhaustive
def test_fewer_entries_per_message_slow_down_propagation() -> None:
    two, ten, all_of_them = (rounds(GossipPolicy(fanout=2, random_entries=n), seed=0) for n in (2, 10, 30))
    assert two > 2 * ten > 2 * all_of_them
    assert all_of_them <= 1.5 * rounds(GossipPolicy(fanout=2), seed=0) + 1


def test_random_entries_are_sampled_per_receiver() -> None:
    """A single sample per round would hide a node's update from all targets until that node is sampled."""
    world = World(30, GossipPolicy(fanout=6, random_entries=2))
    world.run_ms(1_000)
    node = world.nodes["n1"]
    sends = node.step(Tick(), node.deadline()).sends
    told = {tuple(delta.node for delta in message.deltas) for _, message in sends if isinstance(message, Push)}
    assert (len(sends), len(told)) == (6, 6)


@pytest.mark.parametrize("pull", [True, False])
def test_receiver_replies_with_updates_only_with_pull(pull: bool) -> None:
    """Covers both the digest exchange and random entries."""
    by_digests, drawn = (World(2, GossipPolicy(random_entries=entries, pull=pull)) for entries in (0, 5))
    for world in (by_digests, drawn):
        world.run_ms(500)
        world.nodes["n1"].step(SetKey("rumour", "x"), world.now)
    n2 = Syn((Digest("n1", 1, 0, 0), Digest("n2", 1, 1_000, 0)))
    ((_, ack),) = by_digests.nodes["n1"].step(GossipReceived("n2", n2), by_digests.now).sends or [("", Ack((), ()))]
    assert any(delta.keys for delta in ack.deltas) == pull
    answers = drawn.nodes["n1"].step(GossipReceived("n2", Push((), pull=pull)), drawn.now).sends
    assert [type(message) for _, message in answers] == [Push] * pull
    assert not any(message.pull for _, message in answers), "or they would answer each other for ever"


def test_converged_nodes_without_heartbeats_exchange_no_deltas() -> None:
    world = World(5, GossipPolicy(heartbeats=False))
    world.do("n1", SetKey("rumour", "x"))
    world.run_ms(1_000)
    assert world.knowing("n1", "rumour") == 5
    before = len(world.delivered)
    world.run_ms(1_000)
    assert {type(message) for _, _, message in world.delivered[before:]} == {Syn}


def test_state_can_be_restored_from_another_node() -> None:
    world = World(5, GossipPolicy())
    world.do("n1", SetKey("rumour/1", "x"))
    world.run_ms(1_000)
    fresh = Gossip("n9", world.names, 1, GossipPolicy(), random.Random(1))
    ready = fresh.step(GossipReceived("n9", Ack2(world.nodes["n2"].peer_states())), world.now)
    assert [(news.origin, news.text) for news in ready.learned] == [("n1", "x")]
    assert fresh.nodes()[1:] == [name for name in world.nodes["n2"].nodes() if name != "n2"]


def test_reused_generation_hides_a_restart() -> None:
    assert Gossip("n1", [], 7, GossipPolicy(reuse_generation=True), random.Random(1)).generation_of("n1") == 1
