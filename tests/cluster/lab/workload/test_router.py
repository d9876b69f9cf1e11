"""Routing follows a limited number of redirects, and never resends a request that may have taken effect."""

import random
from typing import cast

import pytest

from cluster.core.kv.ops import Get, Operation, Put, Reply
from cluster.core.types import SECOND, Micros
from cluster.lab.workload.connection import Connection
from cluster.lab.workload.router import Router

NODES = ("n1", "n2", "n3")
OK = Reply("ok", value="v")
DEAD = Reply("fail", error="no connection")


class FakeConnection:
    """A fake connection that returns scripted replies."""

    def __init__(self, node: str, replies: list[Reply], log: list[tuple[str, Operation, Micros]]) -> None:
        self.node, self.replies, self.log = node, replies, log
        self.closed = self.connected = False

    async def request(self, operation: Operation, timeout_us: Micros) -> Reply:
        self.log.append((self.node, operation, timeout_us))
        reply = self.replies.pop(0)
        self.connected = reply is not DEAD
        return reply

    def close(self) -> None:
        self.closed = True


class RouterHarness:
    """A router over three nodes with scripted replies."""

    def __init__(self, target: str = "n1", **replies: list[Reply]) -> None:
        self.log: list[tuple[str, Operation, Micros]] = []
        self.route = Router("c1", dict.fromkeys(NODES, 1), NODES, b"secret", random.Random(5))
        self.nodes = {node: FakeConnection(node, replies.get(node, []), self.log) for node in NODES}
        self.route._connections = cast(dict[str, Connection], self.nodes)
        self.route.target = target

    @property
    def asked(self) -> list[str]:
        return [node for node, _, _ in self.log]


def _elsewhere(leader: str | None) -> Reply:
    return Reply("fail", error="not leader", leader=leader)


async def test_responding_node_is_reused() -> None:
    town = RouterHarness("n2", n2=[OK, OK])
    assert await town.route.request(Get("k"), SECOND) == (OK, "n2")
    await town.route.request(Put("k", "v"), SECOND)
    assert town.asked == ["n2", "n2"]


async def test_redirect_to_the_leader_is_followed() -> None:
    town = RouterHarness("n1", n1=[_elsewhere("n3")], n3=[OK, OK])
    assert await town.route.request(Put("k", "v"), SECOND) == (OK, "n3")
    await town.route.request(Get("k"), SECOND)
    assert town.asked == ["n1", "n3", "n3"]


async def test_redirect_loop_is_bounded() -> None:
    town = RouterHarness("n1", n1=[_elsewhere("n2")] * 9, n2=[_elsewhere("n1")] * 9)
    reply, node = await town.route.request(Put("k", "v"), SECOND)
    assert (reply.outcome, node) == ("fail", "n2")
    assert town.asked == ["n1", "n2", "n1", "n2"]


async def test_unknown_outcome_is_not_retried_and_changes_the_node() -> None:
    """This holds even if the reply names a leader."""
    town = RouterHarness("n1", n1=[Reply("unknown", error="timeout", leader="n2")])
    reply, node = await town.route.request(Put("k", "v"), SECOND)
    assert (reply.outcome, node) == ("unknown", "n1")
    assert town.asked == ["n1"]
    assert town.route.target in ("n2", "n3")


@pytest.mark.parametrize("leader", [None, "n1", "n9"])
async def test_rejection_without_a_usable_redirect_ends_the_attempt(leader: str | None) -> None:
    """The rejection names no leader, the node itself, or a non-voter."""
    town = RouterHarness("n1", n1=[_elsewhere(leader)])
    reply, node = await town.route.request(Put("k", "v"), SECOND)
    assert (reply.outcome, node) == ("fail", "n1")
    assert town.asked == ["n1"]
    assert town.route.target in ("n2", "n3")


async def test_single_voter_is_reused() -> None:
    route = Router("c1", {"n1": 1}, ("n1",), b"secret", random.Random(1))
    log: list[tuple[str, Operation, Micros]] = []
    route._connections = cast(dict[str, Connection], {"n1": FakeConnection("n1", [_elsewhere(None), OK], log)})
    await route.request(Get("k"), SECOND)
    assert await route.request(Get("k"), SECOND) == (OK, "n1")


async def test_request_gets_a_minimum_timeout() -> None:
    town = RouterHarness("n1", n1=[OK])
    await town.route.request(Get("k"), 0)
    assert town.log[0][2] == 20_000


def test_close_closes_every_connection() -> None:
    town = RouterHarness()
    town.route.close()
    assert all(node.closed for node in town.nodes.values())


async def test_redirect_to_an_added_node_is_followed() -> None:
    town = RouterHarness(n1=[_elsewhere("n4")])
    town.route.update_members({"n4": 4})
    town.nodes["n4"] = FakeConnection("n4", [OK], town.log)
    town.route._connections = cast(dict[str, Connection], town.nodes)
    assert await town.route.request(Get("k"), SECOND) == (OK, "n4")
    assert town.asked == ["n1", "n4"]


async def test_unresponsive_nodes_are_tried_last() -> None:
    town = RouterHarness("n1", n1=[DEAD, OK], n2=[DEAD, OK], n3=[DEAD, OK])
    for _ in range(3):
        await town.route.request(Get("k"), SECOND)
    assert sorted(town.asked) == ["n1", "n2", "n3"]
    assert await town.route.request(Get("k"), SECOND) == (OK, town.route.target)


async def test_non_voters_are_asked_when_no_voter_responds() -> None:
    """All the voters that this client knows have been replaced."""
    town = RouterHarness("n1", n1=[DEAD] * 9, n2=[DEAD] * 9, n3=[DEAD] * 9)
    for node, replies in (("n4", [_elsewhere("n5")]), ("n5", [OK, OK])):
        town.route.update_members({node: 4})
        town.nodes[node] = FakeConnection(node, replies, town.log)
    town.route._connections = cast(dict[str, Connection], town.nodes)
    for _ in range(3):
        await town.route.request(Get("k"), SECOND)
    assert await town.route.request(Get("k"), SECOND) == (OK, "n5")
    assert len(town.asked) <= 5
    assert await town.route.request(Get("k"), SECOND) == (OK, "n5")


async def test_current_voters_are_tried_first() -> None:
    town = RouterHarness("n1", n1=[DEAD])
    town.route.update_members({"n4": 4}, ("n4", "n9"))  # n9 has no known address
    town.nodes["n4"] = FakeConnection("n4", [OK], town.log)
    town.route._connections = cast(dict[str, Connection], town.nodes)
    await town.route.request(Get("k"), SECOND)
    assert await town.route.request(Get("k"), SECOND) == (OK, "n4")
