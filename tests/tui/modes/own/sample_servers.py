"""Builds the events of a lab of servers, as the supervisor and the router would report them."""

from msgspec.structs import replace

from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.event_types.servers import FOLLOWER, LEADER, UNRESPONSIVE, ServerInfo, ServerPort
from cluster.telemetry.event_types.traffic import LinkTraffic, NodeTraffic, TrafficCounted
from tests.cluster.debugger.user_systems.sample_lab import SampleLab


def sample_servers(count=3, group="etcd"):
    """Return a lab in which server N has the client port 1500N, and the first server leads term 2."""
    nodes = tuple(f"n{number}" for number in range(1, count + 1))
    lab = SampleLab(nodes)
    servers = tuple(
        ServerInfo(
            node,
            f"{group}{number}",
            group,
            (ServerPort("peer", 16_000 + number, 17_000 + number), ServerPort("client", 15_000 + number)),
            f"etcd://127.0.0.1:{15_000 + number}",
            f"etcd --name={group}{number}",
            has_role=True,
            client_address=f"127.0.0.1:{15_000 + number}",
        )
        for number, node in enumerate(nodes, 1)
    )
    lab.events[0] = replace(lab.events[0], servers=servers, workload="lin-kv", program="etcd.toml")
    lab.elect("n1", 2)
    roles = tuple(NodeTraffic(node, role=LEADER if node == "n1" else FOLLOWER, term=2) for node in nodes)
    lab.add(TrafficCounted(lab.tick(), roles, tuple(link("n1", node) for node in nodes[1:])))
    return lab


def link(source, target):
    return LinkTraffic(source, target, 100, 34_000_000, 0, 0, 0, 12.0, 0.0, 0, bytes_per_s=1_234.0)


def split_brain():
    """Return a lab in which etcd1 is partitioned but still leads, etcd2 leads term 3, and etcd3 does not respond."""
    lab = sample_servers()
    lab.add(e.FaultBegan(lab.tick(), 1, "cut", "cut n1 | n2,n3", "", ("n1",), 0, "me"))
    lab.elect("n2", 3)
    roles = (
        NodeTraffic("n1", role=LEADER, term=2),
        NodeTraffic("n2", role=LEADER, term=3),
        NodeTraffic("n3", role=UNRESPONSIVE, term=2),
    )
    lab.add(TrafficCounted(lab.tick(), roles, (link("n2", "n3"),), stale_leaders={"n1": 2}))
    return lab


def report_opinions(lab, node, **states):
    """Add the result of one members probe. A value is a state, or a state and a level in tenths."""
    opinions = {
        peer: e.Opinion(e.PeerState(state)) if isinstance(state, str) else e.Opinion(e.PeerState(state[0]), state[1])
        for peer, state in states.items()
    }
    at_us = lab.tick(250_000)
    before = lab.view.nodes[node].opinions
    for peer, opinion in opinions.items():
        if opinion.state != before.get(peer, e.Opinion(e.PeerState.ALIVE)).state:
            is_suspected = opinion.state != "alive"
            lab.add(
                e.SuspicionChanged(
                    node, at_us, peer, is_suspected, opinion.level_tenths, "", 0, opinion.state, at_us - 250_000
                )
            )
    lab.add(e.OpinionsReported(node, at_us, opinions))


def probed_servers(count=3, group="consul"):
    """Return a lab whose servers have a members probe, which has not been answered yet."""
    lab = sample_servers(count, group)
    servers = tuple(replace(server, has_members=True) for server in lab.events[0].servers)
    lab.events[0] = replace(lab.events[0], servers=servers, program=f"{group}.toml")
    return lab


def isolated_leader():
    """Return a lab in which consul1 is isolated and suspected, and consul2 has replaced it."""
    lab = probed_servers()
    lab.add(e.FaultBegan(lab.tick(), 1, "cut", "cut n1 | n2,n3", "", ("n1",), 0, "me"))
    pairs = [pair for peer in ("n2", "n3") for pair in (("n1", peer), (peer, "n1"))]
    plan = FaultPlan(links=tuple(LinkFault(*pair, cut=True, fault_id=1) for pair in pairs))
    lab.add(e.FaultPlanChanged(lab.tick(), plan, (("n2", "n3"), ("n1",))))
    report_opinions(lab, "n3", n1="suspect", n2=("alive", 4))
    lab.tick(500_000)
    lab.elect("n2", 3)
    roles = (NodeTraffic("n1", role=FOLLOWER, term=2), NodeTraffic("n2", role=LEADER, term=3))
    lab.add(TrafficCounted(lab.tick(), (*roles, NodeTraffic("n3", role=FOLLOWER, term=3)), (link("n2", "n3"),)))
    report_opinions(lab, "n2", n1="failed", n3="alive")
    report_opinions(lab, "n1", n2="failed")
    return lab
