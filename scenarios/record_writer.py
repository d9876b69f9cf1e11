"""Writes the records of an incident run (ledgers, histories, traces) as JSON Lines, without user-space buffering.

Invariants:
- A line is complete in the page cache when `write` returns, so it survives if the process is killed next.
- A failed or partial write raises `EnvironmentFailed` with the file's name.
- Such a failure is also reported to the `on_lost_record` callbacks, so that catching the exception cannot hide it. A
  run that has lost a record cannot be checked.
- Each ledger line holds the SHA-256 of the previous one, so a changed, removed or reordered line is detected.
"""

import hashlib
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.lab.workload.run_clock import has_lab_clock, now_us
from cluster.runtime.platform.files import sync_data
from cluster.text import output_files

GENESIS_HASH = "0" * 64  # the "previous hash" of a ledger's first line
LINE_BYTES_MAX = 256 * 1024  # large enough for a record that contains all the data of one database node
_encoder = msgspec.json.Encoder(order="deterministic")


def now_ns() -> int:
    """Return the timestamp for records: monotonic, shared by all processes of a run, and unaffected by SIGSTOP."""
    return now_us() * 1_000 if has_lab_clock() else time.monotonic_ns()


def encode(fields: dict[str, Any]) -> bytes:
    """Encode a record as one line, including the newline."""
    line = _encoder.encode(fields) + b"\n"
    assert len(line) <= LINE_BYTES_MAX, f"a record of {len(line)} bytes"
    return line


def digest(line: bytes) -> str:
    """Return the hash that the next ledger line must contain. The trailing newline is excluded."""
    return hashlib.sha256(line.rstrip(b"\n")).hexdigest()


def write_atomically(path: Path, content: bytes) -> None:
    """Write a private file atomically. Raise `EnvironmentFailed` on error."""
    try:
        output_files.write_atomically(path, content)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from error


_lost_record_callbacks: list[Callable[[str], object]] = []


def on_lost_record(callback: Callable[[str], object]) -> None:
    """Register a callback that receives an error message whenever this process fails to write a record."""
    _lost_record_callbacks.append(callback)


class LineFile:
    """An append-only file of records. Opening, writing and syncing raise `EnvironmentFailed` on error."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._descriptor = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise _report_lost_record(f"cannot create {path}: {error.strerror}") from error

    def write(self, fields: dict[str, Any]) -> None:
        self.write_raw(encode(fields))

    def write_raw(self, lines: bytes) -> None:
        try:
            written = os.write(self._descriptor, lines)
        except OSError as error:
            raise _report_lost_record(f"cannot write {self._path}: {error.strerror}") from error
        if written != len(lines):
            raise _report_lost_record(f"cannot write {self._path}: only {written} of {len(lines)} bytes were written")

    def sync(self) -> None:
        try:
            sync_data(self._descriptor)
        except OSError as error:
            raise _report_lost_record(f"cannot write {self._path}: {error.strerror}") from error

    def close(self) -> None:
        os.close(self._descriptor)


def _report_lost_record(message: str) -> EnvironmentFailed:
    """Notify the `on_lost_record` callbacks and return the exception to raise."""
    for callback in _lost_record_callbacks:
        callback(message)
    return EnvironmentFailed(message)
