"""Computes how far behind each node's copy of every other node's gossip state is.

A node's gossip state is a heartbeat counter and a set of versioned keys. For example, if n1 has heartbeat 90 for n2
while the newest copy on any node has 100, then the *lag* is 10.

A node's *generation* increases each time it restarts. Heartbeats are comparable only within one generation.
"""

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.memoize import memoize_last_per_node
from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.queries.roster import STATE_AGE_MAX_US
from cluster.telemetry.view import ClusterView

# Nodes report their copies to the dashboard at different times, normally up to 250 ms apart. An observer that reported
# earlier would appear to lag. The heartbeats sent between its report and the report with the newest heartbeat are
# therefore subtracted from its lag: one per gossip interval, plus one. The time between the two reports is capped at
# this value.
REPORT_SKEW_MAX_US = 500_000
# Special values in place of a lag. Larger is worse, so `max` gives the worst value of several pairs of nodes.
OLD_KEYS = 1_000_000  # the observer has outdated keys, although its heartbeat is current (a lag of 0 or 1)
OLD_GENERATION = 1_000_001  # the observer's copy is from before the subject's latest restart
NEVER_SEEN = 1_000_002  # the observer has never seen the subject
NO_DATA = -2  # the observer has no current report
SELF = -1  # the observer is the subject

# Maps an observer and a subject to the lag in heartbeats, or to a special value.
LagTable = dict[NodeId, dict[NodeId, int]]

# Sort keys with which `max` finds the newest copy. They are plain tuples, because each frame compares all node pairs.
_HeartbeatRank = tuple[int, int, int]  # (generation, heartbeat, -report time), so the earliest report wins a tie
_KeyVersionRank = tuple[int, int]  # (generation, key version)
_LOWEST_HEARTBEAT_RANK: _HeartbeatRank = (-1, -1, 0)  # for a subject that is missing from a report
_LOWEST_KEY_VERSION_RANK: _KeyVersionRank = (-1, -1)


class _NewestCopy(NamedTuple):
    """The newest state of one subject that any node has reported."""

    generation: int
    heartbeat: int
    key_version: int
    heartbeat_reported_us: int


class LargestLag(NamedTuple):
    """The observer and the subject with the largest lag. `heartbeats` is that lag, or 0 if no node lags."""

    heartbeats: int
    observer: NodeId
    subject: NodeId


def compute_lag_table(view: ClusterView) -> LagTable:
    """Compute the lag of every pair of nodes. Omit the observers that have no current report."""
    newest = _find_newest_copies(view)
    intervals_us = {node: max(1, find_policy(view, node).gossip.interval_us) for node in newest}
    table: LagTable = {}
    for name, node in view.nodes.items():
        state = node.state
        if state is None or node.process != "up" or view.now_us - state.at_us > STATE_AGE_MAX_US:
            continue
        row: dict[NodeId, int] = {}
        for observed in state.peer_statuses:
            subject = observed.node
            generation, heartbeat, version, at_us = newest[subject]
            if observed.generation != generation:
                row[subject] = OLD_GENERATION if observed.generation else NEVER_SEEN
                continue
            behind = heartbeat - observed.heartbeat
            # Heartbeats that were sent between the observer's report and the newest report do not count as lag.
            if behind and at_us > state.at_us:
                behind = max(0, behind - min(at_us - state.at_us, REPORT_SKEW_MAX_US) // intervals_us[subject] - 1)
            row[subject] = OLD_KEYS if behind <= 1 and observed.version < version else behind
        table[name] = row
    return table


def find_largest_lag(table: LagTable) -> LargestLag:
    """Return the largest lag in `table`, ignoring the special values."""
    worst = 0
    observer = ""
    subject = ""
    for name, row in table.items():
        numbers = [behind for behind in row.values() if behind < OLD_KEYS]
        row_max = max(numbers, default=0)
        if row_max > worst:
            worst = row_max
            observer = name
            subject = next(other for other, behind in row.items() if behind == row_max)
    return LargestLag(worst, observer, subject)


def _find_newest_copies(view: ClusterView) -> dict[NodeId, _NewestCopy]:
    """Map each subject to the newest copy of its state that any node has reported."""
    reports = [node.state for node in view.nodes.values() if node.state is not None]
    nodes = tuple(view.nodes)
    heartbeats = zip(*(_rank_heartbeats(state, nodes) for state in reports), strict=True)
    # Within a generation, the newest heartbeat and the newest keys may be in different reports.
    versions = zip(*(_rank_key_versions(state, nodes) for state in reports), strict=True)
    maxima = zip(nodes, map(max, heartbeats), map(max, versions), strict=False)
    return {
        node: _NewestCopy(generation, heartbeat, version, -negated_us)
        for node, (generation, heartbeat, negated_us), (_, version) in maxima
    }


@memoize_last_per_node
def _rank_heartbeats(state: NodeState, nodes: tuple[NodeId, ...]) -> tuple[_HeartbeatRank, ...]:
    """Build a sort key for the heartbeat of each of `nodes`, as seen in one observer's report (`state`)."""
    known = {observed.node: (observed.generation, observed.heartbeat, -state.at_us) for observed in state.peer_statuses}
    return tuple([known.get(node, _LOWEST_HEARTBEAT_RANK) for node in nodes])


@memoize_last_per_node
def _rank_key_versions(state: NodeState, nodes: tuple[NodeId, ...]) -> tuple[_KeyVersionRank, ...]:
    """Build a sort key for the key version of each of `nodes`, as seen in one observer's report (`state`)."""
    known = {observed.node: (observed.generation, observed.version) for observed in state.peer_statuses}
    return tuple([known.get(node, _LOWEST_KEY_VERSION_RANK) for node in nodes])
