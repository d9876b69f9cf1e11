"""Loads the recording of a lab for the debugger.

Built-in nodes record a trace only after the command `messages on`.
"""

from typing import Final

from cluster.core.errors import ProtocolError, UsageError
from cluster.core.types import Micros, is_node_id
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.recording import Recording
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.events import LabOpened
from cluster.telemetry.tracing.turn_reports import decode_report_times
from cluster.text.escaping import quote_path

END_OF_TIME_US: Final = 1 << 62  # later than any timestamp
_TEXT_FIELDS: Final = ("role", "vote", "leader")  # the traced Raft fields whose values are strings


def load_recorded_run(recording: Recording, period: tuple[Micros, Micros] | None = None) -> RecordedRun:
    """Load the recording of a lab of built-in nodes. Raise `UsageError` if the trace is missing or invalid.

    With a `period` of two host times, load only the messages of about that time.
    """
    name = recording.path
    opened = recording.event(0)
    assert isinstance(opened, LabOpened), "`Recording` checks the first event"
    if opened.kind == KIND_USER_NODES:
        raise UsageError(
            f"{name} was recorded by `faultline own`; to view its messages: faultline replay {quote_path(name)}"
        )
    if not recording.has_trace:
        raise UsageError(
            f'{name} contains no messages (record them with ":messages on"); '
            f"to simulate them, add --what-if; to view its events: faultline replay {quote_path(name)}"
        )
    # `over`: the lab has ended, so the trace is never trimmed.
    run = RecordedRun(opened, over=True)
    for event in recording.events(1, recording.event_count):
        run.add_event(event)
    for turns in recording.trace_batches():
        _check_node_name(turns.node, name)
        try:
            if period is None or _is_in_period(turns.body, *period):
                run.add_reports(turns.node, turns.body, turns.dropped_count)
        except ProtocolError as error:
            raise UsageError(f"{name}: {error} (it may have been recorded by another faultline version)") from error
    # Move all queued reports into the trace.
    run.merge_until(END_OF_TIME_US)
    for turn in run.trace.turns:
        for node in (turn.sender or turn.node, *(sent.receiver for sent in turn.sent)):
            _check_node_name(node, name)
        for change in turn.changed:
            if change.after is not None and isinstance(change.after, str) != (change.field in _TEXT_FIELDS):
                raise UsageError(
                    f"{name}: the recorded {change.field} of {turn.node} has the wrong type: {change.after!r:.40}"
                )
    return run


def _is_in_period(body: bytes, from_us: Micros, to_us: Micros) -> bool:
    return any(from_us <= at_us <= to_us for at_us in decode_report_times(body))


def load_observed_run(recording: Recording) -> ObservedRun:
    """Load the recording of a lab of user-supplied nodes.

    Such nodes record no trace, so the result is built from the message events in the recording.
    """
    opened = recording.event(0)
    assert isinstance(opened, LabOpened), "`Recording` checks the first event"
    run = ObservedRun(opened, over=True)
    for event in recording.events(1, recording.event_count):
        run.add_event(event)
    for line in recording.history():
        run.add_event(line)
    run.merge_until(END_OF_TIME_US)
    return run


def _check_node_name(node: str, path: str) -> None:
    if not is_node_id(node):
        raise UsageError(f"{path}: a recorded message has an invalid node name: {node[:40]!r}")
