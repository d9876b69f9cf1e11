"""Builds `LabOpened`, the first event of a lab, which describes its configuration."""

from __future__ import annotations

import time

from cluster import __version__
from cluster.clock.monotonic import now_us
from cluster.commands.settings import bugs_in
from cluster.commands.tuning import Tuning
from cluster.core.policy import Policy
from cluster.core.types import NodeId
from cluster.telemetry.events import LabOpened


def build_lab_opened(
    *,
    run: str,
    seed: int,
    nodes: tuple[NodeId, ...],
    voters: tuple[NodeId, ...],
    policy: Policy,
    profile: str = "",
    committed: int = 0,
    committed_term: int = 0,
) -> LabOpened:
    """Build the first event of a lab.

    `committed` and `committed_term` are the index and term of the newest entry that the previous lab on the same data
    directory committed, or 0.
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
        committed=committed,
        committed_term=committed_term,
        tuning=Tuning.from_policy(policy),
    )
