"""Coordinates a read in the ring store: queries the replicas of a key and combines their responses.

For example, a QUORUM read of a key with three replicas proceeds as follows:
1. The coordinator requests the row from one replica, and only the row's digest from a second.
2. If they respond too slowly, it also queries the third replica (*speculative retry*).
3. If the digests differ, it requests the full rows. The result has the newest cell of each column.
4. It sends the result to the responders that were out of date (*read repair*), and replies to the client.

Invariants:
- With blocking read repair, the reply waits until the repairs are acknowledged. This makes quorum reads monotonic.
- A read has no effect other than repair, so a timeout is a definite failure.
"""

import msgspec

from cluster.core.ringstore.cells import EMPTY_ROW, Cell, Row, digest, merge_rows, newer_cells
from cluster.core.ringstore.consistency import EACH_QUORUM, LOCAL_QUORUM, ONE, RequiredResponses, required_responses
from cluster.core.ringstore.messages import Fetch, Fetched, Mutate, Read, Reply
from cluster.core.ringstore.node_state import NodeState
from cluster.core.types import NodeId

IN_FLIGHT_MAX = 4_096
NO_CLIENT = 0  # the `client_request_id` of a background read, which has no client to reply to
NOT_A_MEMBER_ERROR = "this node is not a member of the ring"
# The values of `RingstorePolicy.read_repair`.
BLOCKING = "blocking"
BACKGROUND = "background"
OFF = "off"


class PendingRead(msgspec.Struct):
    """A read in flight. `required` says how many replicas must respond."""

    client_request_id: int
    read: Read
    required: RequiredResponses
    contacted: list[NodeId]  # the replicas that were queried first
    spare_replicas: list[NodeId]  # the replicas held in reserve for a speculative retry
    digests: dict[NodeId, int] = {}  # from every replica that has responded, in order
    rows: dict[NodeId, Row] = {}  # from the replicas that sent their cells
    quorum_replicas: tuple[NodeId, ...] = ()  # the first responders that satisfied the consistency level
    result: Row = {}  # the result, once it is known
    repairs: dict[int, NodeId] = {}  # unacknowledged read repairs: message id -> replica


class ReadCoordinator:
    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._pending_reads: dict[int, PendingRead] = {}
        self._repairs: dict[int, int] = {}  # repair message id -> read id

    def begin(self, client_request_id: int, read: Read) -> None:
        """Start a client read: query the preferred replicas, or fail immediately if too few are alive."""
        state = self._state
        replicas = state.placement.of(read.key)
        if read.level == EACH_QUORUM:
            state.reply(client_request_id, Reply("fail", "EACH_QUORUM is supported only for writes"))
            return
        if len(self._pending_reads) >= IN_FLIGHT_MAX:
            state.reply(client_request_id, Reply("fail", "overloaded"))
            return
        required = required_responses(read.level, replicas, state.own_dc, state.placement.dc_of)
        order = self._replicas_by_preference([node for node in replicas.natural if state.alive(node)])
        if not required.is_met_by(map(state.placement.dc_of, order)):
            state.reject_unavailable(client_request_id, alive=len(order), replicas=len(replicas.natural))
            return
        needed = next(n for n in range(1, len(order) + 1) if required.is_met_by(map(state.placement.dc_of, order[:n])))
        request_id = state.next_id()
        self._pending_reads[request_id] = PendingRead(client_request_id, read, required, order[:needed], order[needed:])
        for number, node in enumerate(order[:needed]):
            state.send(node, Fetch(request_id, read.key, digest_only=number > 0))
        state.call_later(state.policy.speculate_us, self._speculate, request_id)
        state.call_later(state.policy.read_timeout_us, self._on_timeout, request_id)
        if state.policy.read_repair_cross_dc:
            self._compare_across_data_centres(read, order)

    def _compare_across_data_centres(self, read: Read, live: list[NodeId]) -> None:
        """Start a background read of one local and one remote replica, so that read repair updates both."""
        dc_of = self._state.placement.dc_of
        local = next((node for node in live if dc_of(node) == self._state.own_dc), None)
        remote = next((node for node in live if dc_of(node) != self._state.own_dc), None)
        if local is not None and remote is not None:
            request_id = self._state.next_id()
            self._pending_reads[request_id] = PendingRead(
                NO_CLIENT, read, RequiredResponses({dc_of(local): 1, dc_of(remote): 1}), [local, remote], []
            )
            for node in (local, remote):
                self._state.send(node, Fetch(request_id, read.key))
            self._state.call_later(self._state.policy.read_timeout_us, self._on_timeout, request_id)

    def _replicas_by_preference(self, live: list[NodeId]) -> list[NodeId]:
        """Order replicas: this node, then its data centre, then the rest, randomly within each group."""
        state = self._state
        shuffled = state.rng.sample(live, len(live))
        return sorted(shuffled, key=lambda node: (node != state.node, state.placement.dc_of(node) != state.own_dc))

    def on_response(self, sender: NodeId, response: Fetched) -> None:
        """Record a replica's row or digest, and resolve the read if the consistency level is met."""
        pending_read = self._pending_reads.get(response.id)
        if pending_read is None:
            return
        if response.cells is not None:
            pending_read.rows[sender] = response.cells
        elif sender in pending_read.rows:
            return  # keep the cells that it already sent, which may be newer than this digest
        pending_read.digests[sender] = response.digest
        self._resolve_if_level_met(response.id, pending_read)

    def fail_all(self) -> None:
        """Fail all reads in flight.

        Call this when this node is removed from the ring, because it then no longer counts as a replica.
        """
        for pending_read in self._pending_reads.values():
            if pending_read.client_request_id != NO_CLIENT:
                self._state.reply(pending_read.client_request_id, Reply("fail", NOT_A_MEMBER_ERROR))
        self._pending_reads.clear()
        self._repairs.clear()

    def on_ack(self, request_id: int) -> bool:
        """Count an acknowledgement, and return whether it belongs to a read repair."""
        read_id = self._repairs.pop(request_id, None)
        if read_id is None:
            return False
        pending_read = self._pending_reads.get(read_id)
        if pending_read is not None:
            pending_read.repairs.pop(request_id, None)
            if not pending_read.repairs:
                self._finish(read_id, pending_read)
        return True

    # ---- resolving responses ----------------------------------------------------------------------------------------

    def _resolve_if_level_met(self, request_id: int, pending_read: PendingRead) -> None:
        """Resolve the read once the consistency level is met: use the row if the digests match, or else merge rows."""
        if pending_read.result or pending_read.repairs:
            return
        if not pending_read.quorum_replicas:
            responders = tuple(pending_read.digests)
            if not pending_read.required.is_met_by(map(self._state.placement.dc_of, responders)):
                return
            pending_read.quorum_replicas = responders
        if len({pending_read.digests[node] for node in pending_read.quorum_replicas}) > 1:
            self._merge(request_id, pending_read)
        elif row := next(
            (pending_read.rows[node] for node in pending_read.quorum_replicas if node in pending_read.rows), None
        ):
            self._set_result(request_id, pending_read, row)
        elif not any(pending_read.digests[node] for node in pending_read.quorum_replicas):
            self._finish(request_id, pending_read)  # no replica has the row
        else:
            self._request_cells(request_id, pending_read, pending_read.quorum_replicas[:1])

    def _merge(self, request_id: int, pending_read: PendingRead) -> None:
        missing = [node for node in pending_read.quorum_replicas if node not in pending_read.rows]
        if missing:
            self._request_cells(request_id, pending_read, missing)
            return
        self._set_result(
            request_id, pending_read, merge_rows(pending_read.rows[node] for node in pending_read.quorum_replicas)
        )

    def _set_result(self, request_id: int, pending_read: PendingRead, result: Row) -> None:
        """Set the result and start read repair. Reply immediately unless a blocking repair is outstanding."""
        pending_read.result = result
        if self._state.policy.read_repair != OFF:
            self._repair(request_id, pending_read)
        if not pending_read.repairs:
            self._finish(request_id, pending_read)

    def _request_cells(
        self, request_id: int, pending_read: PendingRead, nodes: tuple[NodeId, ...] | list[NodeId]
    ) -> None:
        for node in nodes:
            self._state.send(node, Fetch(request_id, pending_read.read.key))

    def _repair(self, request_id: int, pending_read: PendingRead) -> None:
        """Send the result's cells to the responders that lack them, and to the key's future replicas."""
        state = self._state
        # A replica that sent only a digest already has the result.
        rows_by_node = {node: pending_read.rows.get(node, pending_read.result) for node in pending_read.quorum_replicas}
        rows_by_node |= dict.fromkeys(self._pending_replicas_to_repair(pending_read.read), EMPTY_ROW)
        for node, row in rows_by_node.items():
            if missing := newer_cells(row, pending_read.result):
                repair = state.next_id()
                state.send(node, Mutate(repair, pending_read.read.key, missing, "repair"))
                state.trace("read.repair", key=pending_read.read.key, to=node)
                if state.policy.read_repair == BLOCKING:
                    pending_read.repairs[repair] = node
                    self._repairs[repair] = request_id

    def _pending_replicas_to_repair(self, read: Read) -> list[NodeId]:
        """Return the live nodes that will become replicas of the key after a ring change, and so need the result."""
        placement = self._state.placement
        own_dc = self._state.own_dc
        # Without this repair, a read could return a partially replicated write before the ring change, and a later read
        # could miss that write after the change.
        live = [node for node in placement.of(read.key).pending if self._state.alive(node)]
        if read.level == LOCAL_QUORUM:
            return [node for node in live if placement.dc_of(node) == own_dc]
        return [] if read.level == ONE else live

    def _finish(self, request_id: int, pending_read: PendingRead) -> None:
        del self._pending_reads[request_id]
        columns = pending_read.read.columns
        cells: dict[str, Cell] = {
            name: cell for name, cell in pending_read.result.items() if not columns or name in columns
        }
        if pending_read.client_request_id != NO_CLIENT:
            self._state.reply(
                pending_read.client_request_id, Reply("ok", cells=cells, nodes=pending_read.quorum_replicas)
            )
            self._state.trace("read", key=pending_read.read.key, responders=list(pending_read.quorum_replicas))

    # ---- time -------------------------------------------------------------------------------------------------------

    def _speculate(self, request_id: int) -> None:
        """Query the remaining replicas if the first ones have not met the consistency level yet."""
        pending_read = self._pending_reads.get(request_id)
        if pending_read is None or pending_read.quorum_replicas:
            return
        for node in pending_read.spare_replicas:
            self._state.send(node, Fetch(request_id, pending_read.read.key))
        pending_read.spare_replicas = []

    def _on_timeout(self, request_id: int) -> None:
        """Fail the read if it is still in flight."""
        pending_read = self._pending_reads.pop(request_id, None)
        if pending_read is None:
            return
        for repair in pending_read.repairs:
            self._repairs.pop(repair, None)
        if pending_read.client_request_id != NO_CLIENT:
            self._state.reply(
                pending_read.client_request_id,
                Reply("fail", "timed out waiting for enough replicas to respond", nodes=tuple(pending_read.digests)),
            )
            self._state.trace("read", key=pending_read.read.key, responders=[], heard=list(pending_read.digests))


def build_fetch_response(fetch: Fetch, row: Row) -> Fetched:
    return Fetched(fetch.id, digest(row), None if fetch.digest_only else dict(row))
