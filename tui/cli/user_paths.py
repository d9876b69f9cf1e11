"""Locates the user's state and configuration files for the command-line commands.

The `*_home` functions have a side effect: they create the user's state directory if it is missing.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path


def runs_home() -> Path:
    """Create and return the directory for incident runs, which is `runs` in the user's state directory.

    If that is not writable, use a sibling of the labs' base directory, named with the suffix `-runs` (see
    `cluster.processes.rundir.base_dir`).
    """
    from cluster.processes.rundir import base_dir

    home = _state_path()
    return home / "runs" if home is not None and _writable(home / "runs") else base_dir(purpose="runs")


def state_home() -> Path | None:
    """Create and return the user's state directory. Return None if it is unavailable or not writable."""
    home = _state_path()
    return home if home is not None and _writable(home) else None


def drills_home() -> Path | None:
    """Return the path of the directory of saved drills, or None without a state directory."""
    home = state_home()
    return home / "drills" if home is not None else None


def effects_home() -> Path | None:
    """Return the directory of the mitigation effects saved by `matrix --save`, or None without a state directory."""
    home = state_home()
    return home / "effects" if home is not None else None


def config_file() -> Path | None:
    """Return the path of the configuration file, which faultline never creates, or None without a home directory."""
    import platformdirs

    from tui.shell.config import FILE_NAME

    folder = _user_dir(platformdirs.user_config_path)
    return folder / FILE_NAME if folder is not None else None


def pack_directories() -> list[Path]:
    """Return the directories of incident packs that `FAULTLINE_PACKS` or the configuration file names."""
    from tui.shell.config import load_config

    text = load_config({}, os.environ, config_file(), None, ["packs"]).of("packs")
    return [Path(os.path.expanduser(entry)) for entry in text.split(os.pathsep) if entry]


def _state_path() -> Path | None:
    import platformdirs

    return _user_dir(platformdirs.user_state_path)


def _user_dir(folder_of: Callable[[str], Path]) -> Path | None:
    from cluster.processes.rundir import is_utf8

    try:
        path = folder_of("faultline")
    except RuntimeError:  # no HOME and no passwd entry, as in some containers
        return None
    # In that case, older versions of platformdirs return a relative path that starts with `~`.
    return path if path.is_absolute() and is_utf8(path) else None


def _writable(path: Path) -> bool:
    """Create the directory if it is missing, and return whether it is writable."""
    with suppress(OSError):
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return os.access(path, os.W_OK)
