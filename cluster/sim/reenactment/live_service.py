"""Collects the outages and slow periods of a live run, from its `ServiceReport`s or else from its client history.

The reports also give the latency of each zone's clients.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.check.availability import IDLE_US
from cluster.check.outages import Period, Service
from cluster.check.service_reporter import ServiceReporter
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.event_types.service_report import Periods
from cluster.telemetry.events import Event, OpsCounted, PlacesChanged
from cluster.telemetry.history.history_line import HistoryLine

ToClock = Callable[[Micros], Micros]

# A smaller change of a latency is noise, so a steady lab adds nothing to its milestones.
_LATENCY_CHANGE_MIN_US: Final[Micros] = 3 * MS
_LATENCY_CHANGE_MIN_SHARE: Final = 0.03
# However noisy the latencies are, the milestones of a day then fit into their file.
_LATENCY_INTERVAL_MIN_US: Final[Micros] = 2 * SECOND


class LiveService(NamedTuple):
    """The periods of a whole run. `busy` are those in which clients were running.

    Unless it `is_final`, the lab may not have reported the newest gap yet.
    """

    outages: list[Period]
    slow_periods: list[Period]
    busy: list[Period]
    is_down: bool
    is_final: bool

    def clip(self, after_us: Micros, until_us: Micros) -> Service | None:
        outages = _clip(self.outages, after_us, until_us)
        if not outages and not _clip(self.busy, after_us, until_us):
            return None
        slow_periods = _clip(self.slow_periods, after_us, until_us)
        is_cut_short = any(begin_us < until_us < end_us for begin_us, end_us in self.outages)
        is_still_down = self.is_down and bool(outages) and outages[-1].end_us == self.outages[-1].end_us
        return Service(
            outages=outages,
            slow_periods=slow_periods,
            is_down=is_cut_short or is_still_down,
            outage_count=len(outages),
            outage_us=sum(period.length_us for period in outages),
            longest_outage_us=max((period.length_us for period in outages), default=0),
            slow_us=sum(period.length_us for period in slow_periods),
        )


def summarize_report(event: OpsCounted) -> object:
    """Return a value that differs from that of the previous event if `collect_reports` needs this one."""
    report = event.service
    if report is None:
        return None
    # An outage that is under way lasts until further notice, so hours of it need no more events.
    outage_us = None if report.is_down else report.outage_us
    return (_is_busy(event), report.outage_count, outage_us, report.slow_us, report.likely_outages, report.is_final)


def find_write_latencies(event: OpsCounted) -> dict[str, Micros | None]:
    """Return the median latency of the last few writes from each zone that has clients."""
    return {} if event.service is None else {zone.zone: zone.write_us for zone in event.service.zones}


def has_new_latency(event: OpsCounted, previous: OpsCounted) -> bool:
    """Return whether a zone's write latency has changed enough since `previous` for `event` to be kept."""
    if event.at_us - previous.at_us < _LATENCY_INTERVAL_MIN_US:
        return False
    before = find_write_latencies(previous)
    for zone, new_us in find_write_latencies(event).items():
        old_us = before.get(zone)
        if new_us is None or old_us is None:
            is_changed = new_us != old_us
        else:
            is_changed = abs(new_us - old_us) > max(_LATENCY_CHANGE_MIN_US, _LATENCY_CHANGE_MIN_SHARE * old_us)
        if is_changed:
            return True
    return False


def collect_reports(events: Sequence[OpsCounted], to_clock: ToClock, end_us: Micros) -> LiveService:
    """Join the periods of the reports. The run lasted until `end_us`."""
    outages: list[Period] = []
    slow_periods: list[Period] = []
    busy: list[Period] = []
    is_down = is_final = False
    for event in events:
        report = event.service
        assert report is not None, "the caller leaves out the events of earlier releases"
        at_us = to_clock(event.at_us)
        shift_us = at_us - report.now_us
        _merge(outages, report.outages, shift_us)
        _merge(slow_periods, report.slow_periods, shift_us)
        if event is events[-1]:
            is_down = report.is_down
            is_final = report.is_final
            if is_down and outages and not report.is_final:
                outages[-1] = Period(outages[-1].begin_us, end_us)
            outages += _shift(report.likely_outages, shift_us)
        was_busy = bool(busy) and busy[-1].end_us == end_us
        if _is_busy(event) and not was_busy:
            busy.append(Period(at_us, end_us))
        elif was_busy and not _is_busy(event):
            busy[-1] = Period(busy[-1].begin_us, at_us)
    return LiveService(sorted(outages), slow_periods, busy, is_down, is_final)


def measure_history(
    records: Iterable[HistoryLine | Event], to_clock: ToClock, end_us: Micros, reporter: ServiceReporter
) -> LiveService:
    """Feed a history and its events, in time order, to a new `reporter`. Pending requests wait until `end_us`."""
    busy: list[Period] = []
    for line in records:
        if isinstance(line, PlacesChanged):  # the meter compares its time with those of the history
            reporter.zones.handle_event(replace(line, at_us=to_clock(line.at_us)))
            continue
        if not isinstance(line, HistoryLine):
            reporter.zones.handle_event(line)
            continue
        at_us = to_clock(line.at_us)
        reporter.feed(replace(line, at_us=at_us))
        if busy and at_us - busy[-1].end_us < IDLE_US:
            busy[-1] = Period(busy[-1].begin_us, at_us)
        else:
            busy.append(Period(at_us, at_us))
    service = reporter.meter.measure(end_us, is_final=True)
    return LiveService(list(service.outages), list(service.slow_periods), busy, service.is_down, is_final=True)


def _is_busy(event: OpsCounted) -> bool:
    return event.rate > 0 and event.invoked > 0


def _merge(known: list[Period], reported: Periods, shift_us: Micros) -> None:
    """Add a report's periods, in place of their earlier versions."""
    if not reported:
        return
    first_us = reported[0][0] + shift_us
    # The shift varies slightly, so a period that only touches the first one can seem to overlap it. Use its middle.
    while known and known[-1].end_us - known[-1].length_us // 2 > first_us:
        known.pop()
    known += _shift(reported, shift_us)


def _shift(periods: Periods, shift_us: Micros) -> list[Period]:
    return [Period(begin_us + shift_us, end_us + shift_us) for begin_us, end_us in periods]


def _clip(periods: Sequence[Period], after_us: Micros, until_us: Micros) -> tuple[Period, ...]:
    return tuple(
        Period(max(begin_us, after_us), min(end_us, until_us))
        for begin_us, end_us in periods
        if end_us > after_us and begin_us < until_us
    )
