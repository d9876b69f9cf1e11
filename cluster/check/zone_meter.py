"""Measures what the clients of each zone experience, and knows how long their requests take when nothing is wrong."""

from collections import Counter, deque
from collections.abc import Callable
from statistics import median_low
from typing import Final, NamedTuple

import msgspec

from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.service_report import ZoneService
from cluster.telemetry.events import Event, LabOpened, MembershipReported, PlacesChanged
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine

# A median covers this many requests. A far zone completes about two writes a second, so it follows a change in 2 s.
_SAMPLES_MAX: Final = 7
# An older request says nothing about the present. Even one client in a far zone completes both kinds in this time.
_SAMPLE_AGE_MAX_US: Final[Micros] = 10 * SECOND
# All latencies of a run are counted in buckets of this width, which bounds their memory.
_BUCKET_US: Final[Micros] = 100
# A request is recorded within seconds, in which the zones change far less often than this.
_PAST_ZONES_MAX: Final = 64


class _Sample(NamedTuple):
    at_us: Micros
    latency_us: Micros


class _ZoneRecord:
    def __init__(self) -> None:
        self.clients: set[int] = set()
        self.node: NodeId = ""
        self.writes = deque[_Sample](maxlen=_SAMPLES_MAX)
        self.reads = deque[_Sample](maxlen=_SAMPLES_MAX)
        self.unserved_since_us: Micros | None = None
        self.failed_us: Micros = 0

    def add(self, line: HistoryLine, client: int, invoked_us: Micros | None) -> None:
        self.clients.add(client)
        if line.kind == "invoke":
            if self.unserved_since_us is None:
                self.unserved_since_us = line.at_us
            return
        if not _is_served(line):
            self.failed_us = line.at_us
            return
        self.unserved_since_us = None
        if line.node != self.node:  # this request has also searched for the new leader
            self.node = line.node
            self.writes.clear()
            self.reads.clear()
        elif invoked_us is not None:
            samples = self.reads if line.f == "read" else self.writes
            samples.append(_Sample(line.at_us, line.at_us - invoked_us))


class RunLatencies(msgspec.Struct):
    """The latencies of all served requests of one or more runs. Each key is a zone and a bucket."""

    writes: Counter[tuple[str, int]] = msgspec.field(default_factory=Counter)
    reads: Counter[tuple[str, int]] = msgspec.field(default_factory=Counter)

    def add(self, zone: str, completion: HistoryLine, invoked_us: Micros) -> None:
        if _is_served(completion):
            buckets = self.reads if completion.f == "read" else self.writes
            buckets[zone, (completion.at_us - invoked_us) // _BUCKET_US] += 1

    def merge(self, other: RunLatencies) -> None:
        self.writes.update(other.writes)
        self.reads.update(other.reads)

    def find_write_median_us(self, zone: str) -> Micros | None:
        return _find_run_median_us(self.writes, zone)

    def find_read_median_us(self, zone: str) -> Micros | None:
        return _find_run_median_us(self.reads, zone)


class ZoneMeter:
    """Feed it the lab's events, and the history in time order. It does nothing in a cluster without zones.

    A request belongs to the zone from which it was sent. A live lab's history lags behind its events, so the client
    may have moved since.

    `find_client` returns the number of the client that owns a process of the history.
    """

    def __init__(self, find_client: Callable[[int], int]) -> None:
        self._find_client = find_client
        self._zones = NO_ZONES
        self._past_zones = deque[tuple[Micros, Zones]](maxlen=_PAST_ZONES_MAX)  # each with the time of its end
        self._voters: tuple[NodeId, ...] = ()
        self._leader: NodeId = ""  # the node that served the latest request
        self._invoked_us: dict[int, Micros] = {}  # by process
        self._records: dict[str, _ZoneRecord] = {}
        self._run_latencies = RunLatencies()

    def handle_event(self, event: Event) -> None:
        if isinstance(event, LabOpened):
            self._voters = event.voters
        elif isinstance(event, MembershipReported):
            self._voters = event.membership.voters
        elif isinstance(event, PlacesChanged) and event.places.zones != self._zones:
            if self._zones:
                self._past_zones.append((event.at_us, self._zones))
            self._zones = event.places.zones
            self._records = {name: _ZoneRecord() for name in self._zones.client_zones}

    def predict_latency_us(self, line: HistoryLine) -> Micros:
        """Return the most that distance adds to this request in a healthy cluster, as of the line's time."""
        if not self._zones:
            return 0
        zones = self._find_zones(line.at_us)
        zone = zones.zone_of_client(self._find_client(line.process))
        leader = line.node if _is_served(line) else self._leader
        if not leader:
            return zones.request_allowance_us
        latency_us = zones.predict_write_us(zone, leader, self._voters)
        if line.f == "read":  # it may first wait for the round of heartbeats that confirms an earlier read
            latency_us += zones.predict_commit_us(leader, self._voters)
        return latency_us

    def feed(self, line: HistoryLine) -> None:
        if not self._zones:
            return
        client = self._find_client(line.process)
        if line.kind == "invoke":
            self._invoked_us[line.process] = line.at_us
            invoked_us: Micros | None = line.at_us
        else:
            invoked_us = self._invoked_us.pop(line.process, None)
        sent_us = line.at_us if invoked_us is None else invoked_us
        zone = self._find_zones(sent_us).zone_of_client(client)
        if _is_served(line):
            self._leader = line.node
            if invoked_us is not None:
                self._run_latencies.add(zone, line, invoked_us)
        if zone == self._zones.zone_of_client(client):
            self._records[zone].add(line, client, invoked_us)

    def _find_zones(self, at_us: Micros) -> Zones:
        for until_us, zones in self._past_zones:
            if at_us < until_us:
                return zones
        return self._zones

    def measure(self, now_us: Micros) -> tuple[ZoneService, ...]:
        return tuple(self._measure_zone(name, record, now_us) for name, record in self._records.items())

    def _measure_zone(self, name: str, record: _ZoneRecord, now_us: Micros) -> ZoneService:
        since_us = record.unserved_since_us
        is_waiting = any(self._find_client(process) in record.clients for process in self._invoked_us)
        if since_us is None:
            unserved_us = 0
        elif is_waiting:
            unserved_us = now_us - since_us
        else:  # the clients may have been stopped
            unserved_us = record.failed_us - since_us
        return ZoneService(
            zone=name,
            clients=tuple(sorted(record.clients)),
            node=record.node,
            write_us=_find_median_us(record.writes, now_us),
            read_us=_find_median_us(record.reads, now_us),
            unserved_us=max(0, unserved_us),
            run_write_us=self._run_latencies.find_write_median_us(name),
            run_read_us=self._run_latencies.find_read_median_us(name),
        )


def _is_served(line: HistoryLine) -> bool:
    return line.kind == "ok" or line.error == NOT_SWAPPED


def _find_run_median_us(counts: Counter[tuple[str, int]], zone: str) -> Micros | None:
    buckets = Counter({bucket: count for (name, bucket), count in counts.items() if name == zone})
    remaining = (buckets.total() + 1) // 2
    for bucket in sorted(buckets):
        remaining -= buckets[bucket]
        if remaining <= 0:
            return bucket * _BUCKET_US
    return None


def _find_median_us(samples: deque[_Sample], now_us: Micros) -> Micros | None:
    recent_us = [sample.latency_us for sample in samples if now_us - sample.at_us <= _SAMPLE_AGE_MAX_US]
    return median_low(recent_us) if recent_us else None
