"""What a view keeps while the whole lab stands still, and how long something took by the lab's own time.

Law 1: a node stays what it was when its process stops only because all do; whom a fault has paused is shown as paused.
Law 2: `now_us` stands with the lab, so that every age does; `stood_us` counts on.
Law 3: when the lab goes on, last words and curves are as old as they were when it stopped.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry import events as e
from cluster.telemetry.view import SPEEDS_MAX, ClusterView, NodeView, Speed


def process_state(view: ClusterView, known: NodeView, event: e.ProcessChanged) -> str:
    """The state of a process that `event` tells, but for a stop that it shares with all others (Law 1)."""
    alone = not view.frozen or _paused_by_fault(view, known.node)
    return event.state if event.state != "paused" or alone else known.process


def pauses_changed(view: ClusterView, targets: tuple[NodeId, ...], at_us: Micros) -> ClusterView:
    """A pause of `targets` has begun or ended. While all stand no process tells of it: the faults in force do."""
    if not view.frozen:
        return view
    nodes = dict(view.nodes)
    for node in targets:
        known = nodes.get(node)
        if known is None or known.process == "down":
            continue
        process = "paused" if _paused_by_fault(view, node) else "up" if known.state is not None else "starting"
        if process != known.process:
            nodes[node] = replace(known, process=process, since_us=at_us)
    return replace(view, nodes=nodes)


def _paused_by_fault(view: ClusterView, node: NodeId) -> bool:
    return any(fault.fault.kind == "pause" and node in fault.fault.targets for fault in view.faults.values())


def freeze_changed(view: ClusterView, event: e.FreezeChanged) -> ClusterView:
    """The view once the lab has stopped, goes on, or is to stop by itself."""
    view = with_clock_pace(replace(view, until=event.until), event.at_us, 0.0 if event.frozen else view.plan.pace)
    return replace(view, frozen=event.frozen) if event.frozen or not view.frozen else _resume_view(view, event.at_us)


def _resume_view(view: ClusterView, at_us: Micros) -> ClusterView:
    """Law 3."""
    stood_us = max(0, at_us - view.now_us)
    nodes = {
        name: node
        if node.state is None
        else replace(node, state=replace(node.state, at_us=node.state.at_us + stood_us))
        for name, node in view.nodes.items()
    }
    series = view.series
    if series:
        series = (*series[:-1], replace(series[-1], at_us=series[-1].at_us + stood_us))
    waiting = view.waiting
    if waiting.since_us:
        waiting = replace(waiting, since_us=waiting.since_us + stood_us)
    return replace(
        view, frozen=False, now_us=view.now_us + stood_us, stood_us=0, nodes=nodes, series=series, waiting=waiting
    )


def with_clock_pace(view: ClusterView, at_us: Micros, pace: float) -> ClusterView:
    """From `at_us` on the lab's time runs at `pace`, or stands."""
    known = view.speeds[-1].pace if view.speeds else 1.0
    return (
        view
        if pace == known
        else replace(view, speeds=(*view.speeds, Speed(at_us, lab_us(view, at_us), pace))[-SPEEDS_MAX:])
    )


def lab_us(view: ClusterView, at_us: Micros) -> Micros:
    """The lab's time when the machine's clock showed `at_us`: differences tell how long something took for the lab."""
    if not view.speeds:
        return at_us
    speed = next((speed for speed in reversed(view.speeds) if speed.since_us <= at_us), None)
    if speed is None:  # before anybody touched its clock
        return view.speeds[0].lab_us + at_us - view.speeds[0].since_us
    return speed.lab_us + int((at_us - speed.since_us) * speed.pace)
