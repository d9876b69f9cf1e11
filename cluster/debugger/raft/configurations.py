"""Finds the cluster configuration that a Raft leader used at some point in a trace.

Leaders report their configuration during a turn. A function returns None if the trace does not show the configuration,
for example because a part of the trace is missing.
"""

import msgspec

from cluster.core.raft.membership import Membership
from cluster.core.raft.ready import MembershipChanged
from cluster.core.types import NodeId
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn


class LeaderConfiguration(msgspec.Struct, frozen=True):
    leader: NodeId
    membership: Membership
    index: int  # of its log entry


def _configuration_reports(turn: Turn) -> list[MembershipChanged]:
    return [report for report in turn.reports if isinstance(report, MembershipChanged)]


def configuration_of_commit(trace: RunTrace, turn: Turn) -> LeaderConfiguration | None:
    """Return the configuration that a leader used for its commit in `turn`."""
    role = turn.change("role")
    # A node that became leader in this turn used the first configuration that it reported in the turn.
    if role is not None and role.after == "leader":
        reports = _configuration_reports(turn)
        return LeaderConfiguration(turn.node, reports[0].membership, reports[0].index) if reports else None
    # Use the configuration from before the turn: the commit itself can start the next phase of a membership change.
    for earlier in trace.turns_before(turn):
        if reports := _configuration_reports(earlier):
            known = trace.find_gap(turn.node, earlier.step, turn.step) is None
            return LeaderConfiguration(turn.node, reports[-1].membership, reports[-1].index) if known else None
    return None


def current_configuration(trace: RunTrace, node: NodeId, until_step: int) -> LeaderConfiguration | None:
    """Return the configuration that applies to `node` as of step `until_step`.

    This is the newest one that a leader reported. Leaders of terms that `node` has not reached are ignored.
    """
    term = trace.int_value(node, "term", until_step)
    reports = [
        (turn, report)
        for turn in trace.protocol_index(LogReplay).reconfigurations
        if turn.step <= until_step
        for report in _configuration_reports(turn)
    ]
    candidates = [(turn, report) for turn, report in reversed(reports) if report.term <= term]
    if not candidates:
        return None
    turn, report = max(candidates, key=lambda candidate: (candidate[1].term, candidate[0].node == node))
    # A later configuration could be hidden in a gap of that leader or, if its term is over, of any node.
    suspects = (turn.node,) if report.term == term else trace.nodes
    if any(trace.find_gap(suspect, turn.step, until_step) is not None for suspect in suspects):
        return None
    return LeaderConfiguration(turn.node, report.membership, report.index)


def last_configuration_report(trace: RunTrace, node: NodeId, step: int) -> MembershipChanged | None:
    """Return the configuration that `node` last reported up to `step`, or None if it is not the leader then."""
    newest_first = reversed(trace.protocol_index(LogReplay).reconfigurations)
    turn = next((turn for turn in newest_first if turn.node == node and turn.step <= step), None)
    if turn is None or trace.value(node, "role", step) != "leader" or trace.find_gap(node, turn.step, step) is not None:
        return None
    return next(reversed(_configuration_reports(turn)), None)
