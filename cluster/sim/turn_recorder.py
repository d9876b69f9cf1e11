"""Writes down what hosts and links do, turn by turn, for whoever asks later why.

Law 1: it reads and changes nothing: a run that is written down is the run that it would be otherwise.
Law 2: a run without a scribe pays one look for it per turn and message.
"""

from __future__ import annotations

from array import array
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from cluster.core.effects import Effect, ReplicaInput, Report
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import Persist, RaftEvent
from cluster.core.types import Micros, NodeId
from cluster.telemetry.changes import Fields, fields_of
from cluster.telemetry.events import FaultBegan, FaultEnded, LightChanged, ProcessChanged
from cluster.telemetry.turns import START, Happening, LostMessage, Record, SentMessage, Turn, input_of, kind_of

if TYPE_CHECKING:
    from cluster.sim.host import Host
    from cluster.sim.network import Link


class _RecordedNode:
    """What was last written down of a node, and the numbers of its unread mail."""

    __slots__ = ("epoch", "fields", "mail")

    def __init__(self) -> None:
        self.fields = Fields()
        self.epoch = 0
        self.mail: deque[int] = deque()


class TurnRecorder:
    """`hear` gets every record once it is whole. `begin_step` and `flush` are the run's to call, the rest that of hosts and links."""

    def __init__(self, hear: Callable[[Record], None]) -> None:
        self._on_record = hear
        self.times = array("q", (0,))  # of every step, in microseconds
        self._step = self._number = 0
        self._now: Micros = 0
        self._nodes: dict[NodeId, _RecordedNode] = {}
        self._process_states: dict[NodeId, str] = {}
        self._under_way: dict[int, str] = {}  # number of a message -> its kind
        self._opened_message = 0  # the number of the letter that a woken node reads now
        # The present turn; without a host there is none.
        self._host: Host | None = None
        self._input: ReplicaInput
        self._input_kind = ""
        self._trigger = 0
        self._ahead_us: Micros = 0  # of the node's own clock
        self._effects: Sequence[Effect] = ()
        self._sent: list[SentMessage] = []
        self._records_after_turn: list[LostMessage | Happening] = []  # told when the turn is

    def begin_step(self, step: int, number: int, now: Micros) -> None:
        """What happens now is `number`. 0: nothing that was under way: a person does something, or peace is made."""
        self.flush()
        if number:
            self.times.append(now)
        self._step = step
        self._number = number
        self._now = now

    def flush(self) -> None:
        """The turn is over, if there was one."""
        host = self._host
        if host is not None:
            self._host = None
            replica = host.replica
            assert replica is not None, "a node that handles an input is running"
            effects = self._effects
            self._effects = ()
            sent = self._sent
            self._sent = []
            reports: tuple[RaftEvent, ...] = tuple(
                [effect.event for effect in effects if type(effect) is Report and isinstance(effect.event, RaftEvent)]
            )
            writes = tuple([effect.token for effect in effects if type(effect) is Persist])
            changed = self._nodes[host.node].fields.changes(fields_of(replica), self._ahead_us)
            self._on_record(
                Turn(
                    self._step,
                    self._now,
                    host.node,
                    self._input_kind,
                    self._trigger,
                    self._input,
                    changed,
                    tuple(sent),
                    writes,
                    reports,
                )
            )
        if self._records_after_turn:
            after = self._records_after_turn
            self._records_after_turn = []
            for record in after:
                self._on_record(record)

    # ---- hosts --------------------------------------------------------------------------------------------------

    def begin_turn(self, host: Host, input: ReplicaInput) -> None:
        """A turn begins."""
        self.flush()
        known = self._nodes.setdefault(host.node, _RecordedNode())
        self._host, self._input, self._ahead_us = host, input, host.protocol_now() - self._now
        self._trigger = self._opened_message or self._number
        self._opened_message = 0
        self._input_kind = self._under_way.pop(self._trigger, "") or input_of(input)
        if known.epoch != host.epoch:
            known.epoch = host.epoch
            self._input_kind = START

    def set_effects(self, effects: Sequence[Effect]) -> None:
        """What the present turn has come to."""
        self._effects = effects

    def keep_unread_message(self, host: Host) -> None:
        """What arrives now waits until `host` wakes up."""
        self._nodes[host.node].mail.append(self._number)

    def open_unread_message(self, host: Host) -> None:
        """`host` is awake, and takes the oldest of what waited."""
        self._opened_message = self._nodes[host.node].mail.popleft()

    def lose_unread_messages(self, host: Host) -> None:
        """A process ends, and its unread mail with it."""
        self.flush()
        mail = self._nodes[host.node].mail
        for number in mail:
            if number in self._under_way:
                self.message_lost(number, "receiver", "down", 0)
        mail.clear()

    def add_happening(self, event: FaultBegan | FaultEnded | LightChanged | ProcessChanged) -> None:
        previous_state = ""
        if isinstance(event, ProcessChanged):
            previous_state = self._process_states.get(event.node, "")
            self._process_states[event.node] = event.state
        self._records_after_turn.append(Happening(self._step, event, previous_state))

    # ---- links --------------------------------------------------------------------------------------------------

    def message_sent(self, link: Link, message: RaftMessage | GossipMessage, number: int) -> None:
        kind = self._under_way[number] = kind_of(
            message, beat=link.source.beating or not getattr(message, "entries", True)
        )
        self._sent.append(SentMessage(number, self._step, self._now, link.source.node, link.target.node, kind, message))

    def message_not_taken(self, link: Link, *, by_hand: bool) -> None:
        """What arrives now is lost."""
        if by_hand:
            why = "dropped"
        elif link.cut:
            why = "cut"
        else:
            why = "down" if link.target.replica is None else "full"
        self.message_lost(
            self._number, "receiver", why, link.fault.lease if why == "cut" and link.fault is not None else 0
        )

    def message_lost(self, number: int, where: str, why: str, fault: int) -> None:
        """As `LostMessage` says it."""
        del self._under_way[number]
        self._records_after_turn.append(LostMessage(number, self._step, self._now, where, why, fault))
