"""How often the nodes of a cluster report their state. The supervisor and the UI use the same interval."""

from cluster.core.types import MS, Micros

# With more nodes than this, each node does its periodic work, such as state reports, less often.
SMALL_LAB_NODES_MAX = 20


def report_interval_us(node_count: int) -> Micros:
    """Return the time between two `NodeState` events of a node. Role changes are reported at once instead."""
    return 100 * MS if node_count <= SMALL_LAB_NODES_MAX else 500 * MS
