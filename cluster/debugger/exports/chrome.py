"""Exports a trace as JSON in Chrome's Trace Event Format, which the Perfetto trace viewer displays as a timeline.

Each node has a horizontal *track*. Each turn is a bar on that track, called a *slice*. A message is an arrow from the
slice that sent it to the slice that received it. Leader terms and faults are slices too. Lost messages and invariant
violations are *markers*, which have no duration.

Invariant: slices on a track never partly overlap. Perfetto attaches each end of an arrow to the innermost slice at that
time, which must be the slice of the right turn.
"""

import json
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, Final

import msgspec

from cluster.commands import display_command
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.descriptions import describe_loss, describe_turn, format_seconds
from cluster.debugger.exports.export import Export
from cluster.debugger.traces.participants import participant_number, sort_participants
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import SentMessage, Turn
from cluster.text.escaping import escape_controls

ChromeEvent = dict[str, Any]
_SLICE_SEPARATION_US: Final = 0.001  # separates two inputs of one node in the same microsecond
_SLICE_MAX_US: Final = 100.0  # the maximum length of a turn's slice
_PROCESS_ID: Final = 1_000  # differs from every track id, or Perfetto would label that track as the main thread
_FIRST_FAULT_TRACK: Final = _PROCESS_ID + 1  # the id of the first fault track
_N0_TRACK: Final = _PROCESS_ID - 1  # a node's track id is its number, except for node n0: Perfetto reserves id 0
# Chrome's codes for a slice, an arrow start, an arrow end and a marker. Events with the same timestamp are written in
# this order, so that a slice exists before an arrow attaches to it.
_PHASE_ORDER: Final = ("X", "s", "f", "i")


class _SliceBounds(msgspec.Struct, frozen=True, gc=False):
    begin_us: float
    end_us: float


def export_chrome(trace: RunTrace, first_step: int, last_step: int) -> Export:
    """Export the trace's events numbered `first_step` to `last_step` as one JSON document."""
    turns = [turn for turn in trace.turns if first_step <= turn.step <= last_step]
    slices = _compute_slice_bounds(turns)
    faults = list(_fault_events(trace, turns[0].at_us, turns[-1].at_us)) if turns else []
    events = [
        *faults,
        *_leader_term_events(turns, slices, trace),
        *_turn_events(turns, slices, trace),
        *_arrow_events(trace, turns, slices),
        *_loss_events(turns, trace),
    ]
    # The sort is stable, so a leader term stays ahead of the slices that it contains.
    events.sort(key=lambda event: (float(event["ts"]), _PHASE_ORDER.index(event["ph"])))
    tracks = {_track_id(turn.node): turn.node for turn in turns} | {int(fault["tid"]): "faults" for fault in faults}
    document = json.dumps(
        {"traceEvents": [*_track_name_events(tracks), *events], "displayTimeUnit": "ms"}, ensure_ascii=False
    )
    return Export(escape_controls(document))


def _track_id(participant: str) -> int:
    return participant_number(participant) or _N0_TRACK


def _compute_slice_bounds(turns: list[Turn]) -> list[_SliceBounds]:
    """Compute a slice for each turn, such that the slices of one node never overlap."""
    positions_by_node: dict[NodeId, list[int]] = {}
    begins: list[float] = []
    for position, turn in enumerate(turns):
        before = positions_by_node.setdefault(turn.node, [])
        at = float(turn.at_us)
        begins.append(max(at, round(begins[before[-1]] + _SLICE_SEPARATION_US, 3)) if before else at)
        before.append(position)
    # A turn has no duration in the trace. To make its name readable, extend its slice towards the node's next turn.
    ends = [begin + _SLICE_MAX_US for begin in begins]
    for node_positions in positions_by_node.values():
        for position, following in pairwise(node_positions):
            ends[position] = min(ends[position], begins[following])
    return [_SliceBounds(begin, end) for begin, end in zip(begins, ends, strict=True)]


def _track_name_events(tracks: dict[int, str]) -> Iterator[ChromeEvent]:
    yield {"ph": "M", "name": "process_name", "pid": _PROCESS_ID, "args": {"name": "faultline"}}
    for number, name in sorted(tracks.items()):
        yield {"ph": "M", "name": "thread_name", "pid": _PROCESS_ID, "tid": number, "args": {"name": name}}
        position = 0 if number == _N0_TRACK else number
        yield {
            "ph": "M",
            "name": "thread_sort_index",
            "pid": _PROCESS_ID,
            "tid": number,
            "args": {"sort_index": position},
        }


def _slice_event(track: int, begin_us: float, end_us: float, name: str, category: str) -> ChromeEvent:
    return {
        "ph": "X",
        "name": name,
        "cat": category,
        "ts": begin_us,
        "dur": round(end_us - begin_us, 3),
        "pid": _PROCESS_ID,
        "tid": track,
    }


def _turn_events(turns: list[Turn], slices: list[_SliceBounds], trace: RunTrace) -> Iterator[ChromeEvent]:
    for turn, bounds in zip(turns, slices, strict=True):
        delivery = trace.find_message(turn.trigger)
        changed = {changed.field: [changed.before, changed.after] for changed in turn.changed}
        sentence = describe_turn(trace, turn)
        transit = (
            {}
            if delivery is None
            else {"message": delivery.sent.number, "under_way_us": turn.at_us - delivery.sent.at_us}
        )
        # Perfetto counts time from the first event of a file, which may be a part of a run.
        args = {"step": turn.step, "at": format_seconds(turn.at_us), "told": sentence, **transit, **changed}
        yield {
            **_slice_event(_track_id(turn.node), bounds.begin_us, bounds.end_us, turn.input_kind, turn.input_kind),
            "args": args,
        }


def _leader_term_events(turns: list[Turn], slices: list[_SliceBounds], trace: RunTrace) -> Iterator[ChromeEvent]:
    """Yield a slice for each period in which a node is the leader."""
    spans: dict[
        NodeId, tuple[int, _SliceBounds]
    ] = {}  # node -> the term that it leads (0 if none), and the slice so far
    for turn, bounds in zip(turns, slices, strict=True):
        # A slice ends when the leader steps down, or at its last turn before a crash.
        term = _term_as_leader(trace, turn)
        term_led, span = spans.get(turn.node, (0, bounds))
        if term_led == term:
            spans[turn.node] = (term_led, _SliceBounds(span.begin_us, bounds.end_us))
            continue
        if term_led:
            yield _slice_event(
                _track_id(turn.node),
                span.begin_us,
                span.end_us if turn.input_kind == START else bounds.begin_us,
                f"leader of term {term_led}",
                "leader",
            )
        spans[turn.node] = (term, bounds)
    for node, (term_led, span) in spans.items():
        if term_led:
            yield _slice_event(_track_id(node), span.begin_us, span.end_us, f"leader of term {term_led}", "leader")


def _term_as_leader(trace: RunTrace, turn: Turn) -> int:
    """Return the term that the node leads after `turn`, or 0 if it is not the leader."""
    is_leader = trace.value(turn.node, "role", turn.step) == "leader"
    return trace.int_value(turn.node, "term", turn.step) if is_leader else 0


def _arrow_events(trace: RunTrace, turns: list[Turn], slices: list[_SliceBounds]) -> Iterator[ChromeEvent]:
    """Yield the start and end events of an arrow for each received message. Omit background traffic such as gossip."""
    received_slices = {
        turn.trigger: bounds
        for turn, bounds in zip(turns, slices, strict=True)
        if turn.sender and turn.input_kind not in trace.protocols.background_kinds
    }
    for turn, bounds in zip(turns, slices, strict=True):
        for sent in turn.sent:
            if sent.number in received_slices and trace.sending_turn(sent.number) is turn:  # an edit resends
                # The message id serves as the arrow id, which must be unique.
                common: ChromeEvent = {"cat": "message", "name": sent.kind, "id": sent.number, "pid": _PROCESS_ID}
                yield {**common, "ph": "s", "ts": bounds.begin_us, "tid": _track_id(sent.sender)}
                yield {
                    **common,
                    "ph": "f",
                    "bp": "e",
                    "ts": received_slices[sent.number].begin_us,
                    "tid": _track_id(sent.receiver),
                }


def _loss_events(turns: list[Turn], trace: RunTrace) -> Iterator[ChromeEvent]:
    """Yield markers for lost messages."""
    # A crash can lose hundreds of messages, so losses with the same node, time and cause share one marker.
    lost: dict[tuple[NodeId, Micros, str], list[SentMessage]] = {}
    for turn in turns:
        for sent in turn.sent:
            if (
                sent.kind not in trace.protocols.background_kinds
                and (end := trace.find_message(sent.number)) is not None
                and end.lost is not None
            ):
                node = sent.sender if end.lost.location == "sender" else sent.receiver
                lost.setdefault((node, end.lost.at_us, describe_loss(end.lost)), []).append(sent)
    for (node, at_us, cause), messages in lost.items():
        kinds = {sent.kind for sent in messages}
        receivers = sort_participants({sent.receiver for sent in messages})
        what = (
            f"{kinds.pop()} to {', '.join(receivers)}"
            if len(messages) == len(receivers) and len(kinds) == 1
            else f"{len(messages)} messages"
        )
        mark = {"ph": "i", "s": "t", "cat": "message", "name": f"{what} lost: {cause}"}
        args = {"messages": [f"m{sent.number}, {sent.kind} from {sent.sender}" for sent in messages]}
        yield {**mark, "ts": float(at_us), "pid": _PROCESS_ID, "tid": _track_id(node), "args": args}


def _fault_events(trace: RunTrace, begin_us: Micros, end_us: Micros) -> Iterator[ChromeEvent]:
    """Yield slices for the faults active in a time range, packed into few tracks, and markers for violations."""
    ends = {record.event.id: record.event.at_us for record in trace.events if isinstance(record.event, FaultEnded)}
    free_from: list[Micros] = []  # for each track, the time at which it becomes free
    for record in trace.events:
        if isinstance(record.event, CheckStatusChanged) and begin_us <= record.event.at_us <= end_us:
            marker = {
                "ph": "i",
                "s": "t",
                "cat": "law",
                "name": f"'{display_check(record.event.check_name)}' violated",
                "args": {"told": record.event.evidence},
            }
            yield {**marker, "ts": float(record.event.at_us), "pid": _PROCESS_ID, "tid": _FIRST_FAULT_TRACK}
        if not isinstance(record.event, FaultBegan):
            continue
        began = max(record.event.at_us, begin_us)
        ended = min(ends.get(record.event.id, end_us), end_us)
        if began > ended:
            continue
        track = next((track for track, free in enumerate(free_from) if free <= began), len(free_from))
        free_from[track:] = [ended, *free_from[track + 1 :]]
        yield _slice_event(
            _FIRST_FAULT_TRACK + track,
            float(began),
            float(ended),
            f"fault #{record.event.id}: {display_command(record.event.text)}",
            "fault",
        )
