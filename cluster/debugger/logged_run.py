"""`LoggedRun`: the base class through which the debugger reads a live lab or a recording.

Unlike a simulation, a lab or a recording offers only the events that were logged so far.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator

from cluster.core.types import Micros
from cluster.debugger.search.patterns import Match, Pattern, find_matches
from cluster.debugger.traces.step_times import StepTimes
from cluster.debugger.traces.trace import RunTrace, TracedMessage


class LoggedRun(ABC):
    """Implements the debugger's `DebuggableRun` interface from a trace and the times of its steps.

    Simulated runs implement the same interface. They compute steps on demand and can be forked into named branches. A
    logged run can do neither, so the members for simulating and forking are constants or no-ops here.
    """

    # An unforked run is the branch named "a". It has no parent, and no command created it.
    name = "a"
    parent = ""
    branch_command = ""
    fork_step = 0

    @property
    @abstractmethod
    def trace(self) -> RunTrace:
        """The steps so far. The oldest ones may have been discarded."""

    @property
    @abstractmethod
    def step_times(self) -> StepTimes:
        """The times of the steps in `trace`."""

    @property
    def steps_available(self) -> int:
        return self.step_times.last_step

    def at_us(self, step: int) -> Micros:
        """Return the time of an available step."""
        return self.step_times.time_of(step)

    def step_at(self, at_us: Micros) -> int | None:
        """Return the last step at or before a time, or None if the trace ends earlier."""
        return self.step_times.step_at(at_us)

    @abstractmethod
    def to_trace_time(self, host_us: Micros) -> Micros:
        """Convert a time on the host's clock to the clock of the steps."""

    def step_at_host_time(self, host_us: Micros) -> int:
        """Return the last step at or before a time on the host's clock."""
        step = self.step_at(max(0, self.to_trace_time(host_us)))
        return self.steps_available if step is None else step

    def advance_to(self, step: int) -> bool:
        """Return whether the trace already has `step`. There is nothing to simulate."""
        return step <= self.steps_available

    def finish(self) -> None:  # noqa: B027 - not abstract: no subclass has anything to do
        """Do nothing, because there is nothing to simulate."""

    def find_message(self, message_id: int) -> TracedMessage | None:
        return self.trace.find_message(message_id)

    def find_matches(self, pattern: Pattern, after: int) -> Iterator[Match]:
        """Yield the matches of a search pattern after step `after`."""
        return find_matches(self.trace, pattern, after)
