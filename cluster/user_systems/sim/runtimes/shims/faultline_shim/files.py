"""Reports virtual file times. Between turns, the simulator replaces the real mtimes in the node's data directory."""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Callable
from os import lstat as real_lstat
from time import time as real_time
from typing import Any

from . import LIBRARY_PATHS, patch, wrap
from .refusals import warn
from .scheduler import SCHEDULER

_REAL_WITHIN_S = 86_400
_TIME_FIELDS = {"st_atime": stat.ST_ATIME, "st_mtime": stat.ST_MTIME, "st_ctime": stat.ST_CTIME}


def _is_real(seconds: float) -> bool:
    return abs(seconds - real_time()) < _REAL_WITHIN_S


def _contains(path: str, status: os.stat_result) -> bool:
    try:
        own = real_lstat(path)
        if os.path.samestat(own, status):
            return True
        names = os.listdir(path) if stat.S_ISDIR(own.st_mode) else ()
    except OSError:
        return False
    return any(_contains(os.path.join(path, name), status) for name in names)


def _is_node_data(file: Any, status: os.stat_result) -> bool:
    data_dir = os.environ.get("FAULTLINE_DATA")
    if not data_dir:
        return False
    return f"{file}/".startswith(f"{data_dir}/") or _contains(data_dir, status)


def _convert(file: Any, status: Any) -> Any:
    """Replace every real time with the virtual mtime, because the simulator cannot set the other times."""
    create, (sequence, fields) = status.__reduce__()
    modified_ns = fields["st_mtime_ns"]
    if _is_real(fields["st_mtime"]):
        if not _is_node_data(file, status):
            return status
        modified_ns = (SCHEDULER.epoch_ns + SCHEDULER.tick_us * 1_000) // 10**6 * 10**6
    seconds, nanoseconds = divmod(modified_ns, 10**9)
    items = list(sequence)
    for name, index in _TIME_FIELDS.items():
        if _is_real(fields[name]):
            items[index] = seconds
            fields[name] = seconds + nanoseconds * 1e-9  # rounded as CPython rounds it
            fields[f"{name}_ns"] = modified_ns
    if _is_real(fields.get("st_birthtime", 0)):
        fields["st_birthtime"] = fields["st_mtime"]
    return create(items, fields)


def _with_virtual_times(read: Callable[..., os.stat_result]) -> Callable[..., Any]:
    return lambda *args, **options: _convert(args[0] if args else None, read(*args, **options))


def _warn_if_real(field: Any) -> property:
    def read(status: os.stat_result) -> Any:
        # Imports and tracebacks also read the time, but do not compare it with the clock.
        reader = sys._getframe(1).f_code
        is_for_program = reader.co_name in ("getmtime", "getctime") or not reader.co_filename.startswith(LIBRARY_PATHS)
        if is_for_program and _is_real(status[stat.ST_MTIME]):
            warn("file times outside $FAULTLINE_DATA")
        return field.__get__(status)

    return property(read)


def install() -> None:
    wrap(os, ("stat", "lstat", "fstat"), _with_virtual_times)
    stat_entry = os.DirEntry.stat
    patch(os.DirEntry, stat=lambda entry, **options: _convert(entry.path, stat_entry(entry, **options)))
    wrap(os.stat_result, ("st_mtime", "st_mtime_ns", "st_ctime", "st_ctime_ns"), _warn_if_real)
