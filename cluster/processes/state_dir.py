"""Locates the user's state directory, and creates it if it is missing."""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

lazy import platformdirs

lazy from cluster.processes.rundir import base_dir, is_utf8


def runs_home() -> Path:
    """Create and return the directory for incident runs, which is `runs` in the user's state directory.

    If that directory is not writable, use a temporary location such as `/tmp/faultline-1000-runs` (see
    `cluster.processes.rundir.base_dir`).
    """
    home = _state_path()
    return home / "runs" if home is not None and _ensure_writable(home / "runs") else base_dir(purpose="runs")


def state_home() -> Path | None:
    """Create and return the user's state directory. Return None if it is unavailable or not writable."""
    home = _state_path()
    return home if home is not None and _ensure_writable(home) else None


def _state_path() -> Path | None:
    return user_dir(platformdirs.user_state_path)


def user_dir(platform_dir: Callable[[str], Path]) -> Path | None:
    """Return one of faultline's per-user directories, or None if its path cannot be determined or is unusable.

    `platform_dir` is the `platformdirs` function that locates the directory, such as `user_state_path`.
    """
    try:
        path = platform_dir("faultline")
    except RuntimeError:  # no HOME and no passwd entry, as in some containers
        return None
    # In that case, older versions of platformdirs return a relative path that starts with `~`.
    return path if path.is_absolute() and is_utf8(path) else None


def _ensure_writable(path: Path) -> bool:
    """Create the directory if it is missing, and return whether it is writable."""
    with suppress(OSError):
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return os.access(path, os.W_OK)
