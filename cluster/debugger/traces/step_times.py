"""`StepTimes`: the time of each step in the debugger's trace of a running cluster.

The times of old steps can be discarded to keep memory bounded.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable

from cluster.core.types import Micros


class StepTimes:
    """Numbers the steps of a trace, and stores their times. Step 0 is at time 0, and times never decrease."""

    def __init__(self) -> None:
        # Parallel arrays of steps and times. They are replaced together, because the UI reads them from another thread.
        self._columns = (array("q", (0,)), array("q", (0,)))

    @property
    def last_step(self) -> int:
        return self._columns[0][-1]

    def add_step(self, at_us: Micros) -> tuple[int, Micros]:
        """Add a step, and return its number and time. The time is the later of `at_us` and the last step's time."""
        steps, times = self._columns
        times.append(max(times[-1], at_us))
        steps.append(steps[-1] + 1)
        return steps[-1], times[-1]

    def time_of(self, step: int) -> Micros:
        """Return the time of a step. For a discarded step, return that of the next stored one."""
        steps, times = self._columns
        return times[bisect_left(steps, step)]

    def step_at(self, at_us: Micros) -> int | None:
        """Return the last step at or before `at_us`, or None if the trace ends earlier.

        If `at_us` falls among discarded steps, whose times are unknown, return the last of those steps.
        """
        steps, times = self._columns
        if times[-1] < at_us:
            return None
        later = bisect_right(times, at_us)
        return steps[later] - 1 if later < len(steps) else steps[-1]

    def discard_before(self, step: int, *, keep: Iterable[int]) -> None:
        """Discard the times of the steps before `step`, except for step 0 and the steps in `keep`."""
        steps, times = self._columns
        first = bisect_left(steps, step)
        kept_steps = array("q", sorted({kept for kept in (0, *keep) if kept < step}))
        kept_times = array("q", map(self.time_of, kept_steps))
        self._columns = (kept_steps + steps[first:], kept_times + times[first:])
