"""The schedule against a model cluster, which elects a new leader a fixed time after it loses one."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.server_file.model import Probe, Server, ServerFile
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.files import add_servers
from cluster.user_systems.sim.setup import parse_lines
from tests.cluster.user_systems.sim.servers.rig import OPTIONS

pytestmark = pytest.mark.exhaustive

NODES = ("n1", "n2", "n3")
WRITE_INTERVAL_US = 100 * MS


def build_setup(seed, faults, nodes=NODES, role=None):
    servers = tuple(Server(node=node, name=f"s{node}", group="s", command=(), role=role) for node in nodes)
    options = add_servers(OPTIONS, ServerFile(path="", servers=servers))
    return choose_setup(build_plan(options, nodes, 2, rate=1, duration_us=300 * SECOND, faults=faults), seed)


def list_strikes(setup, failover_us):
    leader, elected_us = "n1", 0

    def inject(line):
        nonlocal elected_us
        if "leader" in line.text:
            elected_us = line.at_us + failover_us
        return 1

    striker = ServerStriker(setup, inject, lambda _: None)
    if setup.options.servers.servers[0].role:
        striker.record_leader(leader, 0)
    for now_us in range(0, setup.duration_us, WRITE_INTERVAL_US):
        while (due_us := striker.next_due_us) is not None and due_us <= now_us:
            striker.advance(due_us)
        if not elected_us:
            striker.record_write(leader, now_us)
        elif elected_us <= now_us:
            leader, elected_us = setup.nodes[setup.nodes.index(leader) - 1], 0
            striker.record_leader(leader, now_us)
    return parse_lines(setup, striker.resolve_setup().faults)


@pytest.mark.parametrize("failover_s", [1, 30])
def test_strikes_follow_a_write_and_outlast_the_failover(failover_s):
    strikes = list_strikes(build_setup(0, "partition,crash", role=Probe()), failover_s * SECOND)
    assert all(0 < strike.at_us % WRITE_INTERVAL_US <= 3 * MS for strike in strikes)
    lengths_s = [strike.command.for_us / SECOND for strike in strikes[:-1] if "leader" in strike.text]
    assert len(lengths_s) > 3
    assert all(failover_s < length_s < failover_s + 4 for length_s in lengths_s)


@pytest.mark.parametrize("role", [None, Probe()])
@pytest.mark.parametrize("count", [1, 2, 3])
def test_every_kind_of_fault_is_valid_for_any_cluster(count, role):
    setups = [build_setup(seed, "all", NODES[:count], role) for seed in range(8)]
    verbs = {line.command.verb for setup in setups for line in list_strikes(setup, SECOND)}
    assert verbs >= {"pause", "crash", "power", "skew", "drift", "disk"}
