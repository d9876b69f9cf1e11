"""`RecordedRun`: lets the debugger query a lab through the same interface as a simulated run.

The lab may be running now, or be read from a recording. The `merging` module builds the trace from two inputs:
- *Reports*, in which each node describes its own activity, such as the messages that it handled.
- *Lab events*, which concern the cluster, such as the start of a fault.

Invariants:
- A query sees only the steps that have already happened. It never advances the cluster.
- Memory is bounded: while the cluster runs, the older half of a full trace is discarded. Steps keep their numbers.
"""

from collections.abc import Iterable
from typing import Final

from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.debugger.answers.violations import RecordedViolation
from cluster.debugger.built_in.event_steps import build_step_views
from cluster.debugger.built_in.in_flight import WireMessage
from cluster.debugger.built_in.merging import TraceMerger
from cluster.debugger.built_in.protocols import PROTOCOLS, find_protocols
from cluster.debugger.built_in.step_views import StepViews
from cluster.debugger.logged_run import LoggedRun
from cluster.debugger.traces.step_times import StepTimes
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import CheckStatusChanged, Event, LabOpened, NodeAdded, PlacesChanged
from cluster.telemetry.profiles import PROFILES
from cluster.telemetry.tracing.turns import SentMessage

STEPS_MAX: Final = 100_000  # a few minutes of a typical lab, or about 60 MB of memory


class RecordedRun(LoggedRun):
    """The trace of one lab. It implements the debugger's `DebuggableRun` interface.

    Queue reports with `add_reports` and lab events with `add_event`. `merge_until` then orders them by time and appends
    them to `trace`.

    Args:
        opened: The lab's opening event, which gives the start time, the nodes and the injected bugs.
        over: Whether the lab has ended. The trace of an ended lab is never trimmed.
        steps_max: The number of steps above which the older half of the trace is discarded.
    """

    def __init__(self, opened: LabOpened, *, over: bool, steps_max: int = STEPS_MAX) -> None:
        self._trace = RunTrace(PROTOCOLS)
        self._trace.start_policy = PROFILES.get(opened.profile, self._trace.start_policy)
        self._steps_max = steps_max
        self._dropped_count = 0
        self.nodes: tuple[NodeId, ...] = opened.nodes
        self.injected_bugs = opened.injected_bugs  # the names of the injected bugs
        self.over = over  # whether the run has ended
        self._merger = TraceMerger(lambda record: self.trace.add(record), opened.at_us)
        self.violation: RecordedViolation | None = None
        self.step_views: StepViews | None = None
        self._host_times_us = self._merger.clock.keep_host_times() if over else ()

    @property
    def trace(self) -> RunTrace:
        return self._trace

    @property
    def gap_warning(self) -> str:
        """A one-line warning if reports were dropped under load, or ""."""
        return (
            f"at least {self._dropped_count:,} trace records were dropped under load: some causes are missing"
            if self._dropped_count
            else ""
        )

    def add_reports(self, node: NodeId, body: bytes, dropped_count: int = 0) -> None:
        """Queue an encoded batch of reports from `node`. Raise `ProtocolError` if `body` is malformed.

        `dropped_count` is the number of batches that were dropped before this one.
        """
        self._dropped_count += dropped_count
        self._merger.add_reports(node, body, dropped_count)

    def add_event(self, event: Event) -> None:
        if isinstance(event, NodeAdded):
            self.nodes = tuple(sorted_by_number({*self.nodes, event.node}))
        elif isinstance(event, PlacesChanged):
            self._trace.protocols = find_protocols(event.places.zones)
        elif isinstance(event, CheckStatusChanged) and event.state == "violated" and self.violation is None:
            self.violation = RecordedViolation(event.check_name, event.evidence, event.at_us)
        self._merger.add_event(event)

    def merge_until(self, until_us: Micros) -> None:
        """Append the queued reports up to `until_us` (on the host's clock) to the trace, and trim it if it is full."""
        self._merger.merge_until(until_us)
        if not self.over and self.steps_available - self.trace.first_step > self._steps_max:
            step = self.steps_available - self._steps_max // 2
            self._trace = self.trace.trimmed_to(step, self.nodes)
            self.step_times.discard_before(step, keep=[event.step for event in self.trace.events])
            self._merger.in_flight.forget_up_to(step)

    def add_step_views(self, events: Iterable[Event]) -> None:
        """Set `step_views` from all events of an ended lab, whose trace is complete."""
        self.step_views = build_step_views(events, self.trace, self._host_times_us)

    def find_in_flight(self, sender: NodeId, receiver: NodeId, message: WireMessage) -> SentMessage | None:
        """Return the oldest in-flight message with this content, or None if its sending was not traced."""
        return self._merger.in_flight.find(sender, receiver, message)

    # ---- `DebuggableRun` ----------------------------------------------------------------------------------------

    @property
    def step_times(self) -> StepTimes:
        return self._merger.clock.step_times

    def to_trace_time(self, host_us: Micros) -> Micros:
        return self._merger.clock.to_trace_time(host_us)

    @property
    def violation_step(self) -> int:
        """The last step before an invariant violation was detected, or 0 if the lab had no violation."""
        return 0 if self.violation is None else self.step_at_host_time(self.violation.at_us) or self.steps_available
