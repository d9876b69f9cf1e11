"""Runs an `OutageMeter` over the history of a lab, whose clients can die or be reset, and builds `ServiceReport`s."""

from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.check.outages import OutageMeter, Period
from cluster.check.zone_meter import ZoneMeter
from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.service_report import Periods, ServiceReport
from cluster.telemetry.history.histories import client_of_process, find_client_number
from cluster.telemetry.history.history_line import RESET_OPERATION, HistoryLine

# A report repeats a period for this long, because a dashboard that falls behind skips some reports.
_RECENT_US: Final[Micros] = 3 * SECOND
# The clients of a new lab wait for the first leader, but those of a reset lab do not. Their requests count from the
# first success, or after this long, which is ample for the first election.
_RESTART_MAX_US: Final[Micros] = 3 * SECOND


class ServiceReporter:
    """Feed it the history in time order, and pass the lab's events to `zones`. All times are lab times."""

    def __init__(self, find_client: Callable[[int], int] = find_client_number) -> None:
        self.zones = ZoneMeter(find_client)
        self.meter = OutageMeter(self.zones.predict_latency_us)
        self._pending: dict[int, HistoryLine] = {}  # by process
        self._known_us: Micros = 0
        self._restarting_until_us: Micros = 0
        self._is_finished = False
        self._previous = ServiceReport(now_us=0, decided_us=0)

    def feed(self, line: HistoryLine) -> None:
        if self._is_finished:
            return
        self.advance(line.at_us)
        if line.f == RESET_OPERATION and line.process < 0:
            self.meter.interrupt()
            self._pending.clear()
            self._restarting_until_us = line.at_us + _RESTART_MAX_US
            return
        if line.at_us < self._restarting_until_us and line.kind != "ok":
            return
        self._restarting_until_us = 0
        if line.kind == "invoke":
            self._pending[line.process] = line
        else:
            self._pending.pop(line.process, None)
        self.meter.feed(line)
        self.zones.feed(line)

    def advance(self, known_us: Micros) -> None:
        """Record that the whole history up to `known_us` has been fed, so that a wait counts while it lasts."""
        if not self._is_finished:
            self._known_us = max(self._known_us, known_us)

    def abandon_requests(self, client: str) -> None:
        """Stop waiting for the requests of a workload client that has exited."""
        for line in list(self._pending.values()):
            if client_of_process(line.process) == client:
                self.feed(replace(line, kind="info", at_us=self._known_us))

    def finish(self) -> None:
        """Make every later report final."""
        self._is_finished = True

    def build_report(self, now_us: Micros) -> ServiceReport:
        service = self.meter.measure(self._known_us, is_final=self._is_finished)
        decided_us = now_us if self._is_finished else self.meter.find_decided_us(self._known_us)
        likely_outages: Periods = ()
        if decided_us < self._known_us:
            if_final = self.meter.measure(self._known_us, is_final=True)
            likely_outages = tuple(period for period in if_final.outages if period not in service.outages)

        previous = self._previous
        since_us = previous.decided_us - _RECENT_US
        # A response can arrive here after the time that it ends has been counted, so a total could shrink slightly.
        self._previous = ServiceReport(
            now_us=now_us,
            decided_us=decided_us,
            outage_count=max(previous.outage_count, service.outage_count),
            outage_us=max(previous.outage_us, service.outage_us),
            longest_outage_us=max(previous.longest_outage_us, service.longest_outage_us),
            slow_us=max(previous.slow_us, service.slow_us),
            outages=_list_since(service.outages, since_us),
            slow_periods=_list_since(service.slow_periods, since_us),
            likely_outages=likely_outages,
            is_down=service.is_down,
            is_final=self._is_finished,
            zones=self.zones.measure(self._known_us),
        )
        return self._previous


def _list_since(periods: Sequence[Period], since_us: Micros) -> Periods:
    return tuple((begin_us, end_us) for begin_us, end_us in periods if end_us >= since_us)
