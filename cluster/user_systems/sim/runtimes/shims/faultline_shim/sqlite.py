"""Gives SQLite virtual time and seeded randomness, through its interface to the operating system (`sqlite3_vfs`).

SQLite waits for a locked database by sleeping in C. The thread that holds the lock could not run during a real sleep.
"""

from __future__ import annotations

import _sqlite3
import ctypes
import os
import random
from collections.abc import Callable
from contextlib import closing
from ctypes import CFUNCTYPE, POINTER, c_int, c_int64, c_void_p
from typing import Any

from . import disk, wrap
from .scheduler import SCHEDULER

_UNIX_EPOCH_JULIAN_MS = 210_866_760_000_000
_rng = random.Random(os.getpid())  # the simulated PID depends on the seed


def _callback(*parameters: Any) -> Callable[[Callable[..., int]], Any]:
    """Make a function callable by SQLite, which holds real locks meanwhile. Only `_sleep` may switch threads."""
    return CFUNCTYPE(c_int, *parameters)


@_callback(c_void_p, c_int, c_void_p)
def _fill_random(_vfs: int, size: int, buffer: int) -> int:
    ctypes.memmove(buffer, _rng.randbytes(size), size)
    return size


@_callback(c_void_p, c_int)
def _sleep(_vfs: int, duration_us: int) -> int:
    SCHEDULER.wait(duration_us / 1e6)
    return duration_us


@_callback(c_void_p, POINTER(c_int64))
def _read_clock(_vfs: int, julian_ms: Any) -> int:
    julian_ms[0] = _UNIX_EPOCH_JULIAN_MS + (SCHEDULER.epoch_ns // 1_000 + SCHEDULER.now_us) // 1_000
    return 0


class _Vfs(ctypes.Structure):
    _fields_ = (
        ("iVersion_to_mxPathname", c_int * 3),
        ("pNext_to_xDlClose", c_void_p * 11),
        ("xRandomness", type(_fill_random)),
        ("xSleep", type(_sleep)),
        ("xCurrentTime_to_xGetLastError", c_void_p * 2),
        ("xCurrentTimeInt64", type(_read_clock)),
    )


def _with_seeded_functions(connect: Callable[..., Any]) -> Callable[..., Any]:
    def connect_and_seed(*args: Any, **options: Any) -> Any:
        connection = connect(*args, **options)
        connection.create_function("random", 0, lambda: _rng.randrange(1 - 2**63, 2**63))
        connection.create_function("randomblob", 1, lambda size: _rng.randbytes(max(1, int(size or 0))))
        return connection

    return connect_and_seed


def _with_crash_points(connect: Callable[..., Any]) -> Callable[..., Any]:
    """Report each statement that may write. SQLite's own file operations are invisible."""

    def connect_and_trace(database: Any, *args: Any, **options: Any) -> Any:
        def trace(statement: str) -> None:
            if not statement.lstrip().upper().startswith(("SELECT", "BEGIN")):
                disk.observe("sql", [path])

        connection = connect(database, *args, **options)
        if (path := disk.locate(database)) and os.access(database, os.F_OK):
            connection.set_trace_callback(trace)
        return connection

    return connect_and_trace


def install() -> None:
    if os.environ["FAULTLINE_DISK"]:
        wrap(_sqlite3, ("connect",), _with_crash_points)
    # allow(platform): a shim cannot import the platform package
    library = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
    if hasattr(library, "sqlite3_vfs_find"):
        library.sqlite3_vfs_find.restype = POINTER(_Vfs)
        vfs = library.sqlite3_vfs_find(None).contents
    else:
        # A static build can hide SQLite's symbols. A connection's first field is its `sqlite3`, whose first is the VFS.
        with closing(_sqlite3.connect(":memory:")) as connection:
            vfs = POINTER(POINTER(_Vfs)).from_address(id(connection) + object.__basicsize__).contents.contents
        wrap(_sqlite3, ("connect",), _with_seeded_functions)  # that connection may have seeded SQLite's own generator
    vfs.xRandomness = _fill_random
    vfs.xSleep = _sleep
    vfs.xCurrentTimeInt64 = _read_clock
