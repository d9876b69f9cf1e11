"""Decides whether this machine was too overloaded to score a batch of a drill, and which time scale it needs."""

import asyncio
from collections.abc import Callable
from statistics import median_low

import msgspec

from scenarios.run.time_scale import SCALE_MAX

LOAD_SAMPLE_INTERVAL_S = 1.5
BUSY_CORE_SHARE = 0.5  # the host is busy if a CPU-bound process gets less than this share of a core


class LoadProbes(msgspec.Struct):
    """Functions that measure the host's present load. They may block briefly. The defaults report an idle host.

    Attributes:
        measure_required_scale: Returns the scale that this machine needs for timers to fire on time.
        measure_core_share: Returns the share of a core that a CPU-bound process gets.
    """

    measure_required_scale: Callable[[], float] = lambda: 1.0
    measure_core_share: Callable[[], float] = lambda: 1.0


class LoadSamples:
    """The load measurements of one batch."""

    def __init__(self) -> None:
        self._required_scales: list[float] = []
        self._core_shares: list[float] = []

    async def collect(self, probes: LoadProbes, *, with_core_share: bool) -> None:
        """Take a sample every `LOAD_SAMPLE_INTERVAL_S` until the task is cancelled."""
        while True:
            await asyncio.sleep(LOAD_SAMPLE_INTERVAL_S)
            self._required_scales.append(await asyncio.to_thread(probes.measure_required_scale))
            if with_core_share:
                self._core_shares.append(await asyncio.to_thread(probes.measure_core_share))

    def were_timers_delayed(self, scale: float) -> bool:
        """Return whether, in most samples, timers fired too late for a drill that runs at `scale`."""
        too_slow = sum(required > max(1.0, scale) for required in self._required_scales)
        return 2 * too_slow > len(self._required_scales)

    def was_cpu_busy(self) -> bool:
        """Return whether most samples of the core share were below `BUSY_CORE_SHARE`; False without such samples."""
        return 2 * sum(share < BUSY_CORE_SHARE for share in self._core_shares) > len(self._core_shares)

    def raise_scale(self, scale: float) -> float:
        """Return the scale for an overloaded host: at least twice `scale`, unless that exceeds `SCALE_MAX`."""
        shortfall = median_low(self._required_scales or [1.0]) / max(1.0, scale)
        return max(scale, min(SCALE_MAX, scale * max(2.0, shortfall)))

    def has_room_to_halve(self, scale: float) -> bool:
        """Return whether the host was fast enough for half of `scale` in every sample, and had CPU time to spare."""
        needed = max(self._required_scales, default=float("inf"))
        return needed <= max(1.0, scale / 2) and not self.was_cpu_busy()
