"""Gives the node a simulated PID, and delivers its alarms and the signals that it sends to itself.

Invariant: no signal leaves the process. A simulated PID is never a real one, so this holds even if native code uses it.
"""

from __future__ import annotations

import _thread
import errno
import faulthandler
import math
import os
import signal
import threading
from collections.abc import Callable
from signal import raise_signal

from . import patch, wrap
from .refusals import refuse
from .scheduler import SCHEDULER

_PARENT_PID = 1 << 22  # real PIDs are lower, on both Linux and macOS
_STACK_SIGNAL = signal.SIGUSR1  # the simulator sends it to a hung node
_STOP_SIGNALS = (signal.SIGSTOP, signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU)


def _raise_signal(number: int) -> None:
    if number == 0:
        return
    handler = signal.getsignal(number)
    if callable(handler):
        # The handler would run in the main thread, out of turn.
        if threading.current_thread() is not threading.main_thread():
            SCHEDULER.pending_signals.append(number)
            return
    elif handler != signal.SIG_IGN:
        if number in _STOP_SIGNALS:
            refuse(signal.Signals(number).name)
        if number == _STACK_SIGNAL:
            faulthandler.unregister(_STACK_SIGNAL)
    raise_signal(number)


def _kill(pid: int, number: int) -> None:
    if pid == os.getpid():
        _raise_signal(number)
    elif number != 0:
        refuse("a signal to another process")
    elif pid > 0 and pid != _PARENT_PID:  # such as the PID in a lock file from before a crash
        raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH))


def _kill_thread(ident: int, number: int) -> None:
    if ident != threading.get_ident():
        refuse("a signal to another thread")
    _raise_signal(number)


def _interrupt_main(number: int = signal.SIGINT) -> None:
    if callable(signal.getsignal(number)):
        _raise_signal(number)


def _get_timer(which: int) -> tuple[float, float]:
    if which != signal.ITIMER_REAL or SCHEDULER.alarm_us is None:
        return 0.0, 0.0
    return max(1, SCHEDULER.alarm_us - SCHEDULER.now_us) / 1e6, SCHEDULER.alarm_interval_us / 1e6


def _set_timer(which: int, seconds: float, interval: float = 0.0) -> tuple[float, float]:
    if which != signal.ITIMER_REAL:
        refuse("a timer of CPU time")
    previous = _get_timer(which)
    if seconds < 0 or interval < 0:
        raise signal.ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))
    SCHEDULER.alarm_us = SCHEDULER.now_us + math.ceil(seconds * 1e6) if seconds else None
    SCHEDULER.alarm_interval_us = math.ceil(interval * 1e6)
    return previous


def _alarm(seconds: int) -> int:
    return math.ceil(_set_timer(signal.ITIMER_REAL, seconds)[0])


def _pause() -> None:
    SCHEDULER.wait()


def _accept_own_pid(function: Callable[..., object], real_pid: int = 0) -> Callable[..., object]:
    return lambda pid, *args: function(real_pid if pid == os.getpid() else pid, *args)


def install(process_number: int) -> None:
    real_pid = os.getpid()
    wrap(os, ("pidfd_open",), lambda open_pid: _accept_own_pid(open_pid, real_pid))  # asyncio probes for it
    patch(os, getpid=lambda: _PARENT_PID + process_number, getppid=lambda: _PARENT_PID, kill=_kill)
    wrap(os, ("getpgid", "getsid", "sched_getaffinity", "sched_setaffinity"), _accept_own_pid)
    patch(signal, raise_signal=_raise_signal, pthread_kill=_kill_thread)
    patch(signal, getitimer=_get_timer, setitimer=_set_timer, alarm=_alarm, pause=_pause)
    patch(_thread, interrupt_main=_interrupt_main)
    faulthandler.register(_STACK_SIGNAL, all_threads=True, chain=False)
