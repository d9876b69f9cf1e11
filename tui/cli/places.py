"""Where this user's own files are: runs, what the dashboard keeps, and the settings."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path


def runs_home() -> Path:
    """With this user's other state; beside the labs' run directories where a home is missing or cannot be written."""
    from cluster.processes.rundir import base_dir

    home = _state_path()
    return home / "runs" if home is not None and _writable(home / "runs") else base_dir(of="runs")


def state_home() -> Path | None:
    """Where the dashboard keeps its own files; None where a home is missing or cannot be written."""
    home = _state_path()
    return home if home is not None and _writable(home) else None


def drills_home() -> Path | None:
    """Where the drills of this user are kept."""
    home = state_home()
    return home / "drills" if home is not None else None


def effects_home() -> Path | None:
    """Where it is kept what each mitigation alone came to here."""
    home = state_home()
    return home / "effects" if home is not None else None


def config_file() -> Path | None:
    """None for a user without a home; nobody makes it but its user."""
    import platformdirs

    from tui.shell.config import FILE_NAME

    folder = _own(platformdirs.user_config_path)
    return folder / FILE_NAME if folder is not None else None


def _state_path() -> Path | None:
    import platformdirs

    return _own(platformdirs.user_state_path)


def _own(folder_of: Callable[[str], Path]) -> Path | None:
    from cluster.processes.rundir import is_text

    try:
        path = folder_of("faultline")
    except RuntimeError:  # a user without HOME and without a name: in a container, say
        return None
    # Older versions of platformdirs say that such a user's home is a folder `~`.
    return path if path.is_absolute() and is_text(path) else None


def _writable(path: Path) -> bool:
    with suppress(OSError):
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
    return os.access(path, os.W_OK)
