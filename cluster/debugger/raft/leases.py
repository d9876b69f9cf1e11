"""Explains a stale lease read in a cluster without a bug: a node's own setting has let two leaders overlap.

A leader trusts its lease because it assumes that every follower waits for at least the leader's own minimum election
timeout before it votes for another node. That assumption fails if the nodes' settings differ.
"""

from cluster.core.kv.ops import LEASE, Get
from cluster.core.raft.lease import lease_us
from cluster.debugger.answers.settings import TIMEOUT_SETTINGS, cite_settings, find_policy
from cluster.debugger.blockers import Cause
from cluster.debugger.raft.leader_terms import list_elections, list_voters
from cluster.debugger.raft.summaries import client_requests
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_precise_duration
from cluster.text.phrases import join_words


def explain_broken_lease(trace: RunTrace, step: int) -> Cause:
    """Name the settings that let a deposed leader serve a lease read up to `step`, or return an empty cause."""
    if not trace.places_at(step).settings:
        return Cause()
    elections = [turn for turn in list_elections(trace) if turn.step <= step]
    for elected in reversed(elections):
        read = _find_overlapping_read(trace, elected, step)
        if read is None:
            continue
        leader = read.node
        own_lease_us = lease_us(find_policy(trace, leader, read.step).raft)
        followers = [node for node in list_voters(trace, leader, read.step) if node != leader]
        policies = {node: find_policy(trace, node, elected.step).raft for node in followers}
        early = [
            node for node, raft in policies.items() if raft.election_min_us < own_lease_us or not raft.check_quorum
        ]
        commands = cite_settings(trace, [leader, *early], (*TIMEOUT_SETTINGS, "check_quorum"), elected.step)
        if early and commands.text:
            return commands.within(
                f"{leader} answered a read from its lease after {elected.node} had been elected. The lease assumes "
                f"that no follower votes for {format_precise_duration(own_lease_us)}, but {join_words(early)} "
                "can vote sooner because of "
            )
    return Cause()


def _find_overlapping_read(trace: RunTrace, elected: Turn, step: int) -> Turn | None:
    """Return a turn after an election in which the leader of an older term served a lease read, if there is one."""
    term = trace.int_value(elected.node, "term", elected.step)
    for turn in trace.turns_within(elected.step, step):
        requests = client_requests(turn)
        tokens = {each.token for each in requests if isinstance(each.operation, Get) and each.operation.mode == LEASE}
        # A live trace has no replies.
        is_served = turn.replies is None or any(each.token in tokens for each in turn.replies)
        is_deposed = tokens and trace.int_value(turn.node, "term", turn.step) < term
        if is_served and is_deposed and trace.value(turn.node, "role", turn.step) == "leader":
            return turn
    return None
