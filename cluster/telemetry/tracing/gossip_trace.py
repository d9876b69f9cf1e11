"""Reports the changes to a node's gossip and failure detector state for the debugger, in live and simulated runs.

The tracer runs after each turn. For example, if n1 receives gossip with a newer heartbeat of n2, the tracer returns a
`GossipUpdate` with that heartbeat, and a `DetectorUpdate` with the failure detector's new state for n2. It also reports
events, such as a new suspicion.

The first turn produces a *full report*, which has the whole state instead of the changes. Full reports are repeated
periodically, so that the debugger can recover from lost reports.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.core.detect.events import ShadowConvicted, SubjectSnapshot, VerdictChanged
from cluster.core.detect.phi import DETECTORS
from cluster.core.effects import (
    FORGET,
    Effect,
    EmitEvent,
    FromGossip,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
)
from cluster.core.gossip.messages import Digest
from cluster.core.gossip.ready import RumourReceived
from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.raft.ready import ProcessResumed, Tick
from cluster.core.types import Micros, NodeId, is_node_id

if TYPE_CHECKING:
    from cluster.core.gossip.machine import Gossip
    from cluster.core.replica import Replica

# The number of gossip rounds between two full reports.
FULL_REPORT_INTERVAL_ROUNDS: Final = 10
# The inputs that affect the failure detector's state for every peer: a resume after a pause, changed settings
# and new nodes.
_INPUTS_THAT_AFFECT_ALL_PEERS: Final = (ProcessResumed, Retune, NodesDiscovered)
_GOSSIP_INPUTS: Final = (FromGossip, Tick, OperatorCommand, *_INPUTS_THAT_AFFECT_ALL_PEERS)


class GossipUpdate(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The changes to a node's gossip state in one turn.

    Attributes:
        heartbeats: The changed heartbeat counters, as (node, generation, counter).
        endpoints: The gossiped state of each node that restarted or changed the key-value pairs that it publishes.
        is_complete: Whether `endpoints` covers all nodes, including the unchanged ones.
    """

    heartbeats: tuple[tuple[NodeId, int, int], ...]
    endpoints: tuple[EndpointSnapshot, ...]
    is_complete: bool


class DetectorUpdate(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The changes to a node's failure detector in one turn.

    Attributes:
        now_us: The time on the node's own clock.
        arrivals: The peers from which the detector received a new heartbeat.
        subjects: The detector's state for each peer whose heartbeat or suspicion status changed.
        is_complete: Whether `subjects` covers all peers, including the unchanged ones.
    """

    now_us: Micros
    arrivals: tuple[NodeId, ...]
    subjects: tuple[SubjectSnapshot, ...]
    is_complete: bool


GossipTraceReport = GossipUpdate | DetectorUpdate | VerdictChanged | RumourReceived


class GossipTracer:
    """Reports the changes to one node's gossip and failure detector state. Create a new tracer for each process.

    Args:
        replica: The node's protocol state machines.
        is_new_process: Whether the process has just started. If tracing begins later, the heartbeats that the node
            already knows are not reported as changes.
    """

    def __init__(self, replica: Replica, *, is_new_process: bool) -> None:
        self._replica = replica
        gossip = replica.gossip
        self._digests = {} if is_new_process else {digest.node: digest for digest in gossip.digests()}
        self._own_version = gossip.version_of(replica.node)
        self._with_tombstones: dict[NodeId, EndpointSnapshot] = {}
        self._full_report_due_us: Micros | None = None

    def is_full_report_due(self, now: Micros) -> bool:
        """Return whether the next turn must produce a full report."""
        return self._full_report_due_us is None or now >= self._full_report_due_us

    def trace_turn(self, input: ReplicaInput, effects: Sequence[Effect], now: Micros) -> list[GossipTraceReport]:
        """Return the reports of the turn that the node has just taken, at time `now` on its own clock."""
        gossip = self._replica.gossip
        # Only a full report shows that a node is no longer known.
        is_complete = self.is_full_report_due(now) or (type(input) is OperatorCommand and input.verb == FORGET)
        # A Raft message can change the version, by starting or ending a leader term.
        own_version = gossip.version_of(gossip.node)
        if not is_complete and type(input) not in _GOSSIP_INPUTS and own_version == self._own_version:
            return []
        self._own_version = own_version
        if is_complete:
            self._full_report_due_us = now + FULL_REPORT_INTERVAL_ROUNDS * gossip.policy.interval_us
        events = [effect.event for effect in effects if type(effect) is EmitEvent]
        reports: list[GossipTraceReport] = [
            event for event in events if isinstance(event, VerdictChanged | RumourReceived)
        ]
        update = self._build_gossip_update(gossip, is_complete=is_complete)
        if update.heartbeats or update.endpoints:
            reports.append(update)
        detector = self._replica.detector
        arrivals = tuple(self._replica.advanced_heartbeats) if type(input) is FromGossip else ()
        if is_complete or type(input) in _INPUTS_THAT_AFFECT_ALL_PEERS:
            return [*reports, DetectorUpdate(now, arrivals, detector.inspect_all(now), True)]
        judged = [event.subject for event in events if isinstance(event, VerdictChanged | ShadowConvicted)]
        snapshots = [detector.inspect(subject, now) for subject in dict.fromkeys((*arrivals, *judged))]
        return [*reports, DetectorUpdate(now, arrivals, tuple(filter(None, snapshots)), False)]

    def _build_gossip_update(self, gossip: Gossip, *, is_complete: bool) -> GossipUpdate:
        heartbeats = []
        endpoints = []
        for digest in gossip.digests():
            node = digest.node
            old = self._digests.get(node)
            if digest is old and not is_complete and node not in self._with_tombstones:
                continue
            self._digests[node] = digest
            if old is None or old.heartbeat != digest.heartbeat or old.generation != digest.generation:
                heartbeats.append((node, digest.generation, digest.heartbeat))
            must_report = (
                is_complete or old is None or _generation_and_versions(old) != _generation_and_versions(digest)
            )
            if must_report or node in self._with_tombstones:  # a tombstone can disappear without a new version
                endpoint = gossip.inspect(node)
                assert endpoint is not None, "a node with a digest is known"
                previous = self._with_tombstones.pop(node, endpoint)
                if endpoint.tombstones:
                    self._with_tombstones[node] = endpoint
                if must_report or endpoint.keys != previous.keys:
                    endpoints.append(endpoint)
        return GossipUpdate(tuple(heartbeats), tuple(endpoints), is_complete)


def _generation_and_versions(digest: Digest) -> tuple[int, int, int]:
    """Return the fields of a node's state summary that change when it restarts or changes its key-value pairs."""
    return digest.generation, digest.max_version, digest.gc_version


def is_plausible(report: GossipTraceReport) -> bool:
    """Check that a decoded report has valid node names, and values from which a suspicion level can be computed."""
    match report:
        case GossipUpdate():
            nodes = [*(node for node, _, _ in report.heartbeats), *(endpoint.node for endpoint in report.endpoints)]
            return all(map(is_node_id, nodes))
        case DetectorUpdate():
            return all(map(is_node_id, report.arrivals)) and all(map(_is_plausible_subject, report.subjects))
        case VerdictChanged():
            return is_node_id(report.subject) and report.detector in DETECTORS
    return is_node_id(report.origin) and is_node_id(report.sender)


def _is_plausible_subject(snapshot: SubjectSnapshot) -> bool:
    has_all_detectors = len(snapshot.silence_limits_us) == len(snapshot.convicted) == len(DETECTORS)
    has_threshold = 0 < snapshot.threshold < 1e9
    return is_node_id(snapshot.subject) and snapshot.decider in DETECTORS and has_all_detectors and has_threshold
