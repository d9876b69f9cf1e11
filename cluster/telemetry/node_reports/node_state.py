"""Builds a node's periodic `NodeState` event, identically for node processes and the simulator.

Reading the state has no side effects, and its cost does not depend on the length of the log.
"""

import zlib
from typing import Final

import msgspec

from cluster.core.replica import Replica
from cluster.core.types import Micros, NodeId, Role, sorted_by_number
from cluster.telemetry import events
from cluster.telemetry.reducers.log_entries import name_last_entries

# `NodeState` summarizes the Raft log as (first index, term) for each of the log's newest terms, up to this many.
TERM_RUNS_MAX: Final = 12


class ProcessMetrics(msgspec.Struct, frozen=True):
    """The metrics that the node's process or the simulator measures. They are copied into `events.NodeState`.

    `epoch` increases each time the node's process starts. `sent` and `received` count messages since the last start.
    """

    epoch: int
    disk_busy_us: Micros  # the age of the oldest write that is not durable yet; 0 when idle
    fsync_us: Micros = 0  # the median of recent fsync durations
    sent: int = 0
    received: int = 0
    dropped: tuple[tuple[NodeId, int], ...] = ()  # (peer, messages that injected faults dropped)
    rtt: tuple[tuple[NodeId, int], ...] = ()  # (peer, smoothed round-trip time in microseconds)
    cpu_us: Micros = 0
    telemetry_lost: int = 0
    skew_us: Micros = 0
    heartbeats: bytes = b""  # the encoded heartbeat arrivals since the previous state
    gossip_bytes_sent: int = 0


def build_node_state(replica: Replica, metrics: ProcessMetrics, now: Micros, at_us: Micros) -> events.NodeState:
    """Build the periodic state. `now` is the node's own, possibly skewed, time; `at_us` is true time."""
    raft = replica.raft
    is_leader = replica.role is Role.LEADER
    beliefs = _build_beliefs(replica, now)
    return events.NodeState(
        node=replica.node,
        at_us=at_us,
        epoch=metrics.epoch,
        role=replica.role.value,
        term=raft.term if raft else 0,
        vote=raft.vote if raft else None,
        leader=raft.leader if raft else None,
        commit=raft.commit if raft else 0,
        applied=replica.store.applied,
        last_index=raft.last_index if raft else 0,
        log=tuple(events.TermRun(first, term) for first, term in raft.term_runs(TERM_RUNS_MAX)) if raft else (),
        progress=tuple(events.PeerProgress(*peer) for peer in raft.progress(now)) if raft and is_leader else (),
        quorum_age_us=raft.quorum_age_us(now) if raft else -1,
        election_in_us=raft.time_until_election_us(now) if raft else -1,
        reads_waiting=replica.reads_waiting,
        proposals_waiting=replica.proposals_waiting,
        disk_busy_us=metrics.disk_busy_us,
        fsync_us=metrics.fsync_us,
        peer_statuses=beliefs,
        gossip_rounds=replica.gossip.rounds,
        membership_digest=digest_membership(replica.node, beliefs),
        sent=metrics.sent,
        received=metrics.received,
        dropped=metrics.dropped,
        rtt=metrics.rtt,
        cpu_us=metrics.cpu_us,
        telemetry_lost=metrics.telemetry_lost,
        skew_us=metrics.skew_us,
        gossip=replica.gossip_status(),
        heartbeats=metrics.heartbeats,
        gossip_bytes_sent=metrics.gossip_bytes_sent,
        last_entries=name_last_entries(raft.log) if raft else (),
        step_down_us=raft.step_down_us if raft and is_leader else 0,
    )


def _build_beliefs(replica: Replica, now: Micros) -> tuple[events.PeerStatus, ...]:
    """Return the node's failure detector and gossip state for each peer."""
    gossip = replica.gossip
    return tuple(
        events.PeerStatus(
            assessment.subject,
            assessment.phi_tenths,
            assessment.alive,
            gossip.generation_of(assessment.subject),
            gossip.heartbeat_of(assessment.subject),
            gossip.version_of(assessment.subject),
            assessment.countdown_us,
        )
        for assessment in replica.detector.assessments(now)
    )


def digest_membership(node: NodeId, beliefs: tuple[events.PeerStatus, ...]) -> int:
    """Return a checksum of the nodes that `node` considers alive, including itself."""
    live = sorted_by_number([node, *(belief.node for belief in beliefs if belief.alive)])
    return zlib.crc32(",".join(live).encode())
