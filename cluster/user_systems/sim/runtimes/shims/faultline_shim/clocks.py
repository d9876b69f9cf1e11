"""Replaces the clocks of `time`, `datetime`, `os` and `resource` with the scheduler's virtual clock."""

from __future__ import annotations

import datetime as dt
import os
import queue
import resource
import threading
import time
from collections.abc import Callable
from time import asctime as real_asctime
from time import strftime as real_strftime
from typing import Any

from . import patch, wrap
from .scheduler import SCHEDULER

_FREE_YIELDS = 8
_CLOCK_READ_CPU_NS = 1_000
_WALL_CLOCKS = [getattr(time, name, None) for name in ("CLOCK_REALTIME", "CLOCK_TAI")]


def _monotonic_ns() -> int:
    return SCHEDULER.read_clock_us() * 1_000 + SCHEDULER.skew_ns


def _monotonic() -> float:
    return _monotonic_ns() / 1e9


def _time_ns() -> int:
    return SCHEDULER.epoch_ns + SCHEDULER.read_clock_us() * 1_000


def _time() -> float:
    return _time_ns() / 1e9


def _process_time_ns() -> int:
    SCHEDULER.count_busy_call()
    SCHEDULER.charge_cpu(_CLOCK_READ_CPU_NS)
    return SCHEDULER.cpu_ns


def _thread_time_ns() -> int:
    _process_time_ns()
    return SCHEDULER.current.cpu_ns


def _clock_gettime_ns(clock: int) -> int:
    if clock == time.CLOCK_PROCESS_CPUTIME_ID:
        return _process_time_ns()
    if clock == time.CLOCK_THREAD_CPUTIME_ID:
        return _thread_time_ns()
    return _time_ns() if clock in _WALL_CLOCKS else _monotonic_ns()


def _getrusage(who: int) -> resource.struct_rusage:
    """Report the CPU time. The other fields are 0, because their real values differ between runs."""
    usage: Any = [0.0, 0.0] + [0] * 14
    if who != resource.RUSAGE_CHILDREN:
        usage[0] = time.process_time() if who == resource.RUSAGE_SELF else time.thread_time()
    return resource.struct_rusage(usage)


def _sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    if seconds > 0:
        began_us = SCHEDULER.now_us
        while SCHEDULER.wait(seconds - (SCHEDULER.now_us - began_us) / 1e6):
            pass  # an alarm's handler has returned
    else:
        SCHEDULER.yield_turn()
        SCHEDULER.count_empty_poll((), (), _FREE_YIELDS)


def _default_to_now(convert: Callable[[float], object]) -> Callable[..., object]:
    return lambda seconds=None: convert(_time() if seconds is None else seconds)


def _now(cls: type[dt.datetime], tz: dt.tzinfo | None = None) -> dt.datetime:
    return cls.fromtimestamp(_time(), tz)


def _utcnow(cls: type[dt.datetime]) -> dt.datetime:
    return _now(cls, dt.timezone.utc).replace(tzinfo=None)


def install() -> None:
    patch(
        time,
        time=_time,
        time_ns=_time_ns,
        monotonic=_monotonic,
        monotonic_ns=_monotonic_ns,
        perf_counter=_monotonic,
        perf_counter_ns=_monotonic_ns,
        process_time=lambda: _process_time_ns() / 1e9,
        process_time_ns=_process_time_ns,
        thread_time=lambda: _thread_time_ns() / 1e9,
        thread_time_ns=_thread_time_ns,
        clock_gettime=lambda clock: _clock_gettime_ns(clock) / 1e9,
        clock_gettime_ns=_clock_gettime_ns,
        sleep=_sleep,
        asctime=lambda moment=None: real_asctime(moment or time.localtime()),
        strftime=lambda pattern, moment=None: real_strftime(pattern, moment or time.localtime()),
    )
    wrap(time, ("gmtime", "localtime", "ctime"), _default_to_now)
    patch(os, times=lambda: os.times_result((time.process_time(), 0.0, 0.0, 0.0, _monotonic())))
    patch(os, sched_yield=lambda: _sleep(0))
    patch(resource, getrusage=_getrusage)
    patch(threading, _time=_monotonic)
    patch(queue, time=_monotonic)
    patch(dt.datetime, now=classmethod(_now), utcnow=classmethod(_utcnow))
    patch(dt.date, today=classmethod(lambda cls: cls.fromtimestamp(_time())))
