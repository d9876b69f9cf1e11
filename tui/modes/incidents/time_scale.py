"""Measures the machine's scheduling latency and picks the time scale that an incident needs.

An incident's timers, waits and limits all scale together, but scheduling latency does not. On a busy machine it
approaches the shortest timer, so the scale must increase.
"""

from __future__ import annotations

import time

SLEEP_SAMPLES = 50
_WORK_S = 0.03
# With less than this share of a core, a process is delayed more than a few sleep samples reveal.
_SHARE_MIN = 1 / 6
_SCALE_WITHOUT_SHARE = 4
# Larger scales make runs too long to wait for.
_SCALE_MAX = 8


def measure_wakeup_latency_ms() -> float:
    """Measure the worst wake-up latency of `SLEEP_SAMPLES` short sleeps."""
    return 1_000 * max(_slept_s() - 0.001 for _ in range(SLEEP_SAMPLES))


def _slept_s() -> float:
    began = time.perf_counter()
    time.sleep(0.001)
    return time.perf_counter() - began


def core_share() -> float:
    """Measure the fraction of a core that a CPU-bound process gets."""
    began = time.perf_counter()
    worked = time.thread_time()
    while time.thread_time() - worked < _WORK_S:
        pass
    return _WORK_S / max(_WORK_S, time.perf_counter() - began)


def incident_scale(late_ms: float) -> int:
    """Return the scale at which the shortest incident window (100 ms) is five times the wake-up latency."""
    return next((scale for scale in (1, 2, 4, 8) if late_ms <= 20.0 * scale), 16)


def measure_scale(share_needed: float = 0.0) -> int:
    """Measure the load and return the scale to use. `share_needed` is each process's core share at scale 1."""
    return scale_for(measure_wakeup_latency_ms(), core_share(), share_needed)


def measure_uncapped_scale(share_needed: float = 0.0) -> int:
    """Like `measure_scale`, but not capped at 8, for checking whether an already large scale is enough."""
    return scale_needed(measure_wakeup_latency_ms(), core_share(), share_needed)


def retry_scale(scale: float) -> float:
    """Return the scale for retrying a run that timed out at `scale`."""
    return min(_SCALE_MAX, 2 * scale)


def scale_notice(scale: float) -> str:
    """Return the notice for an automatically increased scale."""
    return f"this machine is busy: running with --scale {scale:g} (longer timeouts)"


def overload_warning(scale: float, share_needed: float = 0.0) -> str:
    """Return a warning if the current load needs more than `scale`, else ""."""
    wanted = measure_scale(share_needed)
    return f"high CPU load may have affected this run: retry, or use --scale {wanted}" if wanted > scale else ""


def scale_for(late_ms: float, share: float, share_needed: float = 0.0) -> int:
    """Return the needed scale, capped at 8. It is 1 on a machine with an idle core."""
    return min(_SCALE_MAX, scale_needed(late_ms, share, share_needed))


def scale_needed(late_ms: float, share: float, share_needed: float = 0.0) -> int:
    """Return the scale, up to 16, that this wake-up latency and core share require."""
    least = 1 if share >= _SHARE_MIN else _SCALE_WITHOUT_SHARE
    to_work = next((scale for scale in (1, 2, 4, 8) if share * scale >= share_needed), 16)
    return max(least, to_work, incident_scale(late_ms))
