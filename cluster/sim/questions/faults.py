"""Finds the faults of a simulated run in its trace, with the durations that they actually had."""

from collections.abc import Sequence

import msgspec
from msgspec.structs import replace

from cluster.commands import display_command, model, parse
from cluster.commands.zones import Zones
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.branches.branch import Branch
from cluster.telemetry.events import FaultBegan, FaultEnded

_STEPS_PER_SEARCH = 1_000
EVENT_NOUNS = {"pause": "pause", "crash": "crash", "cut": "partition", "isolate": "isolation", "wipe": "wipe"}


class RunFault(msgspec.Struct, frozen=True, kw_only=True):
    """A fault that began in step `step`.

    Attributes:
        text: The command without its duration, such as "pause n2".
        duration_us: The time until it ended, or else until its deadline. It is 0 for a `wipe`.
        deadline_us: When it expires unless a command ends it.
    """

    id: int
    kind: str
    text: str
    step: int
    at_us: Micros
    duration_us: Micros
    deadline_us: Micros
    has_ended: bool = False

    @property
    def end_us(self) -> Micros:
        return self.at_us + self.duration_us

    @property
    def noun(self) -> str:
        return EVENT_NOUNS.get(self.kind, f"{display_command(self.kind)} fault")


def list_faults(trace: RunTrace, nodes: Sequence[NodeId] = ()) -> list[RunFault]:
    """List the faults so far. A fault on all of `nodes` is named with `all`, and one on a zone with its name."""
    faults: dict[int, RunFault] = {}
    for record in trace.events:
        event = record.event
        if isinstance(event, FaultBegan) and is_new_fault(event):
            faults[event.id] = RunFault(
                id=event.id,
                kind=event.kind,
                text=format_fault(event, nodes, trace.places_at(record.step).zones),
                step=record.step,
                at_us=event.at_us,
                duration_us=max(0, event.until_us - event.at_us),
                deadline_us=max(event.at_us, event.until_us),
            )
        elif isinstance(event, FaultEnded) and event.id in faults:
            fault = faults[event.id]
            faults[event.id] = replace(fault, duration_us=event.at_us - fault.at_us, has_ended=True)
    return list(faults.values())


def list_planned_faults(branch: Branch) -> list[RunFault]:
    """List the faults so far, with the durations that they have in a rerun, which the run's end does not cut short."""
    faults = []
    for fault in list_faults(branch.trace, branch.nodes):
        is_cut_short = branch.end_us is not None and fault.end_us >= branch.end_us
        faults.append(replace(fault, duration_us=fault.deadline_us - fault.at_us) if is_cut_short else fault)
    return faults


def format_fault(event: FaultBegan, nodes: Sequence[NodeId], zones: Zones) -> str:
    """Return a fault's command without its duration."""
    command = parse(event.text)
    if isinstance(command, model.Fault):
        command = replace(command, for_us=0)
    words = display_command(command.canonical()).split()
    everyone = ",".join(nodes) if len(nodes) > 1 else ""
    return " ".join("all" if word == everyone else ",".join(zones.abbreviate(word.split(","))) for word in words)


def is_new_fault(event: FaultBegan) -> bool:
    """Return False for an `every` command, and for a fault that only lost one of its targets."""
    return event.kind != "every" and not event.changed_us


def find_fault(branch: Branch, step: int, fault_id: int = 0) -> RunFault | None:
    """Return the fault `fault_id`, or raise `UsageError`. Simulate as far as its end.

    The default is the newest fault at `step`, or else the run's first fault, or else None.
    """
    # A fault that the user has just injected begins before the next step.
    if branch.parent and step == branch.fork_step:
        step += 1
    branch.advance_to(step)
    while True:
        fault = _select(list_planned_faults(branch), step, fault_id)
        if branch.end_us is not None or (fault is not None and fault.has_ended):
            break
        branch.advance_to(branch.steps_available + _STEPS_PER_SEARCH)
    if fault is None and fault_id:
        hint = "'find fault' lists the faults"
        if branch.setup.reenactment is not None:
            hint = "for a live fault outside this simulation, select it on the faults screen, or pass --at-fault"
        raise UsageError(f"branch {branch.name} has no fault #{fault_id}: {hint}")
    return fault


def _select(faults: list[RunFault], step: int, fault_id: int) -> RunFault | None:
    if fault_id:
        return next((fault for fault in faults if fault.id == fault_id), None)
    for fault in reversed(faults):
        if fault.step <= step:
            return fault
    return faults[0] if faults else None
