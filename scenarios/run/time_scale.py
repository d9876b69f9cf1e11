"""Measures how busy the machine is, and picks the time scale at which an incident runs reliably.

The time scale (`--scale`) multiplies all of an incident's durations: at scale 4, a 100 ms timeout lasts 400 ms. A busy
machine needs a larger scale, because its scheduling delays could otherwise trigger such a timeout and change the
verdict.

The scale is computed from three numbers:
- `wakeup_latency_ms`: how late a process on this machine wakes up from a short sleep.
- `core_share`: the fraction of one CPU core that a CPU-bound process gets on this machine.
- `core_demand`: the fraction of a core that a process of the incident needs at scale 1. Scale 2 halves that need.

Scales are powers of two. A run uses at most 8; a result of 16 means that the machine is too busy even for that.
Most callers need only `measure_scale`.
"""

import time

SLEEP_SAMPLES = 50
_CPU_PROBE_S = 0.03  # CPU time that is spent on measuring the core share
_LOW_CORE_SHARE = 1 / 6  # below this core share, the real delays are longer than the measured wake-up latency
_SCALE_FOR_LOW_SHARE = 4  # the minimum scale when the core share is below `_LOW_CORE_SHARE`
# The largest scale that is chosen for a run. Larger scales make runs too long to wait for.
SCALE_MAX = 8


def measure_wakeup_latency_ms() -> float:
    """Measure the worst wake-up latency of `SLEEP_SAMPLES` short sleeps."""
    return 1_000 * max(_measure_short_sleep_s() - 0.001 for _ in range(SLEEP_SAMPLES))


def _measure_short_sleep_s() -> float:
    started_s = time.perf_counter()
    time.sleep(0.001)
    return time.perf_counter() - started_s


def measure_core_share() -> float:
    """Measure the fraction of a core that a CPU-bound process gets."""
    started_s = time.perf_counter()
    started_cpu_s = time.thread_time()
    while time.thread_time() - started_cpu_s < _CPU_PROBE_S:
        pass
    return _CPU_PROBE_S / max(_CPU_PROBE_S, time.perf_counter() - started_s)


def scale_for_latency(wakeup_latency_ms: float) -> int:
    """Return the scale that the wake-up latency alone requires, from 1 to 16."""
    # Choose the smallest scale that makes a 100 ms timer at least five times as long as the wake-up latency.
    return next((scale for scale in (1, 2, 4, 8) if wakeup_latency_ms <= 20.0 * scale), 16)


def _required_scale(wakeup_latency_ms: float, core_share: float, core_demand: float = 0.0) -> int:
    """Return the scale that both the wake-up latency and the core share require, from 1 to 16."""
    minimum = 1 if core_share >= _LOW_CORE_SHARE else _SCALE_FOR_LOW_SHARE
    scale_for_share = next((scale for scale in (1, 2, 4, 8) if core_share * scale >= core_demand), 16)
    return max(minimum, scale_for_share, scale_for_latency(wakeup_latency_ms))


def capped_scale(wakeup_latency_ms: float, core_share: float, core_demand: float = 0.0) -> int:
    """Return the scale to use for the given measurements, from 1 to 8."""
    return min(SCALE_MAX, _required_scale(wakeup_latency_ms, core_share, core_demand))


def measure_scale(core_demand: float = 0.0) -> int:
    """Measure the machine's load and return the scale to use, from 1 to 8."""
    return capped_scale(measure_wakeup_latency_ms(), measure_core_share(), core_demand)


def measure_uncapped_scale(core_demand: float = 0.0) -> int:
    """Measure the machine's load and return the scale that it requires, which may be 16."""
    return _required_scale(measure_wakeup_latency_ms(), measure_core_share(), core_demand)


def retry_scale(scale: float) -> float:
    """Return the scale for retrying a run that timed out at `scale`."""
    return min(SCALE_MAX, 2 * scale)


def scale_notice(scale: float) -> str:
    """Return the message that informs the user that the scale was increased automatically."""
    return f"this machine is busy: running with --scale {scale:g} (longer timeouts)"


def overload_warning(scale: float, core_demand: float = 0.0) -> str:
    """Measure the machine's load, and return a warning if `scale` is too small for it, else ""."""
    needed = measure_scale(core_demand)
    return f"high CPU load may have affected this run: retry, or use --scale {needed}" if needed > scale else ""
