"""Names the requests of a simulated application, and chooses those after which a program is paused or killed.

A fault at a random time rarely falls between a request and its response, where a lock is held or a commit is not yet
known. Every shape of request (see `cluster.net.decoding`) gets its turn, so polling cannot crowd out a rare `COMMIT`.

Only shapes are decoded, so no value of a request is stored.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.external.sim.setup import ProgramSetup
from cluster.net.decoding.connection import ConnectionDecoder
from cluster.sim.rng import SeededRng

_SHAPE_CHARS_MAX: Final = 60  # for each request in a story's line
_SHAPES_MAX: Final = 1_000  # a plain word in a key or a path makes a new shape
_COMMITS: Final = ("COMMIT", "END")  # alone, they do not say which transaction they end
_LEARNING_US: Final[Micros] = SECOND  # meanwhile the usual shapes become known
_PATIENCE_US: Final[Micros] = SECOND  # for the chosen shape, which may never come again
_CRASH_MS: Final = (100, 600)
_PAUSES_MS: Final = (1_500, 3_000, 6_000)  # longer than the usual request timeouts, and than short leases
# Just over the usual leases of 30 s, 1 and 2 minutes. Such a pause makes a run several times as costly, so each run
# has at most one, after the quick faults, and the longer ones are rare.
_LONG_PAUSES_MS: Final = (0, 35_000, 35_000, 35_000, 35_000, 35_000, 70_000, 130_000)
_LONG_PAUSE_AFTER_US: Final[Micros] = 12 * SECOND
_REST_MS: Final = (100, 600)  # mostly shorter than the rest of the other strikes, which last far longer


class RequestReader:
    """Follows one connection at its calling end, and passes `on_request` the shape of each write with a request."""

    def __init__(self, passwords: Sequence[str], on_request: Callable[[str], None]) -> None:
        self._decoder = ConnectionDecoder(keeps_values=False, passwords=passwords)
        self._on_request = on_request
        self._previous = ""

    def read_sent(self, data: bytes) -> None:
        requests = (event.request for event in self._decoder.feed_client(data) if event.kind == "sent")
        shapes = list(dict.fromkeys(_shorten(request.shape) for request in requests if not request.is_routine))
        if not shapes:
            return
        if shapes[-1].startswith("EXEC"):  # its shape lists the commands of its transaction
            shapes = shapes[-1:]
        elif shapes[0].upper().rstrip(";") in _COMMITS and self._previous:
            shapes.insert(0, self._previous)
        self._previous = shapes[-1]
        self._on_request("; ".join(shapes if len(shapes) <= 3 else [*shapes[:2], "…", shapes[-1]]))

    def read_received(self, data: bytes) -> None:
        self._decoder.feed_server(data)


def _shorten(shape: str) -> str:
    return shape if len(shape) <= _SHAPE_CHARS_MAX else f"{shape[:_SHAPE_CHARS_MAX].rsplit(' ', 1)[0]} …"


class RequestAimer:
    """Chooses the random faults of one run. Times are on the setup's scale."""

    def __init__(self, setup: ProgramSetup) -> None:
        self._rng = SeededRng(setup.seed, "requests")
        self.kinds = [kind for kind in setup.point_kinds or setup.strike_kinds if kind in ("pause", "crash")]
        self._horizon_us = setup.duration_max_us or setup.duration_us
        self._long_pause_us = self._rng.choice(_LONG_PAUSES_MS) * MS if "pause" in self.kinds else 0
        self._turns: dict[str, int] = {}  # how often each shape was chosen
        self._shape = ""
        self._choose_at_us: Micros = _LEARNING_US

    def record(self, shape: str) -> None:
        if len(self._turns) < _SHAPES_MAX:
            self._turns.setdefault(shape, 0)

    def choose_fault(self, shape: str, now_us: Micros) -> tuple[str, Micros] | None:
        """Return the kind and the length of the fault that follows this request, if any."""
        if now_us >= self._choose_at_us:
            fewest = min(self._turns.values())
            self._shape = self._rng.choice([each for each, turns in self._turns.items() if turns == fewest])
            self._turns[self._shape] += 1
            self._choose_at_us = now_us + _PATIENCE_US
        if shape != self._shape:
            return None
        if self._long_pause_us and _LONG_PAUSE_AFTER_US <= now_us < self._horizon_us - self._long_pause_us:
            kind, length_us, self._long_pause_us = "pause", self._long_pause_us, 0
        elif (kind := self._rng.choice(self.kinds)) == "pause":
            length_us = self._rng.choice(_PAUSES_MS) * MS
        else:
            length_us = self._rng.between(*_CRASH_MS) * MS
        self._shape = ""
        self._choose_at_us = now_us + length_us + self._rng.between(*_REST_MS) * MS
        return kind, length_us
