"""The queue of events that the supervisor (the lab controller) has yet to send to one client, such as a dashboard.

The queue is bounded, so that a slow client cannot exhaust the supervisor's memory.

Some events are *periodic*, such as a node's state report. While a client is behind, a periodic event replaces the
previous one of its kind in the queue.
"""

from __future__ import annotations

from cluster.telemetry.events import (
    Event,
    FaultPlanChanged,
    NodeState,
    OpsCounted,
    SupervisorTick,
)
from cluster.telemetry.traffic import MessagesLogged, StderrLogged, TrafficCounted

_PENDING_EVENTS_MAX = 20_000
# An event that lists faulty network links can be large: a partition of 50 nodes takes as much memory as 50 ordinary
# events. Every 25 links therefore count as one extra event towards the queue limit.
_LINKS_PER_EVENT = 25


class PendingEvents:
    """A bounded, ordered queue of the events that have not been sent to a client yet."""

    def __init__(self, capacity: int = _PENDING_EVENTS_MAX) -> None:
        self._capacity = capacity
        self._events: dict[int, Event] = {}  # by sequence number
        self._links = 0  # total over the queued fault plans
        self._periodic: dict[tuple[str, ...], int] = {}  # sequence number of the newest event of each periodic kind
        self._next_sequence = 0

    def __len__(self) -> int:
        return len(self._events)

    def add(self, event: Event, coalesce: bool) -> bool:
        """Queue an event. Return False, without queuing it, if the queue is full and the event is not periodic.

        With `coalesce`, a periodic event replaces the previous one of its kind.
        """
        kind = _coalescing_key(event)
        if kind is not None:
            older = self._periodic.get(kind)
            if coalesce and older is not None:
                self._events.pop(older, None)
            self._periodic[kind] = self._next_sequence
        elif len(self._events) + self._links // _LINKS_PER_EVENT >= self._capacity:
            return False
        self._links += _count_plan_links(event)
        self._events[self._next_sequence] = event
        self._next_sequence += 1
        return True

    def take(self, count: int) -> tuple[Event, ...]:
        """Remove and return up to `count` of the oldest events."""
        numbers = list(self._events)[:count]
        taken = tuple(self._events.pop(number) for number in numbers)
        self._links -= sum(map(_count_plan_links, taken))
        return taken


def _count_plan_links(event: Event) -> int:
    return len(event.plan.links) if isinstance(event, FaultPlanChanged) else 0


def _coalescing_key(event: Event) -> tuple[str, ...] | None:
    """Return the key under which a newer periodic event replaces this one, or None if it is not periodic."""
    match event:
        case NodeState(node=node):
            return ("state", node)
        case OpsCounted():
            return ("ops",)
        case SupervisorTick():
            return ("tick",)
        case TrafficCounted():
            return ("traffic",)
        case MessagesLogged() | StderrLogged():
            return (type(event).__name__,)  # large, so a client that falls behind misses some
    return None
