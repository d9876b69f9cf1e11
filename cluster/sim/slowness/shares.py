"""Divides a write's latency among distance, faults and the rest, by predicting it without some of the faults.

The critical path alone would mislead. With the leader in us and eu down, it is all distance, because it goes to ap and
back. But without the fault, eu would have confirmed the entry 70 ms sooner, so those 70 ms are the fault's.
"""

from collections.abc import Collection
from math import inf
from typing import Final

from cluster.commands.zones import Zones
from cluster.core.raft.quorum import majority
from cluster.core.types import MS, Micros
from cluster.sim.slowness.answer import Part, PartKind, Shares, Voter
from cluster.sim.slowness.critical_path import CriticalPath

# A smaller delay is within the usual variation between two writes.
_NOTICEABLE_US: Final[Micros] = 2 * MS
_NOTICEABLE_SHARE: Final = 0.03
_CLIENT_KINDS: Final = (PartKind.REQUEST, PartKind.QUEUEING, PartKind.REPLY)
RETRY_KINDS: Final = (PartKind.REDIRECT, PartKind.RETRY)


def is_noticeable(time_us: Micros, total_us: Micros) -> bool:
    return time_us >= max(_NOTICEABLE_US, _NOTICEABLE_SHARE * total_us)


def divide_latency(path: CriticalPath, zones: Zones) -> Shares:
    faults = _choose_faults(path, zones)
    faults_us = predict_saving_us(path, zones, faults)
    retries_us = sum(part.duration_us for part in path.parts if part.kind in RETRY_KINDS)
    distance_us = sum(part.distance_us for part in path.parts if part.kind in _CLIENT_KINDS)
    distance_us += max(zones.predict_commit_us(path.leader, voters) for voters in path.voter_sets)
    rest_us = path.total_us - faults_us - retries_us
    distance_us = min(distance_us, rest_us)  # a round trip may have shrunk while the write was under way
    return Shares(
        distance_us=distance_us,
        faults_us=faults_us,
        retries_us=retries_us,
        other_us=rest_us - distance_us,
        faults=tuple(sorted(faults)),
    )


def _choose_faults(path: CriticalPath, zones: Zones) -> set[int]:
    """Return the fewest faults that explain about as much as all of them do. Prefer those on the critical path."""
    parts = [*path.parts, *(part for voter in path.voters for part in voter.parts)]
    faults = {fault for part in parts for fault in part.fault_delays_us}
    faults.update(fault for voter in path.voters for fault in voter.blocking_faults)
    best_us = predict_saving_us(path, zones, faults)
    for fault in sorted(faults, key=lambda fault: (sum(_sum_delays_us(part, {fault}) for part in path.parts), -fault)):
        if not is_noticeable(best_us - predict_saving_us(path, zones, faults - {fault}), path.total_us):
            faults.remove(fault)
    return faults


def predict_saving_us(path: CriticalPath, zones: Zones, faults: Collection[int]) -> Micros:
    """Return how much sooner the write would have been acknowledged without these faults, by the same leader."""
    saving_us = sum(_sum_delays_us(part, faults) for part in path.parts if part.kind in _CLIENT_KINDS)
    if not path.completed_by:
        return saving_us
    commit_us = _predict_commit_us(path, zones, ())
    return saving_us + (0 if commit_us == inf else round(commit_us - _predict_commit_us(path, zones, faults)))


def _predict_commit_us(path: CriticalPath, zones: Zones, faults: Collection[int]) -> float:
    times_us = {voter.node: _predict_confirmation_us(path, voter, zones, faults) for voter in path.voters}
    return max(sorted(times_us[node] for node in voters)[majority(len(voters)) - 1] for voters in path.voter_sets)


def _predict_confirmation_us(path: CriticalPath, voter: Voter, zones: Zones, faults: Collection[int]) -> float:
    if voter.confirmed_after_us is not None:
        return voter.confirmed_after_us - sum(_sum_delays_us(part, faults) for part in voter.parts)
    if not voter.blocking_faults or not set(voter.blocking_faults) <= set(faults):
        return inf
    # Apart from the distance, it would be about as quick as the voter that completed the quorum.
    last = next(each for each in path.voters if each.node == path.completed_by)
    usual_us = sum(part.duration_us - part.distance_us - sum(part.fault_delays_us.values()) for part in last.parts)
    return 2 * zones.one_way_us(path.leader, voter.node) + usual_us


def _sum_delays_us(part: Part, faults: Collection[int]) -> Micros:
    return sum(delay_us for fault, delay_us in part.fault_delays_us.items() if fault in faults)
