"""The public events of a lab, and the buffer that keeps them for readers.

Invariant: these classes are stable. A later release may add classes and append fields, but never changes existing
ones. The telemetry events from which they are translated have no such guarantee.
"""

import threading
from collections import deque
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Literal

EVENTS_KEPT = 10_000

NodeState = Literal["starting", "up", "paused", "down"]
CheckState = Literal["ok", "violated", "unknown"]


@dataclass(frozen=True, kw_only=True)
class Event:
    """The base class of all events. `time` is in seconds since the lab started."""

    time: float


@dataclass(frozen=True, kw_only=True)
class LeaderElected(Event):
    """A node became the leader. `term` is 0 if the system reports none."""

    node: str
    term: int


@dataclass(frozen=True, kw_only=True)
class NodeChanged(Event):
    """A node's process entered a new state."""

    node: str
    state: NodeState


@dataclass(frozen=True, kw_only=True)
class FaultStarted(Event):
    """A fault started. `command` names nodes instead of roles: "pause n2" rather than "pause leader"."""

    id: int
    command: str
    nodes: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class FaultEnded(Event):
    """A fault was healed or expired."""

    id: int


@dataclass(frozen=True, kw_only=True)
class SuspicionChanged(Event):
    """The failure detector of `node` started or stopped suspecting `peer`.

    The built-in nodes report this, and so do servers that have a `members` probe. For a server, `state` is "alive",
    "suspect" or "failed", and a suspect that becomes failed is reported again.
    """

    node: str
    peer: str
    suspected: bool
    state: str | None = None


@dataclass(frozen=True, kw_only=True)
class CheckChanged(Event):
    """A check entered a new state. Every check begins as "ok", which is not reported."""

    check: str
    state: CheckState
    evidence: str


@dataclass(frozen=True, kw_only=True)
class EventsDropped(Event):
    """The reader missed `count` events, because only the newest `EVENTS_KEPT` are kept."""

    count: int


class EventLog:
    """A thread-safe buffer of the newest `EVENTS_KEPT` events of a lab.

    Events are numbered from 0. Each reader keeps its own *position*: the number of the next event to read.
    """

    def __init__(self) -> None:
        self._events: deque[Event] = deque(maxlen=EVENTS_KEPT)
        self._total = 0  # including discarded events
        self._is_closed = False
        self._changed: Future[None] = Future()
        self._lock = threading.Lock()

    def extend(self, events: Iterable[Event]) -> None:
        with self._lock:
            for event in events:
                self._events.append(event)
                self._total += 1
            changed, self._changed = self._changed, Future()
        changed.set_result(None)

    def close(self) -> None:
        self._is_closed = True
        self.extend(())

    def follow(self) -> Iterator[Event | Future[None]]:
        """Yield all events until the log is closed. If there is no new event yet, yield a future to wait for."""
        position = 0
        while True:
            item: Event | Future[None]
            with self._lock:
                oldest = self._total - len(self._events)
                if position < oldest:
                    item = EventsDropped(time=self._events[0].time, count=oldest - position)
                    position = oldest
                elif position < self._total:
                    item = self._events[position - oldest]
                    position += 1
                elif self._is_closed:
                    return
                else:
                    item = self._changed
            yield item
