"""Updates the `ClusterView` for a freeze of the whole lab, and converts machine time to lab time.

Invariants:
- A freeze does not change the displayed state of a node. Only a `pause` fault shows it as paused.
- During a freeze, the view's `now_us` stops, so every displayed age does too. Only `freeze_duration_us` grows.
- After a freeze, node states and the last metrics sample have the same age as before the freeze, because their
  timestamps are shifted. Measure from any other timestamp with `lab_duration_us` or `lab_age_us`.
"""

from bisect import bisect_right

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry import events as e
from cluster.telemetry.queries.outages import with_process_change
from cluster.telemetry.view import SPEEDS_MAX, ClusterView, NodeView, Speed


def displayed_process_state(view: ClusterView, node_before: NodeView, event: e.ProcessChanged) -> str:
    """Return the process state to display after `event`. `node_before` is the node's view before it.

    A freeze also stops processes, but that is not shown as "paused".
    """
    is_real_pause = not view.frozen or _is_paused_by_fault(view, node_before.node)
    return event.state if event.state != "paused" or is_real_pause else node_before.process


def apply_pause_change(view: ClusterView, targets: tuple[NodeId, ...], at_us: Micros) -> ClusterView:
    """Update the displayed state of `targets` after a pause fault starts or ends during a freeze.

    The processes are already stopped, so no `ProcessChanged` event reports the change.
    """
    if not view.frozen:
        return view
    for node in targets:
        known = view.nodes.get(node)
        if known is None or known.process == "down":
            continue
        if _is_paused_by_fault(view, node):
            process = "paused"
        else:
            process = "up" if known.state is not None else "starting"
        if process != known.process:
            nodes = {**view.nodes, node: replace(known, process=process, since_us=at_us)}
            view = with_process_change(replace(view, nodes=nodes), at_us, node, process)
    return view


def _is_paused_by_fault(view: ClusterView, node: NodeId) -> bool:
    return any(fault.fault.kind == "pause" and node in fault.fault.targets for fault in view.faults.values())


def apply_freeze_change(view: ClusterView, event: e.FreezeChanged) -> ClusterView:
    """Return the view after the lab froze or resumed, or was set to freeze at the next leader election."""
    view = with_clock_pace(
        replace(view, freeze_condition=event.freeze_condition), event.at_us, 0.0 if event.frozen else view.plan.pace
    )
    return replace(view, frozen=event.frozen) if event.frozen or not view.frozen else _resume_view(view, event.at_us)


def _resume_view(view: ClusterView, at_us: Micros) -> ClusterView:
    """End the freeze, shifting timestamps forward by its duration so that ages are preserved."""
    frozen_us = max(0, at_us - view.now_us)
    nodes = {
        name: node
        if node.state is None
        else replace(node, state=replace(node.state, at_us=node.state.at_us + frozen_us))
        for name, node in view.nodes.items()
    }
    series = view.series
    if series:
        series = (*series[:-1], replace(series[-1], at_us=series[-1].at_us + frozen_us))
    return replace(
        view,
        frozen=False,
        now_us=view.now_us + frozen_us,
        freeze_duration_us=0,
        nodes=nodes,
        series=series,
    )


def with_clock_pace(view: ClusterView, at_us: Micros, pace: float) -> ClusterView:
    """Record that lab time runs at `pace` times real time (0 when frozen) from `at_us` on."""
    known = view.speeds[-1].pace if view.speeds else 1.0
    if pace == known:
        return view
    return replace(view, speeds=(*view.speeds, Speed(at_us, lab_us(view, at_us), pace))[-SPEEDS_MAX:])


def lab_us(view: ClusterView, at_us: Micros) -> Micros:
    """Convert a machine time to lab time, which accounts for freezes and slow motion."""
    if not view.speeds:
        return at_us
    position = bisect_right(view.speeds, at_us, key=lambda speed: speed.since_us)
    if not position:  # before the first recorded change of pace
        return view.speeds[0].lab_us + at_us - view.speeds[0].since_us
    speed = view.speeds[position - 1]
    return speed.lab_us + int((at_us - speed.since_us) * speed.pace)


def machine_us(view: ClusterView, at_lab_us: Micros) -> Micros:
    """Convert a lab time to machine time. This is the inverse of `lab_us`."""
    if not view.speeds:
        return at_lab_us
    position = bisect_right(view.speeds, at_lab_us, key=lambda speed: speed.lab_us)
    if not position:
        return view.speeds[0].since_us + at_lab_us - view.speeds[0].lab_us
    speed = view.speeds[position - 1]
    if not speed.pace:
        return speed.since_us
    return speed.since_us + int((at_lab_us - speed.lab_us) / speed.pace)


def lab_duration_us(view: ClusterView, since_us: Micros, until_us: Micros) -> Micros:
    """Return the lab time between two machine times."""
    return max(0, lab_us(view, until_us) - lab_us(view, since_us))


def lab_age_us(view: ClusterView, since_us: Micros) -> Micros:
    """Return the lab time that has passed since a machine time."""
    return lab_duration_us(view, since_us, view.now_us)


def frozen_duration_us(view: ClusterView, since_us: Micros, until_us: Micros) -> Micros:
    """Return for how long the lab was frozen between two machine times."""
    total_us = 0
    for speed in reversed(view.speeds):
        if not speed.pace:
            total_us += max(0, until_us - max(since_us, speed.since_us))
        until_us = min(until_us, speed.since_us)
    return total_us
