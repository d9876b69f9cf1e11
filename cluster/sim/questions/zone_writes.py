"""Measures each zone's median write latency in one run, and defines how two of them compare."""

from collections.abc import Sequence
from statistics import median_low
from typing import Final

import msgspec

from cluster.commands.zones import Zones
from cluster.core.types import MS, Micros, NodeId
from cluster.sim.workload.clients import find_client_number
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.text.durations import round_to_ms

Median = Micros | None  # None if no write succeeded

_NEVER_US: Final[Micros] = 1 << 62  # stands for None where medians are ranked
# A median varies far less than an outage does, so a smaller difference counts than for the other measures.
_DIFFERENCE_MIN_US: Final[Micros] = MS
_DIFFERENCE_SHARE_MIN: Final = 0.05


class WriteTimer:
    """Times the writes that begin and end between two times. Feed it the history in time order.

    A client's first write to a new leader includes the search for it, so it counts only if its zone has no other.
    """

    def __init__(self, start_us: Micros, end_us: Micros) -> None:
        self._start_us = start_us
        self._end_us = end_us
        self._open: dict[int, tuple[str, Micros]] = {}  # by process: the zone and the start of its request
        self._served_by: dict[int, NodeId] = {}  # by client
        self._latencies_us: dict[str, list[Micros]] = {}
        self._first_latencies_us: dict[str, list[Micros]] = {}  # of writes that may also have searched for the leader

    def feed(self, line: HistoryLine, zones: Zones) -> None:
        if not zones or line.at_us > self._end_us:
            return
        client = find_client_number(line.process)
        if line.kind == "invoke":
            if line.at_us >= self._start_us:
                zone = zones.zone_of_client(client)
                self._open[line.process] = (zone, line.at_us)
                self._latencies_us.setdefault(zone, [])
            return
        request = self._open.pop(line.process, None)
        if line.kind != "ok" and line.error != NOT_SWAPPED:
            self._served_by.pop(client, None)
            return
        is_first = self._served_by.get(client) != line.node
        self._served_by[client] = line.node
        if request is not None and line.f != "read":
            zone, began_us = request
            latencies_us = self._first_latencies_us if is_first else self._latencies_us
            latencies_us.setdefault(zone, []).append(line.at_us - began_us)

    def find_medians(self) -> dict[str, Median]:
        """Return the median of each zone whose clients have sent a request."""
        medians: dict[str, Median] = {}
        for zone, steady_us in self._latencies_us.items():
            latencies_us = steady_us or self._first_latencies_us.get(zone)
            medians[zone] = median_low(latencies_us) if latencies_us else None
        return medians


class ZoneWrites(msgspec.Struct, frozen=True, kw_only=True):
    """A zone's median write latency in each rerun of each side. A side on which it has no clients is empty.

    Attributes:
        real: The median of the live lab or else of the debugged run, if it is known.
    """

    zone: str
    real: tuple[Median, ...]
    original: tuple[Median, ...]
    changed: tuple[Median, ...]
    is_effect: bool

    @property
    def may_differ(self) -> bool:
        """Whether the sides differ in some pair of reruns, if only by chance."""
        return self.is_effect or any(map(is_different, self.original, self.changed, strict=False))


def rank(median: Median) -> Micros:
    return _NEVER_US if median is None else median


def find_typical(medians: Sequence[Median]) -> Median:
    """Return the middle one of the medians of a side."""
    return sorted(medians, key=rank)[len(medians) // 2]


def is_different(before: Median, after: Median) -> bool:
    """Return whether the difference between two medians is large enough to matter."""
    low_us, high_us = sorted((rank(before), rank(after)))
    return high_us - low_us >= max(_DIFFERENCE_MIN_US, _DIFFERENCE_SHARE_MIN * high_us)


def format_medians(medians: Sequence[Median]) -> str:
    """Format the range of some medians, as in `221–441 ms`."""
    times_us = [median for median in medians if median is not None]
    if not times_us:
        return "no service" if medians else "no clients"
    low_us, high_us = min(times_us), max(times_us)
    text = f"{round_to_ms(median_low(times_us))} ms"
    if is_different(low_us, high_us) and round_to_ms(low_us) != round_to_ms(high_us):
        text = f"{round_to_ms(low_us)}–{round_to_ms(high_us)} ms"
    return text if len(times_us) == len(medians) else f"{text} or none"
