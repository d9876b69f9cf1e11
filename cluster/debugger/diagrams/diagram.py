"""Lays out a trace as the rows of the debugger's sequence diagram.

Related messages share a row: for example, the four vote requests of one broadcast, even if other messages arrived
between them. Rows of unimportant messages, such as heartbeats, are marked as collapsible. The `folding` module
collapses them later.

Invariants:
- Every received or lost message is in exactly one row.
- Rows are in causal order: no cause is below its effect, and each node's inputs keep their order.
"""

from collections.abc import Container, Hashable, Iterable
from itertools import takewhile
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.debugger.diagrams.diagram_rows import (
    BROADCAST,
    EXTERNAL_EVENT,
    LOCAL_EVENT,
    LOSS,
    MESSAGE,
    RESPONSES,
    ROW_SPAN_MAX_US,
    DiagramRow,
    is_first_start,
)
from cluster.debugger.diagrams.folding import FoldBuilder
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import RESUMED, START, TRACE_STARTED
from cluster.telemetry.tracing.observed import Delivered, Noted
from cluster.telemetry.tracing.turns import ExternalEvent, LostMessage, SentMessage, Turn


class _BroadcastKey(NamedTuple):
    """What the copies of one broadcast have in common."""

    sent_step: int
    sender: NodeId
    message_kind: str
    content: Hashable
    is_collapsible: bool


class _ResponsesKey(NamedTuple):
    """What similar responses to one node have in common."""

    receiver: NodeId
    message_kind: str
    content: Hashable


class _LossKey(NamedTuple):
    """What the copies of one broadcast have in common if they were lost in the same way."""

    sent_step: int
    sender: NodeId
    message_kind: str
    location: str
    cause: str
    fault_id: int


_RowKey = _BroadcastKey | _ResponsesKey | _LossKey  # messages with equal keys can share a row


class _OpenRow:
    """A mutable row to which more messages can be added. `index` is its position among all rows, before folding."""

    __slots__ = (
        "_cached",
        "_lifeline_steps",
        "at_us",
        "events",
        "index",
        "is_background",
        "is_collapsible",
        "kind",
        "message_kind",
        "messages",
        "steps",
        "turns",
    )

    def __init__(
        self, kind: str, index: int, step: int, at_us: Micros, *, is_collapsible: bool = False, message_kind: str = ""
    ) -> None:
        self.kind = kind
        self.index = index
        self.at_us = at_us
        self.is_collapsible = is_collapsible
        self.is_background = False
        self.message_kind = message_kind
        self.steps = [step]
        self.messages: list[int] = []
        self.turns: list[Turn] = []
        self.events: list[ExternalEvent] = []
        self._lifeline_steps: dict[NodeId, int] = {}
        self._cached: DiagramRow | None = None

    def set_lifeline_step(self, node: NodeId, step: int) -> None:
        """Make the row show the role that `node` has at `step`."""
        self._lifeline_steps[node] = step
        self._cached = None

    def add_step(self, step: int) -> None:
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
                lifeline_steps=tuple(self._lifeline_steps.items()),
                is_background=self.is_background,
                is_collapsible=self.is_collapsible,
            )
        return self._cached


def build_rows(trace: RunTrace) -> tuple[DiagramRow, ...]:
    """Lay out a whole trace as rows."""
    return Diagram(trace).rows()


class Diagram:
    """Lays out a growing trace incrementally: each call of `rows` processes only the new part.

    The rows of `pinned_steps` are never folded. Those of servers' log lines are folded only with `folds_logs`.
    """

    def __init__(self, trace: RunTrace, pinned_steps: Container[int] = (), *, folds_logs: bool = False) -> None:
        self.trace = trace
        self._pinned_steps = pinned_steps
        self._folded_notes = ("history", "log") if folds_logs else ("history",)
        self._events = self._turns = self._losses = 0  # how many of each are laid out
        self._rows: list[_OpenRow] = []  # the newest rows, which can still grow
        self._older = FoldBuilder()
        self._older_count = 0
        self._row_of: dict[NodeId, int] = {}  # the last row of each node, which enforces causal order
        self._role_of: dict[NodeId, object] = {}
        self._joinable: dict[_RowKey, _OpenRow] = {}

    def rows(self) -> tuple[DiagramRow, ...]:
        """Lay out what was added to the trace since the last call, and return all rows."""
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
            self._older.add(row.to_row())
        return self._older.preview([row.to_row() for row in self._rows])

    def _new_records(self) -> Iterable[Turn | LostMessage | ExternalEvent]:
        """Return the turns, losses and events that are not laid out yet, sorted by step."""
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
        self, kind: str, step: int, at_us: Micros, *, is_collapsible: bool = False, message_kind: str = ""
    ) -> _OpenRow:
        row = _OpenRow(
            kind,
            self._older_count + len(self._rows),
            step,
            at_us,
            is_collapsible=is_collapsible and step not in self._pinned_steps,
            message_kind=message_kind,
        )
        row.is_background = message_kind in self.trace.protocols.background_kinds
        self._rows.append(row)
        return row

    # ---- turns --------------------------------------------------------------------------------------------------

    def _add_turn(self, turn: Turn) -> None:
        role_before = self._role_of.get(turn.node, "follower")
        if (role := turn.change("role")) is not None:
            self._role_of[turn.node] = role.after
        delivery = self.trace.find_message(turn.trigger) if turn.sender else None
        if delivery is None:
            self._add_local_event(turn)
        else:
            self._add_delivery(turn, delivery.sent, role_before)

    def _add_local_event(self, turn: Turn) -> None:
        """Add a row for a turn whose input is not a message in the trace, such as a timer. Skip uneventful turns."""
        changes_role = turn.change("role") is not None and turn.input_kind not in (START, TRACE_STARTED)
        kind = turn.input.kind if isinstance(turn.input, Noted) else ""
        if (
            changes_role
            or kind
            or (turn.is_observed and self._has_visible_effect(turn))
            or turn.truncated_range is not None
            or turn.input_kind == RESUMED
            or self.trace.protocols.describe_events(turn)
        ):
            is_collapsible = kind in self._folded_notes
            row = self._new_row(LOCAL_EVENT, turn.step, turn.at_us, is_collapsible=is_collapsible, message_kind=kind)
            row.turns.append(turn)
            self._row_of[turn.node] = row.index

    def _add_delivery(self, turn: Turn, sent: SentMessage, role_before: object) -> None:
        """Add a received message to a row of related messages, or else to a new row."""
        protocols = self.trace.protocols
        kind = protocols.message_kinds[sent.kind]
        is_late = kind.awaited_by not in ("", role_before)  # such as a vote after the election was decided
        is_notable = isinstance(turn.input, Delivered) and turn.input.is_notable
        is_collapsible = (
            (protocols.is_collapsible(sent) or is_late) and not is_notable and not self._has_visible_effect(turn)
        )
        content = protocols.grouping_key(sent)
        key: _RowKey
        if kind.is_response:
            key = _ResponsesKey(turn.node, sent.kind, content)
        else:
            key = _BroadcastKey(sent.step, sent.sender, sent.kind, content, is_collapsible)
        row = self._joinable_row(key, turn.at_us)
        if row is not None and self._preserves_causal_order(row, turn, sent, key):
            row.kind = RESPONSES if kind.is_response else BROADCAST
            self._extend_row(row, turn)
        else:
            row = self._joinable[key] = self._new_row(
                MESSAGE, turn.step, turn.at_us, is_collapsible=is_collapsible, message_kind=turn.input_kind
            )
        row.messages.append(sent.number)
        row.turns.append(turn)
        self._row_of[turn.node] = row.index

    def _preserves_causal_order(self, row: _OpenRow, turn: Turn, sent: SentMessage, key: _RowKey) -> bool:
        """Check whether the delivery of `sent` can be drawn in the existing `row`."""
        receiver_index = self._row_of.get(turn.node, -1)
        if isinstance(key, _BroadcastKey):
            return receiver_index < row.index
        return receiver_index == row.index and self._row_of.get(sent.sender, -1) < row.index

    def _extend_row(self, row: _OpenRow, turn: Turn) -> None:
        row.is_collapsible = row.is_collapsible and not self._has_visible_effect(turn)
        row.add_step(turn.step)
        # Suppose that row A has a vote for n1 at step 10, and row B another message at step 11. The deciding vote, at
        # step 12, joins row A, which then shows n1 as leader. Row B must too, or n1 would seem to lose the role again.
        if turn.change("role") is not None:
            for newer in self._rows[row.index + 1 - self._older_count :]:
                newer.set_lifeline_step(turn.node, turn.step)

    def _has_visible_effect(self, turn: Turn) -> bool:
        """Check whether the node truncated its log, changed a notable field, reported an event or broke a check."""
        protocols = self.trace.protocols
        return (
            not protocols.notable_fields.isdisjoint([changed.field for changed in turn.changed])
            or turn.truncated_range is not None
            or bool(protocols.describe_events(turn))
            or turn.step in self._pinned_steps
            or (turn.is_observed and bool(self.trace.events_at(turn.step)))
        )

    def _joinable_row(self, key: _RowKey, at_us: Micros) -> _OpenRow | None:
        row = self._joinable.get(key)
        return None if row is None or row.index < self._older_count or at_us - row.at_us > ROW_SPAN_MAX_US else row

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _add_loss(self, lost: LostMessage) -> None:
        delivery = self.trace.find_message(lost.number)
        assert delivery is not None, "a lost message has a traced sender"
        sent = delivery.sent
        kind = self.trace.protocols.message_kinds[sent.kind]
        key = _LossKey(sent.step, sent.sender, sent.kind, lost.location, lost.cause, lost.fault)
        row = self._joinable_row(key, lost.at_us)
        if row is None:
            is_collapsible = self.trace.protocols.is_collapsible(sent, lost)
            row = self._joinable[key] = self._new_row(
                LOSS, lost.step, lost.at_us, is_collapsible=is_collapsible, message_kind=sent.kind
            )
        else:
            row.add_step(lost.step)
        row.messages.append(lost.number)
        if kind.awaited_by:
            # Keep later votes below this row: one of them may decide the election in place of the lost vote.
            self._row_of[sent.receiver] = max(row.index, self._row_of.get(sent.receiver, 0))

    def _add_event(self, external_event: ExternalEvent) -> None:
        """Add a fault, a process state change or a violation to an `EXTERNAL_EVENT` row."""
        # Events of the same step share a row, and so do consecutive first starts of processes.
        row = self._rows[-1] if self._rows else None
        if (
            row is None
            or row.kind != EXTERNAL_EVENT
            or not (row.steps[0] == external_event.step or all(map(is_first_start, (*row.events, external_event))))
        ):
            row = self._new_row(EXTERNAL_EVENT, external_event.step, external_event.event.at_us)
        row.add_step(external_event.step)
        row.events.append(external_event)
        if isinstance(external_event.event, ProcessChanged):
            self._row_of[external_event.event.node] = row.index
