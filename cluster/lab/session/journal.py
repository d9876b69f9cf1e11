"""Writes a lab's output files: the recording and the client history.

`HistoryFile` writes the history as JSON lines. `Journal` writes the recording (`--record`), which holds the same
history together with the lab's events and the debugger's trace (see `recording_format`).

Invariants:
- A failed write never stops a lab. If the disk is full, for example, the writer stops and reports a warning.
- A recording that is truncated at any point is readable up to its last complete frame.
- A file is never overwritten. Its writer locks it, if the file system supports locks.
"""

import fcntl
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.recording_format import CURRENT_HEADER as CURRENT_HEADER
from cluster.lab.session.recording_format import with_checksum, wrap_in_history_frame
from cluster.net.wire import encode_event_frames, encode_history_frames
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_json import to_json_record
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.output_files import PRIVATE_MODE, names_descriptor

JOURNAL_BYTES_MAX = 1024 * 1024 * 1024
HISTORY_BYTES_MAX = 512 * 1024 * 1024
_FRAME_EVENTS_MAX = 256


class Journal:
    """Writes a recording. Call `flush` a few times per second. `warn` is called once if recording stops early."""

    def __init__(self, path: str, warn: Callable[[str], None], bytes_max: int = JOURNAL_BYTES_MAX) -> None:
        """Create the file. Raise `UsageError` if it is in use or not empty, `EnvironmentFailed` on an OS error."""
        self._path = path
        self._warn = warn
        self._bytes_max = bytes_max
        self._unwritten_events: list[Event] = []
        self._unwritten_lines: list[HistoryLine] = []
        self._turns: list[bytes] = []
        self._file: BinaryIO | None = _open_locked_file(path)
        self._file.write(CURRENT_HEADER)
        self._bytes = len(CURRENT_HEADER)

    def write(self, event: Event) -> None:
        self._unwritten_events.append(event)
        if len(self._unwritten_events) >= _FRAME_EVENTS_MAX:
            self.flush()

    def write_history(self, line: HistoryLine) -> None:
        """Buffer a line of client history for the recording, so that `faultline check` can check the recording."""
        self._unwritten_lines.append(line)
        if len(self._unwritten_lines) >= _FRAME_EVENTS_MAX:
            self.flush()

    def write_trace_frame(self, frame: bytes) -> None:
        """Buffer one batch of the debugger's trace, which a node has already encoded as a frame."""
        # The batch is wrapped in an otherwise empty frame of client history, so that earlier releases skip it.
        self._turns.append(wrap_in_history_frame(frame))

    def flush(self) -> None:
        """Pass all buffered data to the operating system, so that it survives a crash of this process."""
        events = tuple(self._unwritten_events)
        self._unwritten_events = []
        lines = tuple(self._unwritten_lines)
        self._unwritten_lines = []
        turns = self._turns
        self._turns = []
        if self._file is None:
            return
        for frame in [
            *(encode_event_frames(events) if events else []),
            *(encode_history_frames(lines) if lines else []),
            *turns,
        ]:
            if not self._write(with_checksum(frame)):
                return

    def _write(self, frame: bytes) -> bool:
        """Write one frame. Return False if that failed and recording has stopped."""
        assert self._file is not None, "the caller checks that the file is open"
        if self._bytes + len(frame) > self._bytes_max:
            self._stop_with_warning(f"recording {self._path} stopped at its size limit of {self._bytes_max} bytes")
            return False
        try:
            self._file.write(frame)
            self._file.flush()
        except OSError as error:
            self._stop_with_warning(f"recording {self._path} stopped: {error.strerror}")
            return False
        self._bytes += len(frame)
        return True

    def _stop_with_warning(self, reason: str) -> None:
        _close_without_raising(self._file)
        self._file = None
        self._warn(reason)

    def close(self) -> None:
        """Flush the buffered data and close the file. A network file system may report a full disk only now."""
        self.flush()
        if reason := _close_without_raising(self._file):
            self._warn(f"recording {self._path} stopped: {reason}")
        self._file = None


class HistoryFile:
    """Writes the client history as one JSON object per line. `warn` is called once if writing stops early."""

    def __init__(self, path: str, warn: Callable[[str], None], bytes_max: int = HISTORY_BYTES_MAX) -> None:
        self._path = path
        self._warn = warn
        self._bytes_left = bytes_max
        self._file: BinaryIO | None = _open_locked_file(path)
        self._encoder = msgspec.json.Encoder()

    def write(self, line: HistoryLine) -> None:
        if self._file is None:
            return
        text = self._encoder.encode(to_json_record(line)) + b"\n"
        self._bytes_left -= len(text)
        try:
            if self._bytes_left >= 0:
                self._file.write(text)
                return
            reason = "size limit reached"
        except OSError as error:
            reason = str(error.strerror)
        self._stop_with_warning(reason)

    def _stop_with_warning(self, reason: str) -> None:
        _close_without_raising(self._file)
        self._file = None
        self._warn(f"history {self._path} stopped: {reason}")

    def close(self) -> None:
        """Close the file, and warn if the last buffered lines could not be written."""
        reason = _close_without_raising(self._file)
        self._file = None
        if reason:
            self._warn(f"history {self._path} stopped: {reason}")


def _close_without_raising(file: BinaryIO | None) -> str:
    """Close a file, which can fail on a full disk. Return the error message instead of raising, or "" on success."""
    try:
        if file is not None:
            file.close()
    except OSError as error:
        return str(error.strerror)
    return ""


def check_recording_path(path: str) -> None:
    """Raise `UsageError` if the file is in use or not empty. Call it before starting a lab; the writer checks again."""
    if names_descriptor(Path(path)):
        raise UsageError(
            f"cannot record to {path}, because another process writes the recording; use a file or a named pipe"
        )
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return  # the file does not exist, or creating it will report the error
    try:
        _lock_empty_file(descriptor, path, fcntl.LOCK_SH)
    finally:
        os.close(descriptor)


def _open_locked_file(path: str) -> BinaryIO:
    """Open and lock a file. Raise `UsageError` if it is in use or not empty, `EnvironmentFailed` on an OS error."""
    try:
        descriptor = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, PRIVATE_MODE)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from error
    try:
        _lock_empty_file(descriptor, path, fcntl.LOCK_EX)
    except UsageError:
        os.close(descriptor)
        raise
    if stat.S_ISREG(os.fstat(descriptor).st_mode):
        with suppress(OSError):  # the empty file may belong to another user
            os.fchmod(descriptor, PRIVATE_MODE)
    return os.fdopen(descriptor, "wb")


def _lock_empty_file(descriptor: int, path: str, lock: int) -> None:
    """Lock a regular file, then check that it is empty. Locking first prevents a race between two writers."""
    if not stat.S_ISREG(os.fstat(descriptor).st_mode):
        return
    reason = ""
    try:
        fcntl.flock(descriptor, lock | fcntl.LOCK_NB)
    except BlockingIOError:
        reason = "is in use by a running lab: wait for it to exit"
    except OSError:
        pass  # the file system has no locks, so rely on the size check
    if not reason and os.fstat(descriptor).st_size:
        reason = "already exists: remove it"
    if reason:
        raise UsageError(f"{path} {reason}, or record under another name")
