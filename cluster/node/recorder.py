"""Reports every turn of a node, and every message that is lost at its edge, while somebody wants to know.

Law 1: it stands in the place of the replica, and asks that one: a node whose turns nobody records does not know that they could be.
Law 2: what a node does is reported before others hear of it, also when it is killed right after.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from cluster.clock.monotonic import now_us as true_us
from cluster.core.effects import Effect, FromGossip, FromPeer, ReplicaInput, Report, SendGossip, SendPeer
from cluster.core.raft.ready import Persist, RaftEvent, Tick
from cluster.core.replica import Replica
from cluster.core.types import Micros, NodeId
from cluster.net import wire
from cluster.node.transport import Transport
from cluster.telemetry.changes import Fields, fields_of
from cluster.telemetry.turn_reports import SENT, LossReport, Note, encode_turn_reports, turn_note
from cluster.telemetry.turns import Turn, input_of

Tell = Callable[[bytes], None]


class Recorder:
    """`tell` gets what was noted, packed. For all else it is its `replica`."""

    def __init__(self, replica: Replica, transport: Transport, tell: Tell, now: Micros, begins: str) -> None:
        """`begins`: `turns.START` or `turns.RECORD`."""
        self.replica = replica
        self.transport = transport
        self._tell = tell
        self._loop = asyncio.get_running_loop()
        self._notes: list[Note | LossReport] = []
        self._fields = fields_of(replica)
        self._known = Fields()
        self.last: list[Turn] | None = None  # since somebody looked at them; None: nobody will
        self._add(turn_note(true_us(), now, begins, self._fields))

    def __getattr__(self, name: str) -> Any:
        return getattr(self.replica, name)

    def handle(self, input: ReplicaInput, now: Micros) -> list[Effect]:
        """As `Replica.handle`."""
        at_us = true_us()
        effects = self.replica.handle(input, now)
        fields = fields_of(self.replica)
        if fields == self._fields:
            if not effects and type(input) is Tick:
                return effects  # a timer that came to nothing
            fields = ()
        else:
            self._fields = fields
        sent = [
            (effect.to, effect.message) for effect in effects if type(effect) is SendPeer or type(effect) is SendGossip
        ]
        writes = [effect.token for effect in effects if type(effect) is Persist]
        reports = [effect.event for effect in effects if type(effect) is Report and isinstance(effect.event, RaftEvent)]
        self._add(turn_note(at_us, now, input, fields, sent, writes, reports))
        if self.last is not None:
            self.last.append(self._turn(input, tuple(reports)))
        return effects

    def look(self) -> None:
        """From now on the turns are in `last` as well."""
        self._known.changes(self._fields, 0)
        self.last = []

    def _turn(self, input: ReplicaInput, reports: tuple[RaftEvent, ...]) -> Turn:
        """As far as a break asks for it: nothing has a number here."""
        took = "" if isinstance(input, FromPeer | FromGossip) else input_of(input)
        return Turn(0, 0, self.replica.node, took, 0, input, self._known.changes(self._fields, 0), (), (), reports)

    def lost(self, sender: NodeId, receiver: NodeId, message: Any, why: str, fault: int) -> None:
        """Of `FaultShim.lost`."""
        where = "sender" if sender == self.replica.node else "receiver"
        spoken = wire.decode_sent_message(message) if isinstance(message, bytes) else message
        self._add(LossReport(true_us(), sender, receiver, where, why, fault, spoken))

    def doubled(self, receiver: NodeId, data: bytes) -> None:
        """Of `FaultShim.doubled`: the turn that has just sent it has sent it twice."""
        copy = (receiver, wire.decode_sent_message(data))
        for noted in reversed(self._notes):
            if isinstance(noted, tuple) and copy in (sent := noted[SENT]):
                sent.append(copy)
                return

    def _add(self, noted: Note | LossReport) -> None:
        if not self._notes:
            self._loop.call_soon(self.flush)
        self._notes.append(noted)

    def flush(self) -> None:
        """Tell what was noted."""
        if self._notes:
            notes = self._notes
            self._notes = []
            self._tell(encode_turn_reports(notes))


class ReportsFirst:
    """In the place of the node's transport (law 2). For all else it is that one."""

    def __init__(self, recorder: Recorder) -> None:
        self.transport = recorder.transport
        self._recorder = recorder

    def __getattr__(self, name: str) -> Any:
        return getattr(self.transport, name)

    def flush(self) -> None:
        """As `Transport.flush`."""
        self._recorder.flush()
        self.transport.flush()
