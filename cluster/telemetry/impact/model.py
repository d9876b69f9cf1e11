"""The impact's types. Points in time are machine times, and durations are in lab time."""

from collections import Counter
from enum import StrEnum, auto

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.run_story.model import Entry

# A late response is still a response, so ten seconds of them rank like an outage of one second.
SLOWNESS_DISCOUNT = 10
# A zone is typically one of three, so three seconds in which its clients get no service rank like an outage of one.
ZONE_DISCOUNT = 3
# A busy machine can double a median of a few milliseconds. A slower interval must exceed both of these.
_SLOWER_FACTOR = 3
_SLOWER_MARGIN_US: Micros = 25 * MS
_ZONE_SLOWER_FACTOR = 1.25  # a zone's median is mostly distance, which does not vary
_SLOW_RESPONSE_US: Micros = 100 * MS  # as in `cluster.check.outages`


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
        slower_us: The time in which the median latency was far above the usual. `latency_us` is the highest median.
        slow_us: The slow periods, unless the system is always slow. They can overlap with `slower_us`.
        unserved_us: For how long each zone's clients had no success, if that outlasted the outage of all clients.
    """

    outage_us: Micros = 0
    failed: int = 0
    failing_us: Micros = 0
    slower_us: Micros = 0
    latency_us: Micros = 0
    slow_us: Micros = 0
    unserved_us: dict[str, Micros] = {}

    @property
    def zone_cost_us(self) -> Micros:
        return max(self.unserved_us.values(), default=0) // ZONE_DISCOUNT

    @property
    def delay_cost_us(self) -> Micros:
        return max(self.slow_us, self.slower_us) // SLOWNESS_DISCOUNT

    @property
    def cost_us(self) -> Micros:
        """The length of an equally bad outage, by which harm is ranked."""
        return self.outage_us + max(self.failing_us, self.zone_cost_us) + self.delay_cost_us

    def __add__(self, other: Harm) -> Harm:
        return Harm(
            outage_us=self.outage_us + other.outage_us,
            failed=self.failed + other.failed,
            failing_us=self.failing_us + other.failing_us,
            slower_us=self.slower_us + other.slower_us,
            slow_us=self.slow_us + other.slow_us,
            latency_us=max(self.latency_us, other.latency_us),
            unserved_us=dict(Counter(self.unserved_us) + Counter(other.unserved_us)),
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
    # The totals of the `ServiceReport`, as they stood at `at_us`. They are filled in when the wait ends.
    outage_us: Micros | None = None
    slow_us: Micros = 0
    # By zone: the median write, and the time without service if that is long and the other zones are served.
    writes_us: dict[str, Micros] = {}
    unserved_us: dict[str, Micros] = {}


class Baseline(msgspec.Struct, frozen=True, array_like=True):
    """The service without faults. `busy_streak` counts the latest consecutive intervals with much traffic."""

    latency_us: Micros = 0
    failed_share: float = 0.0
    busy_streak: int = 0
    intervals: int = 0
    writes_us: dict[str, Micros] = {}  # the latest median of each zone

    def find_slower_write_us(self, writes_us: dict[str, Micros]) -> Micros:
        """Return the highest of the zones' medians that are well above their usual ones, or 0."""
        slower_us = [0]
        for zone, usual_us in self.writes_us.items():
            if writes_us.get(zone, 0) > max(_ZONE_SLOWER_FACTOR * usual_us, usual_us + _SLOWER_MARGIN_US):
                slower_us.append(writes_us[zone])
        return max(slower_us)

    @property
    def slower_from_us(self) -> Micros:
        return max(_SLOWER_FACTOR * self.latency_us, self.latency_us + _SLOWER_MARGIN_US)

    @property
    def is_fast(self) -> bool:
        """Whether a slow period is unusual, and so may be the work of a fault."""
        return self.slower_from_us <= _SLOW_RESPONSE_US


class Meter(msgspec.Struct, frozen=True, array_like=True):
    """`reading` ends the last measured interval. `advance_us` is for old recordings (see `meter._estimate_outage`)."""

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
        unexplained_count: The suspicions that began while it was active, and for which the story has no cause.
        unexplained_us: When the first of those began.
    """

    alone: Harm = Harm()
    shared: Harm = Harm()
    partners: tuple[int, ...] = ()
    healthy_us: Micros = 0
    entries: tuple[Entry, ...] = ()
    unexplained_count: int = 0
    unexplained_us: Micros = 0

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
    """`tallies` are by fault ID. `worst` can be the `latest` episode.

    Attributes:
        waiting: The readings that end the newest `intervals`, whose harm is not measured yet.
        is_undecided: Whether the clients are in a gap that may yet be added to the harm.
    """

    meter: Meter = Meter()
    intervals: tuple[Interval, ...] = ()
    tallies: dict[int, Tally] = {}
    latest: Episode = Episode()
    worst: Episode = Episode()
    waiting: tuple[Reading, ...] = ()
    is_undecided: bool = False

    @property
    def newest_reading(self) -> Reading:
        return self.waiting[-1] if self.waiting else self.meter.reading


class Accuracy(StrEnum):
    """How a suspicion compares with the real state of its subject."""

    RIGHT = auto()  # it is down or unreachable
    PAUSED = auto()  # it is silent, but alive
    FALSE = auto()


class SuspectedPeriod(msgspec.Struct, frozen=True, array_like=True):
    """A period in which each subject had this many observers that suspected it. `ended_us` is 0 while it lasts."""

    began_us: Micros
    ended_us: Micros
    observer_counts: dict[NodeId, int]


class SuspicionHistory(msgspec.Struct, frozen=True):
    """Who was suspected when.

    Attributes:
        current: The suspicions that have not been cleared, by observer and subject.
        periods: The periods with any suspicion of each accuracy, oldest first.
        forgotten_us: The end of the newest period that was dropped from `periods`.
    """

    current: dict[NodeId, dict[NodeId, Accuracy]] = {}
    periods: dict[Accuracy, tuple[SuspectedPeriod, ...]] = {}
    forgotten_us: dict[Accuracy, Micros] = {}
