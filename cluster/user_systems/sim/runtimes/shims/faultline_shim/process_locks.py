"""Makes file locks and the locks of `multiprocessing` block in virtual time. Threads and `ThreadPool` use them too."""

from __future__ import annotations

import fcntl
import importlib
import threading
from fcntl import flock as real_flock
from typing import Any

from . import patch
from .scheduler import SCHEDULER

_FLOCK_RETRY_S = 0.001
_RECURSIVE_MUTEX = 0


class _SemLock:
    """A `_multiprocessing.SemLock` for the threads of one process."""

    SEM_VALUE_MAX = 2**31 - 1
    handle = 0
    name = None  # for a named semaphore, `multiprocessing` starts a process that removes it

    def __init__(self, kind: int, value: int, maxvalue: int, _name: str, _unlink: bool) -> None:
        self.kind = kind
        self.maxvalue = maxvalue
        self._semaphore = threading.Semaphore(value)
        self._owner = 0
        self._depth = 0

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        is_reentry = self.kind == _RECURSIVE_MUTEX and self._is_mine()
        if not is_reentry and not self._semaphore.acquire(block, timeout if block else None):
            return False
        self._owner = threading.get_ident()
        self._depth += 1
        return True

    def release(self, *_exception: object) -> None:
        if self.kind == _RECURSIVE_MUTEX and not self._is_mine():
            raise AssertionError("attempt to release recursive lock not owned by thread")
        if self._get_value() >= self.maxvalue:
            raise ValueError("semaphore or lock released too many times")
        self._depth -= 1
        if self.kind != _RECURSIVE_MUTEX or self._depth == 0:
            self._semaphore.release()

    __enter__ = acquire
    __exit__ = release

    def _count(self) -> int:
        return self._depth

    def _is_mine(self) -> bool:
        return self._depth > 0 and self._owner == threading.get_ident()

    def _get_value(self) -> int:
        return self._semaphore._value

    def _is_zero(self) -> bool:
        return self._get_value() == 0


def _flock(file: Any, operation: int) -> None:
    while True:
        try:
            return real_flock(file, operation | fcntl.LOCK_NB)
        except BlockingIOError:
            if operation & fcntl.LOCK_NB:
                SCHEDULER.count_busy_call()
                raise
        SCHEDULER.wait(_FLOCK_RETRY_S)


def install() -> None:
    patch(importlib.import_module("_multiprocessing"), SemLock=_SemLock)
    patch(fcntl, flock=_flock)
