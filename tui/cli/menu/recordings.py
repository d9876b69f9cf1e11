"""Keeps the recordings of the server runs that the menu starts, so that it can list them as past results."""

import os
import time
from contextlib import suppress
from pathlib import Path

from tui.cli.user_paths import state_home

# The user did not ask for these files, so keep few. The new recording has only the size limit of `--record`.
EARLIER_COUNT_MAX = 4
EARLIER_BYTES_MAX = 200 * 1024 * 1024


def list_recordings() -> list[Path]:
    """Return the recordings, newest first."""
    home = state_home()
    return sorted(home.glob("menu/*.flt"), reverse=True) if home else []


def prepare_recording(server: str) -> str:
    """Delete the recordings over the limits. Return the path for a new one, or "" without a writable directory."""
    total_bytes = 0
    for count, path in enumerate(list_recordings(), 1):
        with suppress(OSError):  # another process has just deleted it
            size = path.stat().st_size
            if count > EARLIER_COUNT_MAX or total_bytes + size > EARLIER_BYTES_MAX:
                path.unlink()
            else:
                total_bytes += size
    if (home := state_home()) is None:
        return ""
    folder = home / "menu"
    with suppress(OSError):
        folder.mkdir(exist_ok=True)
    return str(folder / f"{time.time() * 1000:.0f}-{server}.flt") if os.access(folder, os.W_OK | os.X_OK) else ""
