"""What the nodes of a lab bring along when they start, compared once: is what was committed still with a majority?

A log that was cut at a record, or emptied, looks like one that ends there; alone its node cannot know. But each log remembers up to
where entries were known to be committed, and what one of them knows, a majority had on its disks. Where all were damaged alike, the lab
that had these disks before still knows (`LabOpened.committed`).

Law 1: a log lacks an entry for certain when a voter that holds it would refuse it as out of date (§5.4.1): an older last term, or the
       same and a shorter log. Any other may hold it.
Law 2: who counts is the configuration in force at the newest entry known to be committed. The next one may have decided already, but
       its majorities meet those of this one (§6).
Law 3: judged when every node of the lab has spoken, or has ended without a word: until then a stale log may be the newest.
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
    """Feed it the opening of a lab, then what follows; `judged` once all have been heard."""

    def __init__(self) -> None:
        self._awaited: set[NodeId] = set()
        self._ready: list[NodeReady] = []
        self._committed_before_lab = (0, 0)  # (term, index) that the lab here before knew to be committed

    def opened(self, event: LabOpened) -> None:
        self._awaited = set(event.nodes)
        self._ready = []
        self._committed_before_lab = (event.committed_term, event.committed)

    def ended(self, event: ProcessChanged) -> MissingEntries | None:
        """As `started`: a node that ended says nothing any more."""
        return self._node_reported(event.node) if event.state == "down" else None

    def started(self, event: NodeReady) -> MissingEntries | None:
        """Return the evidence if this is the last node to report and committed entries are missing."""
        if event.node in self._awaited:
            self._ready.append(event)
        return self._node_reported(event.node)

    def _node_reported(self, node: NodeId) -> MissingEntries | None:
        if node not in self._awaited:
            return None
        self._awaited.discard(node)
        return None if self._awaited else _evidence_of_missing_entries(self._ready, self._committed_before_lab)


def _evidence_of_missing_entries(ready: Collection[NodeReady], before: tuple[int, int]) -> MissingEntries | None:
    knower = max(ready, key=lambda event: event.committed, default=None)
    if knower is None or knower.group is None:
        return None
    entry, who = max(((knower.committed_term, knower.committed), knower.node), (before, "the previous lab"))
    said = {event.node: event for event in ready if (event.last_term, event.recovered) < entry}
    lacking = {node: said[node] for node in sorted_by_number(said)}
    if not _can_elect_leader(knower.group, lacking):
        return None
    first = min(max(event.recovered for event in lacking.values()) + 1, entry[1])
    last = entry[1]
    which = f"entry {first} is" if first == last else f"entries {first} to {last} are"
    ends = ", ".join(f"{event.node}'s log ends at {event.recovered}" for event in lacking.values())
    observations = (
        Observation(
            knower.node,
            knower.at_us,
            f"{who} recorded entry {last} (term {entry[0]}) as committed, voters {knower.group}",
        ),
        *(
            Observation(event.node, event.at_us, f"log ends at {event.recovered} (term {event.last_term})")
            for event in lacking.values()
        ),
    )
    return MissingEntries(
        f"{which} committed according to {who}, but missing from a majority of logs: {ends}", observations
    )


def _can_elect_leader(group: Membership, nodes: Collection[NodeId]) -> bool:
    """Whether these could elect one of their own: a joint configuration needs both of its majorities."""
    return all(2 * sum(node in nodes for node in half) > len(half) for half in group.halves)
