"""Messages that tell what is known there already, nodes that never ask, and a machine that begins with what another one knew."""

from __future__ import annotations

import random
from statistics import median

import pytest

from cluster.core.gossip.machine import Gossip
from cluster.core.gossip.messages import Ack, Ack2, Digest, Push, Syn
from cluster.core.gossip.ready import Heard, SetKey, Tick
from cluster.core.policy import GossipPolicy
from tests.cluster.core.gossip.world import World


def rounds(policy: GossipPolicy, seed: int) -> float:
    world = World(30, policy, seed=seed)
    world.run_ms(3_000)
    world.do("n1", SetKey("rumour", "the moon is out"))
    return world.rounds_until_all_know("n1", "rumour", limit=400)


def test_the_fewer_nodes_a_message_tells_of_the_longer_news_travels() -> None:
    two, ten, all_of_them = (
        median(rounds(GossipPolicy(fanout=2, random_entries=n), seed) for seed in range(3)) for n in (2, 10, 30)
    )
    assert two > 2 * ten > 2 * all_of_them
    assert all_of_them <= 1.5 * median(rounds(GossipPolicy(fanout=2), seed) for seed in range(3)) + 1


def test_what_is_drawn_at_random_is_drawn_for_each_receiver() -> None:
    """One draw for a whole round would keep the news of a node from everybody for as long as it does not come up."""
    world = World(30, GossipPolicy(fanout=6, random_entries=2))
    world.run_ms(1_000)
    node = world.nodes["n1"]
    sends = node.step(Tick(), node.deadline()).sends
    told = {tuple(delta.node for delta in message.deltas) for _, message in sends if isinstance(message, Push)}
    assert (len(sends), len(told)) == (6, 6)


@pytest.mark.parametrize("pull", [True, False])
def test_who_is_told_something_answers_with_news_only_if_it_is_pulled(pull: bool) -> None:
    """By digests, and by messages drawn at random."""
    by_digests, drawn = (World(2, GossipPolicy(random_entries=entries, pull=pull)) for entries in (0, 5))
    for world in (by_digests, drawn):
        world.run_ms(500)
        world.nodes["n1"].step(SetKey("rumour", "x"), world.now)
    n2 = Syn((Digest("n1", 1, 0, 0), Digest("n2", 1, 1_000, 0)))
    ((_, ack),) = by_digests.nodes["n1"].step(Heard("n2", n2), by_digests.now).sends or [("", Ack((), ()))]
    assert any(delta.keys for delta in ack.deltas) == pull
    answers = drawn.nodes["n1"].step(Heard("n2", Push((), pull=pull)), drawn.now).sends
    assert [type(message) for _, message in answers] == [Push] * pull
    assert not any(message.pull for _, message in answers), "or they would answer each other for ever"


def test_without_heartbeats_those_who_know_the_same_have_nothing_to_say() -> None:
    world = World(5, GossipPolicy(heartbeats=False))
    world.do("n1", SetKey("rumour", "x"))
    world.run_ms(1_000)
    assert world.knowing("n1", "rumour") == 5
    before = len(world.delivered)
    world.run_ms(1_000)
    assert {type(message) for _, _, message in world.delivered[before:]} == {Syn}


def test_a_machine_begins_with_what_another_one_knew() -> None:
    world = World(5, GossipPolicy())
    world.do("n1", SetKey("rumour/1", "x"))
    world.run_ms(1_000)
    fresh = Gossip("n9", world.names, 1, GossipPolicy(), random.Random(1))
    ready = fresh.step(Heard("n9", Ack2(world.nodes["n2"].others())), world.now)
    assert [(news.origin, news.text) for news in ready.learned] == [("n1", "x")]
    assert fresh.nodes()[1:] == [name for name in world.nodes["n2"].nodes() if name != "n2"]
