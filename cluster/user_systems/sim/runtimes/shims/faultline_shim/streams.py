"""Makes reads from stdin and other pipes, `select`, `poll` and selectors (and so asyncio) block in virtual time."""

from __future__ import annotations

import abc
import builtins
import io
import os
import select
import selectors
import stat
import sys
from builtins import open as real_open
from collections.abc import Callable
from io import FileIO
from os import set_blocking as real_set_blocking
from select import select as real_select
from typing import Any

from . import patch, wrap
from .disk import ObservedFile, add_buffer, may_change_data
from .scheduler import SCHEDULER
from .threads import Lock

_FREE_POLLS = 8
_FREE_SELECTOR_POLLS = 100  # an event loop polls once for each step of a chain of callbacks


def _select(
    readers: Any, writers: Any, errors: Any, timeout: float | None = None, free_polls: int = _FREE_POLLS
) -> Any:
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    ready = real_select(readers, writers, errors, 0)
    if ready[0]:
        SCHEDULER.current.reset_activity()
    elif ready[1]:
        SCHEDULER.count_busy_call()  # stdout is always writable
    elif timeout == 0:
        SCHEDULER.count_empty_poll(readers, writers, free_polls)
    else:
        began_us = SCHEDULER.now_us
        is_woken = True
        while is_woken and not any(ready):  # another thread may have read the input first
            remaining_s = None if timeout is None else timeout - (SCHEDULER.now_us - began_us) / 1e6
            is_woken = SCHEDULER.wait_for_io(readers, writers, remaining_s)
            ready = real_select(readers, writers, errors, 0)
    return ready


class _Selector(selectors.SelectSelector):
    def _select(self, readers: Any, writers: Any, _errors: Any, timeout: float | None = None) -> Any:
        return _select(sorted(readers), sorted(writers), (), timeout, _FREE_SELECTOR_POLLS)


class _Poll:
    def __init__(self, real_poll: Callable[[], select.poll]) -> None:
        self._real_poll = real_poll
        self._masks: dict[int, int] = {}

    def register(self, file: Any, mask: int = select.POLLIN | select.POLLOUT) -> None:
        self._masks[file if isinstance(file, int) else file.fileno()] = mask

    modify = register

    def unregister(self, file: Any) -> None:
        del self._masks[file if isinstance(file, int) else file.fileno()]

    def poll(self, timeout_ms: float | None = None) -> list[tuple[int, int]]:
        _select(
            [fd for fd, mask in self._masks.items() if mask & select.POLLIN],
            [fd for fd, mask in self._masks.items() if mask & select.POLLOUT],
            (),
            None if timeout_ms is None or timeout_ms < 0 else timeout_ms / 1e3,
        )
        poll = self._real_poll()  # unlike `select`, it reports POLLHUP
        for fd, mask in self._masks.items():
            poll.register(fd, mask)
        return poll.poll(0)


def _wait_before(read: Callable[..., Any]) -> Callable[..., Any]:
    """Decorate a function whose first argument is the file or descriptor that it reads."""

    def wait_and_read(file: Any, *args: Any) -> Any:
        fd = file if isinstance(file, int) else file.fileno()
        while not real_select((fd,), (), (), 0)[0]:
            if not os.get_blocking(fd):
                SCHEDULER.count_empty_poll((fd,), (), _FREE_POLLS)
                if not real_select((fd,), (), (), 0)[0]:
                    return read(file, *args)
            else:
                SCHEDULER.wait_for_io((fd,), (), None)
        SCHEDULER.current.reset_activity()
        return read(file, *args)

    return wait_and_read


def _set_blocking(fd: int, blocking: bool) -> None:
    # Output always blocks. Otherwise the size of a partial write would depend on how fast the simulator reads.
    if not any(os.path.samestat(os.fstat(fd), output) for output in SCHEDULER.outputs):
        real_set_blocking(fd, blocking)


class _RawFileType(abc.ABCMeta):
    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, FileIO) if cls is _RawFile else super().__instancecheck__(instance)


class _RawFile(ObservedFile, metaclass=_RawFileType):
    """Replaces `io.FileIO`. The files that the real `open` creates still count as its instances."""

    readinto = _wait_before(FileIO.readinto)

    def read(self, size: int | None = -1) -> Any:
        return io.RawIOBase.read(self, -1 if size is None else size)

    def readall(self) -> bytes:
        return io.RawIOBase.readall(self)


def _with_lock(read: Callable[..., Any]) -> Callable[..., Any]:
    def lock_and_read(pipe: _BufferedPipe, *args: Any) -> Any:
        with pipe.lock:
            return read(pipe, *args)

    return lock_and_read


class _BufferedPipe(io.BufferedReader):
    """Admits one reader at a time. A second one would block the whole process on the buffer's real lock."""

    def __init__(self, raw: _RawFile) -> None:
        super().__init__(raw)
        self.lock = Lock()


def _is_pipe(file: Any) -> bool:
    try:
        return stat.S_ISFIFO(os.stat(file).st_mode)
    except (OSError, TypeError, ValueError):  # `open` reports it
        return False


def _open(
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Any = None,
) -> Any:
    raw: FileIO
    is_valid = "t" not in mode and (encoding, errors, newline) == (None,) * 3 if "b" in mode else buffering != 0
    if is_valid and "r" in mode and _is_pipe(file):
        raw = _RawFile(file, mode.replace("t", ""), closefd, opener)
        binary: Any = _BufferedPipe(raw) if buffering else raw
    elif is_valid and may_change_data(file, mode, opener):
        raw = ObservedFile(file if isinstance(file, int) else os.fspath(file), mode.replace("t", ""), closefd, opener)
        binary = add_buffer(raw, buffering) if buffering else raw
    else:
        return real_open(file, mode, buffering, encoding, errors, newline, closefd, opener)
    if "b" in mode:
        return binary
    text = io.TextIOWrapper(binary, encoding, errors, newline, line_buffering=buffering == 1)
    patch(text, mode=mode)
    return text


def install() -> None:
    patch(select, select=_select)
    wrap(select, ("poll",), lambda real_poll: lambda: _Poll(real_poll))
    for name in vars(selectors).keys() & {"DefaultSelector", "EpollSelector", "KqueueSelector", "PollSelector"}:
        setattr(selectors, name, _Selector)
    patch(selectors, SelectSelector=_Selector)
    wrap(os, ("read", "readv", "readinto", "eventfd_read"), _wait_before)
    wrap(_BufferedPipe, ("peek", "read", "read1", "readinto", "readinto1", "readline"), _with_lock)
    patch(os, set_blocking=_set_blocking)
    patch(builtins, open=_open)
    patch(io, open=builtins.open, FileIO=_RawFile)
    stdin = _open(0, encoding=sys.stdin.encoding, errors=sys.stdin.errors, newline="\n", closefd=False)
    stdin.buffer.raw.name = "<stdin>"
    patch(sys, stdin=stdin, __stdin__=stdin)
