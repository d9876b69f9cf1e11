"""The public events of a lab (a local test cluster), translated from its internal telemetry events.

Invariant: these classes are stable. A later release may add classes and append fields, but never changes existing
ones. The telemetry events have no such guarantee.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal, cast

from cluster.commands import display_command
from cluster.core.types import SECOND, Micros
from cluster.telemetry import events as telemetry
from cluster.telemetry.check_names import display_check
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.view import ClusterView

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
    """The failure detector of `node` started or stopped suspecting `peer`. Only the built-in nodes report this."""

    node: str
    peer: str
    suspected: bool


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
    """A buffer of the newest `EVENTS_KEPT` public events of a lab.

    Events are numbered from 0, and `total` is the number of events so far, including discarded ones. Each reader keeps
    its own *position*: the number of the next event to read.
    """

    def __init__(self, initial: ClusterView) -> None:
        assert initial.lab is not None, "a session begins with `LabOpened`"
        self._began_us = initial.lab.at_us
        self._initial = initial  # for the names of servers, which never change
        self._events: deque[Event] = deque(maxlen=EVENTS_KEPT)
        self._active_faults: set[int] = set()
        self._check_states: dict[str, str] = {}
        self.total = 0
        # The lab starts before its first client has attached.
        earlier: list[telemetry.Event] = [
            *(
                telemetry.ProcessChanged(each.at_us, each.node, each.state, 0, 0, "")
                for each in initial.process_changes
            ),
            *(telemetry.RoleReported(t.node, t.began_us, "leader", t.term, t.node, "") for t in initial.leader_terms),
            *initial.checks.values(),
        ]
        self.feed(sorted(earlier, key=lambda event: event.at_us))

    def feed(self, batch: Iterable[telemetry.Event]) -> None:
        for source in batch:
            if (event := self._translate(source)) is not None:
                self._events.append(event)
                self.total += 1

    def read(self, position: int) -> tuple[Event, int]:
        """Return the event at `position`, which must be below `total`, and the reader's next position.

        If that event has been discarded, return `EventsDropped` and the position of the oldest event in the buffer.
        """
        oldest = self.total - len(self._events)
        if position < oldest:
            return EventsDropped(time=self._events[0].time, count=oldest - position), oldest
        return self._events[position - oldest], position + 1

    def _seconds(self, at_us: Micros) -> float:
        return (at_us - self._began_us) / SECOND

    def _translate(self, event: telemetry.Event) -> Event | None:
        time = self._seconds(event.at_us)
        name_of = self._initial.name_of
        match event:
            case telemetry.RoleReported(role="leader"):
                return LeaderElected(time=time, node=name_of(event.node), term=event.term)
            case telemetry.ProcessChanged():
                return NodeChanged(time=time, node=name_of(event.node), state=cast("NodeState", event.state))
            case telemetry.FaultBegan() if event.id not in self._active_faults:  # it is repeated when a fault changes
                self._active_faults.add(event.id)
                nodes = tuple(map(name_of, event.targets))
                command = name_servers(self._initial, display_command(event.text))
                return FaultStarted(time=time, id=event.id, command=command, nodes=nodes)
            case telemetry.FaultEnded():
                self._active_faults.discard(event.id)
                return FaultEnded(time=time, id=event.id)
            case telemetry.SuspicionChanged():
                return SuspicionChanged(time=time, node=event.node, peer=event.subject, suspected=event.is_suspected)
            case telemetry.CheckStatusChanged() if event.state != self._check_states.get(event.check_name, "ok"):
                self._check_states[event.check_name] = event.state
                state = cast("CheckState", event.state)
                return CheckChanged(
                    time=time,
                    check=display_check(event.check_name),
                    state=state,
                    evidence=name_servers(self._initial, event.evidence),
                )
            case _:
                return None
