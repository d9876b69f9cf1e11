"""Coordinates writes in the ring store.

The coordinator sends a write to the replicas, and replies to the client once enough of them have acknowledged.

Invariants:
- If too few replicas are alive for the consistency level, the write fails before anything is sent.
- Every live replica receives the write. The consistency level only determines when the client gets its reply.
- After a timeout the outcome is "unknown". The reply includes the timestamp with which to retry the write.
- A hint is stored for each replica that is down or does not respond. Hints do not count as acknowledgements.
"""

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.consistency import RequiredResponses, required_responses
from cluster.core.ringstore.hints import HintedHandoff
from cluster.core.ringstore.messages import Mutate, Reply, Write
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.placement import Replicas
from cluster.core.types import NodeId

IN_FLIGHT_MAX = 4_096


class PendingWrite(msgspec.Struct):
    """A write in flight.

    Attributes:
        client_request_id: The number that routes the reply to the client.
        cells: The new value of each written column, with its timestamp.
        required: The acknowledgements that the consistency level requires.
        awaited_replicas: The replicas that have not responded yet.
        acked_by: The replicas that have acknowledged the write, in order.
        has_replied: Whether the client has been sent a reply.
    """

    client_request_id: int
    key: str
    cells: dict[str, Cell]
    stamp: int
    required: RequiredResponses
    awaited_replicas: list[NodeId]
    acked_by: list[NodeId] = []
    has_replied: bool = False


class WriteCoordinator:
    def __init__(self, state: NodeState, hints: HintedHandoff) -> None:
        self._state = state
        self._hints = hints
        self._pending_writes: dict[int, PendingWrite] = {}

    def begin(self, client_request_id: int, write: Write) -> None:
        """Start a client write: send it to the live replicas and store hints for the others, or fail immediately."""
        state = self._state
        replicas = state.placement.of(write.key)
        live = Replicas(replicas.natural, tuple(node for node in replicas.pending if state.alive(node)))
        required = required_responses(write.level, live, state.own_dc, state.placement.dc_of, pending=True)
        if len(self._pending_writes) >= IN_FLIGHT_MAX:
            state.reply(client_request_id, Reply("fail", "overloaded"))
            return
        targets = [node for node in (*live.natural, *live.pending) if state.alive(node)]
        if not required.is_met_by(map(state.placement.dc_of, targets)):
            state.reject_unavailable(client_request_id, alive=len(targets), replicas=len(replicas.natural))
            return
        stamp = (0 if state.policy.coordinator_stamps else write.timestamp) or state.timestamps.next(state.wall_us)
        cells = {
            column: Cell(stamp, value, write.read_timestamps.get(column, 0)) for column, value in write.values.items()
        }
        request_id = state.next_id()
        self._pending_writes[request_id] = PendingWrite(client_request_id, write.key, cells, stamp, required, targets)
        for node in targets:
            state.send(node, Mutate(request_id, write.key, cells))
        for node in replicas.natural:
            if not state.alive(node):
                self._hints.store(node, write.key, cells)
        state.call_later(state.policy.write_timeout_us, self._on_timeout, request_id)

    def on_ack(self, sender: NodeId, request_id: int) -> bool:
        """Count an acknowledgement, and return whether it belongs to a pending write."""
        pending_write = self._pending_writes.get(request_id)
        if pending_write is None:
            return False
        if sender in pending_write.awaited_replicas:
            pending_write.awaited_replicas.remove(sender)
            pending_write.acked_by.append(sender)
        if not pending_write.has_replied and pending_write.required.is_met_by(
            map(self._state.placement.dc_of, pending_write.acked_by)
        ):
            self._reply_to_client(
                pending_write, Reply("ok", "", pending_write.stamp, nodes=tuple(pending_write.acked_by))
            )
        if not pending_write.awaited_replicas:
            del self._pending_writes[request_id]
        return True

    def on_rejected(self, sender: NodeId, request_id: int) -> None:
        """Record a rejection. It counts as a response, so no hint is stored for that replica."""
        pending_write = self._pending_writes.get(request_id)
        if pending_write is not None and sender in pending_write.awaited_replicas:
            pending_write.awaited_replicas.remove(sender)

    def _on_timeout(self, request_id: int) -> None:
        """Reply "unknown" if the client is still waiting, and store hints for the replicas that did not respond."""
        pending_write = self._pending_writes.pop(request_id, None)
        if pending_write is None:
            return
        if not pending_write.has_replied:
            self._reply_to_client(
                pending_write,
                Reply(
                    "unknown",
                    "timed out waiting for enough replicas to respond",
                    pending_write.stamp,
                    nodes=tuple(pending_write.acked_by),
                ),
            )
        for node in pending_write.awaited_replicas:
            self._hints.store(node, pending_write.key, pending_write.cells)

    def _reply_to_client(self, pending_write: PendingWrite, reply: Reply) -> None:
        pending_write.has_replied = True
        self._state.reply(pending_write.client_request_id, reply)
        self._state.trace("write", key=pending_write.key, outcome=reply.outcome, acks=list(reply.nodes))
