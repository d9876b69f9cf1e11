"""Builds the extra fields of the JSON report for a lab that runs real servers.

The `faultline own` command starts such a lab from a *server file*, a TOML description of servers such as etcd.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from cluster.telemetry.view import ClusterView

_LOST_WRITES_PREFIX = "lost_writes."  # the metric "lost_writes.n2" counts the lost writes that n2 acknowledged


def build_server_fields(view: ClusterView, leaders: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the additional fields, or {} if the lab does not run a server file.

    `leaders` is the report's "leaders" field, which has one entry per leader term.
    """
    if view.lab is None or not view.servers:
        return {}
    metrics = view.traffic.result.metrics if view.traffic.result else {}
    started_ms = (view.traffic.started_us - view.lab.at_us) / 1000
    # The first leader is not counted, even if it was elected after the workload started.
    elections = sum(leader["at_ms"] > started_ms for leader in leaders[1:]) if view.traffic.started_us else 0
    return {
        "servers": [
            {
                "node": server.node,
                "name": server.name,
                "address": server.client_address,
                "ports": [msgspec.structs.asdict(port) for port in server.ports],
            }
            for server in view.servers
        ],
        "elections": elections,
        "two_leaders_ms": metrics.get("two_leaders_ms", 0.0),
        "lost_writes": {
            name.removeprefix(_LOST_WRITES_PREFIX): int(count)
            for name, count in metrics.items()
            if name.startswith(_LOST_WRITES_PREFIX)
        },
    }
