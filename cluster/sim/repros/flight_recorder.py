"""Records the end of a simulated run, in the same format as a live lab's recording.

A repro stores this recording. The `debug` and `replay` commands can then show the failure even after the simulator has
changed.

Only the newest part of the run, the *window*, is kept, which bounds the memory and the file size. Whatever leaves the
window is folded into an *initial state*, with which the recording begins.
"""

import zlib
from collections import deque
from collections.abc import Iterator
from itertools import groupby
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.net.wire import CONTROL, encode_event_frames
from cluster.sim.repros.repro_format import RECORDING_BYTES_MAX as RECORDING_BYTES_MAX
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry import events as e
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.observed import ObservedInput, ObservedMessage
from cluster.telemetry.tracing.turn_reports import LossReport, RawTurn, capture_turn, encode_turn_reports
from cluster.telemetry.tracing.turns import (
    FIELDS,
    INITIAL_FIELD_VALUES,
    LostMessage,
    SentMessage,
    TraceRecord,
    Turn,
    Value,
)

ITEMS_MAX: Final = 10_000  # events, turns (a node's handling of one input) and lost messages
_ITEMS_PER_FRAME: Final = 64


class _TurnWithState(NamedTuple):
    """A node's handling of one input, with the node's state (role, term and so on) afterwards."""

    turn: Turn
    fields: tuple[Value, ...]


_WindowItem = e.Event | _TurnWithState | LossReport


def record_run(setup: Setup, items_max: int = ITEMS_MAX, bytes_max: int = RECORDING_BYTES_MAX) -> bytes:
    """Run a simulation and return the frames of its recording, compressed."""
    recorder = _FlightRecorder(items_max)
    simulation = SteppedRun(setup, recorder.add_event, TurnRecorder(recorder.add_trace_record))
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    return zlib.compress(recorder.encode(bytes_max))


def decompress_recording(data: bytes, name: str) -> bytes:
    """Return the frames that `record_run` compressed.

    Raise `UsageError` if they are damaged or exceed `RECORDING_BYTES_MAX`. `name` identifies the file in the error.
    """
    decompressor = zlib.decompressobj()
    try:
        frames = decompressor.decompress(data, RECORDING_BYTES_MAX + 1)
    except zlib.error as error:
        raise UsageError(f"{name}: the stored recording is damaged ({error})") from error
    if len(frames) > RECORDING_BYTES_MAX:
        raise UsageError(f"{name}: the stored recording is larger than the limit of {RECORDING_BYTES_MAX:,} bytes")
    if not decompressor.eof:
        raise UsageError(f"{name}: the stored recording is truncated")
    return frames


class _FlightRecorder:
    """Keeps a sliding window of the newest items of a run, and the cluster state at the start of the window."""

    def __init__(self, items_max: int) -> None:
        self._items_max = items_max
        self._window: deque[_WindowItem] = deque()
        self._fields: dict[NodeId, tuple[Value, ...]] = {}
        self._in_flight: dict[int, SentMessage] = {}
        # The initial state: the newest event for each subject, and each node's fields.
        self._initial_events: dict[tuple[object, ...], e.Event] = {}
        self._initial_fields: dict[NodeId, tuple[Value, ...]] = {}
        self._window_start_us: Micros = 0

    def add_event(self, event: e.Event | HistoryLine) -> None:
        if isinstance(event, HistoryLine):
            return  # client requests are in the turns
        if isinstance(event, e.CheckStatusChanged | e.LabClosed):
            # A reader orders by time, and these must follow the turn that ends the run.
            event = replace(event, at_us=event.at_us + 1)
        self._append(event)

    def add_trace_record(self, record: TraceRecord) -> None:
        """Add a turn or a lost message from the debugger's trace to the window."""
        if isinstance(record, Turn):
            self._add_turn(record)
        elif isinstance(record, LostMessage) and (sent := self._in_flight.pop(record.number, None)) is not None:
            assert not isinstance(sent.message, ObservedMessage), "the simulator runs only built-in nodes"
            self._append(
                LossReport(
                    record.at_us, sent.sender, sent.receiver, record.location, record.cause, record.fault, sent.message
                )
            )

    def _add_turn(self, turn: Turn) -> None:
        fields = list(self._fields.get(turn.node, INITIAL_FIELD_VALUES))
        for change in turn.changed:
            fields[FIELDS.index(change.field)] = change.after
        self._fields[turn.node] = tuple(fields)
        self._in_flight.pop(turn.trigger, None)
        self._in_flight.update((sent.number, sent) for sent in turn.sent)
        self._append(_TurnWithState(turn, self._fields[turn.node]))

    def _append(self, item: _WindowItem) -> None:
        self._window.append(item)
        if len(self._window) > self._items_max:
            self._evict_oldest()

    def _evict_oldest(self) -> None:
        match self._window.popleft():
            case _TurnWithState(turn=turn, fields=fields):
                self._initial_fields[turn.node] = fields
                self._window_start_us = turn.at_us
            case e.FaultEnded(id=fault):
                self._initial_events.pop((e.FaultBegan, fault), None)
            case e.FaultBegan(id=fault) as event:
                self._fold_into_initial_state((e.FaultBegan, fault), event)
            case e.LabOpened() | e.FaultPlanChanged() | e.MembershipReported() as event:
                self._fold_into_initial_state((type(event),), event)
            case e.ProcessChanged(node=node) | e.RoleReported(node=node) | e.NodeState(node=node) as event:
                self._fold_into_initial_state((type(event), node), event)

    def _fold_into_initial_state(self, subject: tuple[object, ...], event: e.Event) -> None:
        """Keep an evicted event as the latest one about `subject`, such as one node's role."""
        self._initial_events.pop(subject, None)  # keeps the dictionary in time order
        self._initial_events[subject] = event

    def encode(self, bytes_max: int) -> bytes:
        """Encode the window as frames. While the result exceeds `bytes_max`, drop the older half of the window."""
        while True:
            frames = b"".join((*self._event_frames(), *self._turn_frames()))
            if len(frames) <= bytes_max or len(self._window) <= 1:
                return frames
            for _ in range(len(self._window) // 2):
                self._evict_oldest()

    def _event_frames(self) -> Iterator[bytes]:
        events = [
            *self._initial_events.values(),
            *(item for item in self._window if not isinstance(item, _TurnWithState | LossReport)),
        ]
        for start in range(0, len(events), _ITEMS_PER_FRAME):
            yield from encode_event_frames(tuple(events[start : start + _ITEMS_PER_FRAME]))

    def _turn_frames(self) -> Iterator[bytes]:
        """Yield the frames that hold the turns and lost messages, in the order in which they occurred.

        A reader relies on this order for items that have the same timestamp.
        """
        for node, reports in groupby(self._encodable_turns_and_losses(), key=lambda report: report[0]):
            batch = [report for _, report in reports]
            for start in range(0, len(batch), _ITEMS_PER_FRAME):
                yield CONTROL.encode(TraceBatch(node, encode_turn_reports(batch[start : start + _ITEMS_PER_FRAME])))

    def _encodable_turns_and_losses(self) -> Iterator[tuple[NodeId, RawTurn | LossReport]]:
        for node, fields in self._initial_fields.items():
            yield node, capture_turn(self._window_start_us, self._window_start_us, TRACE_STARTED, fields)
        for item in self._window:
            if isinstance(item, LossReport):
                yield item.sender, item
            elif isinstance(item, _TurnWithState):
                yield item.turn.node, _to_raw_turn(item)


def _to_raw_turn(item: _TurnWithState) -> RawTurn:
    """Convert a turn to the tuple that a live node would encode."""
    turn = item.turn
    assert not isinstance(turn.input, ObservedInput), "the simulator runs only built-in nodes"
    sent = [(each.receiver, each.message) for each in turn.sent if not isinstance(each.message, ObservedMessage)]
    handled_input = START if turn.input_kind == START else turn.input
    return capture_turn(
        turn.at_us, turn.at_us, handled_input, item.fields if turn.changed else (), sent, turn.writes, turn.reports
    )
