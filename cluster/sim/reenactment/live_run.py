"""`LiveRun`: the events of a lab, in time order and on the simulator's clock.

That clock is lab time, so it leaves out freezes and slow motion. It is set to agree with the dashboard at one moment.
"""

from bisect import bisect_right
from collections.abc import Sequence
from functools import cached_property
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from cluster.check.outages import Service
from cluster.check.service_reporter import ServiceReporter
from cluster.commands.dialect import zoned_dialect
from cluster.commands.places import NO_PLACES, Places
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId, Role
from cluster.sim.reenactment.live_service import (
    LiveService,
    collect_reports,
    find_write_latencies,
    has_new_latency,
    measure_history,
    summarize_report,
)
from cluster.sim.reenactment_plan import WriteLatency
from cluster.sim.workload.clients import find_client_number
from cluster.telemetry import events as e
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import Speed

USED_EVENTS: Final = (
    e.CheckStatusChanged,  # only violations
    e.ClockGap,
    e.CommandDone,
    e.FaultBegan,
    e.FaultEnded,
    e.FaultPlanChanged,
    e.FreezeChanged,
    e.LabOpened,
    e.MembershipReported,
    e.NodeAdded,
    e.NodeForgotten,
    e.NodeReady,
    e.PlacesChanged,
    e.RoleReported,
    e.RumourLearned,
    e.SuspicionChanged,
    e.TuningChanged,
    e.VoteReported,
)
FOREVER_US: Final[Micros] = 1 << 62
get_time: Final = attrgetter("at_us")


class UsedEventFilter:
    """Selects the events that `LiveRun` needs. Call it with every event of a lab, in order."""

    def __init__(self) -> None:
        self._last_used: e.OpsCounted | None = None

    def __call__(self, event: e.Event) -> bool:
        if not isinstance(event, e.OpsCounted):
            return isinstance(event, USED_EVENTS)
        previous = self._last_used
        if previous is None:
            is_used = event.service is not None
        else:
            is_used = summarize_report(event) != summarize_report(previous) or has_new_latency(event, previous)
        if is_used:
            self._last_used = event
        return is_used


class LiveRun:
    """A run of the built-in cluster. Raise `UsageError` for any other lab.

    Args:
        events: They begin with `LabOpened`. The newest one tells how long the run lasted, and may be of any type.
            History lines among them are used only if no `OpsCounted` has a `ServiceReport`.
        anchor_us: The host time at which the clock agrees with the dashboard's, or 0 for the lab's start.
    """

    def __init__(self, events: Sequence[e.Event | HistoryLine], anchor_us: Micros = 0) -> None:
        lab = events[0]
        if not isinstance(lab, e.LabOpened) or lab.kind == KIND_USER_NODES:
            raise UsageError("this works only for the built-in cluster, and not for your own nodes or servers")
        self.lab = lab
        self._events = events
        used = sorted((event for event in events if isinstance(event, USED_EVENTS)), key=get_time)
        self._speeds = _list_speeds(lab, used)
        self._shift_us = 0
        if anchor_us:
            self._shift_us = max(0, anchor_us - lab.at_us - self.to_clock(anchor_us))
        self.end_us = self.to_clock(max(map(get_time, events)))
        self._events_by_type: dict[type, list[e.Event]] = {}
        previous_us = -1
        for event in used:
            # The events of one batch, or of one freeze, share a time. Their order must survive.
            previous_us = max(self.to_clock(event.at_us), previous_us + 1)
            self._events_by_type.setdefault(type(event), []).append(replace(event, at_us=previous_us))
        self.end_us = max(self.end_us, previous_us)
        self.elections = [event for event in self.find(e.RoleReported) if event.role == Role.LEADER.value]
        self._places = self.find(e.PlacesChanged)
        self.dialect = zoned_dialect(self.places_at(0).zones)

    def to_clock(self, host_us: Micros) -> Micros:
        position = bisect_right(self._speeds, host_us, lo=1, key=attrgetter("since_us"))
        speed = self._speeds[position - 1]
        return self._shift_us + speed.lab_us + int((host_us - speed.since_us) * speed.pace)

    def to_host_time(self, at_us: Micros) -> Micros:
        lab_us = at_us - self._shift_us
        position = bisect_right(self._speeds, lab_us, lo=1, key=attrgetter("lab_us"))
        speed = self._speeds[position - 1]
        if not speed.pace:
            return speed.since_us
        return speed.since_us + int((lab_us - speed.lab_us) / speed.pace)

    def find[EventT: e.Event](
        self, kind: type[EventT], after_us: Micros = -1, until_us: Micros = FOREVER_US
    ) -> list[EventT]:
        """Return the events of one type in a period."""
        events = self._events_by_type.get(kind, [])
        first = bisect_right(events, after_us, key=get_time)
        last = bisect_right(events, until_us, key=get_time)
        return [event for event in events[first:last] if isinstance(event, kind)]

    def places_at(self, at_us: Micros) -> Places:
        """Return the zones and the nodes' own settings at a time. The first zones also hold before their event."""
        position = bisect_right(self._places, at_us, key=get_time)
        if position:
            return self._places[position - 1].places
        if self._places and self._places[0].cause == "start":
            return self._places[0].places
        return NO_PLACES

    def find_distance_us(self, source: NodeId, target: NodeId, at_us: Micros) -> Micros:
        return self.places_at(at_us).zones.one_way_us(source, target)

    def list_write_latencies(self, since_us: Micros, until_us: Micros) -> list[WriteLatency]:
        """Return each zone's latency at the start of a period, and its changes within the period."""
        latencies: list[WriteLatency] = []
        for event in self._events:
            if not isinstance(event, e.OpsCounted) or (at_us := self.to_clock(event.at_us)) > until_us:
                continue
            if at_us <= since_us:
                latencies.clear()
            latencies += [WriteLatency(at_us, *item) for item in find_write_latencies(event).items()]
        return latencies

    def find_service(self, after_us: Micros = -1, until_us: Micros = FOREVER_US) -> Service | None:
        """Return the parts of the outages and slow periods that lie in a period.

        Return None if they are unknown, or if no client was running in that period.
        """
        return self._service.clip(after_us, until_us)

    @property
    def is_service_final(self) -> bool:
        """Whether every gap up to the end of the run has been judged."""
        return self._service.is_final

    @cached_property
    def _service(self) -> LiveService:
        reports = [event for event in self._events if isinstance(event, e.OpsCounted) and event.service]
        if reports:
            return collect_reports(reports, self.to_clock, self.end_us)
        kinds = (HistoryLine, e.LabOpened, e.MembershipReported, e.PlacesChanged)
        records = sorted((each for each in self._events if isinstance(each, kinds)), key=get_time)
        # A live lab with zones has reports, so a history with zones is numbered as in the simulator.
        reporter = ServiceReporter(find_client_number)
        # A lab that stops kills its clients, whose last requests never complete.
        has_stopped = any(isinstance(event, e.LabClosed) for event in self._events)
        return measure_history(records, self.to_clock, 0 if has_stopped else self.end_us, reporter)

    def election_before(self, at_us: Micros) -> e.RoleReported:
        """Return the newest election at or before a time, or else the run's first election."""
        position = bisect_right(self.elections, at_us, lo=1, key=get_time)
        return self.elections[position - 1]


def _list_speeds(lab: e.LabOpened, events: Sequence[e.Event]) -> list[Speed]:
    speeds = [Speed(lab.at_us, 0, 1.0)]
    pace = 1.0
    is_frozen = False
    for event in events:
        if isinstance(event, e.FreezeChanged):
            is_frozen = event.frozen
        elif isinstance(event, e.FaultPlanChanged):
            pace = event.plan.pace
        else:
            continue
        last = speeds[-1]
        lab_us = last.lab_us + int((event.at_us - last.since_us) * last.pace)
        speeds.append(Speed(event.at_us, lab_us, 0.0 if is_frozen else pace))
    return speeds
