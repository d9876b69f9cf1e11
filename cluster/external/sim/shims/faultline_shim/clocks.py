"""Replaces the clocks of `time` and `datetime` with the scheduler's virtual clock."""

from __future__ import annotations

import datetime as dt
import queue
import threading
import time
from collections.abc import Callable
from time import strftime as real_strftime

from . import patch
from .scheduler import SCHEDULER

_FREE_YIELDS = 8


def _monotonic_ns() -> int:
    return SCHEDULER.read_clock_us() * 1_000 + SCHEDULER.skew_ns


def _monotonic() -> float:
    return _monotonic_ns() / 1e9


def _time_ns() -> int:
    return SCHEDULER.epoch_ns + SCHEDULER.read_clock_us() * 1_000


def _time() -> float:
    return _time_ns() / 1e9


def _sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    if seconds > 0:
        SCHEDULER.wait(seconds)
    else:
        SCHEDULER.yield_turn()
        SCHEDULER.count_empty_poll((), (), _FREE_YIELDS)


class _Builtin:
    """Wraps a function so that, like a built-in one, it is not bound as a method when a class stores it."""

    def __init__(self, function: Callable[..., object]) -> None:
        self._function = function

    def __call__(self, *args: object) -> object:
        return self._function(*args)


def _default_to_now(convert: Callable[[float], object]) -> _Builtin:
    return _Builtin(lambda seconds=None: convert(_time() if seconds is None else seconds))


class _DateTime(dt.datetime):
    @classmethod
    def now(cls, tz: dt.tzinfo | None = None) -> _DateTime:
        return cls.fromtimestamp(_time(), tz)

    @classmethod
    def utcnow(cls) -> _DateTime:
        return cls.now(dt.timezone.utc).replace(tzinfo=None)  # noqa: UP017 - `datetime.UTC` needs 3.11


def install() -> None:
    for name in ("monotonic", "perf_counter", "process_time", "thread_time"):
        patch(time, **{name: _Builtin(_monotonic), f"{name}_ns": _Builtin(_monotonic_ns)})
    patch(
        time,
        time=_Builtin(_time),
        time_ns=_Builtin(_time_ns),
        sleep=_Builtin(_sleep),
        clock_gettime=lambda clock: _time() if clock == time.CLOCK_REALTIME else _monotonic(),
        clock_gettime_ns=lambda clock: _time_ns() if clock == time.CLOCK_REALTIME else _monotonic_ns(),
        gmtime=_default_to_now(time.gmtime),
        localtime=_default_to_now(time.localtime),
        ctime=_default_to_now(time.ctime),
        strftime=lambda pattern, moment=None: real_strftime(pattern, moment or time.localtime()),
    )
    patch(threading, _time=_monotonic)
    patch(queue, time=_monotonic)
    patch(dt, datetime=_DateTime)
