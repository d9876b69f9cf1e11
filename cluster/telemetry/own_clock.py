"""Marks the durations that a node has measured on a faulty clock. After `skew n1 +5s`, it reports 5 s of silence."""

from __future__ import annotations

from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import Micros, NodeId
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.view import ClusterView


def has_wrong_clock(view: ClusterView, node: NodeId, start_us: Micros, end_us: Micros) -> bool:
    """Return whether the node's clock jumped or drifted between two lab times, so its reading is not true time."""
    periods = [(past.fault, past.ended_us) for past in view.past_faults]
    periods += [(active.fault, view.now_us) for active in view.faults.values()]
    for fault, until_us in periods:
        if fault.kind not in CLOCK_FAULTS or node not in fault.targets:
            continue
        began_us = lab_us(view, fault.at_us)
        ended_us = lab_us(view, until_us)
        if began_us > end_us or ended_us < start_us:
            continue
        # A skewed clock measures correctly, except across its jump and across the correction of that.
        is_corrected = fault.id not in view.faults and ended_us <= end_us
        if fault.kind == "drift" or began_us >= start_us or is_corrected:
            return True
    return False


def mark_own_clock(view: ClusterView, node: NodeId, at_us: Micros, reported_us: Micros) -> str:
    """Return the words that follow a duration which `node` reported at `at_us`, or "" if its clock was right."""
    end_us = lab_us(view, at_us)
    return " by its clock" if has_wrong_clock(view, node, end_us - reported_us, end_us) else ""
