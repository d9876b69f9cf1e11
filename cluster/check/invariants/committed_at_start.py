"""Checks once, at lab startup, that the Raft logs on disk still contain every committed entry.

A lab can start from the logs that a previous lab left on disk.

For example, suppose that the previous lab committed entry 40, and two of the three logs now end at entry 30. A
committed entry was durable on a majority, so this is a violation. No node can detect it alone, because a log that was
emptied or cut between two entries looks valid. This check therefore compares the logs of all nodes.

The `commit_durability` monitor runs the check and reports its result.
"""

from collections.abc import Collection
from typing import NamedTuple

from cluster.check.violation import Observation
from cluster.core.raft.membership import Membership
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.events import LabOpened, NodeReady, ProcessChanged


class MissingEntries(NamedTuple):
    """Evidence that a majority started without committed entries."""

    evidence: str
    observations: tuple[Observation, ...]


class CommittedAtStart:
    """Collects the nodes' startup reports, and runs the check once every node has started or exited.

    Pass it `LabOpened`, then every `NodeReady` and `ProcessChanged`.
    """

    def __init__(self) -> None:
        self._awaited: set[NodeId] = set()
        self._ready: list[NodeReady] = []
        self._committed_before_lab = (0, 0)  # (term, index) that the previous lab knew to be committed

    def on_lab_opened(self, event: LabOpened) -> None:
        """Start waiting for a report from every node of the lab."""
        self._awaited = set(event.nodes)
        self._ready = []
        self._committed_before_lab = (event.previous_commit_term, event.previous_commit_index)

    def on_process_changed(self, event: ProcessChanged) -> MissingEntries | None:
        """Stop waiting for a node that exited. If it was the last, return any evidence of missing entries."""
        return self._stop_waiting_for(event.node) if event.state == "down" else None

    def on_node_ready(self, event: NodeReady) -> MissingEntries | None:
        """Record a node's recovered log. If it was the last to report, return any evidence of missing entries."""
        if event.node in self._awaited:
            self._ready.append(event)
        return self._stop_waiting_for(event.node)

    def _stop_waiting_for(self, node: NodeId) -> MissingEntries | None:
        if node not in self._awaited:
            return None
        self._awaited.discard(node)
        # Wait for every node, because the newest log may be the last to report.
        return None if self._awaited else _find_missing_entries(self._ready, self._committed_before_lab)


def _find_missing_entries(
    started_nodes: Collection[NodeReady], previous_commit: tuple[int, int]
) -> MissingEntries | None:
    """Return evidence if the started nodes that lack the newest committed entry form a majority, otherwise None.

    `previous_commit` is the (term, index) of the newest entry that the previous lab knew to be committed.
    """
    newest = max(started_nodes, key=lambda event: event.commit_index, default=None)
    if newest is None or newest.membership is None:
        return None
    # Look for the newest entry that any log records as committed. All logs may be damaged alike, so also use the
    # previous lab's commit index.
    entry, source = max(((newest.commit_term, newest.commit_index), newest.node), (previous_commit, "the previous lab"))
    # A log lacks the entry if its last term is older, or is equal and the log ends before the entry (Raft §5.4.1).
    behind = {event.node: event for event in started_nodes if (event.last_term, event.last_index) < entry}
    lacking = {node: behind[node] for node in sorted_by_number(behind)}
    # Use the cluster membership at the newest committed entry. The next membership may already be active, but the
    # majorities of consecutive memberships overlap (§6).
    if not _can_elect_leader(newest.membership, lacking):
        return None
    first = min(max(event.last_index for event in lacking.values()) + 1, entry[1])
    last = entry[1]
    subject = f"entry {first} is" if first == last else f"entries {first} to {last} are"
    ends = ", ".join(f"{event.node}'s log ends at {event.last_index}" for event in lacking.values())
    observations = (
        Observation(
            newest.node,
            newest.at_us,
            f"{source} recorded entry {last} (term {entry[0]}) as committed (voters: {newest.membership})",
        ),
        *(
            Observation(event.node, event.at_us, f"log ends at {event.last_index} (term {event.last_term})")
            for event in lacking.values()
        ),
    )
    return MissingEntries(
        f"{subject} committed according to {source}, but missing from a majority of logs: {ends}", observations
    )


def _can_elect_leader(membership: Membership, nodes: Collection[NodeId]) -> bool:
    """Return whether `nodes` are a majority of the voters.

    During a membership change, they must be a majority of both the old and the new voters.
    """
    return all(2 * sum(node in nodes for node in half) > len(half) for half in membership.voter_sets)
