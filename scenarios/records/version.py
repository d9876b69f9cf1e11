"""Which form a run directory has: a number that new runs write, beside the records.

Law 1: a directory without the number has the first form, which every later faultline reads.
Law 2: one of a later form is refused by naming both numbers, before any of its records is believed.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.input_files import read_json
from cluster.text.input_limits import STATE_BYTES_MAX
from scenarios.lines import write_whole

VERSION: Final = 1
FILE: Final = "version.json"


class _VersionFile(msgspec.Struct, frozen=True):
    run_directory: int


def write_version(run_dir: Path) -> None:
    """Raises `EnvironmentFailed`."""
    write_whole(run_dir / FILE, msgspec.json.encode(_VersionFile(VERSION)) + b"\n")


def check_version(run_dir: Path) -> None:
    """Raises `NewerFormat`, or `UsageError` when the number cannot be read."""
    try:
        version = read_json(run_dir / FILE, _VersionFile, STATE_BYTES_MAX).run_directory
    except (FileNotFoundError, NotADirectoryError):
        return  # law 1, or no run directory at all: whoever reads on will say so
    except OSError as error:
        raise UsageError(f"{run_dir / FILE}: {error.strerror}") from None
    if version > VERSION:
        raise NewerFormat(str(run_dir), "run directory", version, VERSION)
