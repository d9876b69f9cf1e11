"""`StepViews`: the dashboard's `ClusterView` at any step of a simulated or recorded run of the built-in cluster.

A view is built in two stages. Folding the lab's events up to the step gives the faults and the history. Nodes report
their state only ten times a second, and an election takes less than that, so the trace then brings each report up to
the step (see `step_states`).

Invariant: the view of a step does not depend on the steps that were viewed before it.
"""

from array import array
from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.debugger.built_in.step_states import NodeAtStep, with_traced_state
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import DigestReported, Event, LabClosed, LeaderCommit, LogTruncated, NodeState
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY, ClusterView

# A step backwards folds the events since the previous checkpoint. This many take about 5 ms.
_CHECKPOINT_INTERVAL_MIN: Final = 100
CHECKPOINTS_MAX: Final = 64  # beyond this, every second one is dropped
# Only the checkers read the first two, which are frequent. `LabClosed` would end the last leader's term.
_IGNORED_EVENTS: Final = (DigestReported, LeaderCommit, LabClosed)
_state_decoder: Final = msgspec.msgpack.Decoder(NodeState)


class StepViews:
    """The lab's events by step. `times_us` has the time of each step, on the clock of those events."""

    def __init__(self, trace: RunTrace, times_us: Sequence[Micros]) -> None:
        self._trace = trace
        self._times_us = times_us
        self._events: list[Event | bytes] = []  # most are node states, which are several times smaller when encoded
        self._event_steps = array("q")
        self._report_steps: dict[NodeId, list[int]] = {}
        self._checkpoints = [EMPTY]  # the view after each multiple of the interval
        self._checkpoint_interval = _CHECKPOINT_INTERVAL_MIN
        self._last_fold = (0, EMPTY)  # a number of events, and the view after them
        self._last_view = (-1, EMPTY)  # a step and its view

    def add(self, step: int, event: Event) -> None:
        """Append an event. Steps must not decrease. A `NodeState` is the state before its step's turns."""
        if isinstance(event, _IGNORED_EVENTS):
            return
        if isinstance(event, NodeState):
            self._report_steps.setdefault(event.node, []).append(step)
            self._events.append(msgspec.msgpack.encode(event))
        else:
            self._events.append(event)
        self._event_steps.append(step)

    def view_at(self, step: int) -> ClusterView:
        """Return the view at the end of a step that has been run."""
        if step != self._last_view[0]:
            self._last_view = (step, self._build_view(step))
        return self._last_view[1]

    def _build_view(self, step: int) -> ClusterView:
        view = self._fold_first(bisect_right(self._event_steps, step))
        if not view.frozen:
            view = replace(view, now_us=max(view.now_us, self._times_us[step]))
        for node in view.nodes:
            view = with_traced_state(view, self._locate(node, step))
        return view

    def _locate(self, node: NodeId, step: int) -> NodeAtStep:
        report_steps = self._report_steps.get(node, [])
        report_count = bisect_right(report_steps, step)
        report_step = report_steps[report_count - 1] if report_count else 0
        return NodeAtStep(self._trace, self._times_us, node, step, report_step)

    def _fold_first(self, event_count: int) -> ClusterView:
        checkpoint = min(event_count // self._checkpoint_interval, len(self._checkpoints) - 1)
        folded_count = checkpoint * self._checkpoint_interval
        view = self._checkpoints[checkpoint]
        if folded_count <= self._last_fold[0] <= event_count:
            folded_count, view = self._last_fold
        for index in range(folded_count, event_count):
            view = self._fold_event(view, index)
            if index + 1 == len(self._checkpoints) * self._checkpoint_interval:
                self._add_checkpoint(view)
        self._last_fold = (event_count, view)
        return view

    def _fold_event(self, view: ClusterView, index: int) -> ClusterView:
        event = self._events[index]
        if isinstance(event, bytes):
            return fold(view, _state_decoder.decode(event))
        if isinstance(event, LogTruncated) and event.node in view.nodes:
            # The view keeps the overwritten entries, some of which can be newer than the node's last report.
            before = with_traced_state(view, self._locate(event.node, self._event_steps[index] - 1))
            view = replace(view, nodes=before.nodes)
        return fold(view, event)

    def _add_checkpoint(self, view: ClusterView) -> None:
        self._checkpoints.append(view)
        if len(self._checkpoints) > CHECKPOINTS_MAX:
            self._checkpoints = self._checkpoints[::2]
            self._checkpoint_interval *= 2
