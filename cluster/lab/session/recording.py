"""Reads a lab's recording, and gives random access to its events.

A recording is a sequence of *frames*, each of which holds events, client history or a part of the debugger's trace.
Opening a file scans it once and builds an index of the frames. The events stay in the file: `Recording.event(500)`, for
example, decodes only the frame that holds event 500.

A damaged frame is skipped, and a truncated file is read up to its last complete frame. `Recording.damage_warning`
reports what is missing. The events of an older release are migrated (see `cluster.telemetry.migrations`).
"""

import bisect
import os
from collections import Counter
from collections.abc import Iterator
from functools import cached_property
from itertools import chain
from pathlib import Path
from typing import BinaryIO

import msgspec
from msgspec.structs import replace

from cluster.core.errors import ProtocolError, UsageError
from cluster.core.types import FRAME_BYTES_MAX, Micros, NodeId
from cluster.lab.session.recording_format import (
    FRAME_START_PATTERN,
    FrameContent,
    decode_frame,
    describe_unknown_types,
    read_header,
)
from cluster.net.framing import HEADER_BYTES
from cluster.reports.skips import INCOMPLETE_FILE, RunWarning, Skips
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.event_types.event_validation import find_batches_with_wrong_times, validate_batch
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import CrashObserved
from cluster.telemetry.events import Event, LabClosed, LabOpened
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.migrations import add_crashes, cite_witness
from cluster.telemetry.replay.chapters import ChapterEventFilter, build_outline
from cluster.telemetry.replay.outline import Outline
from cluster.text.input_files import RejectedFile, open_file
from cluster.text.input_limits import RECORDING_BYTES_MAX

_SEARCH_CHUNK_BYTES = 1 << 20
_OVERLAP_BYTES = 8  # the overlap between searched chunks; longer than a match of `FRAME_START_PATTERN`
# A frame with implausible timestamps counts as damaged. Excluding one such frame can reveal another, so the scan is
# repeated, up to this many times. Ordinary damage needs two scans.
_SCANS_MAX = 8


class FrameIndexEntry(msgspec.Struct, frozen=True):
    """The index entry of a frame of events.

    Attributes:
        offset: The frame's position in the file, in bytes.
        length: The size of its body, in bytes.
        first_event: The number of its first event within the recording, counted from 0.
        event_count: How many events it holds.
        latest_us: The latest timestamp in this frame or in any earlier one.
    """

    offset: int
    length: int
    first_event: int
    event_count: int
    latest_us: Micros


class _Index:
    """The frames that a scan has found so far. `offset` is the scan's position in the file.

    `excluded_offsets` are the frames in which an earlier scan found corrupt timestamps.
    """

    def __init__(self, offset: int, excluded_offsets: frozenset[int] = frozenset()) -> None:
        self.offset = offset
        self.excluded_offsets = excluded_offsets
        self.frames: list[FrameIndexEntry] = []
        self.migrated: dict[int, tuple[Event, ...]] = {}  # by offset, if the migration depended on earlier frames
        self.has_crash_events = False
        self.histories: list[int] = []  # the offsets of client history frames
        self.turns: list[int] = []  # the offsets of the debugger's trace frames
        self.chapter_events: list[int] = []  # the numbers of the events from which chapters are built
        self._is_chapter_event = ChapterEventFilter()
        self.damaged = 0
        self.damaged_from = -1  # the offset of the first damaged frame
        self.holes = 0  # damaged frames that may have contained client history
        self.newer = Counter[str]()  # skipped items from a newer version, by type name
        self.stop_reason = ""  # why the scan stopped before the end of the file, or ""
        self.skips = Skips()
        self.is_closed = False  # whether the recording includes the end of the lab
        self._known = frozenset[NodeId]()
        self._frame_times: list[tuple[Micros, Micros]] = []  # the earliest and latest timestamp of each frame
        self._events = 0

    def add_frame(self, content: FrameContent | None, end_offset: int, *, may_hold_history: bool) -> None:
        """Index the frame from `self.offset` to `end_offset`, or count it as damaged.

        Args:
            content: The decoded frame, or None if it is unreadable.
            may_hold_history: Whether an unreadable frame counts as a gap in the client history.
        """
        batch = () if content is None else content.events
        known = validate_batch(batch, self._known, is_complete=not self.damaged)
        # A readable frame also counts as damaged if its events are invalid or its timestamps are corrupt.
        if content is None or known is None or self.offset in self.excluded_offsets:
            self.damaged_from = self.damaged_from if self.damaged else self.offset
            self.damaged += 1
            self.holes += content is None and may_hold_history
            return
        self.newer.update(content.unknown_types)
        if content.history_lines:
            self.histories.append(self.offset)
        elif content.trace_batch is not None:
            self.turns.append(self.offset)
        elif batch:
            times = [event.at_us for event in batch]
            self._known = known
            self._frame_times.append((min(times), max(times)))
            until_us = max(self.frames[-1].latest_us if self.frames else 0, *times)
            self.frames.append(
                FrameIndexEntry(
                    self.offset, end_offset - self.offset - HEADER_BYTES, self._events, len(batch), until_us
                )
            )
            self.chapter_events += [
                number for number, event in enumerate(batch, self._events) if self._is_chapter_event(event)
            ]
            self._events += len(batch)
            for event in batch:
                self.skips.feed(event)
                self.is_closed |= isinstance(event, LabClosed)

    def implausible_frames(self) -> frozenset[int]:
        """Return the offsets of the frames that are dated long before the lab started, or far ahead of all others."""
        return frozenset(
            self.frames[frame_index].offset for frame_index in find_batches_with_wrong_times(self._frame_times)
        )


class Recording:
    """An open recording file, with events addressed by number.

    Several threads may read it, even after the file has been deleted, as that of a repro's recording is.
    """

    def __init__(self, path: str) -> None:
        """Open and index a file. Raise `UsageError` if it is unreadable, or `NewerFormat` if its version is too new."""
        self.path = path
        try:
            self._file: BinaryIO = open_file(path, RECORDING_BYTES_MAX)
        except RejectedFile:
            raise
        except OSError as error:
            raise UsageError(f"cannot read {path}: {error.strerror}") from error
        self.damage_warning = ""  # a one-line warning if part of the file was skipped
        self.frames: list[FrameIndexEntry] = []
        self.damaged = 0  # the number of skipped frames
        self.history_gaps = 0  # how many of those may have contained client history
        self._histories: list[int] = []  # the offsets of client history frames
        self._turns: list[int] = []  # the offsets of trace report frames
        self._chapter_events: list[int] = []
        self._migrated: dict[int, tuple[Event, ...]] = {}
        self.is_complete = True  # whether the file is undamaged and includes the end of the lab
        self._skips = Skips()
        self._cached: tuple[int, tuple[Event, ...]] = (-1, ())
        try:
            self._read_index()
        except UsageError:
            self._file.close()
            raise

    def _read_index(self) -> None:
        start = read_header(self._file, self.path)
        index = _Index(start)
        for attempt in range(1, _SCANS_MAX + 1):
            implausible = self._scan(index)
            if not implausible or attempt == _SCANS_MAX:
                break
            index = _Index(start, index.excluded_offsets | implausible)
        self.frames = index.frames
        self._migrated = index.migrated
        self.damaged = index.damaged
        self.history_gaps = index.holes
        self._histories = index.histories
        self._chapter_events = index.chapter_events
        self._turns = index.turns
        self._skips = index.skips
        self.is_complete = index.is_closed and not (index.damaged or index.stop_reason)
        events = self.event_count if self.frames else 0
        damage_note = (
            f"damaged frames skipped: {index.damaged}, the first at offset {index.damaged_from}"
            if index.damaged
            else ""
        )
        if index.newer or damage_note or index.stop_reason:
            problems = "; ".join(filter(None, (describe_unknown_types(index.newer), damage_note, index.stop_reason)))
            self.damage_warning = f"{self.path}: {problems} ({events} events readable)"
        if not self.frames:
            raise UsageError(self.damage_warning or f"{self.path} contains no events")
        if not isinstance(self.event(0), LabOpened):
            details = f" ({damage_note})" if damage_note else ""
            raise UsageError(f"{self.path} cannot be replayed: the lab's start event is missing{details}")

    def list_warnings(self) -> list[RunWarning]:
        """List what the recorded run did not test, and what is missing from the file."""
        missing = self.damage_warning
        if not (missing or self.is_complete):
            missing = f"{self.path}: the recording ends before the lab stopped ({self.event_count} events readable)"
        return [*([RunWarning(INCOMPLETE_FILE, missing)] if missing else []), *self._skips.list_warnings()]

    def _scan(self, index: _Index) -> frozenset[int]:
        """Scan the file into `index`. Return the offsets of frames with corrupt timestamps, to exclude in a rescan."""
        size = Path(self.path).stat().st_size
        can_resync = True
        while index.offset < size:
            events_only = False
            try:
                body = self._read_frame_body(index.offset)
                events_only = body[1:].startswith(b"\xa5heard")
                content = decode_frame(body)
                after = index.offset + HEADER_BYTES + len(body)
            except ProtocolError as error:
                content = None
                after = size
                index.stop_reason = f"{error}: playback stops there"
            if content is None and can_resync:
                # The length itself may be damaged, so resynchronize by searching for the start of the next frame.
                following = self._next_frame_after(index.offset + HEADER_BYTES + 1)
                can_resync = following is not None
                if following is not None:
                    after = following
                    index.stop_reason = ""
            elif content is None and not index.stop_reason:
                # A second bad frame, and no frame start follows. Stop, because the garbage may be a gigabyte long.
                index.stop_reason = f"recording is damaged at offset {index.offset}: playback stops there"
                after = size
            if content is not None and content.events:
                content = replace(content, events=self._migrate(content.events, index))
            if not index.stop_reason:
                index.add_frame(content, after, may_hold_history=not events_only)
            index.offset = after
        return index.implausible_frames()

    def _migrate(self, events: tuple[Event, ...], index: _Index) -> tuple[Event, ...]:
        """Apply the migrations that depend on earlier frames. `decode_frame` has applied the others."""
        index.has_crash_events |= any(isinstance(event, CrashObserved) for event in events)
        migrated = list(events if index.has_crash_events else add_crashes(events))
        for position, event in enumerate(migrated):
            if isinstance(event, RunChecked):
                earlier = chain.from_iterable(map(self._decode_events, index.frames))
                migrated[position] = cite_witness(event, chain(earlier, migrated[:position]))
        if tuple(migrated) != events:
            index.migrated[index.offset] = tuple(migrated)
        return tuple(migrated)

    def _decode_events(self, frame: FrameIndexEntry) -> tuple[Event, ...]:
        content = decode_frame(self._read_frame_body(frame.offset))
        return content.events if content is not None else ()

    def _next_frame_after(self, offset: int) -> int | None:
        """Return the offset of the next frame whose body begins at or after `offset`, or None."""
        self._file.seek(offset)
        buffer = b""
        while chunk := self._file.read(_SEARCH_CHUNK_BYTES):
            buffer = buffer[-_OVERLAP_BYTES:] + chunk
            # Every frame has one of these bytes, and testing for them skips zeros much faster than the regex does.
            if (b"\xa4" in buffer or b"\xa5" in buffer) and (found := FRAME_START_PATTERN.search(buffer)):
                return self._file.tell() - len(buffer) + found.start() - HEADER_BYTES
        return None

    def _read_frame_body(self, offset: int) -> bytes:
        """Read the body of the frame at `offset`. Raise `ProtocolError` if it is truncated or has an invalid length."""
        header = os.pread(self._file.fileno(), HEADER_BYTES, offset)
        length = int.from_bytes(header, "big")
        if len(header) < HEADER_BYTES:
            raise ProtocolError(f"recording is truncated in a frame header at offset {offset}")
        if not 0 < length <= FRAME_BYTES_MAX:  # a crash may leave zeros behind what was written
            raise ProtocolError(f"recording is damaged at offset {offset}")
        body = os.pread(self._file.fileno(), length, offset + HEADER_BYTES)
        if len(body) < length:
            raise ProtocolError(f"recording is truncated within a frame at offset {offset}")
        return body

    @property
    def event_count(self) -> int:
        return self.frames[-1].first_event + self.frames[-1].event_count

    @property
    def began_us(self) -> Micros:
        return self.event(0).at_us

    @property
    def ended_us(self) -> Micros:
        return self.frames[-1].latest_us

    def event(self, number: int) -> Event:
        """Return the event with this number, counted from 0. The last decoded frame is cached."""
        frame_index = bisect.bisect_right(self.frames, number, key=lambda frame: frame.first_event) - 1
        cached = self._cached
        if cached[0] != frame_index:
            frame = self.frames[frame_index]
            cached = self._cached = (frame_index, self._migrated.get(frame.offset) or self._decode_events(frame))
        return cached[1][number - self.frames[frame_index].first_event]

    def events(self, first: int, last: int) -> Iterator[Event]:
        """Yield the events from `first` to `last - 1`."""
        return (self.event(number) for number in range(first, last))

    def count_events_until(self, at_us: Micros) -> int:
        """Return the number of events that come before the first event with a timestamp later than `at_us`."""
        frame_index = bisect.bisect_right(self.frames, at_us, key=lambda frame: frame.latest_us)
        if frame_index == len(self.frames):
            return self.event_count
        frame = self.frames[frame_index]
        newest = self.frames[frame_index - 1].latest_us if frame_index else 0
        for number in range(frame.first_event, frame.first_event + frame.event_count):
            newest = max(newest, self.event(number).at_us)
            if newest > at_us:
                return number
        raise AssertionError("the frame's newest time is later than `at_us`")

    @cached_property
    def outline(self) -> Outline:
        """A table of contents: chapters (such as a fault and its effects) and periods with or without a leader."""
        return build_outline((number, self.event(number)) for number in self._chapter_events)

    def history(self) -> Iterator[HistoryLine]:
        """Yield the client history, in the order in which the supervisor received it."""
        for offset in self._histories:
            content = decode_frame(self._read_frame_body(offset))
            yield from content.history_lines if content is not None else ()

    @property
    def has_trace(self) -> bool:
        """Whether the recording contains the debugger's trace: the inputs that the nodes handled."""
        return bool(self._turns)

    def trace_batches(self) -> Iterator[TraceBatch]:
        for offset in self._turns:
            content = decode_frame(self._read_frame_body(offset))
            if content is not None and content.trace_batch is not None:
                yield content.trace_batch

    def close(self) -> None:
        self._file.close()
