"""Finds the requests of a possible lost update, which needs no fault and leaves no ID for a check to print.

    worker1: SELECT balance FROM wallet WHERE id = 1 → 10
    worker2: SELECT balance FROM wallet WHERE id = 1 → 10
    worker1: UPDATE wallet SET balance = 15 WHERE id = 1 → UPDATE 1
    worker2: UPDATE wallet SET balance = 12 WHERE id = 1 → UPDATE 1

The usual protections leave no such pattern. With a lock, the second read returns another value. With a version column,
the second write has another result, and with `WATCH` or a serializable transaction, it is rolled back.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from cluster.core.types import Micros
from cluster.telemetry.event_types.requests import RequestRecord


class Update(NamedTuple):
    """A write, and its caller's last read of the same row or key."""

    read: RequestRecord
    write: RequestRecord

    @property
    def ended_us(self) -> Micros:
        return max(self.write.ended_us, self.write.settled_us)


class Race(NamedTuple):
    """Two updates that overlap, and began with the same result. They are in the order of their writes."""

    first: Update
    second: Update

    @property
    def requests(self) -> list[RequestRecord]:
        return [*self.first, *self.second]


def list_races(requests: Sequence[RequestRecord]) -> list[Race]:
    races = []
    latest: dict[tuple[str, ...], Update] = {}
    for update in _list_updates(requests):
        read, write = update
        key = (read.target, read.text, read.result, write.item, write.result)
        earlier = latest.get(key)
        latest[key] = update
        if earlier is None or earlier.write.connection == write.connection:
            continue
        if read.sent_us < earlier.ended_us and read.ended_us <= earlier.ended_us:  # a locking read ends only later
            races.append(Race(earlier, update))
    return races


def _list_updates(requests: Sequence[RequestRecord]) -> Iterator[Update]:
    # For each caller and subject, the last read on each connection. The newest is last.
    unused = defaultdict[tuple[str, str, str], dict[int, RequestRecord]](dict)
    for request in requests:
        if not request.subject or not request.result or request.is_error:
            continue
        reads = unused[request.source, request.target, request.subject]
        if request.access == "read" and request.is_text_whole:  # otherwise equal texts can be about different rows
            reads.pop(request.connection, None)
            reads[request.connection] = request
        elif request.access == "write" and reads:
            # A pool or a shell script sends the write on another connection than the read.
            read = reads.pop(request.connection, None) or reads.popitem()[1]
            is_other_item = read.item and request.item and read.item != request.item
            is_http = not request.fate  # its usual response to a write is empty
            has_changed_data = is_http or (request.fate == "committed" and not request.is_empty)
            if has_changed_data and not is_other_item:
                yield Update(read, request)
