"""Puts locks and threads under the scheduler. Conditions, queues, timers and thread pools are built on them."""

from __future__ import annotations

import _thread
import contextvars
import functools
import importlib
import itertools
import os
import queue
import sys
import threading
from _thread import start_new_thread
from collections import deque
from collections.abc import Callable
from types import FrameType, SimpleNamespace
from typing import Any

from . import LIBRARY_PATHS, patch, wrap
from .breakpoints import set_trace
from .disk import ObservedFile, is_reporting
from .scheduler import SCHEDULER, Task

_threading: Any = threading  # for its private names
_importer = importlib.import_module("importlib._bootstrap")
_import_locks = _importer._module_locks
_SQLITE_SHIM_PATH = os.path.join(os.path.dirname(__file__), "sqlite.py")
_RAW_FILE_CODE = (ObservedFile.write.__code__, ObservedFile.truncate.__code__)
_idents = itertools.count(2)
_first_local = threading.local()
_last_local = threading.local()


class Lock:
    """A `threading.Lock` that blocks in virtual time, and passes to its waiters in order."""

    def __init__(self) -> None:
        self._is_held = False
        self._waiters: deque[tuple[Task, int]] = deque()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if timeout != -1:
            _check_timeout(blocking, timeout)
        SCHEDULER.count_busy_call()
        began_us = SCHEDULER.now_us
        while self._is_held:
            if not blocking or timeout == 0:
                return False
            task = SCHEDULER.current
            interruptions = task.interruptions
            self._waiters.append((task, task.wakeups))
            is_acquired = SCHEDULER.wait(None if timeout < 0 else timeout - (SCHEDULER.now_us - began_us) / 1e6)
            if task.interruptions == interruptions:
                return is_acquired
        self._is_held = True
        return True

    def release(self, *_exception: object) -> None:
        if not self._is_held:
            raise RuntimeError("release unlocked lock")
        while self._waiters:
            task, wakeups = self._waiters.popleft()
            if task.wakeups == wakeups:
                SCHEDULER.wake(task)
                return
        self._is_held = False

    def locked(self) -> bool:
        SCHEDULER.count_busy_call()
        return self._is_held

    __enter__ = acquire
    __exit__ = release
    _at_fork_reinit = __init__


def _check_timeout(blocking: bool, timeout: float) -> None:
    if not blocking:
        raise ValueError("can't specify a timeout for a non-blocking call")
    if timeout < 0:
        raise ValueError("timeout value must be a non-negative number")
    if timeout > threading.TIMEOUT_MAX:
        raise OverflowError("timeout value is too large")


def _return_bool(acquire: Callable[..., int]) -> Callable[..., bool]:
    return lambda lock, blocking=True, timeout=-1: bool(acquire(lock, blocking, timeout))


def _derive_native_id(task: Task) -> int:
    return os.getpid() + task.ident - 1  # as on Linux, where it differs between processes


def _start(thread: Any) -> None:
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    task = Task(next(_idents))
    thread._ident = task.ident
    thread._native_id = _derive_native_id(task)
    thread._faultline_running = Lock()
    thread._faultline_running.acquire()
    thread._started.set()
    _threading._active[task.ident] = thread
    start_new_thread(_run, (task, _choose_context(thread)))
    _enable_stalls()
    SCHEDULER.wake(task)
    SCHEDULER.yield_turn()


def _choose_context(thread: Any) -> contextvars.Context:
    context: contextvars.Context | None = thread._context if sys.version_info >= (3, 14) else None
    if context is not None:
        return context
    return contextvars.copy_context() if getattr(sys.flags, "thread_inherit_context", 0) else contextvars.Context()


class _ThreadExit:
    """Ends the current thread when it is finalized. The thread's other finalizers must run before the next thread."""

    def __del__(self) -> None:
        _threading._active[SCHEDULER.current.ident]._faultline_running.release()
        del _threading._active[SCHEDULER.current.ident]
        SCHEDULER.exit_thread()


def _run(task: Task, context: contextvars.Context) -> None:
    SCHEDULER.park(task)
    _first_local.exit = []
    thread = _threading._active[task.ident]
    _enable_stalls()
    if _threading._trace_hook:
        sys.settrace(_threading._trace_hook)
    if _threading._profile_hook:
        sys.setprofile(_threading._profile_hook)
    try:
        context.run(thread.run)
    except BaseException:  # noqa: BLE001 - reported as `threading` reports it
        thread._invoke_excepthook(thread)
    sys.setprofile(None)
    # Depending on its version, CPython frees thread-local values in the order of their first use, or in reverse.
    _last_local.exit = _first_local.exit
    _last_local.exit.append(_ThreadExit())


def _join(thread: Any, timeout: float | None = None) -> None:
    if not thread._started.is_set():
        raise RuntimeError("cannot join thread before it is started")
    if thread is threading.current_thread():
        raise RuntimeError("cannot join current thread")
    if thread._faultline_running.acquire(timeout=-1 if timeout is None else max(timeout, 0)):
        thread._faultline_running.release()


def _is_alive(thread: Any) -> bool:
    return bool(thread._started.is_set() and thread._faultline_running.locked())


def _is_set(event: Any) -> bool:
    SCHEDULER.count_busy_call()
    return bool(event._flag)


def _start_bare_thread(function: Callable[..., object], args: tuple[Any, ...], kwargs: Any = None) -> int | None:
    thread = threading.Thread(target=function, args=args, kwargs=kwargs, daemon=True)
    thread.start()
    return thread.ident


def _shut_down() -> None:
    """Wait for the other threads after the main thread has finished. The interpreter calls this."""
    _threading._SHUTTING_DOWN = True
    for callback in reversed(_threading._threading_atexits):
        callback()
    main = _threading.main_thread()
    main._faultline_running.release()
    while others := [thread for thread in _threading._active.values() if thread is not main and not thread.daemon]:
        others[0].join()


def _enable_stalls() -> None:
    if SCHEDULER.stalls_threads:
        sys.setprofile(_stall_at_call)


def _stall_at_call(frame: FrameType, event: str, argument: object) -> None:
    """Offer a stall at calls into or out of the user's code.

    CPython can switch threads when a Python function begins, and when a C function, such as `print`, has returned.
    """
    if event != "call" and event != "c_return":
        return
    if argument is breakpoint or frame.f_code is set_trace.__code__:  # adding one must not shift the run
        return
    if frame.f_code.co_filename.startswith(LIBRARY_PATHS):
        caller = frame.f_back if event == "call" else None  # the frame of a C function's event is its caller's
        if caller is None or caller.f_code.co_filename.startswith(LIBRARY_PATHS):
            return
    # Buffered files, imports and SQLite hold real locks, on which a second thread would block the whole process.
    if frame.f_code in _RAW_FILE_CODE or is_reporting():
        return
    if len(_threading._active) > 1 and not _import_locks and frame.f_code.co_filename != _SQLITE_SHIM_PATH:
        SCHEDULER.maybe_stall()


def install() -> None:
    patch(threading, Lock=Lock, _allocate_lock=Lock, RLock=_threading._PyRLock, _shutdown=_shut_down)
    patch(threading, get_ident=lambda: SCHEDULER.current.ident)
    patch(threading, get_native_id=lambda: _derive_native_id(SCHEDULER.current))
    patch(threading.Thread, start=_start, join=_join, is_alive=_is_alive)
    wrap(_threading._PyRLock, ("acquire",), _return_bool)
    patch(threading.Event, is_set=_is_set)
    patch(functools, RLock=_threading._PyRLock)  # before 3.12, `cached_property` calls the user's code under a lock
    patch(_importer, _thread=SimpleNamespace(**vars(_thread)))  # a long import must not count as a busy loop
    patch(_thread, start_new_thread=_start_bare_thread, allocate_lock=Lock, LockType=Lock)
    patch(_thread, get_ident=threading.get_ident, get_native_id=threading.get_native_id)
    patch(queue, SimpleQueue=vars(queue)["_PySimpleQueue"])


def adopt_main_thread() -> None:
    """Give the main thread a repeatable identifier. Call this after a fork, which resets it."""
    main = _threading.main_thread()
    main._ident = SCHEDULER.current.ident
    main._native_id = _derive_native_id(SCHEDULER.current)
    main._faultline_running = Lock()
    main._faultline_running.acquire()
    _threading._active.clear()
    _threading._active[main._ident] = main
