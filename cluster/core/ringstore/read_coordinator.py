"""The course of a read through its coordinator.

Law 1: exactly as many replicas are asked as the level needs, the coordinator first, then its own data centre, then by draw: one sends its
cells, the others a digest. Only when they keep it waiting are the rest asked, too.
Law 2: an answer is the newest of every column among replicas that satisfy the level.
Law 3: with blocking read repair it is given when those replicas hold what it says: no later quorum can say less. While the ring changes
pending replicas must hold it as well: a write that nobody has acknowledged yet could be seen through the old ring and missed through the
new, and reads would go back (`test_change` plays it). It is no matter whether a member that was removed returns empty or with its rows.
Law 4: a read has no effect but repair, so one without an answer failed.
"""

from __future__ import annotations

import msgspec

from cluster.core.ringstore.cells import EMPTY, Cell, Row, digest, merged, newer_cells
from cluster.core.ringstore.levels import EACH_QUORUM, LOCAL_QUORUM, ONE, AnswersNeeded, need
from cluster.core.ringstore.messages import Fetch, Fetched, Mutate, Read, Reply
from cluster.core.ringstore.node_state import NodeState
from cluster.core.types import NodeId

IN_FLIGHT_MAX = 4_096
NO_CLIENT = 0  # the token of a read without a client: runtimes count from 1
NO_MEMBER = "this node is no member of the ring now"
BLOCKING = "blocking"
BACKGROUND = "background"
OFF = "off"


class PendingRead(msgspec.Struct):
    """One read under way. `digests`: who has answered, in order; `rows`: those who have sent cells; `repairs`: message -> replica."""

    token: int
    read: Read
    need: AnswersNeeded
    asked: list[NodeId]
    rest: list[NodeId]
    digests: dict[NodeId, int] = {}
    rows: dict[NodeId, Row] = {}
    deciding: tuple[NodeId, ...] = ()  # the replicas whose cells make the answer, once that is settled
    answer: Row = {}
    repairs: dict[int, NodeId] = {}


class ReadCoordinator:
    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._pending_reads: dict[int, PendingRead] = {}
        self._repairs: dict[int, int] = {}  # id of a repair -> that of its read

    def begin(self, token: int, read: Read) -> None:
        state = self._state
        replicas = state.placement.of(read.key)
        if read.level == EACH_QUORUM:
            state.answer(token, Reply("fail", "EACH_QUORUM is for writes only"))
            return
        if len(self._pending_reads) >= IN_FLIGHT_MAX:
            state.answer(token, Reply("fail", "overloaded"))
            return
        wanted = need(read.level, replicas, state.own_dc, state.placement.dc_of)
        order = self._replicas_by_preference([node for node in replicas.natural if state.alive(node)])
        if not wanted.met(map(state.placement.dc_of, order)):
            state.answer(
                token, Reply("fail", f"unavailable: {len(order)} of {len(replicas.natural)} replicas are alive")
            )
            return
        enough = next(n for n in range(1, len(order) + 1) if wanted.met(map(state.placement.dc_of, order[:n])))
        id = state.next_id()
        self._pending_reads[id] = PendingRead(token, read, wanted, order[:enough], order[enough:])
        for number, node in enumerate(order[:enough]):
            state.send(node, Fetch(id, read.key, digest_only=number > 0))
        state.call_later(state.policy.speculate_us, self._speculate, id)
        state.call_later(state.policy.read_timeout_us, self._on_timeout, id)
        if state.policy.read_repair_cross_dc:
            self._compare_across_data_centres(read, order)

    def _compare_across_data_centres(self, read: Read, living: list[NodeId]) -> None:
        """A second read of which nobody hears: this data centre and another one, so that what differs is repaired both ways."""
        dc_of = self._state.placement.dc_of
        near = next((node for node in living if dc_of(node) == self._state.own_dc), None)
        far = next((node for node in living if dc_of(node) != self._state.own_dc), None)
        if near is not None and far is not None:
            id = self._state.next_id()
            self._pending_reads[id] = PendingRead(
                NO_CLIENT, read, AnswersNeeded({dc_of(near): 1, dc_of(far): 1}), [near, far], []
            )
            for node in (near, far):
                self._state.send(node, Fetch(id, read.key))
            self._state.call_later(self._state.policy.read_timeout_us, self._on_timeout, id)

    def _replicas_by_preference(self, living: list[NodeId]) -> list[NodeId]:
        """Law 1."""
        state = self._state
        drawn = state.dice.sample(living, len(living))
        return sorted(drawn, key=lambda node: (node != state.node, state.placement.dc_of(node) != state.own_dc))

    def fetched(self, sender: NodeId, answer: Fetched) -> None:
        reading = self._pending_reads.get(answer.id)
        if reading is None:
            return
        if answer.cells is not None:
            reading.rows[sender] = answer.cells
        elif sender in reading.rows:
            return  # its cells say more, and may be newer
        reading.digests[sender] = answer.digest
        self._decide_if_enough_answers(answer.id, reading)

    def forget(self) -> None:
        """This node is out: it counted itself as a replica, and whom it asks would answer again once it is back."""
        for reading in self._pending_reads.values():
            if reading.token != NO_CLIENT:
                self._state.answer(reading.token, Reply("fail", NO_MEMBER))
        self._pending_reads.clear()
        self._repairs.clear()

    def applied(self, id: int) -> bool:
        """Whether it was a repair of one of these."""
        owner = self._repairs.pop(id, None)
        if owner is None:
            return False
        reading = self._pending_reads.get(owner)
        if reading is not None:
            reading.repairs.pop(id, None)
            if not reading.repairs:
                self._finish(owner, reading)
        return True

    # ---- from digests to an answer ----------------------------------------------------------------------------------

    def _decide_if_enough_answers(self, id: int, reading: PendingRead) -> None:
        """Once so many have answered that the level is satisfied, their answers must agree, or their cells are merged."""
        if reading.answer or reading.repairs:
            return
        if not reading.deciding:
            heard = tuple(reading.digests)
            if not reading.need.met(map(self._state.placement.dc_of, heard)):
                return
            reading.deciding = heard
        if len({reading.digests[node] for node in reading.deciding}) > 1:
            self._merge(id, reading)
        elif row := next((reading.rows[node] for node in reading.deciding if node in reading.rows), None):
            self._settle(id, reading, row)
        elif not any(reading.digests[node] for node in reading.deciding):
            self._finish(id, reading)  # nobody holds anything
        else:
            self._ask_cells(id, reading, reading.deciding[:1])

    def _merge(self, id: int, reading: PendingRead) -> None:
        missing = [node for node in reading.deciding if node not in reading.rows]
        if missing:
            self._ask_cells(id, reading, missing)
            return
        self._settle(id, reading, merged(reading.rows[node] for node in reading.deciding))

    def _settle(self, id: int, reading: PendingRead, answer: Row) -> None:
        """Law 3."""
        reading.answer = answer
        if self._state.policy.read_repair != OFF:
            self._repair(id, reading)
        if not reading.repairs:
            self._finish(id, reading)

    def _ask_cells(self, id: int, reading: PendingRead, nodes: tuple[NodeId, ...] | list[NodeId]) -> None:
        for node in nodes:
            self._state.send(node, Fetch(id, reading.read.key))

    def _repair(self, id: int, reading: PendingRead) -> None:
        """The replicas that answered get what they lack, and pending ones everything; nobody else, and no hints are kept."""
        state = self._state
        held = {
            node: reading.rows.get(node, reading.answer) for node in reading.deciding
        }  # who sent a digest only has the same
        held |= dict.fromkeys(self._successors(reading.read), EMPTY)
        for node, row in held.items():
            if lacking := newer_cells(row, reading.answer):
                repair = state.next_id()
                state.send(node, Mutate(repair, reading.read.key, lacking, "repair"))
                state.trace("read.repair", key=reading.read.key, to=node)
                if state.policy.read_repair == BLOCKING:
                    reading.repairs[repair] = node
                    self._repairs[repair] = id

    def _successors(self, read: Read) -> list[NodeId]:
        """Pending replicas that will decide reads of this level. One replica alone promises nothing about the next read."""
        placement = self._state.placement
        own_dc = self._state.own_dc
        living = [node for node in placement.of(read.key).pending if self._state.alive(node)]
        if read.level == LOCAL_QUORUM:
            return [node for node in living if placement.dc_of(node) == own_dc]
        return [] if read.level == ONE else living

    def _finish(self, id: int, reading: PendingRead) -> None:
        del self._pending_reads[id]
        columns = reading.read.columns
        cells: dict[str, Cell] = {name: cell for name, cell in reading.answer.items() if not columns or name in columns}
        if reading.token != NO_CLIENT:
            self._state.answer(reading.token, Reply("ok", cells=cells, nodes=reading.deciding))
            self._state.trace("read", key=reading.read.key, responders=list(reading.deciding))

    # ---- time -------------------------------------------------------------------------------------------------------

    def _speculate(self, id: int) -> None:
        """Law 1: the replicas asked first keep us waiting."""
        reading = self._pending_reads.get(id)
        if reading is None or reading.deciding:
            return
        for node in reading.rest:
            self._state.send(node, Fetch(id, reading.read.key))
        reading.rest = []

    def _on_timeout(self, id: int) -> None:
        """Law 4."""
        reading = self._pending_reads.pop(id, None)
        if reading is None:
            return
        for repair in reading.repairs:
            self._repairs.pop(repair, None)
        if reading.token != NO_CLIENT:
            self._state.answer(
                reading.token, Reply("fail", "too few replicas answered in time", nodes=tuple(reading.digests))
            )
            self._state.trace("read", key=reading.read.key, responders=[], heard=list(reading.digests))


def answer_to(fetch: Fetch, row: Row) -> Fetched:
    """What a replica says."""
    return Fetched(fetch.id, digest(row), None if fetch.digest_only else dict(row))
