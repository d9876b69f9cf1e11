"""Works out what Redis has done with each write, from its replies.

Redis undoes nothing. A command that fails inside `EXEC` leaves the others applied, and a script that fails keeps the
writes that it has made so far.
"""

from collections import deque
from collections.abc import Iterable, Mapping

from cluster.telemetry.event_types.requests import RequestFate
from cluster.user_systems.decoding.model import Reporter, Request, Settlement
from cluster.user_systems.decoding.transaction import OPEN_WRITES_MAX, Transaction

# With these errors, the server has not started a script.
_NOT_STARTED = (b"NOSCRIPT", b"NOAUTH", b"LOADING", b"BUSY", b"MOVED", b"ASK", b"CROSSSLOT")


class RedisFates:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self.transaction = Transaction(reporter)
        self._queued = deque[tuple[int, Request]](maxlen=OPEN_WRITES_MAX)  # the writes, by their index in the reply
        self._queued_count = 0

    def handle_reply(self, request: Request, name: bytes, error_code: bytes) -> int | None:
        """Handle the reply to any command but `EXEC`. Return the first request of its transaction, if any."""
        first = None
        if self.transaction.has_begun or (name == b"multi" and not error_code):
            first = self.transaction.join(request)
        if first is None or error_code:
            if request.has_fate:
                fate = _find_fate(request, error_code) if first is None else "rolled-back"
                self._reporter.settlements.append(Settlement(request.number, fate, request.number))
        elif name in (b"discard", b"reset"):
            self._end("rolled-back", request)
        elif name != b"multi":
            self._queue(request)
        return first

    def handle_exec(self, request: Request, error_codes: Mapping[int, bytes]) -> int | None:
        """Handle the results of `EXEC`, whose errors are given by index."""
        first = self.transaction.join(request)
        for index, queued in reversed(self._queued):
            fate = _find_fate(queued, error_codes.get(index, b""))
            self.transaction.settle(fate, request.number, since=self.transaction.position - 1)
        self._end("unknown", request)
        return first

    def handle_failed_exec(self, request: Request, *, is_discarded: bool) -> int | None:
        if not self.transaction.has_begun:
            return None
        first = self.transaction.join(request)
        self._end("rolled-back" if is_discarded else "unknown", request)
        return first

    def predict_end(self, unanswered: Iterable[tuple[Request, bytes]]) -> list[Settlement]:
        """Return the fates if nothing more is sent or received. Each request comes with its command's name."""
        settlements = []
        queued = self.transaction.list_open()
        is_queuing = self.transaction.has_begun
        for request, name in unanswered:
            if name == b"multi":
                is_queuing = True
            elif name in (b"exec", b"discard", b"reset"):
                fate: RequestFate = "unknown" if name == b"exec" else "abandoned"
                settlements += [Settlement(number, fate, request.number) for number in queued]
                queued = []
                is_queuing = False
            elif is_queuing:
                queued.append(request.number)
            else:
                settlements.append(Settlement(request.number, "unknown", request.number))
        return settlements + [Settlement(number, "abandoned", None) for number in queued]

    def _queue(self, request: Request) -> None:
        if request.has_fate:
            self._queued.append((self._queued_count, request))
            self.transaction.add_write(request)
            self.transaction.end_response(request)
        self._queued_count += 1

    def _end(self, fate: RequestFate, request: Request) -> None:
        self.transaction.end(fate, request.number)
        self._queued.clear()
        self._queued_count = 0


def _find_fate(request: Request, error_code: bytes) -> RequestFate:
    if not error_code:
        return "committed"
    return "rolled-back" if request.access == "write" or error_code in _NOT_STARTED else "unknown"
