"""Reads from a live run's journal when the election timers expired, and when the votes arrived.

A pre-candidate that times out again keeps its role and term, so the journal has no event for that. An older recording
has none for a candidate either. Such a timeout is known from the message trace, from the requests that the node sent,
or from the term that it had later.
"""

from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from cluster.core.policy import Policy, RaftPolicy
from cluster.core.raft.reasons import VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.window import Window
from cluster.sim.reenactment_plan import ElectionCues, Majority, VoteRequest
from cluster.telemetry.events import RoleReported, VoteReported

_TIMEOUTS: Final = (RoleEvent.ELECTION_TIMEOUT, RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE)
_MAJORITIES: Final = (RoleEvent.PRE_VOTE_WON, RoleEvent.ELECTION_WON)
_SILENCE_MARGIN_US: Final[Micros] = 2 * MS  # durations are rounded, and the message before a silence must arrive
_REQUEST_LATENCY_US: Final[Micros] = MS  # typical between two local processes


class Timeout(NamedTuple):
    """An election timer expired. `term` is the term that the node then began, or 0 if it asked for pre-votes."""

    at_us: Micros
    node: NodeId
    term: int


def find_election_cues(run: LiveRun, window: Window, shared: Policy, traced: Sequence[Timeout]) -> ElectionCues:
    """`shared` is the policy of all nodes, and `traced` are the timeouts in the message trace."""
    roles = run.find(RoleReported, window.warm_us, window.known_us)
    votes = run.find(VoteReported, window.warm_us, window.known_us)
    majorities: list[Majority] = []
    silences: dict[NodeId, list[tuple[Micros, Micros]]] = defaultdict(list)
    timeouts: list[Timeout] = []
    for role in roles:
        cause = role.cause
        if cause is None:
            continue
        if cause.code in _MAJORITIES:
            is_pre_vote = cause.code is RoleEvent.PRE_VOTE_WON
            majorities.append(Majority(role.at_us, role.node, role.term, is_pre_vote, cause.nodes))
        if cause.code in _TIMEOUTS:
            timeouts.append(Timeout(role.at_us, role.node, role.term if role.role == Role.CANDIDATE.value else 0))
        if cause.code in (*_TIMEOUTS, RoleEvent.QUORUM_LOST):
            silences[role.node].append((role.at_us - cause.duration_ms * MS + _SILENCE_MARGIN_US, role.at_us))
    for vote in votes:
        if vote.granted and vote.pre:  # a node grants it only if it has not heard from a leader
            policy = run.places_at(vote.at_us).policy_of(vote.node, shared).raft
            silences[vote.node].append((vote.at_us - policy.election_min_us, vote.at_us))

    # The more exact sources come first.
    timeouts += [each for each in traced if window.warm_us < each.at_us <= window.known_us]
    timeouts += _infer_from_requests(run, votes, roles)
    times_by_node: dict[NodeId, list[Micros]] = {}
    for node in dict.fromkeys(each.node for each in timeouts):
        own = [each for each in timeouts if each.node == node]
        policies = [run.places_at(each.at_us).policy_of(node, shared).raft for each in own]
        policy = min(policies, key=lambda each: each.election_min_us)
        own = _drop_duplicates(own, policy)
        own = _add_unheard_terms(own, roles, policy)
        times_by_node[node] = [each.at_us for each in own if not _failed_on_log_length(each, votes, majorities, policy)]
    requests = [VoteRequest(vote.at_us, vote.candidate, vote.node, vote.term, vote.pre) for vote in votes]
    return ElectionCues(times_by_node, requests, majorities, dict(silences))


def _infer_from_requests(run: LiveRun, votes: Sequence[VoteReported], roles: Sequence[RoleReported]) -> list[Timeout]:
    announced = {(role.node, role.term) for role in roles if role.role == Role.CANDIDATE.value}
    timeouts = []
    for vote in votes:
        # A paused or distant voter reads a request long after it was sent.
        if not _is_campaigning(vote, roles):
            continue
        sent_us = vote.at_us - _REQUEST_LATENCY_US - run.find_distance_us(vote.candidate, vote.node, vote.at_us)
        if vote.pre:
            timeouts.append(Timeout(sent_us, vote.candidate, 0))
        elif (vote.candidate, vote.term) not in announced:
            timeouts.append(Timeout(sent_us, vote.candidate, vote.term))
    return timeouts


def _is_campaigning(vote: VoteReported, roles: Sequence[RoleReported]) -> bool:
    expected = Role.PRECANDIDATE if vote.pre else Role.CANDIDATE
    for role in reversed(roles):
        if role.node == vote.candidate and role.at_us < vote.at_us:
            return role.role == expected.value
    return False


def _drop_duplicates(timeouts: Sequence[Timeout], policy: RaftPolicy) -> list[Timeout]:
    """Keep the first report of each timeout. Two real ones are at least the minimum timeout apart."""
    gap_us = policy.election_min_us - _SILENCE_MARGIN_US
    kept: list[Timeout] = []
    for timeout in timeouts:
        if timeout.term:
            is_known = any(each.term == timeout.term for each in kept)
        else:
            is_known = any(abs(each.at_us - timeout.at_us) < gap_us for each in kept)
        if not is_known:
            kept.append(timeout)
    return sorted(kept)


def _add_unheard_terms(timeouts: list[Timeout], roles: Sequence[RoleReported], policy: RaftPolicy) -> list[Timeout]:
    """Add the timeouts of a candidate that nobody heard. Without pre-vote, each one raised its term."""
    node = timeouts[0].node
    changes_us = [role.at_us for role in roles if role.node == node]
    known = {each.term: each for each in timeouts if each.term}
    for role in roles:
        # A peer learned the term from a response. Unless the next timeout is known, assume that the term was young.
        is_told = role.cause is not None and role.cause.code is RoleEvent.HIGHER_TERM and role.cause.nodes == (node,)
        if is_told and role.term + 1 not in known:
            known.setdefault(role.term, Timeout(role.at_us - policy.heartbeat_us, node, role.term))
    complete = dict.fromkeys(timeouts)
    for before, after in pairwise(sorted(known.values())):
        if any(before.at_us < at_us <= after.at_us for at_us in changes_us):
            continue  # it was not a candidate all that time
        count = after.term - before.term
        for number in range(1, count + 1):
            at_us = before.at_us + (after.at_us - before.at_us) * number // count
            complete[Timeout(at_us, node, before.term + number)] = None
    return sorted(complete)


def _failed_on_log_length(
    timeout: Timeout, votes: Sequence[VoteReported], majorities: Sequence[Majority], policy: RaftPolicy
) -> bool:
    """Check whether a pre-vote failed for a missing entry. The simulated logs differ, so it might succeed there."""
    period = range(timeout.at_us, timeout.at_us + policy.election_min_us)
    if any(each.candidate == timeout.node and each.at_us in period for each in majorities):
        return False
    for vote in votes:
        cause = vote.cause
        if vote.at_us in period and vote.candidate == timeout.node and vote.pre and cause is not None:
            is_same_term = cause.candidate_log[1] == cause.voter_log[1]
            if cause.code is VoteRule.LOG_BEHIND and is_same_term:
                return True
    return False
