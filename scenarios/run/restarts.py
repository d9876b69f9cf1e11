"""Restarts servers that exit by themselves, with backoff, as a service manager does.

Invariants:
- Each consecutive exit uses the next delay in the incident spec's list. The last delay repeats.
- A start that a fault or an operator requested cancels the pending restart and resets the backoff. A requested exit
  also resets the backoff.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping

from scenarios.faults.log import Later


class ServerRestarts:
    """Schedules restarts. `waits_ms` holds each server's delays, and `restart` starts a server that is not running."""

    def __init__(self, waits_ms: Mapping[str, tuple[float, ...]], restart: Callable[[str], bool], later: Later) -> None:
        self._waits_ms = waits_ms
        self._restart = restart
        self._later = later
        self._ends: Counter[str] = Counter()
        self._due: dict[str, object] = {}

    def schedule_restart(self, name: str) -> bool:
        """Schedule a restart after a voluntary exit. Return False if the server has no restart policy."""
        waits = self._waits_ms.get(name)
        if not waits:
            return False
        due = self._due[name] = object()
        wait_ms = waits[min(self._ends[name], len(waits) - 1)]
        self._ends[name] += 1
        self._later(wait_ms, lambda: self._restart_if_due(name, due))
        return True

    def started(self, name: str) -> None:
        """Note that a server has started. If a restart was still pending, cancel it and reset the backoff."""
        if self._due.pop(name, None) is not None:
            self._ends.pop(name, None)

    def reset_backoff(self, name: str) -> None:
        """Reset the backoff, because a fault or an operator ended the server."""
        self._ends.pop(name, None)

    def _restart_if_due(self, name: str, due: object) -> None:
        if self._due.get(name) is due:
            del self._due[name]
            self._restart(name)
