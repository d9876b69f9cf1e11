"""Builds the events of a lab of servers, as the supervisor and the router would report them."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.telemetry import events as e
from cluster.telemetry.servers import FOLLOWER, LEADER, UNRESPONSIVE, ServerInfo, ServerPort
from cluster.telemetry.traffic import LinkTraffic, NodeTraffic, TrafficCounted
from tests.cluster.causes.own.sample_lab import SampleLab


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
