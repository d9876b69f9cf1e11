"""Converts a simulated run into the events and turn reports that a live lab would produce."""

from collections.abc import Iterator

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turn_reports import LossReport, RawTurn, capture_turn, encode_turn_reports
from cluster.telemetry.tracing.turns import FIELDS, LostMessage, Turn

START_US: Micros = 5_000_000


def events(trace: RunTrace) -> list[FaultBegan | FaultEnded | ProcessChanged]:
    return [replace(one.event, at_us=START_US + one.event.at_us) for one in trace.events]


def reports(trace: RunTrace, nodes: tuple[NodeId, ...]) -> Iterator[tuple[NodeId, bytes]]:
    """Yield the encoded turn reports node by node, then the loss reports."""
    for node in nodes:
        yield node, encode_turn_reports([note_of(turn, trace) for turn in trace.turns if turn.node == node])
    for lost in trace.losses:
        report = loss_report(lost, trace)
        yield report.sender, encode_turn_reports([report])


def note_of(turn: Turn, trace: RunTrace) -> RawTurn:
    fields = tuple(trace.value(turn.node, field, turn.step) for field in FIELDS) if turn.changed else ()
    sent = [(sent.receiver, sent.message) for sent in turn.sent]
    taken = START if turn.input_kind == START else turn.input
    return capture_turn(START_US + turn.at_us, turn.at_us, taken, fields, sent, turn.writes, turn.reports)


def loss_report(lost: LostMessage, trace: RunTrace) -> LossReport:
    letter = trace.find_message(lost.number)
    assert letter is not None
    sent = letter.sent
    return LossReport(
        START_US + lost.at_us, sent.sender, sent.receiver, lost.location, lost.cause, lost.fault, sent.message
    )
