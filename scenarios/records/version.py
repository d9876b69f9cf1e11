"""The format version of a run directory, stored in its `version.json`.

Invariants:
- A directory without the file has version 1, which every later release can read.
- A version above `VERSION` is rejected before any record is read. The error gives the found and the supported version.
"""

from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.input_files import read_json
from cluster.text.input_limits import STATE_BYTES_MAX
from scenarios.record_writer import write_atomically

VERSION: Final = 1
FILE: Final = "version.json"


class _VersionFile(msgspec.Struct, frozen=True):
    run_directory: int


def write_version(run_dir: Path) -> None:
    """Write the current version. Raise `EnvironmentFailed` on error."""
    write_atomically(run_dir / FILE, msgspec.json.encode(_VersionFile(VERSION)) + b"\n")


def check_version(run_dir: Path) -> None:
    """Raise `NewerFormat` if the directory is too new, or `UsageError` if its version file is unreadable."""
    try:
        version = read_json(run_dir / FILE, _VersionFile, STATE_BYTES_MAX).run_directory
    except FileNotFoundError, NotADirectoryError:
        return  # version 1, or not a run directory, which the next read reports
    except OSError as error:
        raise UsageError(f"{run_dir / FILE}: {error.strerror}") from None
    if version > VERSION:
        raise NewerFormat(str(run_dir), "run directory", version, VERSION)
