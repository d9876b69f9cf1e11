"""The recording of a lab: a versioned header, then the wire's own frames of events and of client history; that history as JSON lines.

Law 1: a file that was cut anywhere is readable up to its last whole frame.
Law 2: recording never stops a lab: when the disk is full or the file has its full size, recording ends and says so.
Law 3: a file has one writer, who holds a lock on it for as long as it lives, and what somebody has recorded is never written over.
"""

from __future__ import annotations

import fcntl
import os
import stat
from collections.abc import Callable
from typing import BinaryIO

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.net.wire import heard_frames, history_frames
from cluster.session.recorded import MAGIC as MAGIC
from cluster.session.recorded import behind_history, with_checksum
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.events import Event
from cluster.telemetry.history_json import record

JOURNAL_BYTES_MAX = 1024 * 1024 * 1024
HISTORY_BYTES_MAX = 512 * 1024 * 1024
_FRAME_EVENTS_MAX = 256


class Journal:
    """`write(event)`, `history(line)`, `flush()` a few times per second, `close()`. `complain` hears once why recording ended early."""

    def __init__(self, path: str, complain: Callable[[str], None], bytes_max: int = JOURNAL_BYTES_MAX) -> None:
        """Raises `EnvironmentFailed` when the file cannot be made, `UsageError` when it is somebody's (Law 3)."""
        self._path = path
        self._complain = complain
        self._bytes_max = bytes_max
        self._unwritten_events: list[Event] = []
        self._unwritten_lines: list[HistoryLine] = []
        self._turns: list[bytes] = []
        self._file: BinaryIO | None = _create(path)
        self._file.write(MAGIC)
        self._bytes = len(MAGIC)

    def write(self, event: Event) -> None:
        self._unwritten_events.append(event)
        if len(self._unwritten_events) >= _FRAME_EVENTS_MAX:
            self.flush()

    def history(self, line: HistoryLine) -> None:
        """What a client asked or heard, for `faultline check`."""
        self._unwritten_lines.append(line)
        if len(self._unwritten_lines) >= _FRAME_EVENTS_MAX:
            self.flush()

    def turns(self, frame: bytes) -> None:
        """What a node reports of its turns, in the frame in which it came."""
        self._turns.append(behind_history(frame))

    def flush(self) -> None:
        """Everything so far as a frame or two, handed to the operating system: it survives the death of this process."""
        events = tuple(self._unwritten_events)
        self._unwritten_events = []
        lines = tuple(self._unwritten_lines)
        self._unwritten_lines = []
        turns = self._turns
        self._turns = []
        if self._file is None:
            return
        for frame in [*(heard_frames(events) if events else []), *(history_frames(lines) if lines else []), *turns]:
            if not self._write(with_checksum(frame)):
                return

    def _write(self, frame: bytes) -> bool:
        """False when this was the end of the recording."""
        assert self._file is not None, "the caller checks that the file is open"
        if self._bytes + len(frame) > self._bytes_max:
            self._stop(f"recording {self._path} stopped at its size limit of {self._bytes_max} bytes")
            return False
        try:
            self._file.write(frame)
            self._file.flush()
        except OSError as error:
            self._stop(f"recording {self._path} stopped: {error.strerror}")
            return False
        self._bytes += len(frame)
        return True

    def _stop(self, why: str) -> None:
        _close(self._file)
        self._file = None
        self._complain(why)

    def close(self) -> None:
        self.flush()
        _close(self._file)
        self._file = None


class HistoryFile:
    """Client histories, one JSON object per line, for checkers that read files."""

    def __init__(self, path: str, complain: Callable[[str], None], bytes_max: int = HISTORY_BYTES_MAX) -> None:
        self._path = path
        self._complain = complain
        self._bytes_left = bytes_max
        self._file: BinaryIO | None = _create(path)
        self._encoder = msgspec.json.Encoder()

    def write(self, line: HistoryLine) -> None:
        if self._file is None:
            return
        text = self._encoder.encode(record(line)) + b"\n"
        self._bytes_left -= len(text)
        try:
            if self._bytes_left >= 0:
                self._file.write(text)
                return
            why = "size limit reached"
        except OSError as error:
            why = str(error.strerror)
        self._stop(why)

    def _stop(self, why: str) -> None:
        _close(self._file)
        self._file = None
        self._complain(f"history {self._path} stopped: {why}")

    def close(self) -> None:
        """What is still in memory may find no room: then the last lines are missing, and that is said."""
        why = _close(self._file)
        self._file = None
        if why:
            self._complain(f"history {self._path} stopped: {why}")


def _close(file: BinaryIO | None) -> str:
    """Closed in any case: on a full disk `close` fails as the write before it did, and law 2 still holds. Returns why, or nothing."""
    try:
        if file is not None:
            file.close()
    except OSError as error:
        return str(error.strerror)
    return ""


def check_recording_path(path: str) -> None:
    """Law 3, before a lab is begun for nothing: raises `UsageError` when the file is somebody's. What comes later `Journal` finds."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return  # there is none, or whoever makes it says what is wrong
    try:
        _lock_empty_file(descriptor, path, fcntl.LOCK_SH)
    finally:
        os.close(descriptor)


def _create(path: str) -> BinaryIO:
    """Raises `UsageError` when the file is somebody's, `EnvironmentFailed` when it cannot be made."""
    try:
        descriptor = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o666)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from error
    try:
        _lock_empty_file(descriptor, path, fcntl.LOCK_EX)
    except UsageError:
        os.close(descriptor)
        raise
    return os.fdopen(descriptor, "wb")


def _lock_empty_file(descriptor: int, path: str, lock: int) -> None:
    """Law 3: locked first, looked at then, so that of two who want a name at once one is told."""
    if not stat.S_ISREG(os.fstat(descriptor).st_mode):
        return
    why = ""
    try:
        fcntl.flock(descriptor, lock | fcntl.LOCK_NB)
    except BlockingIOError:
        why = "is in use by a running lab: wait for it to exit"
    except OSError:
        pass  # some file systems have no locks: there whoever comes second finds the first one's words
    if not why and os.fstat(descriptor).st_size:
        why = "already exists: remove it"
    if why:
        raise UsageError(f"{path} {why}, or record under another name")
