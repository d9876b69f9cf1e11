"""Assigns the events of a recording to the steps of its trace, for the debugger's pictures."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from operator import itemgetter
from typing import Final

from cluster.core.types import MS, Micros
from cluster.debugger.built_in.step_views import StepViews
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry import events as e
from cluster.telemetry.node_reports.replica_events import to_telemetry_event
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipUpdate
from cluster.telemetry.tracing.observed import StateChanged

_TurnEvent = e.RoleReported | e.LogTruncated | e.MembershipReported | e.SuspicionChanged | e.RumourLearned
# One process reads the clock twice for the same event. On a busy machine, the readings can be this far apart.
_CLOCK_READINGS_APART_US: Final[Micros] = 100 * MS


def build_step_views(events: Iterable[e.Event], trace: RunTrace, host_times_us: Sequence[Micros]) -> StepViews:
    """Place each event at the step in which it happened, or else at the first step after it."""
    placed = []
    fault: e.FaultBegan | e.FaultEnded | None = None
    for event in events:
        step = bisect_left(host_times_us, event.at_us)
        if isinstance(event, _TurnEvent):
            step = _find_emitting_step(event, trace, host_times_us) or step
        elif isinstance(event, e.FaultBegan | e.FaultEnded):
            fault = event
        elif isinstance(event, e.FaultPlanChanged) and fault and event.at_us - fault.at_us < _CLOCK_READINGS_APART_US:
            step = bisect_left(host_times_us, fault.at_us)  # a partition's wall appears at the partition's step
        placed.append((step, event))
    views = StepViews(trace, host_times_us)
    for step, event in sorted(placed, key=itemgetter(0)):
        views.add(step, event)
    return views


def _find_emitting_step(event: _TurnEvent, trace: RunTrace, host_times_us: Sequence[Micros]) -> int | None:
    """Return the step of the turn that emitted an event. The event's time is that of a whole batch of turns."""
    first_step = bisect_left(host_times_us, event.at_us)
    last_step = bisect_right(host_times_us, event.at_us + _CLOCK_READINGS_APART_US)
    for turn in trace.turns_within(first_step - 1, last_step):
        if turn.node != event.node:
            continue
        for report in turn.reports:
            if isinstance(report, GossipUpdate | DetectorUpdate | StateChanged):
                continue
            if to_telemetry_event(event.node, event.at_us, report) == event:
                return turn.step
    return None
