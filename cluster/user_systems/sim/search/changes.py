"""Lists the events of a recorded run that an experiment can undo, and builds the setup that undoes each.

Invariant: an experiment keeps the run's other choices: each message's latency and loss (see `pins`), each fault's
target, and the end of the workload.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain
from statistics import median_low
from typing import NamedTuple

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.commands import display_command
from cluster.commands.script import ScriptLine
from cluster.commands.targets import is_client_name
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.diagnosis import UNRECOVERED, Cause, CauseKind
from cluster.scripts.schedule import executed_command
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MessageRecord, MessagesLogged
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, LabOpened
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.tracing.observed import ObservedMessage
from cluster.text.phrases import join_words
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.setup import HOP_US, Pin, ProgramSetup, parse_lines

_LATE_FACTOR = 5  # a message is late if it takes this many times the usual delay
_MESSAGES_NAMED_MAX = 2

Edit = Callable[[ProgramSetup], ProgramSetup]


class Change(NamedTuple):
    """How to undo one event. `control` disturbs the run at the same point, but leaves the event in place.

    The text of `cause` lacks the experiment's result.
    """

    cause: Cause
    undo: Edit
    control: Edit | None = None


def list_records(recorded: Sequence[Event | HistoryLine]) -> dict[int, MessageRecord]:
    """Return the last record of each message, by ascending ID. A server's packets cannot be changed, so omit them."""
    if recorded and isinstance(recorded[0], LabOpened) and recorded[0].servers:
        return {}
    records = {each.id: each for event in recorded if isinstance(event, MessagesLogged) for each in event.records}
    return dict(sorted(records.items()))


class RunChanges:
    """The possible changes to a run. They apply to `setup`, which by itself repeats the run."""

    def __init__(self, outcome: ProgramOutcome, recorded: Sequence[Event | HistoryLine]) -> None:
        self._outcome = outcome
        self._records = list_records(recorded)
        self._sent = [
            record
            for record in self._records.values()
            if not is_client_name(record.sender)
            and not is_client_name(record.dest)
            and record.cause_kind != "duplicate"
        ]
        self._positions = {record.id: position for position, record in enumerate(self._sent)}
        delays_us = [_delay_us(each) for each in self._sent if each.state == MESSAGE_DELIVERED and not each.fault]
        self._usual_delay_us = median_low(delays_us or [HOP_US + outcome.setup.options.latency_us])
        began = [event for event in recorded if isinstance(event, FaultBegan) and not event.changed_us]
        self._healed_us = max((event.at_us for event in recorded if isinstance(event, FaultEnded)), default=0)
        self._unmatched = list(zip(began, outcome.injected, strict=True))
        self._fault_changes: list[Change] = []
        self.setup = replace(
            outcome.setup,
            duration_us=outcome.ended_us,
            pins=tuple(self._build_pins()),
            faults=tuple(self._resolve_faults(outcome.setup.faults)),
            script=tuple(self._resolve_faults(outcome.setup.script)),
        )

    @property
    def is_exact(self) -> bool:
        """Whether `setup` only names the targets of the faults, so that no rerun has to show that it still fails."""
        original = self._outcome.setup
        begun = tuple(line.text for line in self._outcome.injected)
        return self.setup == replace(original, faults=begun)

    def list_families(self) -> list[list[Change]]:
        """Return the changes in families of similar ones. Within a family, the likeliest cause is first."""
        return [
            self._fault_changes[::-1],
            list(self._list_unsynced_writes()),
            list(self._list_duplicates()),
            list(self._list_thread_switches()),
            self._list_delays(),
            list(self._list_losses()),
        ]

    def undo(self, cause: Cause) -> ProgramSetup:
        """Return the setup of a stored cause's experiment. Raise `UsageError` if the run has no such event."""
        similar = (each for each in chain.from_iterable(self.list_families()) if each.cause.number == cause.number)
        for change in chain.from_iterable(map(self.list_variants, similar)):
            if replace(change.cause, text=cause.text, event=cause.event, condition=cause.condition) == cause:
                return change.undo(self.setup)
        raise UsageError("this cause does not occur in the run: the repro was edited")

    def find_fault(self, fault_id: int) -> Change:
        """Return the change that removes a fault. Raise `UsageError` if the run has no such fault."""
        changes = {change.cause.number: change for change in self._fault_changes}
        if fault_id not in changes:
            raise UsageError(f"there is no fault {fault_id} to drop; from step 0, 'find fault' lists them")
        return changes[fault_id]

    # ---- messages ---------------------------------------------------------------------------------------------------

    def _build_pins(self) -> Iterator[Pin]:
        counts = Counter[tuple[str, str, Micros]]()
        for record in self._sent:
            turn = (record.sender, record.dest, record.sent_us)
            counts[turn] += 1
            request = ObservedMessage(record).numeric_fields().get("in_reply_to")
            yield Pin(record.sender, record.dest, record.type, record.sent_us, counts[turn], request)

    def _deliver(self, record: MessageRecord, delay_us: Micros) -> Edit:
        return partial(_force_delay, self._positions[record.id], max(1, delay_us))

    def _list_delays(self) -> list[Change]:
        """List the overtaken and the late messages, the most delayed first."""
        changes: list[tuple[Micros, Change]] = []
        earliest: dict[tuple[str, str], MessageRecord] = {}  # the first to arrive of each link's later messages
        for record in reversed(self._sent):
            if record.state != MESSAGE_DELIVERED:
                continue
            later = earliest.get((record.sender, record.dest), record)
            if later.changed_us < record.changed_us:
                changes.append((record.changed_us - later.changed_us, self._deliver_before(record, later)))
                continue
            earliest[record.sender, record.dest] = record
            if _delay_us(record) >= max(MS, _LATE_FACTOR * self._usual_delay_us):
                cause = _cite("late", f"took {_delay_us(record) / MS:,.0f} ms", "on time", record)
                change = Change(cause, self._deliver(record, self._usual_delay_us), self._shift(record))
                changes.append((_delay_us(record) - self._usual_delay_us, change))
        return [change for _, change in sorted(changes, key=lambda entry: -entry[0])]

    def _deliver_before(self, record: MessageRecord, later: MessageRecord) -> Change:
        cause = _cite("overtaken", f"was overtaken by m{later.id}", "in order", record, later)
        return Change(cause, self._deliver(record, later.changed_us - 1 - record.sent_us), self._shift(record))

    def _shift(self, record: MessageRecord) -> Edit:
        return self._deliver(record, _delay_us(record) - 1)

    def list_variants(self, change: Change) -> list[Change]:
        """Return `change`, followed by ever smaller ones: deliveries before each further overtaking message."""
        if change.cause.kind != "overtaken":
            return [change]
        record, first = (self._records[number] for number in change.cause.messages)
        others = [
            each
            for each in self._sent[self._positions[record.id] :]
            if (each.sender, each.dest, each.state) == (record.sender, record.dest, MESSAGE_DELIVERED)
            and first.changed_us < each.changed_us < record.changed_us
        ]
        others.sort(key=lambda each: each.changed_us)
        return [change, *(self._deliver_before(record, each) for each in others)]

    def _list_losses(self) -> Iterator[Change]:
        """List the lost messages, the rarest types first."""
        counts = Counter(record.type for record in self._sent)
        is_unrecovered = self._outcome.find((UNKNOWN, UNRECOVERED))
        for record in sorted(self._sent, key=lambda record: counts[record.type]):
            if record.reason not in ("partition", "loss", "throttle"):
                continue
            if is_unrecovered:  # deliver it as a retry would, because the same fault can also drop the response
                delay_us = self._healed_us - record.sent_us + self._usual_delay_us
                yield Change(
                    _cite("lost", "was lost", "delivered after the faults", record), self._deliver(record, delay_us)
                )
            else:
                yield Change(
                    _cite("lost", "was lost", "delivered", record), self._deliver(record, self._usual_delay_us)
                )

    def _list_duplicates(self) -> Iterator[Change]:
        for copy in reversed(self._records.values()):
            if copy.cause_kind == "duplicate" and copy.state == MESSAGE_DELIVERED:
                record = self._records[copy.cause]
                cause = _cite("duplicated", f"was duplicated as m{copy.id}", "delivered once", record, copy)
                yield Change(cause, self._deliver(record, min(_delay_us(record), _delay_us(copy))))

    # ---- faults, threads and files ----------------------------------------------------------------------------------

    def _resolve_faults(self, lines: Sequence[str]) -> Iterator[str]:
        """Yield the lines with targets such as `leader` resolved, and add a change for each fault that began."""
        for line in parse_lines(self._outcome.setup, lines):
            command = executed_command(line.command)
            match = next((each for each in self._unmatched if each[0].requested_text == command.canonical()), None)
            if match is None:
                yield line.text
                continue
            self._unmatched.remove(match)
            began, injected = match
            resolved = replace(line, command=injected.command) if command is line.command else line
            cause = self._cite_fault(began, replace(resolved, at_us=injected.at_us))
            self._fault_changes.append(Change(cause, partial(_remove_line, resolved.text)))
            yield resolved.text

    def _cite_fault(self, began: FaultBegan, line: ScriptLine) -> Cause:
        text = f"'at {line.at_us / SECOND:.10g} {display_command(line.command.canonical())}'"
        if point := self._outcome.fault_points.get(began.id):
            text += f" struck {point}"
        affected = [record for record in self._sent if record.fault == began.id]
        named = affected if len(affected) <= _MESSAGES_NAMED_MAX else []
        if named:
            text += f" affected {join_words([_name(record) for record in named])}"
        ids = tuple(record.id for record in named)
        return Cause("fault", began.id, began.at_us, "", f"{text}; without it", ids, condition="without this")

    def _list_thread_switches(self) -> Iterator[Change]:
        for stall in reversed(self._outcome.stalls):
            event = f"{stall.node} switched threads at {stall.location}"
            condition = "without the switch"
            text = f"{event}; {condition}"
            cause = Cause("thread-switch", stall.number, stall.at_us, stall.node, text, (), event, condition)
            yield Change(cause, partial(_append, "skipped_stalls", stall))

    def _list_unsynced_writes(self) -> Iterator[Change]:
        # The oldest is first, because keeping a write also keeps the earlier ones of its file.
        for lost in self._outcome.lost_changes:
            text = f"{lost.node} lost the unsynced '{lost.text}' of {lost.at_us / SECOND:.3f} s; kept"
            cause = Cause("unsynced-write", lost.number, lost.at_us, lost.node, text, (), lost.text, "if kept")
            yield Change(cause, partial(_append, "kept_changes", lost))


def _delay_us(record: MessageRecord) -> Micros:
    return record.changed_us - record.sent_us


def _name(record: MessageRecord) -> str:
    return f"m{record.id} ({record.type or 'no type'} {record.sender} → {record.dest})"


def _cite(kind: CauseKind, predicate: str, undone: str, *records: MessageRecord) -> Cause:
    first = records[0]
    event = f"{_name(first)} {predicate}"
    ids = tuple(record.id for record in records)
    return Cause(kind, first.id, first.sent_us, first.dest, f"{event}; {undone}", ids, event, f"if {undone}")


def _force_delay(position: int, delay_us: Micros, setup: ProgramSetup) -> ProgramSetup:
    pins = list(setup.pins)
    pins[position] = replace(pins[position], delay_us=delay_us)
    return replace(setup, pins=tuple(pins))


def _remove_line(text: str, setup: ProgramSetup) -> ProgramSetup:
    faults = tuple(line for line in setup.faults if line != text)
    return replace(setup, faults=faults, script=tuple(line for line in setup.script if line != text))


def _append(field: str, item: object, setup: ProgramSetup) -> ProgramSetup:
    return replace(setup, **{field: (*getattr(setup, field), item)})
