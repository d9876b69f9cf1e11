"""The impact's types. Points in time are machine times, and durations are in lab time."""

from __future__ import annotations

from enum import StrEnum, auto

import msgspec

from cluster.core.types import Micros
from cluster.telemetry.run_story.model import Entry

# A late response is still a response, so ten seconds of them rank like an outage of one second.
SLOWNESS_DISCOUNT = 10


class Source(StrEnum):
    """What the meter counts. Only a workload also reports its latency, and the requests that reach no server."""

    WORKLOAD = auto()
    APPLICATION = auto()  # the decoded requests between an application's processes
    COMMITS = auto()  # the recording of a simulated cluster has no client statistics


class Level(StrEnum):
    HEALTHY = auto()
    DEGRADED = auto()
    OUTAGE = auto()


class Harm(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What the clients suffered.

    Attributes:
        outage_us: The time in which no request succeeded.
        failed: The requests that failed or timed out.
        failing_us: The time outside outages, multiplied by the share of the requests that failed in it.
        slow_us: The time in which the median latency was far above the usual. `latency_us` is the highest such median.
    """

    outage_us: Micros = 0
    failed: int = 0
    failing_us: Micros = 0
    slow_us: Micros = 0
    latency_us: Micros = 0

    @property
    def cost_us(self) -> Micros:
        """The length of an equally bad outage, by which harm is ranked."""
        return self.outage_us + self.failing_us + self.slow_us // SLOWNESS_DISCOUNT

    def __add__(self, other: Harm) -> Harm:
        return Harm(
            outage_us=self.outage_us + other.outage_us,
            failed=self.failed + other.failed,
            failing_us=self.failing_us + other.failing_us,
            slow_us=self.slow_us + other.slow_us,
            latency_us=max(self.latency_us, other.latency_us),
        )


class Interval(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The service between two readings. `rate` counts the successful requests per second."""

    began_us: Micros
    ended_us: Micros
    rate: float
    level: Level


class Reading(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The totals of a source, with the pending requests and the latest median latency."""

    at_us: Micros = 0
    source: Source = Source.WORKLOAD
    ok: int = 0
    failed: int = 0
    unavailable_us: Micros = 0
    pending: int = 0
    latency_us: Micros = 0
    is_blocked: bool = False  # the cluster is known to be unable to commit


class Baseline(msgspec.Struct, frozen=True, array_like=True):
    """The service without faults. `busy_streak` counts the latest consecutive intervals with much traffic."""

    latency_us: Micros = 0
    failed_share: float = 0.0
    busy_streak: int = 0
    intervals: int = 0


class Meter(msgspec.Struct, frozen=True, array_like=True):
    """`advance_us` is the outage that has been counted, but that the clients have yet to report."""

    reading: Reading = Reading()
    baseline: Baseline = Baseline()
    advance_us: Micros = 0
    was_serving: bool = False


class Tally(msgspec.Struct, frozen=True, array_like=True):
    """What followed one fault.

    Attributes:
        partners: The first faults with which it shares harm.
        healthy_us: For how long requests succeeded as usual, before its first harm.
        entries: Its entries that the story no longer holds.
    """

    alone: Harm = Harm()
    shared: Harm = Harm()
    partners: tuple[int, ...] = ()
    healthy_us: Micros = 0
    entries: tuple[Entry, ...] = ()

    @property
    def total(self) -> Harm:
        return self.alone + self.shared


class Episode(msgspec.Struct, frozen=True, array_like=True):
    """`costs_us` has the part of the harm for which each fault was in place. `last_faults` were so at its end."""

    ended_us: Micros = 0
    harm: Harm = Harm()
    costs_us: dict[int, Micros] = {}
    last_faults: tuple[int, ...] = ()


class Impact(msgspec.Struct, frozen=True):
    """`tallies` are by fault ID. `worst` can be the `latest` episode."""

    meter: Meter = Meter()
    intervals: tuple[Interval, ...] = ()
    tallies: dict[int, Tally] = {}
    latest: Episode = Episode()
    worst: Episode = Episode()
