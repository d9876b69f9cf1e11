"""Makes reads from stdin, `select`, `poll` and selectors (and so asyncio) block in virtual time."""

from __future__ import annotations

import builtins
import io
import os
import select
import selectors
import sys
from builtins import open as real_open
from os import read as real_read
from os import set_blocking as real_set_blocking
from select import select as real_select
from typing import Any

from . import patch
from .scheduler import SCHEDULER

_FREE_POLLS = 8
_FREE_SELECTOR_POLLS = 100  # an event loop polls once for each step of a chain of callbacks


def _select(
    readers: Any, writers: Any, errors: Any, timeout: float | None = None, free_polls: int = _FREE_POLLS
) -> Any:
    ready = real_select(readers, writers, errors, 0)
    if ready[0]:
        SCHEDULER.current.reset_activity()
    elif ready[1]:
        SCHEDULER.count_busy_call()  # stdout is always writable
    elif timeout is not None and timeout <= 0:
        SCHEDULER.count_empty_poll(readers, writers, free_polls)
    else:
        SCHEDULER.wait_for_io(readers, writers, timeout)
        return real_select(readers, writers, errors, 0)
    return ready


class _Selector(selectors.SelectSelector):
    def _select(self, readers: Any, writers: Any, _errors: Any, timeout: float | None = None) -> Any:
        return _select(sorted(readers), sorted(writers), (), timeout, _FREE_SELECTOR_POLLS)


class _Poll:
    def __init__(self) -> None:
        self._masks: dict[int, int] = {}

    def register(self, file: Any, mask: int = select.POLLIN | select.POLLOUT) -> None:
        self._masks[file if isinstance(file, int) else file.fileno()] = mask

    modify = register

    def unregister(self, file: Any) -> None:
        del self._masks[file if isinstance(file, int) else file.fileno()]

    def poll(self, timeout_ms: float | None = None) -> list[tuple[int, int]]:
        readable, writable, _ = _select(
            [fd for fd, mask in self._masks.items() if mask & select.POLLIN],
            [fd for fd, mask in self._masks.items() if mask & select.POLLOUT],
            (),
            None if timeout_ms is None or timeout_ms < 0 else timeout_ms / 1e3,
        )
        events = {fd: select.POLLIN * (fd in readable) | select.POLLOUT * (fd in writable) for fd in self._masks}
        return [(fd, mask) for fd, mask in events.items() if mask]


def _read(fd: int, size: int) -> bytes:
    while not real_select((fd,), (), (), 0)[0]:
        if not os.get_blocking(fd):
            SCHEDULER.count_empty_poll((fd,), (), _FREE_POLLS)
            break
        SCHEDULER.wait_for_io((fd,), (), None)
    data = real_read(fd, size)
    SCHEDULER.current.reset_activity()
    return data


def _set_blocking(fd: int, blocking: bool) -> None:
    # Output always blocks. Otherwise the size of a partial write would depend on how fast the simulator reads.
    if fd not in (1, 2):
        real_set_blocking(fd, blocking)


class _RawStdin(io.RawIOBase):
    name = "<stdin>"
    mode = "rb"

    def readable(self) -> bool:
        return True

    def fileno(self) -> int:
        return 0

    def readinto(self, buffer: Any) -> int | None:
        try:
            data = _read(0, len(buffer))
        except BlockingIOError:
            return None
        buffer[: len(data)] = data
        return len(data)


def _open(file: Any, mode: str = "r", buffering: int = -1, *args: Any, **kwargs: Any) -> Any:
    if file not in (0, "/dev/stdin"):
        return real_open(file, mode, buffering, *args, **kwargs)
    if buffering == 0:
        return _RawStdin()
    buffered = io.BufferedReader(_RawStdin())
    return buffered if "b" in mode else io.TextIOWrapper(buffered, encoding="utf-8")


def install() -> None:
    patch(select, select=_select, poll=_Poll)
    for name in vars(selectors).keys() & {"DefaultSelector", "EpollSelector", "KqueueSelector", "PollSelector"}:
        setattr(selectors, name, _Selector)
    patch(selectors, SelectSelector=_Selector)
    patch(os, read=_read, set_blocking=_set_blocking)
    patch(builtins, open=_open)
    patch(io, open=_open)
    stdin = _open(0)
    patch(sys, stdin=stdin, __stdin__=stdin)
