"""Finds the outages and the slow periods in a client history. Every screen and report takes both from here.

An *outage* is a gap (see `availability`) of at least `OUTAGE_MIN_US`: clients keep sending requests, and none succeeds.
A *slow period* is one in which requests succeed, but only after that long. It ends when a write is fast again.

A few clients that each wait 200 ms for a slow disk leave gaps too, and one such gap looks like a pause of 200 ms. The
writes around it tell the two apart. After a pause, the next write is fast. On a slow disk, it takes as long again, so
the gap is part of a slow period. A gap is therefore *undecided* until the next write has succeeded.

In a cluster with zones, a request counts as sent later by the time that distance adds to it. A write from a far zone
is therefore slow only if it takes `OUTAGE_MIN_US` longer than usual. Far clients also leave gaps merely because their
requests are on the way, so a gap must be that much longer than the distance of the latest request that succeeded.

Invariant: the totals never decrease, and no time is both slow and an outage.
"""

from collections import deque
from collections.abc import Callable
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.check.availability import IDLE_US, OUTAGE_MIN_US, GapMeter, Outage
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine

# Clients commonly give up after a second, so a longer gap is an outage, however slow the other writes are.
_SLOW_GAP_MAX_US: Final[Micros] = SECOND
# A client that is rejected once, and then rests until its next request, leaves a gap in a healthy cluster. A gap
# counts only if the clients went unserved for this long.
_DEMAND_MIN_US: Final[Micros] = OUTAGE_MIN_US // 2
# A slow disk completes its writes in batches, and a write that just catches a batch is fast. The writes that finish
# this close together therefore count as one, with the highest latency.
_BATCH_US: Final[Micros] = 20 * MS
PERIODS_MAX: Final = 1_000


class Period(NamedTuple):
    begin_us: Micros
    end_us: Micros

    @property
    def length_us(self) -> Micros:
        return self.end_us - self.begin_us


class Service(msgspec.Struct, frozen=True, kw_only=True):
    """What the clients have experienced so far.

    Attributes:
        outages, slow_periods: The newest `PERIODS_MAX` of each. The totals include the older ones too.
        is_down: Whether the last outage has not ended.
    """

    outages: tuple[Period, ...]
    slow_periods: tuple[Period, ...]
    is_down: bool
    outage_count: int
    outage_us: Micros
    longest_outage_us: Micros
    slow_us: Micros


class OutageMeter:
    """Feed it the records of all clients in time order. With zones, pass `ZoneMeter.predict_latency_us`."""

    def __init__(self, predict_distance_us: Callable[[HistoryLine], Micros] = lambda line: 0) -> None:
        self._predict_distance_us = predict_distance_us
        self._distances_us: dict[int, Micros] = {}  # by process: the part of `_invoked_us` that is distance
        self._gaps = GapMeter(on_gap=self._judge_gap)
        self._invoked_us: dict[int, Micros] = {}  # by process, for each pending request
        self._last_us: Micros = 0
        self._failed_us: Micros = -1  # the latest failure
        self._latency_us: Micros = 0  # of the request that has just succeeded
        self._distance_us: Micros = 0  # of the latest request that succeeded
        self._write_latency_us: Micros = 0  # the highest in the latest batch of successful writes
        self._batch_us: Micros = 0  # when that write succeeded
        self._has_writes = False
        self._undecided: list[Period] = []
        self._outages = deque[Period](maxlen=PERIODS_MAX)
        self._outage_count = 0
        self._outage_us = self._longest_outage_us = 0
        self._late: list[Period] = []  # the periods in which a late request was pending, without the outages
        self._forgotten_slow_us: Micros = 0

    def feed(self, line: HistoryLine) -> None:
        if line.error == NOT_SWAPPED:
            line = replace(line, kind="ok")  # the store did its work, and found another value
        self._expire_undecided(line.at_us)
        self._last_us = line.at_us
        is_read = line.f == "read" or line.is_read
        self._has_writes |= not is_read
        if line.kind == "invoke":
            self._latency_us = 0
            self._gaps.feed(line)
            self._distances_us[line.process] = self._predict_distance_us(line)
            self._invoked_us[line.process] = line.at_us + self._distances_us[line.process]
            return

        predicted_us = self._distances_us.pop(line.process, 0)
        sent_us = self._invoked_us.pop(line.process, line.at_us) - predicted_us
        # The prediction is repeated, because the leader or the client may have moved in the meantime.
        distance_us = max(predicted_us, self._predict_distance_us(line))
        request = Period(min(sent_us + distance_us, line.at_us), line.at_us)
        self._latency_us = request.length_us if line.kind == "ok" else 0
        if line.kind == "ok":
            self._distance_us = distance_us
        else:
            self._failed_us = line.at_us
        # A read needs no disk, so it says little about the writes. Some workloads have nothing else, though.
        is_write = line.kind == "ok" and not (is_read and self._has_writes)
        if is_write:
            self._decide_gaps_before(request.begin_us)
        self._gaps.feed(line)
        if self._latency_us >= OUTAGE_MIN_US:
            self._add_late(self._join_previous_write(request))
        has_caught_batch = line.at_us - self._batch_us < _BATCH_US and self._latency_us < self._write_latency_us
        if is_write and not has_caught_batch:
            self._write_latency_us = self._latency_us
            self._batch_us = line.at_us

    def measure(self, now_us: Micros = 0, *, is_final: bool = False) -> Service:
        """Return the service up to `now_us`, or up to the last record if that is later.

        A gap that may still turn out to be slowness is left out. With `is_final`, it is judged by what is known.
        """
        now_us = max(now_us, self._last_us)
        if not self._invoked_us and now_us - self._last_us >= IDLE_US:
            self.interrupt()
        self._expire_undecided(now_us)
        unfinished = list(self._undecided) if is_final else []
        is_down = False
        gap = self._find_open_gap(now_us)
        if gap is not None and self._is_open_gap_an_outage(gap, is_final=is_final):
            unfinished.append(gap)
            is_down = True

        decided_us = self._undecided[0].begin_us if self._undecided else now_us
        late = _subtract(self._late, unfinished if is_final else [Period(decided_us, now_us)])
        slow = tuple(period for period in late if period.length_us >= OUTAGE_MIN_US)
        lengths_us = [period.length_us for period in unfinished]
        return Service(
            outages=tuple(sorted([*self._outages, *unfinished])),
            slow_periods=slow,
            is_down=is_down,
            outage_count=self._outage_count + len(unfinished),
            outage_us=self._outage_us + sum(lengths_us),
            longest_outage_us=max([self._longest_outage_us, *lengths_us]),
            slow_us=self._forgotten_slow_us + sum(period.length_us for period in slow),
        )

    def interrupt(self) -> None:
        """Judge every gap by what is known, and forget the pending requests, because all clients have stopped."""
        for undecided in self._undecided:
            self._add_outage(undecided)
        gap = self._find_open_gap(self._last_us)
        if gap is not None and self._is_open_gap_an_outage(gap, is_final=True):
            self._add_outage(gap)
        self._undecided.clear()
        self._invoked_us.clear()
        self._distances_us.clear()
        self._gaps = GapMeter(on_gap=self._judge_gap)

    def find_decided_us(self, now_us: Micros) -> Micros:
        """Return the start of the first gap that `measure(now_us)` has left out, or `now_us` if there is none."""
        if self._undecided:
            return self._undecided[0].begin_us
        gap = self._find_open_gap(now_us)
        if gap is None or self._is_open_gap_an_outage(gap, is_final=False):
            return now_us
        return gap.begin_us

    # ---- gaps -------------------------------------------------------------------------------------------------------

    def _judge_gap(self, ended: Outage) -> None:
        gap = Period(ended.begin_us, ended.end_us)
        waited_us = max(self._latency_us, self._measure_longest_wait(gap.end_us))
        if not self._has_demand(gap, waited_us):
            return
        is_failover = self._failed_us > gap.begin_us and not _is_late(waited_us, gap)
        if is_failover or gap.length_us >= _SLOW_GAP_MAX_US:
            self._add_outage(gap)
        elif _is_late(self._write_latency_us, gap):
            self._add_late(gap)
        else:
            self._undecided.append(gap)

    def _measure_longest_wait(self, now_us: Micros) -> Micros:
        return now_us - min(self._invoked_us.values(), default=now_us)

    def _has_demand(self, gap: Period, waited_us: Micros) -> bool:
        """Return whether the clients went unserved in a gap, at whose end one of them had waited for `waited_us`."""
        if self._distance_us and gap.length_us < OUTAGE_MIN_US + self._distance_us:
            return False
        return waited_us >= _DEMAND_MIN_US or self._failed_us - gap.begin_us > _DEMAND_MIN_US

    def _decide_gaps_before(self, invoked_us: Micros) -> None:
        """Judge the undecided gaps by the write that has just succeeded."""
        while self._undecided and self._undecided[0].end_us <= invoked_us:
            gap = self._undecided[0]
            # The write may have overtaken earlier ones, whose batch is about to finish.
            waits_us = [self._last_us - since_us for since_us in self._invoked_us.values() if since_us >= gap.end_us]
            if _is_late(max([self._latency_us, *waits_us]), gap):
                self._add_late(gap)
            elif self._last_us - gap.end_us < _BATCH_US:
                return
            else:
                self._add_outage(gap)
            del self._undecided[0]

    def _expire_undecided(self, now_us: Micros) -> None:
        """Stop waiting for a write that the clients have not sent, for example because they were stopped."""
        while self._undecided and now_us - self._undecided[0].end_us > 2 * _SLOW_GAP_MAX_US:
            self._add_outage(self._undecided.pop(0))

    def _find_open_gap(self, now_us: Micros) -> Period | None:
        begin_us = self._gaps.gap_begin_us
        if begin_us is None:
            return None
        # Clients that do not wait may have been stopped, so the time after their last record is not counted yet.
        gap = Period(begin_us, now_us if self._invoked_us else self._last_us)
        waited_us = self._measure_longest_wait(gap.end_us)
        return gap if gap.length_us >= OUTAGE_MIN_US and self._has_demand(gap, waited_us) else None

    def _is_open_gap_an_outage(self, gap: Period, *, is_final: bool) -> bool:
        if gap.length_us >= _SLOW_GAP_MAX_US:
            return True
        return is_final and not _is_late(self._write_latency_us, gap)

    # ---- periods ----------------------------------------------------------------------------------------------------

    def _add_outage(self, gap: Period) -> None:
        self._outages.append(gap)
        self._outage_count += 1
        self._outage_us += gap.length_us
        self._longest_outage_us = max(self._longest_outage_us, gap.length_us)
        self._late = _subtract(self._late, [gap])

    def _join_previous_write(self, request: Period) -> Period:
        """Extend a late request back to the previous write if that was late too, because the clients only rested."""
        rest_us = request.begin_us - self._batch_us
        if self._write_latency_us >= OUTAGE_MIN_US and 0 < rest_us < _SLOW_GAP_MAX_US:
            return Period(self._batch_us, request.end_us)
        return request

    def _add_late(self, period: Period) -> None:
        begin_us, end_us = period
        later: list[Period] = []
        while self._late and self._late[-1].end_us >= begin_us:
            other = self._late.pop()
            if other.begin_us > end_us:
                later.insert(0, other)
            else:
                begin_us = min(begin_us, other.begin_us)
                end_us = max(end_us, other.end_us)
        outages = sorted(outage for outage in self._outages if outage.end_us > begin_us)
        self._late += [*_subtract([Period(begin_us, end_us)], outages), *later]
        while len(self._late) > PERIODS_MAX:
            length_us = self._late.pop(0).length_us
            if length_us >= OUTAGE_MIN_US:
                self._forgotten_slow_us += length_us


def _is_late(latency_us: Micros, gap: Period) -> bool:
    """Return whether responses of this latency explain a gap. Half is enough, because a write can wait for another."""
    return 2 * latency_us >= gap.length_us


def _subtract(periods: list[Period], holes: list[Period]) -> list[Period]:
    """Return the parts of `periods` outside `holes`. Both lists are in time order."""
    parts = []
    for begin_us, end_us in periods:
        for hole in holes:
            if hole.begin_us >= end_us or hole.end_us <= begin_us:
                continue
            if hole.begin_us > begin_us:
                parts.append(Period(begin_us, hole.begin_us))
            begin_us = hole.end_us
        if begin_us < end_us:
            parts.append(Period(begin_us, end_us))
    return parts
