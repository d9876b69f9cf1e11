"""Builds `LabOpened`, the first event that a lab emits. It describes the lab's configuration."""

import time

from cluster import __version__
from cluster.clock.monotonic import now_us
from cluster.commands.settings import bugs_in
from cluster.commands.tuning import Tuning, TuningChange
from cluster.core.policy import Policy
from cluster.core.types import NodeId
from cluster.telemetry.events import LabOpened


def build_opened_event(
    *,
    run: str,
    seed: int,
    nodes: tuple[NodeId, ...],
    voters: tuple[NodeId, ...],
    policy: Policy,
    profile: str = "",
    previous_commit_index: int = 0,
    previous_commit_term: int = 0,
    workload_rate: float | None = None,
    settings: tuple[TuningChange, ...] = (),
) -> LabOpened:
    """Build the event.

    `previous_commit_index` and `previous_commit_term` identify the last Raft entry that an earlier lab committed in the
    same data directory. Both are 0 if there is none.
    """
    return LabOpened(
        at_us=now_us(),
        run=run,
        seed=seed,
        nodes=nodes,
        voters=voters,
        profile=profile,
        quorum=len(voters) // 2 + 1,
        threshold=policy.detect.threshold,
        detector=policy.detect.decider,
        heartbeat_us=policy.raft.heartbeat_us,
        election_min_us=policy.raft.election_min_us,
        gossip_interval_us=policy.gossip.interval_us,
        fanout=policy.gossip.fanout,
        started_wall_s=time.time(),
        version=__version__,
        injected_bugs=bugs_in(policy),
        previous_commit_index=previous_commit_index,
        previous_commit_term=previous_commit_term,
        tuning=Tuning.from_policy(policy),
        workload_rate=workload_rate,
        settings=settings,
    )
