"""Streaming for ring changes: a node that gains a token range copies its rows from the current replicas, in pages.

Invariants:
- The rows of all live replicas are merged. Enough replicas must finish to overlap with every write quorum.
- A range is complete only when its last row is durable on this node.
- Requests to an unresponsive replica are retried. A replica that is marked down is skipped.
"""

from collections.abc import Callable

import msgspec

from cluster.core.ringstore.messages import StreamPage, StreamRequest
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.ring import MemberStatus
from cluster.core.types import MS, Micros, NodeId

ROWS_PER_PAGE = 256
RETRY_INTERVAL_US: Micros = 500 * MS


class RangeTransfer(msgspec.Struct):
    """The progress of streaming one range.

    Attributes:
        span: The token bounds of the range: start (exclusive) and end (inclusive).
        replicas_required: The minimum number of replicas that must finish.
        last_keys: For each source replica, the last key received.
        finished_replicas: The replicas that have sent their last page.
        row_count: The number of rows received.
    """

    span: tuple[int, int]
    replicas_required: int
    on_complete: Callable[[], None]
    last_keys: dict[NodeId, str]
    finished_replicas: set[NodeId] = set()
    row_count: int = 0


class RangeStreamer:
    """Fetches ranges from other replicas, and serves their stream requests."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._transfers: dict[int, RangeTransfer] = {}

    def fetch(self, range_index: int, on_complete: Callable[[], None]) -> None:
        """Start streaming a token range, and call `on_complete` once all of its rows are durable."""
        state = self._state
        natural = state.placement.replicas(range_index).natural
        removed = [node for node in natural if state.placement.ring[node].standing is MemberStatus.REMOVING]
        sources = [node for node in natural if node != state.node and node not in removed]
        request_id = state.next_id()
        min_sources = min(len(sources), len(natural) - (len(natural) // 2 + 1) + 1)
        self._transfers[request_id] = RangeTransfer(
            state.placement.span(range_index), min_sources, on_complete, dict.fromkeys(sources, "")
        )
        self._request_pages(request_id)

    def _request_pages(self, request_id: int) -> None:
        """Request the next page from every unfinished live replica, and schedule a retry."""
        transfer = self._transfers.get(request_id)
        if transfer is None:
            return
        for node, after_key in transfer.last_keys.items():
            if node not in transfer.finished_replicas and self._state.alive(node):
                self._state.send(node, StreamRequest(request_id, *transfer.span, after_key))
        self._state.call_later(RETRY_INTERVAL_US, self._request_pages, request_id)
        self._finish_if_complete(request_id, transfer)

    def on_request(self, sender: NodeId, request: StreamRequest) -> None:
        """Send the requested page of local rows."""
        state = self._state
        keys = sorted(
            key for key in state.rows.keys_in_range(request.start_token, request.end_token) if key > request.after_key
        )
        page = {key: dict(state.rows.get(key)) for key in keys[:ROWS_PER_PAGE]}
        state.send(sender, StreamPage(request.id, page, keys[ROWS_PER_PAGE - 1] if len(keys) > ROWS_PER_PAGE else ""))

    def on_page(self, sender: NodeId, page: StreamPage) -> None:
        """Persist a page of rows, then request the next page or mark its sender as finished."""
        transfer = self._transfers.get(page.id)
        if transfer is None or sender not in transfer.last_keys or sender in transfer.finished_replicas:
            return
        transfer.row_count += len(page.rows)
        self._state.persist(rows=tuple(page.rows.items()))
        if page.next_key:
            transfer.last_keys[sender] = page.next_key
            self._state.send(sender, StreamRequest(page.id, *transfer.span, page.next_key))
            return
        transfer.finished_replicas.add(sender)
        self._finish_if_complete(page.id, transfer)

    def _finish_if_complete(self, request_id: int, transfer: RangeTransfer) -> None:
        """Finish the transfer if all live replicas, and at least the minimum number, have sent their last page."""
        waiting = [
            node for node in transfer.last_keys if node not in transfer.finished_replicas and self._state.alive(node)
        ]
        if (
            not waiting
            and len(transfer.finished_replicas) >= transfer.replicas_required
            and self._transfers.pop(request_id, None) is not None
        ):
            self._state.trace("streamed", rows=transfer.row_count)
            # Disk writes complete in order, so this empty write completes after all the rows.
            self._state.persist(transfer.on_complete)
