"""A run as the rows of a space-time diagram: time runs down, a node is a column, and a row is what a reader takes for one thing.

Law 1: no message is hidden: the rows hold each one that was taken or lost, once. What is folded is counted.
Law 2: rows stand in an order in which things may have happened: no cause stands below what it led to, and each node's own turns keep
       their order. So messages that belong together share a row, although others were taken in between.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import takewhile

import msgspec

from cluster.causes.sentences import entries_carried
from cluster.causes.story import Story
from cluster.core.raft.messages import Appended, Vote
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.events import LightChanged, ProcessChanged
from cluster.telemetry.turns import (
    APPEND,
    APPEND_RESPONSE,
    GOSSIP,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    PRE_VOTE_RESPONSE,
    RECORD,
    SNAPSHOT,
    SNAPSHOT_RESPONSE,
    START,
    VOTE_RESPONSE,
    WAKE,
    Happening,
    LostMessage,
    SentMessage,
    Turn,
)

# What a row shows. One message · one broadcast, taken by several · alike answers to one node · lost ones · what a node does by itself ·
# what is done to the cluster · what goes on all the time · the message before which a living cluster stands.
MESSAGE = "message"
FAN = "fan"
GATHER = "gather"
LOSS = "loss"
NOTE = "note"
FAULT = "fault"
FOLD = "fold"
HELD = "held"
FOLDED_LEAST = 3  # messages
TOGETHER_US = 20 * MS  # between the first and the last message of a row
_ROUTINE = frozenset({APPEND, APPEND_RESPONSE, HEARTBEAT, HEARTBEAT_RESPONSE, SNAPSHOT, SNAPSHOT_RESPONSE, GOSSIP})
_ROLE_THAT_AWAITS = {VOTE_RESPONSE: "candidate", PRE_VOTE_RESPONSE: "precandidate"}  # by whom
_ANSWERS = frozenset({APPEND_RESPONSE, HEARTBEAT_RESPONSE, SNAPSHOT_RESPONSE, *_ROLE_THAT_AWAITS})
_NOTICEABLE_FIELDS = frozenset({"role", "term", "vote", "leader"})


class DiagramRow(msgspec.Struct, frozen=True, eq=False, gc=False):
    """From `step` to `last`. `messages`: their numbers, in the order in which they were taken or lost, all of one kind (`took`). `turns`:
    what took them, or what a node did by itself. `inside`: the rows that a fold stands for, and `kinds` how many messages of each kind
    they hold, `lost` of which are lost. `ahead`: nodes that became something else in a row above, at a later step than this row's."""

    kind: str
    step: int
    last: int
    at_us: Micros
    messages: tuple[int, ...] = ()
    turns: tuple[Turn, ...] = ()
    happenings: tuple[Happening, ...] = ()
    inside: tuple[DiagramRow, ...] = ()
    took: str = ""
    kinds: tuple[tuple[str, int], ...] = ()
    lost: int = 0
    ahead: tuple[tuple[NodeId, int], ...] = ()

    @property
    def count(self) -> int:
        """Of messages."""
        return len(self.messages) or sum([number for _, number in self.kinds])


def rows_between(rows: Iterable[DiagramRow], first: int, last: int) -> list[DiagramRow]:
    """Those of the steps from `first` to `last`. A fold that begins before or ends behind them counts only what is in them."""
    found: list[DiagramRow] = []
    for row in rows:
        held = row.inside or (row,)
        inside = [one for one in held if one.last >= first and one.step <= last]
        if len(inside) == len(held):
            found.append(row)
            continue
        folds = _Folds()
        for one in inside:
            folds.wait(one)
        found += folds.rows_with(())
    return found


class _OpenRow:
    """A row that others may still join."""

    __slots__ = (
        "_ahead",
        "_closed",
        "at_us",
        "happenings",
        "kind",
        "messages",
        "place",
        "routine",
        "steps",
        "took",
        "turns",
    )

    def __init__(
        self, kind: str, place: int, step: int, at_us: Micros, *, routine: bool = False, took: str = ""
    ) -> None:
        self.kind = kind
        self.place = place
        self.at_us = at_us
        self.routine = routine
        self.took = took
        self.steps = [step]
        self.messages: list[int] = []
        self.turns: list[Turn] = []
        self.happenings: list[Happening] = []
        self._ahead: dict[NodeId, int] = {}
        self._closed: DiagramRow | None = None

    def node_is_ahead(self, node: NodeId, step: int) -> None:
        self._ahead[node] = step
        self._closed = None

    def join(self, step: int) -> None:
        self.steps.append(step)
        self._closed = None

    def closed(self) -> DiagramRow:
        """The same one until something joins it."""
        if self._closed is None:
            self._closed = DiagramRow(
                self.kind,
                self.steps[0],
                max(self.steps),
                self.at_us,
                tuple(self.messages),
                tuple(self.turns),
                tuple(self.happenings),
                took=self.took,
                ahead=tuple(self._ahead.items()),
            )
        return self._closed


def diagram(story: Story) -> tuple[DiagramRow, ...]:
    """All that was recorded, as rows."""
    return Diagram(story).rows()


class Diagram:
    """The rows of a story that may go on: what came since they were last asked for is added to them, and nothing else is looked at.

    Law 2: `_row_of` knows in which row each node was seen last.
    """

    def __init__(self, story: Story) -> None:
        self.story = story
        self._happenings = self._turns = self._losses = 0  # so many have their place
        self._rows: list[_OpenRow] = []  # the newest: others may still join them
        self._older = _Folds()
        self._older_count = 0
        self._row_of: dict[NodeId, int] = {}
        self._role_of: dict[NodeId, object] = {}
        self._joinable: dict[object, _OpenRow] = {}

    def rows(self) -> tuple[DiagramRow, ...]:
        for record in self._new_records():
            if isinstance(record, Turn):
                self._add_turn(record)
            elif isinstance(record, LostMessage):
                self._add_loss(record)
            else:
                self._add_happening(record)
        older = list(takewhile(lambda row: self._rows[-1].at_us - row.at_us > TOGETHER_US, self._rows))
        self._rows = self._rows[len(older) :]
        self._older_count += len(older)
        for row in older:
            self._older.add(row)
        return self._older.rows_with(self._rows)

    def _new_records(self) -> Iterable[Turn | LostMessage | Happening]:
        """By step; what is done to nodes comes before what they do, then what is lost, and then the law that is broken by it."""
        happenings = self.story.happenings[self._happenings :]
        turns = self.story.turns[self._turns :]
        losses = self.story.losses[self._losses :]
        self._happenings, self._turns, self._losses = (
            self._happenings + len(happenings),
            self._turns + len(turns),
            self._losses + len(losses),
        )
        records: list[tuple[int, int, Turn | LostMessage | Happening]] = [
            (one.step, 3 * isinstance(one.event, LightChanged), one) for one in happenings
        ]
        records += [(one.step, 1, one) for one in turns]
        records += [(one.step, 2, one) for one in losses]
        records.sort(key=lambda entry: entry[:2])
        return (record for _, _, record in records)

    def _new_row(self, kind: str, step: int, at_us: Micros, *, routine: bool = False, took: str = "") -> _OpenRow:
        row = _OpenRow(kind, self._older_count + len(self._rows), step, at_us, routine=routine, took=took)
        self._rows.append(row)
        return row

    # ---- turns --------------------------------------------------------------------------------------------------

    def _add_turn(self, turn: Turn) -> None:
        role = turn.change("role")
        before = self._role_of.get(turn.node, "follower")
        if role is not None:
            self._role_of[turn.node] = role.after
        delivery = self.story.message(turn.trigger) if turn.sender else None
        if delivery is None:
            if (role is not None and turn.took not in (START, RECORD)) or turn.cut is not None or turn.took == WAKE:
                row = self._new_row(NOTE, turn.step, turn.at_us)
                row.turns.append(turn)
                self._row_of[turn.node] = row.place
            return
        sent = delivery.sent
        late = sent.kind in _ROLE_THAT_AWAITS and before != _ROLE_THAT_AWAITS[sent.kind]
        routine = (sent.kind in _ROUTINE or late) and not _would_others_notice(turn)
        is_answer = sent.kind in _ANSWERS
        broadcast = None if is_answer else (sent.step, sent.sender, sent.kind, entries_carried(sent), routine)
        answers = (turn.node, sent.kind, _refuses(sent), sent.term) if is_answer else None
        row = self._row_to_join(turn, sent, broadcast, answers) or self._new_message_row(
            turn, broadcast, answers, routine=routine
        )
        row.messages.append(sent.number)
        row.turns.append(turn)
        self._row_of[turn.node] = row.place

    def _new_message_row(self, turn: Turn, broadcast: object, answers: object, *, routine: bool) -> _OpenRow:
        row = self._new_row(MESSAGE, turn.step, turn.at_us, routine=routine, took=turn.took)
        self._joinable[broadcast or answers] = row
        return row

    def _row_to_join(self, turn: Turn, sent: SentMessage, broadcast: object, answers: object) -> _OpenRow | None:
        """The row in which this message can stand beside others (law 2)."""
        seen = self._row_of.get(turn.node, -1)
        row = self._joinable_row(broadcast or answers, turn.at_us)
        if row is None:
            return None
        if broadcast is not None:
            fits = seen < row.place
        else:
            fits = seen == row.place and self._row_of.get(sent.sender, -1) < row.place
        if not fits:
            return None
        row.kind = GATHER if broadcast is None else FAN
        row.routine = row.routine and not _would_others_notice(turn)
        row.join(turn.step)
        if turn.change("role") is not None:
            for newer in self._rows[row.place + 1 - self._older_count :]:
                newer.node_is_ahead(turn.node, turn.step)
        return row

    def _joinable_row(self, key: object, at_us: Micros) -> _OpenRow | None:
        row = self._joinable.get(key)
        return None if row is None or row.place < self._older_count or at_us - row.at_us > TOGETHER_US else row

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _add_loss(self, lost: LostMessage) -> None:
        delivery = self.story.message(lost.number)
        assert delivery is not None, "what was lost was sent"
        sent = delivery.sent
        key = (sent.step, sent.sender, sent.kind, lost.where, lost.why, lost.fault)
        row = self._joinable_row(key, lost.at_us)
        if row is None:
            row = self._joinable[key] = self._new_row(
                LOSS, lost.step, lost.at_us, routine=sent.kind in _ROUTINE, took=sent.kind
            )
        else:
            row.join(lost.step)
        row.messages.append(lost.number)
        if (
            sent.kind in _ROLE_THAT_AWAITS
        ):  # a vote that comes later stands below: it may decide what this one would have
            self._row_of[sent.receiver] = max(row.place, self._row_of.get(sent.receiver, 0))

    def _add_happening(self, happening: Happening) -> None:
        """All of one step is one row: a crash, and the processes that it ends. So are processes that start one after the other."""
        row = self._rows[-1] if self._rows else None
        if (
            row is None
            or row.kind != FAULT
            or not (row.steps[0] == happening.step or all(map(starts, (*row.happenings, happening))))
        ):
            row = self._new_row(FAULT, happening.step, happening.event.at_us)
        row.join(happening.step)
        row.happenings.append(happening)
        if isinstance(happening.event, ProcessChanged):
            self._row_of[happening.event.node] = row.place


def starts(happening: Happening) -> bool:
    """Check whether this is the first start of a process, and not the end of a crash or a pause."""
    return (
        isinstance(happening.event, ProcessChanged) and happening.event.state == "up" and not happening.previous_state
    )


def is_broken_law(row: DiagramRow) -> bool:
    """Whether it tells what judges outside the cluster saw."""
    return any(isinstance(one.event, LightChanged) for one in row.happenings)


def _would_others_notice(turn: Turn) -> bool:
    """Whether others would notice."""
    return turn.cut is not None or not _NOTICEABLE_FIELDS.isdisjoint([changed.field for changed in turn.changed])


def _refuses(sent: SentMessage) -> bool:
    match sent.message:
        case Vote(granted=granted):
            return not granted
        case Appended(accepted=accepted):
            return not accepted
    return False


# ---- folds ------------------------------------------------------------------------------------------------------------


class _Folds:
    """Routine in a row is one row. Gossip goes on beside everything else: it has no part in a story, and waits for the next fold."""

    def __init__(self) -> None:
        self._rows: list[DiagramRow] = []
        self._waiting: list[DiagramRow] = []  # routine and gossip since then
        self._routine: list[DiagramRow] = []  # those of them that are no gossip
        self._kinds: Counter[str] = Counter()  # messages that wait
        self._lost = 0
        self._last = 0  # step of what is routine
        self._before_us: Micros = 0

    def add(self, row: _OpenRow) -> None:
        """The next one, which nothing joins any more."""
        if row.routine:
            self.wait(row.closed())
            return
        self._fold(quiet=row.at_us - self._before_us > TOGETHER_US)
        self._rows.append(row.closed())
        self._before_us = row.at_us

    def rows_with(self, newest: Iterable[_OpenRow]) -> tuple[DiagramRow, ...]:
        """All so far, as if nothing came after the newest."""
        whole = _Folds()
        whole._rows = self._rows.copy()
        whole._waiting = self._waiting.copy()
        whole._routine = self._routine.copy()
        whole._kinds = self._kinds.copy()
        whole._lost = self._lost
        whole._last = self._last
        whole._before_us = self._before_us
        for row in newest:
            whole.add(row)
        whole._fold(quiet=True)
        return tuple(whole._rows)

    def wait(self, row: DiagramRow) -> None:
        self._waiting.append(row)
        if row.took != GOSSIP:
            self._routine.append(row)
            self._last = max(self._last, row.last)
        self._kinds[row.took] += len(row.messages)
        self._lost += len(row.messages) * (row.kind == LOSS)

    def _fold(self, *, quiet: bool) -> None:
        """What went on until something happened. `quiet`: for a while."""
        waiting = self._waiting
        routine = self._routine
        if self._kinds.total() - self._kinds[GOSSIP] >= FOLDED_LEAST or (quiet and waiting and not routine):
            timed = routine or waiting
            kinds = tuple([(kind, number) for kind, number in self._kinds.items() if number])
            last = self._last or max([row.last for row in waiting])
            at_us = max(timed[0].at_us, self._before_us)  # gossip may have waited for longer; times go down the page
            self._rows.append(
                DiagramRow(FOLD, timed[0].step, last, at_us, inside=tuple(waiting), kinds=kinds, lost=self._lost)
            )
            waiting = []
        elif routine:
            self._rows += routine
            waiting = [row for row in waiting if row.took == GOSSIP]
        else:
            return
        self._waiting = []
        self._routine = []
        self._kinds = Counter()
        self._lost = 0
        self._last = 0
        for row in waiting:
            self.wait(row)


def counted(row: DiagramRow) -> tuple[Counter[str], int]:
    """How many of each kind a row has, and how many of all were lost."""
    if row.kind == FOLD:
        return Counter(dict(row.kinds)), row.lost
    return +Counter({row.took: row.count}), row.count * (row.kind == LOSS)
