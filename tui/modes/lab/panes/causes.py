"""Short explanations, for the lab panes, of why a node does not receive messages, respond to them or persist its log.

Injected faults take precedence over what nodes report. Each function returns "" if no cause is known.
"""

from __future__ import annotations

from cluster.commands.roster import Pair
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import LinkFault
from cluster.telemetry.events import NodeState, PeerProgress
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import time_in_process_state
from tui.widgets.drawing.spans import duration

# A write pending this long indicates a disk problem. Healthy writes take a few milliseconds at most.
DISK_BUSY_US: Micros = 50_000
NOTABLE_LOSS = 0.05
# Up to this many missing entries count as in flight.
IN_FLIGHT_ENTRIES_MAX = 50


def process_cause(view: ClusterView, name: NodeId) -> str:
    """Explain why a node's process is not running."""
    node = view.nodes.get(name)
    if node is None:
        return "unknown"
    since = duration(time_in_process_state(view, node))
    causes = {"down": f"down for {since}", "paused": f"paused for {since}", "starting": "still starting"}
    return causes.get(node.process, "")


def link_cause(links: dict[Pair, LinkFault], source: NodeId, target: NodeId) -> str:
    """Explain why traffic between `source` and `target` is blocked or degraded."""
    forward = links.get((source, target))
    reverse = links.get((target, source))
    if forward is not None and forward.cut:
        is_two_way = reverse is not None and reverse.cut
        return (
            f"partitioned (#{forward.lease})"
            if is_two_way
            else f"cannot receive from {source} (partition #{forward.lease})"
        )
    if reverse is not None and reverse.cut:
        return f"cannot send to {source} (partition #{reverse.lease})"
    return next(
        (cause for link in (forward, reverse) if link is not None and (cause := _describe_degraded_link(link))), ""
    )


def _describe_degraded_link(link: LinkFault) -> str:
    link_name = f"link {link.source}→{link.target}"
    if link.delay_us or link.jitter_us:
        return f"{link_name} delayed by {duration(link.delay_us)} (#{link.lease})"
    if link.loss >= NOTABLE_LOSS:
        return f"{link_name} drops {link.loss:.0%} (#{link.lease})"
    if link.bytes_per_s:
        return f"{link_name} throttled to {link.bytes_per_s} B/s (#{link.lease})"
    return ""


def disk_cause(view: ClusterView, name: NodeId) -> str:
    """Explain why a node's writes are slow or failing."""
    for fault in view.plan.nodes:
        if fault.node == name and fault.disk != "ok":
            return (
                f"disk {fault.disk}s"
                if fault.disk != "slow"
                else f"disk adds {duration(fault.disk_delay_us)} of latency"
            )
    node = view.nodes.get(name)
    state = node.state if node is not None else None
    if state is not None and state.disk_busy_us > DISK_BUSY_US:
        return f"disk has had a write pending for {duration(state.disk_busy_us)}"
    return ""


def lag_cause(view: ClusterView, links: dict[Pair, LinkFault], leader: NodeState, peer: PeerProgress) -> str:
    """Explain why a follower lags, or return "" if it is up to date or its entries are in flight."""
    cause = (
        process_cause(view, peer.node)
        or link_cause(links, leader.node, peer.node)
        or process_cause(view, leader.node)  # a paused leader sends nothing
        or disk_cause(view, peer.node)
    )
    if cause == process_cause(view, leader.node) and cause:
        return f"leader {leader.node} is {cause}"
    if cause:
        return cause
    if peer.state == "probe":
        return "probing for the last matching log entry"
    behind = leader.commit - peer.match_index
    return f"catching up: {behind} committed entries behind" if behind > IN_FLIGHT_ENTRIES_MAX else ""
