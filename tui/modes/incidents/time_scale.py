"""How fast this machine lets processes answer one another, and how far the times of an incident must be stretched for that.

An incident's timers, waits and limits are in proportion to one another; only the time that a process needs to get a turn is not, and
on a machine that is busy with something else it comes near the shortest of them.
"""

from __future__ import annotations

import time

SLEEP_SAMPLES = 50
_WORK_S = 0.03
# Who gets less than this part of a core is often late by more than a few sleepers show.
_SHARE_MIN = 1 / 6
_SCALE_WITHOUT_SHARE = 4
# Longer than this and nobody waits for the verdict.
_SCALE_MAX = 8


def late_ms() -> float:
    """How late a sleeper is woken, at the worst of some fifty times."""
    return 1_000 * max(_slept_s() - 0.001 for _ in range(SLEEP_SAMPLES))


def _slept_s() -> float:
    began = time.perf_counter()
    time.sleep(0.001)
    return time.perf_counter() - began


def core_share() -> float:
    """The part of a core that a process gets which wants a whole one."""
    began = time.perf_counter()
    worked = time.thread_time()
    while time.thread_time() - worked < _WORK_S:
        pass
    return _WORK_S / max(_WORK_S, time.perf_counter() - began)


def incident_scale(late_ms: float) -> int:
    """What `--scale` incidents want where sleepers wake so late: their shortest windows, of 100 ms, stay five times as long as that."""
    return next((scale for scale in (1, 2, 4, 8) if late_ms <= 20.0 * scale), 16)


def scale_here(share_needed: float = 0.0) -> int:
    """What `--scale` an incident wants on this machine now. `share_needed`: of a core, by each of its processes at scale 1."""
    return scale_for(late_ms(), core_share(), share_needed)


def scale_needed_here(share_needed: float = 0.0) -> int:
    """The same where it is more than anybody would wait for: whether the machine has time for times that are stretched already."""
    return scale_needed(late_ms(), core_share(), share_needed)


def slower(scale: float) -> float:
    """After a run of this scale whose time was over before its work was done."""
    return min(_SCALE_MAX, 2 * scale)


def stretched_times_notice(scale: float) -> str:
    """How that is told to whoever has asked for no scale."""
    return f"this machine is busy: running with --scale {scale:g} (longer timeouts)"


def busier_since(scale: float, share_needed: float = 0.0) -> str:
    """Why runs of this scale may have come out otherwise than on a calm machine; "" where it has time for them now, too."""
    wanted = scale_here(share_needed)
    return f"high CPU load may have affected this run: retry, or use --scale {wanted}" if wanted > scale else ""


def scale_for(late_ms: float, share: float, share_needed: float = 0.0) -> int:
    """1 on a machine with a core to spare."""
    return min(_SCALE_MAX, scale_needed(late_ms, share, share_needed))


def scale_needed(late_ms: float, share: float, share_needed: float = 0.0) -> int:
    """However long that is: up to 16."""
    least = 1 if share >= _SHARE_MIN else _SCALE_WITHOUT_SHARE
    to_work = next((scale for scale in (1, 2, 4, 8) if share * scale >= share_needed), 16)
    return max(least, to_work, incident_scale(late_ms))
