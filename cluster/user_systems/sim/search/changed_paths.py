"""Finds the files that have changed during a sweep of servers. They can explain why two runs of a seed differ."""

import os
from collections.abc import Iterable
from contextlib import suppress

from cluster.runtime.platform.files import is_kernel_path

_OWN_PREFIX = "repro-"  # of the repros and pages that the sweep itself saves


def list_changed_paths(paths: Iterable[str], since_ns: int) -> list[str]:
    """Return those of the files and directories that have changed. For a directory, prefer its new entries."""
    changed: set[str] = set()
    for path in paths:
        if _is_ordinary(path) and _has_changed(path, since_ns):
            changed.update(_list_changed_entries(path, since_ns) or [path])
    # Saving a repro rarely changes a run, and would otherwise be blamed along with every real cause.
    return sorted(path for path in changed if not is_own_output(path)) or sorted(changed)


def is_own_output(path: str) -> bool:
    return os.path.basename(path).startswith(_OWN_PREFIX)


def _is_ordinary(path: str) -> bool:
    """A program can also open a pipe or an unnamed file again, through /proc."""
    return path.startswith("/") and not is_kernel_path(path) and not path.endswith(" (deleted)")


def _has_changed(path: str, since_ns: int) -> bool:
    """Unlike the modification time, the ctime also moves if a file is renamed, or copied with its times."""
    try:
        return os.lstat(path).st_ctime_ns >= since_ns
    except OSError:  # a program has opened it, so it has been removed since
        return True


def _list_changed_entries(folder: str, since_ns: int) -> list[str]:
    with suppress(OSError):  # it is a file, or gone
        entries = [os.path.join(folder, name) for name in os.listdir(folder)]
        return [entry for entry in entries if _has_changed(entry, since_ns)]
    return []
