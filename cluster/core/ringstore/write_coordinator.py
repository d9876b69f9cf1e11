"""The course of a write through its coordinator.

Law 1: too few living natural replicas for the level: it fails, and nothing was sent.
Law 2: whatever the level, every living replica is written to; the level only says when the client hears of it.
Law 3: at the time-out its outcome is unknown, with the stamp under which it may be sent again.
Law 4: who was dead or stayed silent gets a hint, and a hint is no acknowledgement.
"""

from __future__ import annotations

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.hints import Hints
from cluster.core.ringstore.levels import AnswersNeeded, need
from cluster.core.ringstore.messages import Mutate, Reply, Write
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.placement import Replicas
from cluster.core.types import NodeId

IN_FLIGHT_MAX = 4_096


class PendingWrite(msgspec.Struct):
    """One write under way. `heard`: who has it on disk, in order; `silent`: who was asked and has not said so."""

    token: int
    key: str
    cells: dict[str, Cell]
    stamp: int
    need: AnswersNeeded
    silent: list[NodeId]
    heard: list[NodeId] = []
    answered: bool = False


class WriteCoordinator:
    def __init__(self, state: NodeState, hints: Hints) -> None:
        self._state = state
        self._hints = hints
        self._pending_writes: dict[int, PendingWrite] = {}

    def begin(self, token: int, write: Write) -> None:
        state = self._state
        replicas = state.placement.of(write.key)
        living = Replicas(replicas.natural, tuple(node for node in replicas.pending if state.alive(node)))
        wanted = need(write.level, living, state.own_dc, state.placement.dc_of, pending=True)
        if len(self._pending_writes) >= IN_FLIGHT_MAX:
            state.answer(token, Reply("fail", "overloaded"))
            return
        asked = [node for node in (*living.natural, *living.pending) if state.alive(node)]
        if not wanted.met(map(state.placement.dc_of, asked)):
            state.answer(
                token, Reply("fail", f"unavailable: {len(asked)} of {len(replicas.natural)} replicas are alive")
            )
            return
        stamp = (0 if state.policy.coordinator_stamps else write.stamp) or state.stamps.next(state.wall)
        cells = {column: Cell(stamp, value, write.over.get(column, 0)) for column, value in write.values.items()}
        id = state.next_id()
        self._pending_writes[id] = PendingWrite(token, write.key, cells, stamp, wanted, asked)
        for node in asked:
            state.send(node, Mutate(id, write.key, cells))
        for node in replicas.natural:
            if not state.alive(node):
                self._hints.keep(node, write.key, cells)
        state.call_later(state.policy.write_timeout_us, self._on_timeout, id)

    def applied(self, sender: NodeId, id: int) -> bool:
        """Whether it was one of these."""
        writing = self._pending_writes.get(id)
        if writing is None:
            return False
        if sender in writing.silent:
            writing.silent.remove(sender)
            writing.heard.append(sender)
        if not writing.answered and writing.need.met(map(self._state.placement.dc_of, writing.heard)):
            self._answer_client(writing, Reply("ok", "", writing.stamp, nodes=tuple(writing.heard)))
        if not writing.silent:
            del self._pending_writes[id]
        return True

    def refused(self, sender: NodeId, id: int) -> None:
        """That is an answer, too: no hint is kept for who gave it."""
        writing = self._pending_writes.get(id)
        if writing is not None and sender in writing.silent:
            writing.silent.remove(sender)

    def _on_timeout(self, id: int) -> None:
        writing = self._pending_writes.pop(id, None)
        if writing is None:
            return
        if not writing.answered:
            self._answer_client(
                writing,
                Reply("unknown", "too few replicas answered in time", writing.stamp, nodes=tuple(writing.heard)),
            )
        for node in writing.silent:
            self._hints.keep(node, writing.key, writing.cells)

    def _answer_client(self, writing: PendingWrite, reply: Reply) -> None:
        writing.answered = True
        self._state.answer(writing.token, reply)
        self._state.trace("write", key=writing.key, outcome=reply.outcome, acks=list(reply.nodes))
