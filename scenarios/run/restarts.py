"""Servers that may end by themselves, and are started again, as a service manager does it.

Law 1: each end by itself lengthens the wait before the next start; the last wait of the card's list stays.
Law 2: a start or an end that somebody else asked for cancels what was waited for, and the waits begin anew.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping

from scenarios.faults.log import Later


class ServerRestarts:
    """`waits_ms`: server -> waits; `restart(server)` starts it, if it does not run."""

    def __init__(self, waits_ms: Mapping[str, tuple[float, ...]], restart: Callable[[str], bool], later: Later) -> None:
        self._waits_ms = waits_ms
        self._restart = restart
        self._later = later
        self._ends: Counter[str] = Counter()
        self._due: dict[str, object] = {}

    def left(self, name: str) -> bool:
        """It has ended by itself. Whether it will be started again."""
        waits = self._waits_ms.get(name)
        if not waits:
            return False
        due = self._due[name] = object()
        wait_ms = waits[min(self._ends[name], len(waits) - 1)]
        self._ends[name] += 1
        self._later(wait_ms, lambda: self._restart_if_due(name, due))
        return True

    def started(self, name: str) -> None:
        """Law 2: by whom does not matter; its own wait is over in either case."""
        if self._due.pop(name, None) is not None:
            self._ends.pop(name, None)

    def ended(self, name: str) -> None:
        """Law 2: somebody has ended it."""
        self._ends.pop(name, None)

    def _restart_if_due(self, name: str, due: object) -> None:
        if self._due.get(name) is due:
            del self._due[name]
            self._restart(name)
