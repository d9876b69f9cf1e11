"""Finds the debugger's step for each line of a story."""

from collections.abc import Iterator

from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.exchanges import outcome_step, record_of
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.debugger.user_systems.run import ObservedRun
from cluster.debugger.user_systems.servers import select_notes
from cluster.failure_story.model import StoryLine
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START


def find_story_step(run: ObservedRun, line: StoryLine) -> int:
    """Return the step of the line's event or, if the trace lacks it, the last step up to its time."""
    if run.request_timeline and (entry := find_story_entry(run.request_timeline, line)):
        return entry.step
    last = run.step_at_host_time(line.at_us)
    if message := run.trace.find_message(line.message):
        if line.kind == "operation":  # its line has the ID of the request, and the time of the response
            for turn in run.trace.turns_within(message.sent.step, last):
                for sent in turn.sent:
                    if (record_of(sent).cause_kind, record_of(sent).cause) == ("request", line.message):
                        message = run.trace.find_message(sent.number) or message
        return outcome_step(message)
    # In virtual time, many steps share a timestamp.
    steps = range(run.step_at_host_time(line.at_us - 1) + 1, last + 1)
    if line.kind == "repair":  # prefer the restart to the end of the fault, which precedes it
        steps = steps[::-1]
    return next((step for step in steps if any(_compare_records(run.trace, step, line))), last)


def find_story_entry(timeline: RequestTimeline, line: StoryLine) -> Entry | None:
    """Return the entry of a line about a request. If the request waited, its line has the time of the response."""
    if line.request is None:
        return None
    entries = timeline.sent if line.at_us == line.request.sent_us else timeline.answered
    return entries.get(line.request.id)


def _compare_records(trace: RunTrace, step: int, line: StoryLine) -> Iterator[bool]:
    turns = trace.turns_at(step)
    if line.kind == "operation":
        yield from (each.operation.node in line.nodes for _, each in select_notes(turns, "history") if each.operation)
    elif line.kind in ("role", "state"):
        yield from (turn.node in line.nodes for turn in turns if turn.changed and turn.input_kind != START)
    for record in trace.events_at(step):
        match line.kind, record.event:
            case ("fault" | "disk", FaultBegan(id=number)) | ("repair", FaultEnded(id=number)):
                yield number == line.fault
            case ("repair" | "exit", ProcessChanged(node=node, state=state)):
                yield node in line.nodes and (state == "down") == (line.kind == "exit")
            case ("check" | "state", CheckStatusChanged()):
                yield True
