"""`Transaction`: the writes of one connection whose fate is open. Each database's decoder says what becomes of them.

One request can hold several writes with different fates, as `INSERT …; COMMIT; INSERT …` does. So a request is settled
only when its response has ended, and none of its writes is open.

Invariant: a request that may write is settled at most once.
"""

from collections import deque
from collections.abc import Set
from dataclasses import dataclass, field
from typing import Final

from cluster.telemetry.event_types.requests import RequestFate
from cluster.user_systems.decoding.model import Reporter, Request, Settlement

# Each keeps its request's record in memory. Only a bulk load has more, and its first writes then count as unknown.
OPEN_WRITES_MAX: Final = 2_000


@dataclass(slots=True)
class _Writer:
    open_count: int = 0
    is_answered: bool = False
    fates: set[RequestFate] = field(default_factory=set)
    settled_by: int | None = None


class Transaction:
    """`position` counts its writes, so it can mark a savepoint."""

    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self._writers: dict[int, _Writer] = {}  # by request number
        self._open = deque[int]()  # the request number of each write
        self._first: int | None = None
        self.position = 0

    def join(self, request: Request) -> int | None:
        """Add a request, and return the number of the transaction's first one. Routine requests have no record."""
        if self._first is None and not request.is_routine:
            self._first = request.number
        return self._first

    @property
    def has_begun(self) -> bool:
        return self._first is not None

    def add_write(self, request: Request) -> None:
        if not request.has_fate:
            return
        self._writers.setdefault(request.number, _Writer()).open_count += 1
        self._open.append(request.number)
        self.position += 1
        if len(self._open) > OPEN_WRITES_MAX:
            self._settle_write(self._open.popleft(), "unknown", None)

    def end_response(self, request: Request) -> None:
        if request.has_fate:
            self._writers.setdefault(request.number, _Writer()).is_answered = True
            self._report_if_settled(request.number)

    def settle(self, fate: RequestFate, settled_by: int | None, since: int = 0) -> None:
        """Settle the writes from the position `since` on."""
        while self._open and self.position > since:
            self.position -= 1
            self._settle_write(self._open.pop(), fate, settled_by)
        self.position = min(self.position, since)

    def end(self, fate: RequestFate, settled_by: int | None) -> None:
        self.settle(fate, settled_by)
        self._first = None

    def list_open(self) -> list[int]:
        return list(dict.fromkeys(self._open))

    def predict(self, number: int, fate: RequestFate) -> Settlement:
        """Return a request's settlement if its remaining writes had this fate."""
        earlier = self._writers.get(number, _Writer()).fates
        return Settlement(number, _combine({fate, *earlier}), None)

    def _settle_write(self, number: int, fate: RequestFate, settled_by: int | None) -> None:
        writer = self._writers[number]
        writer.open_count -= 1
        writer.fates.add(fate)
        writer.settled_by = settled_by
        self._report_if_settled(number)

    def _report_if_settled(self, number: int) -> None:
        writer = self._writers[number]
        if writer.is_answered and not writer.open_count:
            del self._writers[number]
            self._reporter.settlements.append(Settlement(number, _combine(writer.fates), writer.settled_by))


def _combine(fates: Set[RequestFate]) -> RequestFate:
    if not fates or "unknown" in fates:
        return "unknown"
    if "committed" in fates:
        return "committed" if len(fates) == 1 else "partial"
    return "abandoned" if "abandoned" in fates else "rolled-back"
