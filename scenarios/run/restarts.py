"""Restarts the backend servers of an incident run that exit by themselves, with backoff, as a service manager does.

Invariants:
- The incident lists each server's restart delays. Each consecutive exit uses the next one, and the last one repeats.
- If a fault or an operator starts the server, the pending restart is cancelled and the backoff is reset.
- If a fault or an operator kills the server, the backoff is reset.
"""

from collections import Counter
from collections.abc import Callable, Mapping

from scenarios.faults.log import CallLater


class ServerRestarts:
    """Schedules restarts. `delays_ms` holds each server's delays, and `restart` starts a server that is not running."""

    def __init__(
        self, delays_ms: Mapping[str, tuple[float, ...]], restart: Callable[[str], bool], call_later: CallLater
    ) -> None:
        self._delays_ms = delays_ms
        self._restart = restart
        self._call_later = call_later
        self._consecutive_exits: Counter[str] = Counter()
        self._pending: dict[str, object] = {}

    def schedule_restart(self, name: str) -> bool:
        """Schedule a restart after a server exited by itself. Return False if the server has no restart policy."""
        delays_ms = self._delays_ms.get(name)
        if not delays_ms:
            return False
        token = self._pending[name] = object()
        delay_ms = delays_ms[min(self._consecutive_exits[name], len(delays_ms) - 1)]
        self._consecutive_exits[name] += 1
        self._call_later(delay_ms, lambda: self._restart_if_due(name, token))
        return True

    def on_started(self, name: str) -> None:
        """Note that a server has started. If a restart was still pending, cancel it and reset the backoff."""
        if self._pending.pop(name, None) is not None:
            self._consecutive_exits.pop(name, None)

    def reset_backoff(self, name: str) -> None:
        """Reset the backoff, because a fault or an operator ended the server."""
        self._consecutive_exits.pop(name, None)

    def _restart_if_due(self, name: str, token: object) -> None:
        """Restart the server, unless the pending restart that `token` identifies has been cancelled or replaced."""
        if self._pending.get(name) is token:
            del self._pending[name]
            self._restart(name)
