"""Translates a lab's telemetry events to the public events."""

from collections.abc import Iterable
from typing import cast

from cluster.commands import display_command
from cluster.core.types import SECOND, Micros
from cluster.telemetry import events as telemetry
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.view import ClusterView
from faultline._events import (
    CheckChanged,
    CheckState,
    Event,
    FaultEnded,
    FaultStarted,
    LeaderElected,
    NodeChanged,
    NodeState,
    SuspicionChanged,
)


class EventTranslator:
    """Translates the events that follow the view `initial`."""

    def __init__(self, initial: ClusterView) -> None:
        assert initial.lab is not None, "a session begins with `LabOpened`"
        self._began_us = initial.lab.at_us
        self._initial = initial  # for the names of servers, which never change
        self._active_faults: set[int] = set()
        self._check_states: dict[str, str] = {}

    def list_earlier_events(self) -> list[Event]:
        """Return the events that led to the initial view, because a lab starts before its first client attaches."""
        initial = self._initial
        earlier: list[telemetry.Event] = [
            *(
                telemetry.ProcessChanged(each.at_us, each.node, each.state, 0, 0, "")
                for each in initial.process_changes
            ),
            *(telemetry.RoleReported(t.node, t.began_us, "leader", t.term, t.node, "") for t in initial.leader_terms),
            *initial.checks.values(),
        ]
        return self.translate(sorted(earlier, key=lambda event: event.at_us))

    def translate(self, batch: Iterable[telemetry.Event]) -> list[Event]:
        return [event for event in map(self._translate, batch) if event is not None]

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
                return SuspicionChanged(
                    time=time,
                    node=name_of(event.node),
                    peer=name_of(event.subject),
                    suspected=event.is_suspected,
                    state=event.state and event.state.value,
                )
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
