"""Works out what distance costs a cluster with zones: how long a commit takes, and which zones are lost.

Suppose that n1 leads from us, with n2 beside it, n3 and n4 in eu at 80 ms, and n5 in ap at 150 ms. A commit needs three
voters. n1 and n2 are *required*, and n3 and n4 are *tied* for the third place, so it takes 80 ms.

Invariant: a time is a lower bound. It has the distances and the injected delays, which are known exactly, but not the
time that the machine itself needs. Only the clients' latencies are measured.
"""

from collections.abc import Iterable, Mapping
from math import ceil
from typing import NamedTuple

from cluster.commands.roster import Pair
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.plan import LinkFault
from cluster.telemetry.event_types.service_report import ZoneService
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import (
    QUORUM,
    blocked_links,
    cluster_status,
    has_working_disk,
    quorum_size,
    reachable_voters,
    voters_of,
)
from cluster.telemetry.view import ClusterView

# A client gives up on a request after a second. Until then, its wait may be just one slow response.
_UNSERVED_MIN_US: Micros = SECOND
_BACKLOG_MIN = 10  # fewer entries arrive with the next one
_RATE_SAMPLES = 4  # two seconds; far clients write in bursts, which one sample can miss


class CommitPath(NamedTuple):
    """How a leader gets a write onto a majority of disks.

    Attributes:
        acks_us: The time until each voter that can acknowledge a write does so, including the leader.
        required: The voters without which the commit would take longer.
        tied: The voters that are equally fast, and of which the commit needs only `tied_count`.
        is_certain: False if packet loss, jitter or a voter's backlog can change the order of the acknowledgements.
    """

    leader: NodeId
    acks_us: Mapping[NodeId, Micros]
    commit_us: Micros
    required: tuple[NodeId, ...]
    tied: tuple[NodeId, ...]
    tied_count: int
    is_certain: bool

    @property
    def slowest(self) -> tuple[NodeId, ...]:
        """The voters whose acknowledgement completes the commit."""
        return tuple(node for node, ack_us in self.acks_us.items() if ack_us == self.commit_us)


@memoize_last
def find_commit_path(view: ClusterView) -> CommitPath | None:
    """Return None without zones, if no write can commit, or while a membership change needs two majorities."""
    if not view.zones or (view.group is not None and view.group.membership.is_joint):
        return None
    status = cluster_status(view)
    leader = status.leader
    if status.status != QUORUM or not leader:
        return None
    reachable = reachable_voters(view, blocked_links(view), leader)
    voters = [voter for voter in voters_of(view) if voter in reachable and has_working_disk(view, voter)]
    needed = quorum_size(view)
    if len(voters) < needed:
        return None
    links = {(link.source, link.target): link for link in view.plan.links if leader in (link.source, link.target)}
    acks_us = {voter: _predict_ack_us(view, links, leader, voter) for voter in voters}
    commit_us = sorted(acks_us.values())[needed - 1]
    required = [voter for voter in voters if acks_us[voter] < commit_us]
    tied = [voter for voter in voters if acks_us[voter] == commit_us]
    if leader in tied:  # its write starts first
        tied.remove(leader)
        required.append(leader)
    if len(required) + len(tied) == needed:
        required += tied
        tied = []
    is_certain = not any(_is_erratic(link) for link in links.values() if {link.source, link.target} <= set(voters))
    is_certain = is_certain and not any(_has_backlog(view, leader, voter) for voter in (*required, *tied))
    return CommitPath(leader, acks_us, commit_us, tuple(required), tuple(tied), needed - len(required), is_certain)


def _predict_ack_us(view: ClusterView, links: Mapping[Pair, LinkFault], leader: NodeId, voter: NodeId) -> Micros:
    ack_us = 2 * view.zones.one_way_us(leader, voter)
    for ends in ((leader, voter), (voter, leader)):
        if link := links.get(ends):
            ack_us += max(0, link.delay_us - link.jitter_us)
    for fault in view.plan.nodes:
        if fault.node == voter and fault.disk == "slow":
            ack_us += fault.disk_delay_us
    return ack_us


def _has_backlog(view: ClusterView, leader: NodeId, voter: NodeId) -> bool:
    """Return whether the voter must catch up before it can acknowledge a new entry."""
    leading = view.nodes[leader].state
    following = view.nodes[voter].state
    if leading is None or following is None:
        return False
    # Two reports can be a second apart.
    writes_per_s = view.series[-1].commit_per_s if view.series else 0
    usual_lag = max(_BACKLOG_MIN, writes_per_s) + count_in_flight(view, leader, voter)
    return leading.commit - following.last_index > usual_lag


def _is_erratic(link: LinkFault) -> bool:
    return bool(link.loss or link.reorder or link.jitter_us or link.bytes_per_s)


def count_in_flight(view: ClusterView, leader: NodeId, follower: NodeId) -> int:
    """Return the number of entries by which a healthy follower can trail because of its distance alone."""
    writes_per_s = max((sample.commit_per_s for sample in view.series[-_RATE_SAMPLES:]), default=0)
    return ceil(writes_per_s * 2 * view.zones.one_way_us(leader, follower) / SECOND)


def list_zones_of(view: ClusterView, nodes: Iterable[NodeId]) -> list[str]:
    """Return the zones that hold any of the nodes, in the order of their declaration."""
    found = set(map(view.zones.zone_of, nodes))
    return [name for name in view.zones.names if name in found]


def find_zone_named_by(view: ClusterView, nodes: Iterable[NodeId]) -> str:
    """Return the zone that consists of exactly these nodes, or ""."""
    wanted = set(nodes)
    for zone in view.zones.zones:
        if wanted and wanted == view.nodes.keys() & zone.nodes:
            return zone.name
    return ""


def list_lost_zones(view: ClusterView, leader: NodeId) -> list[str]:
    """Return the zones that have voters, none of which is running and connected to the leader."""
    reached = list_zones_of(view, reachable_voters(view, blocked_links(view), leader))
    return [name for name in list_zones_of(view, voters_of(view)) if name not in reached]


def list_zone_services(view: ClusterView) -> tuple[ZoneService, ...]:
    if view.ops is None or view.ops.service is None:
        return ()
    # A damaged recording may lack the event that declares the zones.
    return tuple(service for service in view.ops.service.zones if service.zone in view.zones.names)


def is_unserved(view: ClusterView, service: ZoneService) -> bool:
    """Return whether a zone's clients are running, and have had no success for longer than distance explains."""
    if view.ops is None or not view.ops.rate:
        return False
    return service.unserved_us >= _UNSERVED_MIN_US + view.zones.request_allowance_us
