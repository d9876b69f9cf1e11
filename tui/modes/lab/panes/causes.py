"""Short explanations, for the lab panes, of why a node does not receive messages, respond to them or persist its log.

Injected faults take precedence over what nodes report. Each function returns "" if no cause is known.
"""

from cluster.commands.roster import Pair
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import LinkFault
from cluster.telemetry.events import NodeState, PeerProgress
from cluster.telemetry.queries.zones import count_in_flight
from cluster.telemetry.reducers.overload import disk_wait_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import time_in_process_state_us
from tui.widgets.drawing.spans import duration

# A write pending this long indicates a disk problem. Healthy writes take a few milliseconds at most.
DISK_BUSY_US: Micros = 50_000
NOTABLE_LOSS_RATE = 0.05
# Up to this many missing entries count as in flight.
IN_FLIGHT_ENTRIES_MAX = 50


def explain_stopped_process(view: ClusterView, name: NodeId) -> str:
    """Explain why a node's process is not running."""
    node = view.nodes.get(name)
    if node is None:
        return "unknown"
    since_us = time_in_process_state_us(view, node)
    since = f" for {duration(since_us)}" if since_us else ""  # the debugger's views have no times
    causes = {"down": f"down{since}", "paused": f"paused{since}", "starting": "still starting"}
    return causes.get(node.process, "")


def explain_link_problem(links: dict[Pair, LinkFault], source: NodeId, target: NodeId) -> str:
    """Explain why traffic between `source` and `target` is blocked or degraded."""
    forward = links.get((source, target))
    reverse = links.get((target, source))
    if forward is not None and forward.cut:
        is_two_way = reverse is not None and reverse.cut
        return (
            f"partitioned (#{forward.fault_id})"
            if is_two_way
            else f"cannot receive from {source} (partition #{forward.fault_id})"
        )
    if reverse is not None and reverse.cut:
        return f"cannot send to {source} (partition #{reverse.fault_id})"
    return next(
        (cause for link in (forward, reverse) if link is not None and (cause := _describe_degraded_link(link))), ""
    )


def _describe_degraded_link(fault: LinkFault) -> str:
    link_name = f"link {fault.source}→{fault.target}"
    if fault.delay_us or fault.jitter_us:
        return f"{link_name} delayed by {duration(fault.delay_us)} (#{fault.fault_id})"
    if fault.loss >= NOTABLE_LOSS_RATE:
        return f"{link_name} drops {fault.loss:.0%} (#{fault.fault_id})"
    if fault.bytes_per_s:
        return f"{link_name} throttled to {fault.bytes_per_s} B/s (#{fault.fault_id})"
    return ""


def explain_disk_problem(view: ClusterView, name: NodeId) -> str:
    """Explain why a node's writes are slow or failing."""
    for fault in view.plan.nodes:
        if fault.node == name and fault.disk == "full":
            return "disk is full"
        if fault.node == name and fault.disk != "ok":
            return (
                f"disk {fault.disk}s"
                if fault.disk != "slow"
                else f"disk adds {duration(fault.disk_delay_us)} of latency"
            )
    if name in view.nodes and (wait_us := disk_wait_us(view, name)) > DISK_BUSY_US:
        return f"disk has had a write pending for {duration(wait_us)}"
    return ""


def explain_follower_lag(view: ClusterView, links: dict[Pair, LinkFault], leader: NodeState, peer: PeerProgress) -> str:
    """Explain why a follower lags, or return "" if it is up to date or its entries are in flight."""
    cause = (
        explain_stopped_process(view, peer.node)
        or explain_link_problem(links, leader.node, peer.node)
        or explain_stopped_process(view, leader.node)  # a paused leader sends nothing
        or explain_disk_problem(view, peer.node)
    )
    if cause == explain_stopped_process(view, leader.node) and cause:
        return f"leader {leader.node} is {cause}"
    if cause:
        return cause
    if peer.state == "probe":
        return "probing for the last matching log entry"
    behind = leader.commit - peer.match_index
    in_flight = IN_FLIGHT_ENTRIES_MAX + count_in_flight(view, leader.node, peer.node)
    return f"catching up: {behind} committed entries behind" if behind > in_flight else ""
