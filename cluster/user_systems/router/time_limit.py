"""`call_with_limit`: stops a function of the user that does not return, in any thread, on Linux and macOS.

The limit is CPU time, so that a busy machine does not fail a correct function. A function that waits uses none, so
there is also a longer limit on real time. That time is counted in ticks, and a suspended process misses its ticks.
"""

import gc
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from types import FrameType
from typing import Final
lazy import ctypes

_TICK_S: Final = 0.1
_REAL_TIME_FACTOR: Final = 5


class TimeLimitExceeded(BaseException):
    """The message is the limit, and `stack` is where the function was. The user's `except Exception` lets it pass."""

    def __init__(self, limit: str, frame: FrameType | None) -> None:
        super().__init__(limit)
        self.stack = traceback.extract_stack(frame)


def call_with_limit[Result](function: Callable[[], Result], cpu_limit_s: float) -> Result:
    """Return the result of `function`, or raise its exception or `TimeLimitExceeded`."""
    if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGALRM) is not None:
        return _call_with_alarm(function, cpu_limit_s)
    return _call_in_thread(function, cpu_limit_s * _REAL_TIME_FACTOR)


def _call_with_alarm[Result](function: Callable[[], Result], cpu_limit_s: float) -> Result:
    """Use a signal, which also interrupts a system call or a regular expression."""
    began_s = time.monotonic()
    began_cpu_s = time.thread_time()
    ticks = 0

    def tick(_signal: int, frame: FrameType | None) -> None:
        nonlocal ticks
        if any(each.f_globals.get("__name__") == "bdb" for each, _ in traceback.walk_stack(frame)):
            return  # the user is at the prompt of a `breakpoint()`
        ticks += 1
        if time.thread_time() - began_cpu_s > cpu_limit_s:
            raise TimeLimitExceeded(f"{cpu_limit_s:g} s of CPU time", frame)
        if ticks * _TICK_S > cpu_limit_s * _REAL_TIME_FACTOR:
            raise TimeLimitExceeded(f"{cpu_limit_s * _REAL_TIME_FACTOR:g} s", frame)

    outer_delay_s, outer_interval_s = signal.setitimer(signal.ITIMER_REAL, 0)
    outer_handler = signal.signal(signal.SIGALRM, tick)
    # A collection scans the whole heap, which is not the function's work, and its callbacks swallow exceptions.
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        signal.setitimer(signal.ITIMER_REAL, _TICK_S, _TICK_S)
        return function()
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        if was_collecting:
            gc.enable()
        signal.signal(signal.SIGALRM, outer_handler)
        if outer_delay_s:  # a caller of the Python API has its own alarm, such as that of pytest-timeout
            delay_s = max(outer_delay_s - (time.monotonic() - began_s), 1e-6)
            signal.setitimer(signal.ITIMER_REAL, delay_s, outer_interval_s)


def _call_in_thread[Result](function: Callable[[], Result], limit_s: float) -> Result:
    """Use a thread that can be abandoned. Only real time counts, because macOS has no CPU clock of another thread."""
    result: Future[Result] = Future()

    def run() -> None:
        try:
            result.set_result(function())
        except BaseException as error:  # noqa: BLE001 - the caller receives it
            result.set_exception(error)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    for _ in range(round(limit_s / _TICK_S)):
        thread.join(_TICK_S)
        if result.done():
            return result.result()
    assert thread.ident is not None, "it has started"
    exceeded = TimeLimitExceeded(f"{limit_s:g} s", sys._current_frames().get(thread.ident))
    # Otherwise a loop would keep a core busy for as long as a Dask worker runs.
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(SystemExit))
    raise exceeded
