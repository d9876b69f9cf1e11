"""Marks the durations that a node has measured on a faulty clock. After `skew n1 +5s`, it reports 5 s of silence."""

from __future__ import annotations

from cluster.core.types import Micros, NodeId
from cluster.telemetry.view import ClusterView


def had_clock_fault(view: ClusterView, node: NodeId, since_us: Micros) -> bool:
    return any(node in each.bad_clocks and each.outlasts(since_us) for each in view.story.obstacles)


def mark_own_clock(view: ClusterView, node: NodeId, at_us: Micros, reported_us: Micros) -> str:
    """Return the words that follow a duration which `node` reported at `at_us`, or "" if its clock was right."""
    return " by its own clock" if had_clock_fault(view, node, at_us - reported_us) else ""
