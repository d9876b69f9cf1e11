"""The episodes of an explored seed."""

import pytest

from cluster.server_file.model import Action, Server, ServerFile
from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.explore.choices import Exploration
from cluster.user_systems.sim.explore.episodes import EpisodePlanner
from cluster.user_systems.targets import Servers

NODES = ("n1", "n2", "n3")


def plan_first_episode(owners, outage, seed):
    """Return the server of the outage, and the server of the costly action during it."""
    servers = tuple(
        Server(node=node, name=node, group="db", command=(), actions={"compact": Action()} if node in owners else {})
        for node in NODES
    )
    target = Servers(ServerFile(path="", servers=servers))
    exploration = Exploration(costly_actions=("compact",))
    planner = EpisodePlanner((outage, "compact"), NODES, target, exploration, SeededRng(seed, "episodes"))
    (began_ms, fault), (at_ms, action), *_ = sorted(planner.plan(2_001))
    _, victim, _, length = fault.split()
    assert action.startswith("action compact ")
    assert began_ms < at_ms < began_ms + int(length.removesuffix("ms"))
    return victim, action.split()[2]


@pytest.mark.parametrize("outage", ["partition", "crash"])
def test_action_during_an_outage_runs_on_another_server(outage):
    pairs = {plan_first_episode(NODES, outage, seed) for seed in range(40)}
    assert pairs == {(victim, node) for victim in NODES for node in NODES if node != victim}


def test_action_with_one_owner_always_runs_there():
    assert {plan_first_episode(["n2"], "partition", seed)[1] for seed in range(40)} == {"n2"}
