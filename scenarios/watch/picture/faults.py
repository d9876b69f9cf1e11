"""The steps that a run's faults and leases add to its picture."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Literal

from cluster.telemetry.display.sequence import Step
from scenarios.records.outcome import fault_name
from scenarios.watch.picture.rules import Event
from scenarios.watch.run_view import ObservedFault, RunView

_STOPS = {"pause": "PAUSED", "kill": "CRASHES", "term": "STOPS"}
_NOTES = {"delay": "is slow to answer", "skew": "its clock is set wrong"}
_BANNERS = {
    "slow": "the network becomes slow",
    "loss": "the network loses messages",
    "reset": "connections are reset",
    "drop_response": "some responses will be lost",
    "hold_response": "some responses will be late",
}
# A holder records its lease a little after the grant, so the next grant can seem to precede the expiry.
_LEASE_SHARE_MIN = 0.8
_SHUTDOWN_NS = 100_000_000  # the runner ends every remaining fault just before it records the end of the run


def describe_fault(run: RunView, fault: ObservedFault, is_actor: Callable[[str], bool]) -> Iterator[Event]:
    """Yield the events of a fault's start and end. A process that is no actor gets a banner."""
    kind, began_ns = fault.fault_type, fault.started_ns
    if kind == "cut":
        sides = tuple(frozenset(side.split()) for side in fault.target.split("|"))
        text = f"PARTITION  {fault.target.replace('>', 'cannot reach')}" if ">" in fault.target else "PARTITION"
        yield Event(began_ns, Step(0, text, tone="network"), sides=sides if len(sides) > 1 else None)
        if _has_ended(run, fault):
            yield Event(fault.ended_ns, Step(0, "the partition heals"), sides=())
    elif kind in _BANNERS:
        yield Event(began_ns, Step(0, _BANNERS[kind], tone="network"), fold_key=kind)
    elif kind in (*_STOPS, *_NOTES):
        for process in fault.affected or (fault.target,):
            for event in _describe_process_fault(run, fault, process):
                banner = Step(0, f"{process}: {event.step.text}", tone=event.step.tone)
                yield event if is_actor(process) else Event(event.at_ns, banner)
    elif kind not in ("restart", "heal", "type"):  # these show as the end of another fault, or as records
        yield Event(began_ns, Step(0, f"{fault_name(kind)} {fault.target}"))


def _has_ended(run: RunView, fault: ObservedFault) -> bool:
    return fault.ended_ns > 0 and (not run.ended_ns or fault.ended_ns < run.ended_ns - _SHUTDOWN_NS)


def _describe_process_fault(run: RunView, fault: ObservedFault, process: str) -> Iterator[Event]:
    if fault.fault_type in _NOTES:
        yield Event(fault.started_ns, Step(0, _NOTES[fault.fault_type], receiver=process, tone="network"))
        return
    spans = run.processes[process].spans if process in run.processes else ()
    back_ns = next((span.from_ns for span in spans if span.state == "up" and span.from_ns > fault.started_ns), 0)
    if not spans and _has_ended(run, fault):
        back_ns = fault.ended_ns
    back_ns = 0 if run.ended_ns and back_ns >= run.ended_ns else back_ns
    is_pause = fault.fault_type == "pause"
    if is_pause and any(span.state == "gone" and fault.started_ns < span.from_ns < back_ns for span in spans):
        back_ns = 0  # it crashed during the pause, and that fault has the restart
    text = _STOPS[fault.fault_type]
    if is_pause and back_ns:
        text += f" {(back_ns - fault.started_ns) / 1e9 / run.scale:.1f} s"
    condition: Literal["paused", "down"] = "paused" if is_pause else "down"
    yield Event(fault.started_ns, Step(0, text, receiver=process, tone=condition), change=((process, condition),))
    if back_ns:
        yield Event(back_ns, Step(0, "resumes" if is_pause else "restarts", receiver=process), change=((process, ""),))


def list_expiries(run: RunView, events: Iterable[Event]) -> Iterator[Event]:
    """Yield an event for each lease of one subject that has run out, without a renewal or a release."""
    held: dict[tuple[str, str], Event] = {}  # by grantor and holder

    def expire(grant: Event, now_ns: int, share_min: float) -> Iterator[Event]:
        assert grant.lease is not None
        length_ns = round(grant.lease.duration_ms * 1e6 * run.scale)
        if now_ns - grant.at_ns >= share_min * length_ns:
            grantor = grant.step.sender
            del held[grantor, grant.step.receiver]
            step = Step(
                0, grant.lease.expiry, receiver=grantor, record=grant.step.record, is_essential=grant.step.is_essential
            )
            yield Event(
                min(grant.at_ns + length_ns, now_ns - 1), step, cards=grant.lease.cards, change=((grantor, ""),)
            )

    for event in events:
        if event.lease is None:
            continue
        key = event.step.sender, event.step.receiver
        for other, grant in list(held.items()):
            is_successor = other[0] == key[0] and other != key and event.lease.duration_ms
            yield from expire(grant, event.at_ns, _LEASE_SHARE_MIN if is_successor else 1)
        held.pop(key, None)
        if event.lease.duration_ms:
            held[key] = event
    for grant in list(held.values()):
        yield from expire(grant, run.ended_ns or run.now_ns, 1)


def add_groups(side: frozenset[str], groups: Mapping[str, Iterable[str]]) -> frozenset[str]:
    """Add the groups that are wholly on this side of a partition."""
    return side | {group for group, members in groups.items() if side.issuperset(members)}


def describe_sides(sides: Iterable[frozenset[str]], labels: Mapping[str, str]) -> str:
    """List the labels of the actors on each side of a partition, or return "" if it separates none of them."""
    names = list(labels)
    groups = [group for side in sides if (group := [name for name in names if name in side])]
    groups.sort(key=lambda group: names.index(group[0]))
    if len(groups) < 2:
        return ""
    return " ╳ ".join(", ".join(labels[name] for name in group) for group in groups)
