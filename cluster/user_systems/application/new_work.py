"""`NewWork`: tells a worker that does waiting work from a program that only repeats itself after a restart.

A loader sends the same rows again, so it makes no *new write*. A worker fetches the job A107, and then sends a write
that names it. Such a new write, with an ID from a recent response, is a *task*.
"""

import re
from collections import deque
from typing import Final

from cluster.user_systems.decoding.model import Request, RequestEvent

_REMEMBERED_MAX: Final = 20_000  # a restarted loader begins with its first requests, so the later ones matter less
_FETCHES_MAX: Final = 4  # a queue library reads a job's ID, and then its fields
_ID: Final = re.compile(r"(?<![\w-])(?=[\w-]*\d)[\w-]{2,}")  # a single digit is as likely to be a count


class NewWork:
    """Follows all requests of one table, also those before the work."""

    def __init__(self) -> None:
        self._sent: set[str] = set()
        self._fetched = deque[str](maxlen=_FETCHES_MAX)
        self.new_writes = 0
        self.tasks = 0

    def add_request(self, request: Request) -> bool:
        """Return whether it is a new write."""
        if request.access not in ("write", "call") or request.text in self._sent:
            return False
        if len(self._sent) < _REMEMBERED_MAX:
            self._sent.add(request.text)
        self.new_writes += 1
        fetched_ids = set(_ID.findall(" ".join(self._fetched)))
        if not fetched_ids.isdisjoint(_ID.findall(request.text)):
            self.tasks += 1
        return True

    def add_fetch(self, event: RequestEvent) -> None:
        """Record the response to a request that was no new write."""
        self._fetched.append(event.result.removeprefix(event.status))
