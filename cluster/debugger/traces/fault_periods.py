"""Lists when each fault of a trace applied to which links and nodes, and when processes were stopped.

A fault that is still active at the end of the trace lasts until its deadline. An explanation can therefore say that a
pause of 2 s would have caused a suspicion on its own, although the suspicion came after 100 ms.
"""

from collections.abc import Iterator
from functools import lru_cache
from typing import Final, NamedTuple

from cluster.commands import Command, Roster, model, parse
from cluster.commands.dialect import Dialect
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.debugger.traces.participants import is_node, sort_participants
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged

FOREVER_US: Final[Micros] = 1 << 62
# A delayed message, a slow write or a restart can end this long after its fault. Older faults would only cost time.
_AFTERMATH_US: Final[Micros] = 5 * SECOND
_VOTERS_MAX: Final = 5  # a larger lab starts with this many voters, which form a ring or a bridge
_FAULT_BY_STATE: Final = {"down": model.Crash, "paused": model.Pause}


class FaultPeriod(NamedTuple):
    """A fault with the directed links and the nodes that it affects."""

    id: int
    command: Command
    links: frozenset[tuple[NodeId, NodeId]]
    nodes: tuple[NodeId, ...]
    start_us: Micros
    end_us: Micros

    def overlap_us(self, start_us: Micros, end_us: Micros) -> Micros:
        return max(0, min(end_us, self.end_us) - max(start_us, self.start_us))


class Stop(NamedTuple):
    """A period in which a process was "down" or "paused". `fault` is 0 if no fault stopped it."""

    node: NodeId
    state: str
    fault: int
    start_us: Micros
    end_us: Micros


def list_fault_periods(trace: RunTrace, since_us: Micros, until_step: int) -> list[FaultPeriod]:
    """Return the faults that began up to `until_step` and may still have had an effect at `since_us`, oldest first."""
    starts: dict[int, FaultBegan] = {}
    ends_us: dict[int, Micros] = {}
    for record in trace.events:
        if isinstance(record.event, FaultBegan) and record.step <= until_step:
            starts.setdefault(record.event.id, record.event)
        elif isinstance(record.event, FaultEnded):
            ends_us[record.event.id] = record.event.at_us
    periods = []
    for fault in starts.values():
        if ends_us.get(fault.id, FOREVER_US) + _AFTERMATH_US < since_us:
            continue
        nodes = tuple(sort_participants(filter(is_node, dict.fromkeys((*trace.nodes, *fault.targets)))))
        command, links = _read_fault(fault.text, trace.protocols.dialect, nodes)
        if command is not None:
            end_us = ends_us.get(fault.id, fault.at_us + model.active_duration_us(command))
            periods.append(FaultPeriod(fault.id, command, links, fault.targets, fault.at_us, end_us))
    return periods


@lru_cache(maxsize=256)  # one answer lists the faults many times
def _read_fault(
    text: str, dialect: Dialect, nodes: tuple[NodeId, ...]
) -> tuple[model.Fault | None, frozenset[tuple[NodeId, NodeId]]]:
    """Return the command of a lasting fault and its links, or None for any other command, such as `wipe`."""
    try:
        command = parse(text, dialect)
    except UsageError:
        return None, frozenset()  # a command of a later release, whose effect is unknown
    if not isinstance(command, model.Fault):
        return None, frozenset()
    return command, frozenset(command.affected_links(Roster(nodes=nodes, voters=nodes[:_VOTERS_MAX])))


def list_stops(
    trace: RunTrace, faults: list[FaultPeriod], node: NodeId, since_us: Micros, until_step: int
) -> list[Stop]:
    """Return the periods since `since_us` in which a process was stopped, one for each fault that kept it so."""
    stops: list[Stop] = []
    for state, start_us, end_us, is_killed in _list_stopped_states(trace, node, until_step):
        if end_us + _AFTERMATH_US < since_us and not is_killed:
            continue
        causes = [
            fault
            for fault in faults
            if isinstance(fault.command, _FAULT_BY_STATE[state])
            and node in fault.nodes
            and fault.start_us < end_us
            and fault.end_us > start_us
        ]
        if not causes:
            stops.append(Stop(node, state, 0, start_us, end_us))
        last = max(causes, key=lambda fault: fault.end_us, default=None)
        for fault in causes:
            # A real process needs some time to start again after the last fault has ended. A paused process that is
            # then killed stays silent, so its pause counts for as long as it was planned.
            is_extended = fault is last and end_us != FOREVER_US and not is_killed
            stops.append(Stop(node, state, fault.id, fault.start_us, end_us if is_extended else fault.end_us))
    return [stop for stop in (*stops, *_list_unconfirmed_stops(faults, node, stops)) if stop.end_us >= since_us]


def _list_stopped_states(trace: RunTrace, node: NodeId, until_step: int) -> Iterator[tuple[str, Micros, Micros, bool]]:
    """Yield each state with its start and its end, and whether it is a pause that a crash has ended."""
    state = trace.process_state(node, trace.first_step) if trace.first_step else "up"
    start_us = 0
    is_known = True  # whether the state began up to `until_step`
    for record in trace.events:
        if isinstance(record.event, ProcessChanged) and record.event.node == node:
            is_killed = (state, record.event.state) == ("paused", "down")
            if state in _FAULT_BY_STATE and is_known:
                yield state, start_us, record.event.at_us, is_killed
            state = record.event.state
            start_us = record.event.at_us
            is_known = record.step <= until_step
    if state in _FAULT_BY_STATE and is_known:
        yield state, start_us, FOREVER_US, False


def _list_unconfirmed_stops(faults: list[FaultPeriod], node: NodeId, confirmed: list[Stop]) -> list[Stop]:
    """A live lab reports a fault slightly before the process stops, and a question may fall between the two."""
    known = {stop.fault for stop in confirmed}
    return [
        Stop(node, state, fault.id, fault.start_us, fault.end_us)
        for fault in faults
        for state, kind in _FAULT_BY_STATE.items()
        if isinstance(fault.command, kind) and node in fault.nodes and fault.id not in known
    ]
