"""`RequestTimeline`: the entries of an application's run, in time order.

Requests are not steps of the trace, because scripts name steps by their numbers. An entry only points to a step: that
of its packet, or else the last step before it. A recording of `own` has no packets, so its entries often share a step.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Literal

import msgspec

from cluster.commands import display_command
from cluster.core.types import Micros
from cluster.debugger.diagrams.diagram_rows import is_first_start
from cluster.debugger.logged_run import LoggedRun
from cluster.debugger.user_systems.servers import select_notes
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.sequence import Condition
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import DISK_TAG
from cluster.telemetry.events import ENDED_WITH_LAB, CheckStatusChanged, FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.turns import ExternalEvent

EntryKind = Literal["request", "response", "log", "fault", "repair", "process", "check"]
_PROCESS_FAULTS = ("crash", "power", "stop", "pause")
_moment = attrgetter("step", "at_us")


class Entry(msgspec.Struct, gc=False):
    """One moment of the run.

    Attributes:
        at_us: On the clock of the steps.
        node: The program that acts, or "".
        text: The words of an entry without a `request`.
        fault: The ID of the fault that it begins or ends, or 0.
        index: Its position in the timeline.
    """

    at_us: Micros
    step: int
    kind: EntryKind
    node: str = ""
    text: str = ""
    request: RequestRecord | None = None
    fault: int = 0
    index: int = 0


class RequestTimeline:
    """The entries of a finished run.

    Attributes:
        sent, answered: The entries of the requests and of the responses, by request ID.
        strikes: The fault that was aimed at a request, by request ID.
        is_complete: Whether no limit has left a request out.
    """

    def __init__(self, run: LoggedRun, records: StoryRecords) -> None:
        self.trace = run.trace
        self.to_trace_time = run.to_trace_time
        self._time_of_step = run.at_us
        self.requests = records.requests
        self.is_complete = not records.lacks_requests
        self.strikes = _find_strikes(records)
        self.logs = list(self._list_logs())
        self.events = list(self._list_events())
        self.sent: dict[int, Entry] = {}
        self.answered: dict[int, Entry] = {}
        self._add_requests(run)
        self.entries = [*self.events, *self.logs, *self.sent.values(), *self.answered.values()]
        self.entries.sort(key=_order_entry)
        for index, entry in enumerate(self.entries):
            entry.index = index

    def name(self, node: str) -> str:
        return self.trace.protocols.server_names.get(node, node)

    def find_condition(self, node: str, step: int) -> Condition:
        state = self.trace.process_state(node, step)
        if state == "paused":
            return "paused"
        if state != "down":
            return ""
        change = self.trace.last_process_change(node, step)
        return "finished" if change and change.ending else "down"

    def list_at_step(self, step: int) -> Sequence[Entry]:
        """Return the entries of a step itself, without the later ones that only point to it."""
        moment = (step, self._time_of_step(step))
        first = bisect_left(self.entries, moment, key=_moment)
        return self.entries[first : bisect_right(self.entries, moment, key=_moment)]

    def find_at_step(self, step: int) -> Entry | None:
        """Return the entry that shows a step, if any. A lost response also shows the fault that lost it."""
        for record in self.trace.events_at(step):
            for number, fault in self.strikes.items():
                is_same = isinstance(record.event, FaultBegan | FaultEnded) and record.event.id == fault.id
                if is_same and self.requests[number].loss in ("request", "response"):
                    return self.answered.get(number)
        return next(iter(self.list_at_step(step)), None)

    def find_last_of_step(self, step: int) -> Entry | None:
        """Return the last entry that has happened by the end of a step, if any."""
        count = bisect_right(self.entries, (step, self._time_of_step(step)), key=_moment)
        return self.entries[count - 1] if count else None

    def find_until(self, at_us: Micros) -> Entry:
        """Return the last entry up to a time, or else the first of all."""
        count = bisect_right(self.entries, at_us, key=attrgetter("at_us"))
        return self.entries[max(0, count - 1)]

    def _list_logs(self) -> Iterator[Entry]:
        for turn, note in select_notes(self.trace.turns, "log"):
            if not note.text.startswith(DISK_TAG):  # the simulator's words, not the program's
                yield Entry(turn.at_us, turn.step, "log", turn.node, note.text.expandtabs(1))

    def _list_events(self) -> Iterator[Entry]:
        drawn = {fault.id for number, fault in self.strikes.items() if self.requests[number].loss == "response"}
        lasting: dict[int, str] = {}
        failed_checks = set()
        for record in self.trace.events:
            match event := record.event:
                case FaultBegan() if event.id not in drawn:
                    text = self.trace.protocols.name_servers(display_command(event.text))
                    yield Entry(event.at_us, record.step, "fault", text=f"fault {event.id}: {text}", fault=event.id)
                    if event.kind not in _PROCESS_FAULTS:  # the process's own entry shows the end of those
                        lasting[event.id] = text
                case FaultEnded() if event.id in lasting and event.reason != "done":
                    text = f"fault {event.id} ends: {lasting[event.id]}"
                    yield Entry(event.at_us, record.step, "repair", text=text, fault=event.id)
                case ProcessChanged() if not is_first_start(record) and event.reason != ENDED_WITH_LAB:
                    text = f"{self.name(event.node)} {_describe_process(record, event)}"
                    yield Entry(event.at_us, record.step, "process", event.node, text)
                case CheckStatusChanged() if event.check_name not in failed_checks:
                    failed_checks.add(event.check_name)
                    text = f"{display_check(event.check_name)} fails: {event.evidence}"
                    yield Entry(event.at_us, record.step, "check", text=text)

    def _add_requests(self, run: LoggedRun) -> None:
        # The steps of the packets, by time, sender and receiver. A request is complete with its last packet.
        departures: dict[tuple[Micros, str, str], int] = {}
        arrivals: dict[tuple[Micros, str, str], int] = {}
        for turn in self.trace.turns:
            for sent in turn.sent:
                departures[turn.at_us, turn.node, sent.receiver] = turn.step
            if turn.sender:
                arrivals[turn.at_us, turn.sender, turn.node] = turn.step
        for lost in self.trace.losses:
            if packet := self.trace.find_message(lost.number):
                arrivals[lost.at_us, packet.sent.sender, packet.sent.receiver] = lost.step
        for request in self.requests.values():
            at_us = run.to_trace_time(request.sent_us)
            step = departures.get((at_us, request.source, request.target)) or run.step_at_host_time(request.sent_us)
            self.sent[request.id] = Entry(at_us, step, "request", request.source, request=request)
            if not request.ended_us:
                continue
            at_us = run.to_trace_time(request.ended_us)
            end = arrivals.get((at_us, request.target, request.source)) or run.step_at_host_time(request.ended_us)
            self.answered[request.id] = Entry(at_us, max(step, end), "response", request.target, request=request)


def _order_entry(entry: Entry) -> tuple[int, Micros, int]:
    """In virtual time, a response and the caller's next request share an instant."""
    return entry.step, entry.at_us, entry.request.id if entry.request else 0


def _find_strikes(records: StoryRecords) -> dict[int, FaultBegan]:
    faults = {event.at_us: event for event in records.context if isinstance(event, FaultBegan)}
    strikes = {}
    for crash in records.crashes:
        if crash.request in records.requests and crash.at_us in faults:
            strikes[crash.request] = faults[crash.at_us]
    return strikes


def _describe_process(record: ExternalEvent, event: ProcessChanged) -> str:
    if record.ending:
        return record.ending
    if event.state == "down":
        return f"is down: {event.reason}"
    if event.state == "paused":
        return "is paused"
    return "resumes" if record.previous_state == "paused" else "is up again"
