"""Groups the records of a trace into the rows of the debugger's sequence diagram.

The diagram has one column per node, and time runs down. Related messages share a row: for example, the four vote
requests of one broadcast are one row, even if other messages arrived between them.

A trace consists of numbered *steps*. It has three kinds of *record*: a *turn* (one node's handling of one input), a
lost message, and an external event such as a fault.

To keep the diagram short, consecutive rows of *routine* messages are collapsed into one summary row, a *fold*. A
heartbeat is routine, for example, and so is a vote that arrives after its election was decided. A message that has a
visible effect on its receiver, such as a role change, is never routine.

The most frequent routine messages, such as gossip, are *background* messages, which appear only in folds.

Invariants:
- Every received or lost message is in exactly one row.
- Rows are in causal order: no cause is below its effect, and each node's inputs keep their order.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import takewhile

import msgspec

from cluster.causes.explainer import ProtocolSet
from cluster.causes.trace import RunTrace
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.observed import Delivered
from cluster.telemetry.turns import (
    RECORD,
    START,
    WAKE,
    ExternalEvent,
    LostMessage,
    SentMessage,
    Turn,
)

# Row kinds.
MESSAGE = "message"  # one message
FAN = "fan"  # one broadcast, received by several nodes
GATHER = "gather"  # similar responses to one node
LOSS = "loss"  # lost messages
NOTE = "note"  # a local event of one node
FAULT = "fault"  # a fault, a process change or a violation
FOLD = "fold"  # collapsed routine messages
HELD = "held"  # an undelivered message on which a live cluster has hit a breakpoint
FOLD_MESSAGES_MIN = 3  # the minimum number of messages in a fold, not counting background messages
ROW_SPAN_MAX_US = 20 * MS  # the maximum time between the first and the last message of a row


class DiagramRow(msgspec.Struct, frozen=True, eq=False, gc=False):
    """One row of the diagram, which covers steps `step` to `last_step`.

    Attributes:
        messages: Message ids, in the order in which the messages were received or lost.
        turns: The turns that received those messages. A `NOTE` row has the one turn that it shows.
        events: In a `FAULT` row, the faults, process state changes and violations.
        folded_rows: In a fold, the rows that it collapses.
        message_kind: The kind of all messages in the row.
        count_by_kind: In a fold, the number of messages of each kind.
        lost_count: In a fold, the number of lost messages.
        early_role_changes: Role changes, as (node, step), that this row must show although they happen after `step`.
            They occur when a later message joins a row above this one, and changes its receiver's role there.
        is_background: Whether the row consists of background messages.
    """

    kind: str
    step: int
    last_step: int
    at_us: Micros
    messages: tuple[int, ...] = ()
    turns: tuple[Turn, ...] = ()
    events: tuple[ExternalEvent, ...] = ()
    folded_rows: tuple[DiagramRow, ...] = ()
    message_kind: str = ""
    count_by_kind: tuple[tuple[str, int], ...] = ()
    lost_count: int = 0
    early_role_changes: tuple[tuple[NodeId, int], ...] = ()
    is_background: bool = False

    @property
    def message_count(self) -> int:
        """The number of messages in the row."""
        return len(self.messages) or sum([number for _, number in self.count_by_kind])


def rows_between(rows: Iterable[DiagramRow], first_step: int, last_step: int) -> list[DiagramRow]:
    """Return the rows for steps `first_step` to `last_step`. A fold that crosses a boundary is trimmed to the range."""
    found: list[DiagramRow] = []
    for row in rows:
        contained = row.folded_rows or (row,)
        inside = [inner for inner in contained if inner.last_step >= first_step and inner.step <= last_step]
        if len(inside) == len(contained):
            found.append(row)
            continue
        folds = _FoldBuilder()
        for inner in inside:
            folds.queue(inner)
        found += folds.rows_with(())
    return found


class _OpenRow:
    """A mutable row to which more messages can be added. `index` is its position among all rows, before folding."""

    __slots__ = (
        "_cached",
        "_early_role_changes",
        "at_us",
        "events",
        "index",
        "is_background",
        "is_routine",
        "kind",
        "message_kind",
        "messages",
        "steps",
        "turns",
    )

    def __init__(
        self, kind: str, index: int, step: int, at_us: Micros, *, is_routine: bool = False, message_kind: str = ""
    ) -> None:
        self.kind = kind
        self.index = index
        self.at_us = at_us
        self.is_routine = is_routine
        self.is_background = False
        self.message_kind = message_kind
        self.steps = [step]
        self.messages: list[int] = []
        self.turns: list[Turn] = []
        self.events: list[ExternalEvent] = []
        self._early_role_changes: dict[NodeId, int] = {}
        self._cached: DiagramRow | None = None

    def add_early_role_change(self, node: NodeId, step: int) -> None:
        """Add an entry to the row's `DiagramRow.early_role_changes`."""
        self._early_role_changes[node] = step
        self._cached = None

    def add_step(self, step: int) -> None:
        """Extend the row to cover `step`."""
        self.steps.append(step)
        self._cached = None

    def to_row(self) -> DiagramRow:
        """Return the row as a `DiagramRow`. The result is the same object until the row changes."""
        if self._cached is None:
            self._cached = DiagramRow(
                self.kind,
                self.steps[0],
                max(self.steps),
                self.at_us,
                tuple(self.messages),
                tuple(self.turns),
                tuple(self.events),
                message_kind=self.message_kind,
                early_role_changes=tuple(self._early_role_changes.items()),
                is_background=self.is_background,
            )
        return self._cached


def build_rows(trace: RunTrace) -> tuple[DiagramRow, ...]:
    """Lay out a whole trace as rows."""
    return Diagram(trace).rows()


class Diagram:
    """Lays out a growing trace incrementally: each call of `rows` processes only the new records."""

    def __init__(self, trace: RunTrace) -> None:
        self.trace = trace
        self._events = self._turns = self._losses = 0  # the numbers of records processed so far
        self._rows: list[_OpenRow] = []  # the newest rows, which can still grow
        self._older = _FoldBuilder()
        self._older_count = 0
        self._row_of: dict[NodeId, int] = {}  # the last row of each node, which enforces causal order
        self._role_of: dict[NodeId, object] = {}
        self._joinable: dict[object, _OpenRow] = {}

    def rows(self) -> tuple[DiagramRow, ...]:
        """Lay out the records that were added since the last call, and return all rows."""
        for record in self._new_records():
            if isinstance(record, Turn):
                self._add_turn(record)
            elif isinstance(record, LostMessage):
                self._add_loss(record)
            else:
                self._add_event(record)
        older = list(takewhile(lambda row: self._rows[-1].at_us - row.at_us > ROW_SPAN_MAX_US, self._rows))
        self._rows = self._rows[len(older) :]
        self._older_count += len(older)
        for row in older:
            self._older.add(row)
        return self._older.rows_with(self._rows)

    def _new_records(self) -> Iterable[Turn | LostMessage | ExternalEvent]:
        """Return the records that are not laid out yet, sorted by step."""
        events = self.trace.events[self._events :]
        turns = self.trace.turns[self._turns :]
        losses = self.trace.losses[self._losses :]
        self._events += len(events)
        self._turns += len(turns)
        self._losses += len(losses)
        # The order within a step is: faults, turns, losses, violations.
        records: list[tuple[int, int, Turn | LostMessage | ExternalEvent]] = [
            (item.step, 3 * isinstance(item.event, CheckStatusChanged), item) for item in events
        ]
        records += [(item.step, 1, item) for item in turns]
        records += [(item.step, 2, item) for item in losses]
        records.sort(key=lambda entry: entry[:2])
        return (record for _, _, record in records)

    def _new_row(
        self, kind: str, step: int, at_us: Micros, *, is_routine: bool = False, message_kind: str = ""
    ) -> _OpenRow:
        row = _OpenRow(
            kind, self._older_count + len(self._rows), step, at_us, is_routine=is_routine, message_kind=message_kind
        )
        row.is_background = message_kind in self.trace.protocols.background_kinds
        self._rows.append(row)
        return row

    # ---- turns --------------------------------------------------------------------------------------------------

    def _add_turn(self, turn: Turn) -> None:
        """Add a turn to a message row or, if it received no message but did something notable, to a `NOTE` row."""
        protocols = self.trace.protocols
        role = turn.change("role")
        before = self._role_of.get(turn.node, "follower")
        if role is not None:
            self._role_of[turn.node] = role.after
        delivery = self.trace.find_message(turn.trigger) if turn.sender else None
        if delivery is None:
            changes_role = role is not None and turn.input_kind not in (START, RECORD)
            if (
                changes_role
                or turn.truncated_range is not None
                or turn.input_kind == WAKE
                or protocols.event_claims(turn)
            ):
                row = self._new_row(NOTE, turn.step, turn.at_us)
                row.turns.append(turn)
                self._row_of[turn.node] = row.index
            return
        sent = delivery.sent
        kind = protocols.message_kinds[sent.kind]
        # A message is routine if it has no visible effect, and either is of an unimportant kind or arrives late: when
        # its receiver no longer has the role that waits for it.
        late = kind.awaited_by not in ("", before)
        is_notable = isinstance(turn.input, Delivered) and turn.input.is_notable
        routine = (protocols.is_routine(sent) or late) and not is_notable and not _has_visible_effect(protocols, turn)
        content = protocols.grouping_key(sent)
        broadcast = None if kind.is_response else (sent.step, sent.sender, sent.kind, content, routine)
        responses = (turn.node, sent.kind, content) if kind.is_response else None
        row = self._join_related_row(turn, sent, broadcast, responses) or self._new_message_row(
            turn, broadcast, responses, is_routine=routine
        )
        row.messages.append(sent.number)
        row.turns.append(turn)
        self._row_of[turn.node] = row.index

    def _new_message_row(
        self, turn: Turn, broadcast_key: object, responses_key: object, *, is_routine: bool
    ) -> _OpenRow:
        row = self._new_row(MESSAGE, turn.step, turn.at_us, is_routine=is_routine, message_kind=turn.input_kind)
        self._joinable[broadcast_key or responses_key] = row
        return row

    def _join_related_row(
        self, turn: Turn, sent: SentMessage, broadcast_key: object, responses_key: object
    ) -> _OpenRow | None:
        """Extend an existing row of related messages to `turn`, and return it. Return None if no row can be used.

        Messages are related if they have the same key. Responses of one kind to one node share a `responses_key`, and
        the copies of one broadcast share a `broadcast_key`. Each message has one of these keys, and the other is None.
        """
        last_index = self._row_of.get(turn.node, -1)
        row = self._joinable_row(broadcast_key or responses_key, turn.at_us)
        if row is None:
            return None
        # Joining a row must preserve causal order.
        if broadcast_key is not None:
            fits = last_index < row.index
        else:
            fits = last_index == row.index and self._row_of.get(sent.sender, -1) < row.index
        if not fits:
            return None
        row.kind = GATHER if broadcast_key is None else FAN
        row.is_routine = row.is_routine and not _has_visible_effect(self.trace.protocols, turn)
        row.add_step(turn.step)
        # The role change is drawn in the row that the message joined. The rows below must show the new role too, or the
        # node would appear to return to its old role.
        if turn.change("role") is not None:
            for newer in self._rows[row.index + 1 - self._older_count :]:
                newer.add_early_role_change(turn.node, turn.step)
        return row

    def _joinable_row(self, key: object, at_us: Micros) -> _OpenRow | None:
        row = self._joinable.get(key)
        return None if row is None or row.index < self._older_count or at_us - row.at_us > ROW_SPAN_MAX_US else row

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _add_loss(self, lost: LostMessage) -> None:
        delivery = self.trace.find_message(lost.number)
        assert delivery is not None, "a lost message has a traced sender"
        sent = delivery.sent
        kind = self.trace.protocols.message_kinds[sent.kind]
        key = (sent.step, sent.sender, sent.kind, lost.location, lost.cause, lost.fault)
        row = self._joinable_row(key, lost.at_us)
        if row is None:
            routine = self.trace.protocols.is_routine(sent, lost)
            row = self._joinable[key] = self._new_row(
                LOSS, lost.step, lost.at_us, is_routine=routine, message_kind=sent.kind
            )
        else:
            row.add_step(lost.step)
        row.messages.append(lost.number)
        if kind.awaited_by:
            # Keep later votes below this row: one of them may decide the election in place of the lost vote.
            self._row_of[sent.receiver] = max(row.index, self._row_of.get(sent.receiver, 0))

    def _add_event(self, external_event: ExternalEvent) -> None:
        """Add a fault, a process state change or a violation to a `FAULT` row."""
        # Events of the same step share a row, and so do consecutive first starts of processes.
        row = self._rows[-1] if self._rows else None
        if (
            row is None
            or row.kind != FAULT
            or not (row.steps[0] == external_event.step or all(map(is_first_start, (*row.events, external_event))))
        ):
            row = self._new_row(FAULT, external_event.step, external_event.event.at_us)
        row.add_step(external_event.step)
        row.events.append(external_event)
        if isinstance(external_event.event, ProcessChanged):
            self._row_of[external_event.event.node] = row.index


def is_first_start(external_event: ExternalEvent) -> bool:
    """Check whether this is the first start of a process, and not the end of a crash or a pause."""
    return (
        isinstance(external_event.event, ProcessChanged)
        and external_event.event.state == "up"
        and not external_event.previous_state
    )


def is_violation_row(row: DiagramRow) -> bool:
    """Check whether a row shows an invariant violation."""
    return any(isinstance(record.event, CheckStatusChanged) for record in row.events)


def _has_visible_effect(protocols: ProtocolSet, turn: Turn) -> bool:
    """Check whether the node truncated its log, changed a notable field such as its role, or reported an event."""
    changes_notable_field = not protocols.notable_fields.isdisjoint([changed.field for changed in turn.changed])
    return changes_notable_field or turn.truncated_range is not None or bool(protocols.event_claims(turn))


# ---- folds -----------------------------------------------------------------------------------------------------------


class _FoldBuilder:
    """Collapses consecutive routine rows into folds. The rows are queued until a non-routine row follows."""

    def __init__(self) -> None:
        self._rows: list[DiagramRow] = []
        self._waiting: list[DiagramRow] = []  # the routine and background rows that are not folded yet
        self._routine: list[DiagramRow] = []  # the same rows without background traffic
        self._kinds: Counter[str] = Counter()  # the waiting messages by kind
        self._background_kinds: set[str] = set()
        self._lost = 0
        self._last = 0  # the last step of the routine rows
        self._previous_row_us: Micros = 0

    def add(self, row: _OpenRow) -> None:
        """Add the next row, which must be complete."""
        if row.is_routine:
            self.queue(row.to_row())
            return
        self._flush(is_lull=row.at_us - self._previous_row_us > ROW_SPAN_MAX_US)
        self._rows.append(row.to_row())
        self._previous_row_us = row.at_us

    def rows_with(self, open_rows: Iterable[_OpenRow]) -> tuple[DiagramRow, ...]:
        """Return all rows as if the trace ended after `open_rows`. This does not modify the object."""
        folds = _FoldBuilder()
        folds._rows = self._rows.copy()
        folds._waiting = self._waiting.copy()
        folds._routine = self._routine.copy()
        folds._kinds = self._kinds.copy()
        folds._background_kinds = self._background_kinds.copy()
        folds._lost = self._lost
        folds._last = self._last
        folds._previous_row_us = self._previous_row_us
        for row in open_rows:
            folds.add(row)
        folds._flush(is_lull=True)
        if folds._waiting:  # background traffic that was waiting behind too few routine rows for a fold
            folds._previous_row_us = folds._rows[-1].at_us
            folds._flush(is_lull=True)
        return tuple(folds._rows)

    def queue(self, row: DiagramRow) -> None:
        """Queue a routine or background row for the next fold."""
        self._waiting.append(row)
        if row.is_background:
            self._background_kinds.add(row.message_kind)
        else:
            self._routine.append(row)
            self._last = max(self._last, row.last_step)
        self._kinds[row.message_kind] += len(row.messages)
        self._lost += len(row.messages) * (row.kind == LOSS)

    def _flush(self, *, is_lull: bool) -> None:
        """Output the queued rows as one fold or, if they have too few messages for a fold, individually.

        `is_lull` means that the trace ends here, or has no non-routine row for more than `ROW_SPAN_MAX_US`.
        """
        waiting = self._waiting
        routine = self._routine
        background = sum([self._kinds[kind] for kind in self._kinds if kind in self._background_kinds])
        # Background messages do not count towards the minimum. They form a fold by themselves only in a lull.
        if self._kinds.total() - background >= FOLD_MESSAGES_MIN or (is_lull and waiting and not routine):
            timed = routine or waiting
            kinds = tuple([(kind, number) for kind, number in self._kinds.items() if number])
            last = self._last or max([row.last_step for row in waiting])
            at_us = max(timed[0].at_us, self._previous_row_us)  # row times must not decrease
            self._rows.append(
                DiagramRow(
                    FOLD,
                    timed[0].step,
                    last,
                    at_us,
                    folded_rows=tuple(waiting),
                    count_by_kind=kinds,
                    lost_count=self._lost,
                )
            )
            waiting = []
        elif routine:
            # Background rows are never output individually, so they stay queued.
            self._rows += routine
            waiting = [row for row in waiting if row.is_background]
        else:
            return
        self._waiting = []
        self._routine = []
        self._kinds = Counter()
        self._lost = 0
        self._last = 0
        for row in waiting:
            self.queue(row)


def count_messages(row: DiagramRow) -> tuple[Counter[str], int]:
    """Return a row's message counts by kind, and the number of lost messages."""
    if row.kind == FOLD:
        return Counter(dict(row.count_by_kind)), row.lost_count
    return +Counter({row.message_kind: row.message_count}), row.message_count * (row.kind == LOSS)
