"""Checks once, at lab startup, that the recovered logs still contain every committed entry.

A node cannot detect that its own log was emptied, or truncated at a record boundary. This check therefore compares the
logs of all nodes. A committed entry was durable on a majority, so it is a violation if a majority now lacks it.

The entry to look for is the newest one that any log records as committed. Because all logs may be damaged alike, the
check also uses `LabOpened.committed`: the commit index of the previous lab that used these disks.
`commit_durability` runs this check and reports its result.

Invariants:
- A log counts as lacking the entry only if its last term is older than the entry's term, or if the terms are equal and
  the log ends before the entry (Raft §5.4.1).
- Majorities are those of the cluster membership at the newest committed entry. The next membership may already be
  active, but the majorities of consecutive memberships overlap (§6).
- The check runs only after every node has started or exited, because the newest log may be the last to report.
"""

from __future__ import annotations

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
    """Collects startup reports. Pass it `LabOpened`, then every `NodeReady` and `ProcessChanged`."""

    def __init__(self) -> None:
        self._awaited: set[NodeId] = set()
        self._ready: list[NodeReady] = []
        self._committed_before_lab = (0, 0)  # (term, index) that the previous lab knew to be committed

    def on_lab_opened(self, event: LabOpened) -> None:
        """Start waiting for a report from every node of the lab."""
        self._awaited = set(event.nodes)
        self._ready = []
        self._committed_before_lab = (event.committed_term, event.committed)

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
        return None if self._awaited else _find_missing_entries(self._ready, self._committed_before_lab)


def _find_missing_entries(
    started_nodes: Collection[NodeReady], previous_commit: tuple[int, int]
) -> MissingEntries | None:
    """Return evidence if the started nodes that lack the newest committed entry form a majority, otherwise None.

    `previous_commit` is the (term, index) of the newest entry that the previous lab knew to be committed.
    """
    newest = max(started_nodes, key=lambda event: event.committed, default=None)
    if newest is None or newest.group is None:
        return None
    entry, source = max(((newest.committed_term, newest.committed), newest.node), (previous_commit, "the previous lab"))
    behind = {event.node: event for event in started_nodes if (event.last_term, event.recovered) < entry}
    lacking = {node: behind[node] for node in sorted_by_number(behind)}
    if not _can_elect_leader(newest.group, lacking):
        return None
    first = min(max(event.recovered for event in lacking.values()) + 1, entry[1])
    last = entry[1]
    subject = f"entry {first} is" if first == last else f"entries {first} to {last} are"
    ends = ", ".join(f"{event.node}'s log ends at {event.recovered}" for event in lacking.values())
    observations = (
        Observation(
            newest.node,
            newest.at_us,
            f"{source} recorded entry {last} (term {entry[0]}) as committed (voters: {newest.group})",
        ),
        *(
            Observation(event.node, event.at_us, f"log ends at {event.recovered} (term {event.last_term})")
            for event in lacking.values()
        ),
    )
    return MissingEntries(
        f"{subject} committed according to {source}, but missing from a majority of logs: {ends}", observations
    )


def _can_elect_leader(membership: Membership, nodes: Collection[NodeId]) -> bool:
    """Return whether `nodes` include a majority of each voter set. A joint membership has two voter sets."""
    return all(2 * sum(node in nodes for node in half) > len(half) for half in membership.voter_sets)
