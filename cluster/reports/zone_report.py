"""Collects the `zones` section of a headless report: each zone's nodes and round trips, and its clients' latency."""

import msgspec

from cluster.commands.places import Places, warn_of_short_timeout
from cluster.commands.zones import NO_ZONES
from cluster.core.policy import Policy, RaftPolicy
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.event_types.service_report import ZoneService
from cluster.telemetry.view import ClusterView


class ZoneEntry(msgspec.Struct, frozen=True):
    """One zone at the end of the run, with the keys of the JSON report. The medians cover the whole run."""

    name: str
    nodes: tuple[NodeId, ...]
    round_trips_ms: dict[str, float]
    write_median_ms: float | None
    read_median_ms: float | None


def warn_of_initial_timeout(view: ClusterView) -> str:
    """Return a warning if the election timeout with which the lab started is too short for its zones, or else ""."""
    if view.lab is None:
        return ""
    policy = Policy(raft=RaftPolicy(election_min_us=view.lab.election_min_us))
    return warn_of_short_timeout(Places(view.zones), policy, view.lab.voters)


class ZoneReport:
    """Call `update` with each new view.

    Attributes:
        notes: The warning of a short election timeout, if the lab had one when its zones were first seen.
    """

    def __init__(self) -> None:
        self.zones = NO_ZONES
        self.notes: list[str] = []
        self._services: dict[str, ZoneService] = {}  # a zone whose clients have left keeps its last one

    def update(self, view: ClusterView) -> None:
        if not view.zones:
            return
        if not self.zones and (warning := warn_of_initial_timeout(view)):
            self.notes.append(warning)
        self.zones = view.zones
        if view.ops is not None and view.ops.service is not None:
            self._services.update((service.zone, service) for service in view.ops.service.zones)

    def list_entries(self) -> list[ZoneEntry]:
        entries = []
        for zone in self.zones.zones:
            others = [name for name in self.zones.names if name != zone.name]
            service = self._services.get(zone.name)
            entry = ZoneEntry(
                name=zone.name,
                nodes=zone.nodes,
                round_trips_ms={other: self.zones.round_trip_us(zone.name, other) / MS for other in others},
                write_median_ms=None if service is None else _to_ms(service.run_write_us),
                read_median_ms=None if service is None else _to_ms(service.run_read_us),
            )
            entries.append(entry)
        return entries


def _to_ms(duration_us: Micros | None) -> float | None:
    return None if duration_us is None else duration_us / MS
