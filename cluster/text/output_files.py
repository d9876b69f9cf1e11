"""Writes output files atomically."""

from __future__ import annotations

import os
from pathlib import Path


def write_atomically(path: Path, data: bytes) -> None:
    """Replace a file atomically, so that a failed write keeps the previous content.

    A pipe or a device is written to directly instead. For a symbolic link, the link's target is replaced.
    """
    try:
        # /dev/stdout may resolve to a regular file that other processes write to.
        if path.exists() and (not path.is_file() or path.parent == Path("/dev")):
            with path.open("ab") as stream:
                stream.write(data)
        else:
            _replace(path.resolve(), data)
    except OSError as error:
        # Report the requested name, not the temporary one.
        raise OSError(error.errno, error.strerror, str(path)) from error


def _replace(target: Path, data: bytes) -> None:
    partial = target.with_name(f".{target.name}.{os.getpid()}")
    try:
        partial.write_bytes(data)
        partial.replace(target)
    finally:
        if partial.exists():
            partial.unlink()
