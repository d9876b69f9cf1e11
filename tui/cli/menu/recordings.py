"""Keeps the recordings of the server runs that the menu starts, so that it can list them as past results."""

import os
import re
import time
from contextlib import suppress
from pathlib import Path

from cluster.runtime.retention import list_results, remove, remove_oldest
from tui.cli.user_paths import state_home

# The user did not ask for these files, so keep few: this many that passed, and as many that did not.
# The new recording has only the size limit of `--record`.
EARLIER_COUNT_MAX = 4
EARLIER_BYTES_MAX = 200 * 1024 * 1024
_NAME = re.compile(r"\d+-.+\.flt")


def list_recordings() -> list[Path]:
    """Return the recordings, newest first."""
    home = state_home()
    return list_results(home / "menu", _NAME) if home else []


def prepare_recording(server: str) -> str:
    """Delete the recordings over the limits. Return the path for a new one, or "" without a writable directory."""
    if (home := state_home()) is None:
        return ""
    for recording in remove_oldest(list_recordings(), _has_passed, EARLIER_COUNT_MAX, EARLIER_BYTES_MAX):
        remove(Path(f"{recording}.html"))
        remove(Path(f"{recording}.logs"))
    folder = home / "menu"
    with suppress(OSError):
        folder.mkdir(exist_ok=True)
    return str(folder / f"{time.time() * 1000:.0f}-{server}.flt") if os.access(folder, os.W_OK | os.X_OK) else ""


def _has_passed(recording: Path) -> bool:
    return not os.path.exists(f"{recording}.html")  # only a failed run gets a page
