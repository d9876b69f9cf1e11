"""Anti-entropy repair: the replicas of each range periodically compare hashes and exchange the rows that differ.

A *comparison*, or session, repairs one range. A *round* runs one comparison for each range that this node coordinates.

Invariants:
- A range's first live replica, in ring order, coordinates its repair. It collects the rows of all other live replicas
  before it merges them, so that the replicas converge in one round.
- Repair propagates cells with their original timestamps, and never assigns new timestamps.
- Replicas that are down are skipped. Those that do not respond in time are skipped and listed in the trace.
"""

from collections import deque

import msgspec

from cluster.core.ringstore.cells import Cell, Row, merge_rows, newer_cells, newest_stamp
from cluster.core.ringstore.messages import DifferingRows, LeafHashes, Mutate
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.rows import LEAVES_PER_RANGE, leaf_of
from cluster.core.types import MS, Micros, NodeId

SESSIONS_MAX = 4  # concurrent comparisons; the other ranges wait
RESPONSE_TIMEOUT_US: Micros = 1_000 * MS
# Row limit per response. At least one leaf is always sent, and the remaining leaves wait for the next round.
RESPONSE_ROWS_MAX = 2_000


class RangeComparison(msgspec.Struct):
    """A comparison in progress. `hashes` are the local leaf hashes, and `responses` has each peer's response."""

    range_index: int
    peers: tuple[NodeId, ...]
    hashes: tuple[int, ...]
    responses: dict[NodeId, DifferingRows] = {}


class AntiEntropy:
    """Coordinates the repair of ranges, and responds to other replicas' repair requests."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._sessions: dict[int, RangeComparison] = {}
        self._waiting: deque[int] = deque()

    def start(self) -> None:
        """Schedule the first repair, with jitter so that nodes that start together do not repair at the same time."""
        every_us = self._state.policy.repair_every_us
        if every_us:
            self._state.call_later(
                every_us // 2 + self._state.rng.randrange(every_us // 2 + 1), self._compare_periodically
            )

    def _compare_periodically(self) -> None:
        if self._state.policy.repair_every_us:
            self.start_round()
            self._state.call_later(self._state.policy.repair_every_us, self._compare_periodically)

    def start_round(self) -> None:
        """Start repairing every range for which this node is the first live replica."""
        state = self._state
        for number in state.placement.ranges:
            live = [node for node in state.placement.replicas(number).natural if state.alive(node)]
            if live[:1] == [state.node] and len(live) > 1 and number not in self._waiting:
                self._waiting.append(number)
        self._start_next_comparisons()

    def _start_next_comparisons(self) -> None:
        state = self._state
        while self._waiting and len(self._sessions) < SESSIONS_MAX:
            number = self._waiting.popleft()
            if number >= len(state.placement.ranges):
                continue  # the ring has changed since
            peers = tuple(
                node for node in state.placement.replicas(number).natural if node != state.node and state.alive(node)
            )
            request_id = state.next_id()
            self._sessions[request_id] = session = RangeComparison(number, peers, state.rows.leaf_hashes(number))
            for peer in peers:
                state.send(peer, LeafHashes(request_id, *state.placement.span(number), session.hashes))
            state.call_later(RESPONSE_TIMEOUT_US, self._repair_differences, request_id)

    def on_request(self, sender: NodeId, request: LeafHashes) -> None:
        """Compare a peer's leaf hashes with the local ones, and respond with the rows in the leaves that differ."""
        state = self._state
        number = state.placement.range_with_span(request.start_token, request.end_token)
        if number is None or len(request.hashes) != LEAVES_PER_RANGE:
            return  # the peer has a different view of the ring; a later round will repair this range
        local = state.rows.leaf_hashes(number)
        leaves: tuple[int, ...] = ()
        rows: dict[str, dict[str, Cell]] = {}
        for leaf in range(LEAVES_PER_RANGE):
            if local[leaf] != request.hashes[leaf] and len(rows) < RESPONSE_ROWS_MAX:
                leaves += (leaf,)
                rows |= state.rows.rows_in_leaves(number, (leaf,))
        state.send(sender, DifferingRows(request.id, leaves, rows))

    def on_response(self, sender: NodeId, response: DifferingRows) -> None:
        """Record a peer's differing rows, and repair the range once all peers have responded."""
        session = self._sessions.get(response.id)
        if session is not None and sender in session.peers:
            session.responses[sender] = response
            if len(session.responses) == len(session.peers):
                self._repair_differences(response.id)

    def _repair_differences(self, request_id: int) -> None:
        """End a comparison: merge the differing rows, and send each replica the cells that it lacks."""
        session = self._sessions.pop(request_id, None)
        if session is None:
            return
        state = self._state
        leaves = tuple(sorted({leaf for response in session.responses.values() for leaf in response.leaves}))
        local = (
            state.rows.rows_in_leaves(session.range_index, leaves)
            if session.range_index < len(state.placement.ranges)
            else {}
        )
        sent = 0
        for key in sorted({*local, *(key for response in session.responses.values() for key in response.rows)}):
            rows_by_node = {
                state.node: local.get(key, {}),
                **{node: _row_held_by_peer(response, key, local) for node, response in session.responses.items()},
            }
            merged_row = self._maybe_restamp(merge_rows(rows_by_node.values()))
            for node, row in rows_by_node.items():
                if missing := newer_cells(row, merged_row):
                    state.send(node, Mutate(state.next_id(), key, missing, "repair"))
                    sent += 1
        unresponsive = [peer for peer in session.peers if peer not in session.responses]
        state.trace("repair", range=session.range_index, leaves=len(leaves), rows=sent, silent=unresponsive)
        self._start_next_comparisons()

    def _maybe_restamp(self, row: Row) -> Row:
        """Return `row`, with new timestamps if the injected bug `repair_with_new_stamps` is enabled."""
        if not self._state.policy.repair_with_new_stamps:
            return row
        stamp = self._state.timestamps.next(self._state.wall_us, newest_stamp(row))
        return {column: Cell(stamp, cell.value) for column, cell in row.items()}


def _row_held_by_peer(response: DifferingRows, key: str, local: dict[str, dict[str, Cell]]) -> Row:
    """Return a peer's version of a row. If the hashes of the row's leaf matched, the peer has the local version."""
    return response.rows.get(key, {}) if leaf_of(key) in response.leaves else local.get(key, {})
