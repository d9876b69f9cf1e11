"""`ReconnectWatch`: finds the programs that repeat a refused connection without a pause.

Each attempt takes only a round trip of virtual time, so one second of such a loop can take many to simulate.
"""

from collections import Counter
from typing import Final

from cluster.core.types import MS, Micros

_PAUSE_MIN_US: Final[Micros] = 8 * MS  # above a thread's stall, and below the shortest usual backoff
_ATTEMPTS_MIN: Final = 200  # in a row; a pool that tries each of its connections once has fewer


class ReconnectWatch:
    """`loops` has the machine of each such program, and the first machine to which it kept connecting."""

    def __init__(self) -> None:
        self.loops: dict[str, str] = {}
        self._refused_us: dict[tuple[str, str], Micros] = {}
        self._attempts = Counter[tuple[str, str]]()

    def record_refusal(self, caller: str, target: str, now_us: Micros) -> None:
        self._refused_us[caller, target] = now_us

    def record_attempt(self, caller: str, target: str, now_us: Micros) -> None:
        # Only the first attempt after a refusal counts, or many threads that wake up together would look like a loop.
        refused_us = self._refused_us.pop((caller, target), None)
        if refused_us is None:
            return
        if now_us - refused_us >= _PAUSE_MIN_US:
            del self._attempts[caller, target]
            return
        self._attempts[caller, target] += 1
        if self._attempts[caller, target] >= _ATTEMPTS_MIN:
            self.loops.setdefault(caller, target)
