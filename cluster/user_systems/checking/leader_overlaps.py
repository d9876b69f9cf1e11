"""Finds *overlaps*: periods in which several servers claimed to be the leader of the same term and shard.

If the servers report no terms, any two simultaneous leaders overlap. The router process polls each server for its role,
and sends the results in periodic *traffic reports*.

Servers are polled at different moments, and a new etcd leader briefly reports its previous term. A short overlap
therefore proves nothing. An overlap is *confirmed* once it has lasted for `OVERLAP_MIN_US` and `_REPORTS_MIN` reports.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.servers import LEADER
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.text.phrases import join_words

OVERLAP_MIN_US: Final[Micros] = 2 * SECOND
OVERLAPS_MAX: Final = 5  # the number of overlaps that are listed in the run's result
_REPORTS_MIN = 4  # otherwise two reports with a long delay between them would confirm an overlap


@dataclass(slots=True)
class Overlap:
    """A period in which all of `nodes` were leaders. `term` is 0 if terms are unknown."""

    nodes: tuple[NodeId, ...]
    term: int
    began_us: Micros
    last_seen_us: Micros
    report_count: int = 0  # the traffic reports that showed the overlap

    @property
    def is_confirmed(self) -> bool:
        return self.report_count >= _REPORTS_MIN and self.last_seen_us - self.began_us >= OVERLAP_MIN_US

    def describe(self, names: Mapping[NodeId, str]) -> str:
        count = "two" if len(self.nodes) == 2 else len(self.nodes)
        term = f" in term {self.term}" if self.term else ""
        return f"{count} leaders{term}: {join_words([names[node] for node in self.nodes])}"


class LeaderOverlaps:
    """Tracks the overlaps in a sequence of traffic reports.

    Attributes:
        confirmed: The first `OVERLAPS_MAX` confirmed overlaps.
        total_us: The duration of all confirmed overlaps.
    """

    def __init__(self) -> None:
        self._single_reports = 0  # in a row, with a leader and no overlap
        self._open: dict[tuple[int, tuple[NodeId, ...]], Overlap] = {}
        self.confirmed: list[Overlap] = []
        self.total_us: Micros = 0

    @property
    def current(self) -> Overlap | None:
        """An overlap in the latest report, which may be a mere handover."""
        return next(iter(self._open.values()), None)

    @property
    def has_single_leaders(self) -> bool:
        """Whether each shard has had one leader for more than a moment. Shards elect theirs at different times."""
        return self._single_reports > 1

    def feed(self, counts: TrafficCounted, lab_us: Micros) -> list[Overlap]:
        """Process the traffic report `counts`, and return the overlaps that it confirms.

        `lab_us` is the time of the report, on a clock that stops while the user has frozen the cluster.
        """
        leaders_by_term: defaultdict[tuple[int, str], list[NodeId]] = defaultdict(list)
        for server in counts.nodes:
            if server.role == LEADER:
                leaders_by_term[server.term, server.shard].append(server.node)
        keys = [(term, tuple(nodes)) for (term, _), nodes in leaders_by_term.items() if len(nodes) > 1]
        self._open = {key: self._open.get(key) or Overlap(key[1], key[0], lab_us, lab_us) for key in keys}
        self._single_reports = self._single_reports + 1 if leaders_by_term and not keys else 0
        newly_confirmed = []
        for overlap in self._open.values():
            was_confirmed = overlap.is_confirmed
            counted_us = overlap.last_seen_us if was_confirmed else overlap.began_us
            overlap.last_seen_us = lab_us
            overlap.report_count += 1
            if overlap.is_confirmed:
                self.total_us += lab_us - counted_us
                if not was_confirmed:
                    newly_confirmed.append(overlap)
        self.confirmed = (self.confirmed + newly_confirmed)[:OVERLAPS_MAX]
        return newly_confirmed
