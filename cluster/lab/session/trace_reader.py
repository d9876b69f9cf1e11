"""`TraceReader`: merges a period of a `RollingTrace` into a run that the debugger or the moving picture can query."""

import asyncio
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS, Micros
from cluster.debugger.built_in.recorded_run import STEPS_MAX, RecordedRun
from cluster.lab.session.rolling_trace import RollingTrace
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.events import FreezeChanged
from cluster.telemetry.reducers.freeze import frozen_duration_us
from cluster.telemetry.view import ClusterView

# On a busy machine, one node's reports can arrive this much later than another's.
REPORT_DELAY_MAX_US: Final[Micros] = 200 * MS
# Reports that span this much lab time are merged in one go. Key presses are handled between two such slices.
_MERGE_SLICE_US: Final[Micros] = 100 * MS


class TraceReader:
    """Reads from `lead_s` seconds before the host time `at_us`, up to the host time `until_us`.

    A trace's clock stops during a freeze, so that its durations are those that the nodes measured. The event log's
    clock does not. The trace's clock is therefore set so that both agree at `at_us`, and up to the nearest freezes.

    Attributes:
        run: The trace so far, or None while no reports are stored.
        started_us, merged_us: The host times between which the trace is complete.
    """

    def __init__(
        self, rolling_trace: RollingTrace, at_us: Micros, lead_s: int, until_us: Micros, steps_max: int = STEPS_MAX
    ) -> None:
        self._rolling_trace = rolling_trace
        self._at_us = at_us
        self._lead_s = lead_s
        self._steps_max = steps_max
        self._position = -1  # of the next item to read
        self.until_us = until_us
        self.run: RecordedRun | None = None
        self.started_us: Micros = 0
        self.merged_us: Micros = 0

    def agrees_with_event_log(self, view: ClusterView, at_us: Micros) -> bool:
        """Return whether the trace and the event log show the same time for the host time `at_us`."""
        return not frozen_duration_us(view, min(at_us, self._at_us), max(at_us, self._at_us))

    async def extend(self, view: ClusterView) -> None:
        """Merge the stored reports and events into the trace. Start a new trace if some of them are gone."""
        # The newest reports stay queued, because earlier ones from other nodes may still arrive.
        until_us = min(self.until_us, view.latest_event_us - (0 if view.closed else REPORT_DELAY_MAX_US))
        is_complete = self.run is not None and self.merged_us >= self.until_us
        if is_complete or not (self._rolling_trace.has_position(self._position) or self._start_trace(view)):
            return
        assert self.run is not None, "a trace has started"
        while self.merged_us < until_us:
            self.merged_us = min(self.merged_us + _MERGE_SLICE_US, until_us)
            self._queue_items(self.run, self.merged_us + REPORT_DELAY_MAX_US)
            self.run.merge_until(self.merged_us)
            await asyncio.sleep(0)

    def _start_trace(self, view: ClusterView) -> bool:
        """Start a new trace, and return True. Return False if no reports are stored yet."""
        segment = self._rolling_trace.find_segment(self._at_us, self._lead_s)
        if segment is None:
            return False
        assert view.lab is not None, "a trace is read only after the lab has started"
        freezes_us = [event.at_us for event in segment.opening if isinstance(event, FreezeChanged)]
        began_us = min([segment.start_us, *freezes_us])
        zero_us = view.lab.at_us - frozen_duration_us(view, began_us, self._at_us)
        self.run = create_run(replace(view, lab=replace(view.lab, at_us=zero_us)), self._steps_max)
        for event in segment.opening:
            if event.at_us == view.lab.at_us:  # an initial state, which stays at time 0
                self.run.add_event(replace(event, at_us=zero_us))
            else:
                self.run.add_event(event)
        self._position = segment.position
        self.started_us = self.merged_us = segment.start_us
        return True

    def _queue_items(self, run: RecordedRun, until_us: Micros) -> None:
        while items := self._rolling_trace.read(self._position, until_us):
            self._position += len(items)
            for item in items:
                if isinstance(item, TraceBatch):
                    run.add_reports(item.node, item.body, item.dropped_count)
                else:
                    run.add_event(item)


def create_run(view: ClusterView, steps_max: int = STEPS_MAX) -> RecordedRun:
    """Create an empty run whose clock starts with the lab's, so that its times match those of the event log."""
    assert view.lab is not None, "a trace is read only after the lab has started"
    return RecordedRun(replace(view.lab, nodes=(*view.nodes, *view.forgotten)), over=False, steps_max=steps_max)
