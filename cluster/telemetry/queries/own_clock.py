"""Relates the durations that a node has measured to true time. After `skew n1 +5s`, n1 reports 5 s of silence."""

from msgspec.structs import replace

from cluster.core.types import MS, Micros, NodeId
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import CLOCK_CHANGES_MAX, ClockChange, ClusterView

_ERROR_MAX_US: Micros = 2 * MS  # nodes round their durations to whole milliseconds


def with_clock_changes(view: ClusterView, before: FaultPlan, at_us: Micros) -> ClusterView:
    """Record each node's clock that the view's new plan has changed."""
    old_faults = {fault.node: fault for fault in before.nodes}
    new_faults = {fault.node: fault for fault in view.plan.nodes}
    changes = []
    for node in old_faults | new_faults:
        old = old_faults.get(node, NodeFault(node))
        new = new_faults.get(node, NodeFault(node))
        jump_us = max(0, new.skew_us - old.skew_us)  # a node's timers never run backwards
        if jump_us or new.drift != old.drift:
            changes.append(ClockChange(lab_us(view, at_us), node, jump_us, new.drift))
    if not changes:
        return view
    return replace(view, clock_changes=(*view.clock_changes, *changes)[-CLOCK_CHANGES_MAX:])


def find_true_start_us(view: ClusterView, node: NodeId, end_us: Micros, measured_us: Micros) -> Micros:
    """Return the lab time at which a period began that lasted `measured_us` on the node's clock, until `end_us`."""
    for change in reversed(view.clock_changes):
        if change.node != node or change.lab_us > end_us:
            continue
        since_change_us = round((end_us - change.lab_us) * change.drift)
        if measured_us <= since_change_us:
            return end_us - round(measured_us / change.drift)
        measured_us = max(0, measured_us - since_change_us - change.jump_us)
        end_us = change.lab_us
    return end_us - measured_us


def measure_on_own_clock_us(view: ClusterView, node: NodeId, start_us: Micros, end_us: Micros) -> Micros:
    """Return the time that passed on the node's clock between two lab times."""
    measured_us = 0
    for change in reversed(view.clock_changes):
        if change.node != node or change.lab_us > end_us:
            continue
        if change.lab_us <= start_us:
            return measured_us + round((end_us - start_us) * change.drift)
        measured_us += round((end_us - change.lab_us) * change.drift) + change.jump_us
        end_us = change.lab_us
    return measured_us + end_us - start_us


def is_misread(view: ClusterView, node: NodeId, end_us: Micros, measured_us: Micros) -> bool:
    """Return whether a clock fault has distorted a duration that the node measured until the lab time `end_us`."""
    true_us = end_us - find_true_start_us(view, node, end_us, measured_us)
    return abs(measured_us - true_us) > _ERROR_MAX_US


def mark_own_clock(view: ClusterView, node: NodeId, at_us: Micros, measured_us: Micros) -> str:
    """Return the words that follow a duration which `node` reported at the host time `at_us`, or "" if it is true."""
    return " by its clock" if is_misread(view, node, lab_us(view, at_us), measured_us) else ""
