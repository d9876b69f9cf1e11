"""`RollingTrace`: keeps the last few minutes of a lab's trace, so that the debugger can explain them afterwards.

Decoding and merging the nodes' reports would double the dashboard's CPU use. They are therefore stored as they arrive,
compressed in segments, and the debugger reads only the segments that a question needs.

An *item* is a batch of reports or a lab event. Its *position* is its number in order of arrival.
"""

import zlib
from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import Final, Protocol, runtime_checkable

import msgspec

from cluster.commands.places import NO_PLACES
from cluster.core.types import SECOND, Micros
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.events import (
    CheckStatusChanged,
    CommandDone,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    MembershipReported,
    NodeAdded,
    PlacesChanged,
    ProcessChanged,
    TelemetryLost,
)
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView

STORED_BYTES_MAX: Final = 16 << 20  # about seven minutes of a default lab
# A segment ends after one second of lab time, or earlier at this size before compression.
_SEGMENT_BYTES_MAX: Final = 1 << 20
_EVENT_BYTES: Final = 200  # an estimate
_REPORT_TIMEOUT_US: Final[Micros] = SECOND  # a traced node reports far more often
# The events that `RecordedRun.add_event` uses.
_TracedEvent = (
    CheckStatusChanged
    | CommandDone
    | FaultBegan
    | FaultEnded
    | FreezeChanged
    | MembershipReported
    | NodeAdded
    | PlacesChanged
    | ProcessChanged
    | TelemetryLost
)
Item = TraceBatch | _TracedEvent


@runtime_checkable
class TracedSession(Protocol):
    """A session that can deliver the trace of a running lab."""

    def subscribe_to_trace(self, on_trace: Callable[[TraceBatch | BreakpointReached], None]) -> None: ...


class Segment(msgspec.Struct):
    """Consecutive items, from which a trace can start.

    Attributes:
        position: The position of the first item.
        start_us: The host time at which the first item arrived.
        opening: Events that recreate the process states, faults and violations at `start_us`.
        reported_us: The host time at which the last batch of reports arrived, or 0.
        packed: The compressed items. It is empty in the newest segment.
    """

    position: int
    start_us: Micros
    opening: tuple[Event, ...]
    reported_us: Micros = 0
    packed: bytes = b""


class RollingTrace:
    """The newest items of a lab's trace. `get_view` returns the lab's current state."""

    def __init__(self, get_view: Callable[[], ClusterView]) -> None:
        self._get_view = get_view
        self._segments: list[Segment] = []
        self._newest_items: list[Item] = []
        self._newest_bytes = 0
        self._newest_lab_second = 0
        self._stored_bytes = 0
        self._end_position = 0
        self._reported_us: Micros = 0  # when the last batch of reports arrived

    def add_reports(self, reports: TraceBatch | BreakpointReached) -> None:
        if not isinstance(reports, TraceBatch):
            return
        view = self._get_view()
        if not self._segments or lab_us(view, view.now_us) // SECOND != self._newest_lab_second:
            self._start_segment()
        self._add(reports, len(reports.body))
        self._reported_us = self._segments[-1].reported_us = view.latest_event_us

    def add_events(self, events: Iterable[Event]) -> None:
        """Store the events that belong in the trace. Call this after the view has been updated with them."""
        for event in events if self._segments else ():
            if isinstance(event, _TracedEvent):
                self._add(event, _EVENT_BYTES)
        # Start a segment only between two batches of events, because its opening describes the updated view.
        if self._newest_bytes > _SEGMENT_BYTES_MAX:
            self._start_segment()

    def clear(self) -> None:
        """Discard everything. Call this after items were missed."""
        self._segments = []
        self._newest_items = []
        self._newest_bytes = self._stored_bytes = 0
        self._end_position += 1  # readers notice that their position is gone

    def _add(self, item: Item, size: int) -> None:
        self._newest_items.append(item)
        self._newest_bytes += size
        self._end_position += 1

    def _start_segment(self) -> None:
        """Compress the newest segment, start another, and discard the oldest ones that exceed the size limit."""
        if self._segments:
            finished = self._segments[-1]
            finished.packed = _pack_items(self._newest_items)
            self._stored_bytes += _size_of(finished)
        view = self._get_view()
        self._segments.append(Segment(self._end_position, view.latest_event_us, _describe_state(view)))
        self._newest_items = []
        self._newest_bytes = 0
        self._newest_lab_second = lab_us(view, view.now_us) // SECOND
        while self._stored_bytes > STORED_BYTES_MAX:
            self._stored_bytes -= _size_of(self._segments.pop(0))

    # ---- reading ------------------------------------------------------------------------------------------------

    @property
    def is_receiving(self) -> bool:
        """Whether a report has arrived recently, which shows that tracing is on."""
        view = self._get_view()
        return bool(self._segments) and lab_us(view, view.now_us) - lab_us(view, self._reported_us) < _REPORT_TIMEOUT_US

    @property
    def start_us(self) -> Micros:
        """The host time of the oldest stored item, or 0 if there is none."""
        return self._segments[0].start_us if self._segments else 0

    def has_position(self, position: int) -> bool:
        return bool(self._segments) and position >= self._segments[0].position

    def covers(self, at_us: Micros) -> bool:
        """Return whether the stored reports include the host time `at_us`."""
        return any(segment.start_us <= at_us <= segment.reported_us + _REPORT_TIMEOUT_US for segment in self._segments)

    def find_segment(self, at_us: Micros, lead_s: int) -> Segment | None:
        """Return the segment that starts `lead_s` seconds of lab time before `at_us`, or else the oldest one."""
        index = bisect_right(self._segments, at_us, key=attrgetter("start_us")) - 1
        return self._segments[max(0, index - lead_s)] if self._segments else None

    def read(self, position: int, until_us: Micros) -> Sequence[Item]:
        """Return the items from `position` to the end of its segment, or none if that starts after `until_us`."""
        if not self.has_position(position):
            return ()
        segment = self._segments[bisect_right(self._segments, position, key=attrgetter("position")) - 1]
        if segment.start_us > until_us:
            return ()
        items = self._newest_items
        if segment.packed:
            items = unpack_items(segment)
        return items[position - segment.position :]

    def copy_segments(self) -> tuple[Segment, ...]:
        """Return everything that is stored, packed for another process."""
        if not self._segments:
            return ()
        *finished, newest = self._segments
        return (*finished, msgspec.structs.replace(newest, packed=_pack_items(self._newest_items)))


def _pack_items(items: list[Item]) -> bytes:
    return zlib.compress(msgspec.msgpack.encode(items), level=1)


def unpack_items(segment: Segment) -> list[Item]:
    return msgspec.msgpack.decode(zlib.decompress(segment.packed), type=list[Item])


def _size_of(segment: Segment) -> int:
    return len(segment.packed) + len(segment.opening) * _EVENT_BYTES


def _describe_state(view: ClusterView) -> tuple[Event, ...]:
    """Return the events that recreate the lab's process states, places, faults and violations in a new trace."""
    assert view.lab is not None, "a session begins with `LabOpened`"
    events: list[Event] = [active.fault for active in view.faults.values()]
    for node in view.nodes.values():
        # The last change of a running process may be the end of a pause, which a new trace would show as a start.
        since_us = view.lab.at_us if node.process == "up" else node.since_us
        events.append(ProcessChanged(since_us, node.node, node.process, 0, 0, node.reason))
    events += view.checks.values()
    if view.group is not None:
        events.append(view.group)
    if view.places != NO_PLACES:
        events.append(PlacesChanged(view.lab.at_us, view.places, "start"))
    if view.frozen:
        events.append(FreezeChanged(view.now_us, frozen=True))
    return tuple(events)
