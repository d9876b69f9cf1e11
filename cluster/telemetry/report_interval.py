"""How often the nodes of a lab report their state. The supervisor and the screens use the same interval."""

from __future__ import annotations

from cluster.core.types import MS, Micros

# In a larger lab, each node does less periodic work.
SMALL_LAB_NODES_MAX = 20


def report_interval_us(node_count: int) -> Micros:
    """Return the time between two `NodeState` events of a node. Role changes are reported at once instead."""
    return 100 * MS if node_count <= SMALL_LAB_NODES_MAX else 500 * MS
