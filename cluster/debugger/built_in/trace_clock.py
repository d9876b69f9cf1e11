"""`TraceClock`: converts the host's clock to *trace time*, which starts at 0 and stops while the lab is frozen."""

from array import array
from collections import deque
from collections.abc import Sequence

from cluster.core.types import Micros
from cluster.debugger.traces.step_times import StepTimes

_FREEZES_MAX = 10_000


class TraceClock:
    """Assigns numbers and trace times to the steps (events) of a lab's trace, which begins at `began_host_us`."""

    def __init__(self, began_host_us: Micros) -> None:
        self.step_times = StepTimes()
        self._host_times_us: array[int] | None = None
        self._zero_host_us = began_host_us  # moves forward by the length of each freeze
        self._frozen_since_host_us: Micros = 0
        self._freezes: deque[tuple[Micros, Micros]] = deque(maxlen=_FREEZES_MAX)  # host times of start and end

    @property
    def is_frozen(self) -> bool:
        return bool(self._frozen_since_host_us)

    def keep_host_times(self) -> Sequence[Micros]:
        """Return a growing sequence with the host time of each step. Call this before the first step."""
        self._host_times_us = array("q", (self._zero_host_us,))
        return self._host_times_us

    def freeze(self, host_us: Micros) -> None:
        self._frozen_since_host_us = self._frozen_since_host_us or host_us

    def unfreeze(self, host_us: Micros) -> None:
        if self.is_frozen:
            self._zero_host_us += host_us - self._frozen_since_host_us
            self._freezes.append((self._frozen_since_host_us, host_us))
            self._frozen_since_host_us = 0

    def add_step(self, host_us: Micros) -> tuple[int, Micros]:
        if self._host_times_us is not None:
            self._host_times_us.append(max(host_us, self._host_times_us[-1]))
        return self.step_times.add_step((self._frozen_since_host_us or host_us) - self._zero_host_us)

    def to_trace_time(self, host_us: Micros) -> Micros:
        frozen_later_us = sum(end_us - max(start_us, host_us) for start_us, end_us in self._freezes if end_us > host_us)
        return host_us - self._zero_host_us + frozen_later_us
