"""Explains why the other candidates of a Raft election lost."""

from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from cluster.core.raft.descriptions import summarize_rejection
from cluster.core.raft.messages import RequestVote
from cluster.core.raft.ready import RoleChanged, VoteDecided
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.blockers import describe_blockers, find_blockers
from cluster.debugger.raft.contests import find_lost_contest
from cluster.debugger.raft.summaries import is_election_timeout
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.turns import Turn
from cluster.text.phrases import join_words

_CLAUSES_MAX: Final = 2


def describe_rivals(trace: RunTrace, winner: NodeId, since_step: int, won_step: int) -> str:
    """Return the sentence, after a full stop, about the other nodes that timed out since `since_step`, or ""."""
    turns = list(takewhile(lambda turn: turn.step <= won_step, trace.turns_after(since_step)))
    timeouts = {turn.node: turn for turn in turns if is_election_timeout(turn)}
    own = timeouts.pop(winner, None)
    running = (node for node in trace.nodes if trace.process_state(node, won_step) != "down")
    if own is None or len(trace.nodes) == 1 or any(trace.find_gap(node, since_step, won_step) for node in running):
        return ""
    if not timeouts:
        return f". {winner} timed out first"
    # A node whose disk is stalled lets its timer expire without asking for votes.
    timeouts = {node: turn for node, turn in timeouts.items() if _asks_for_votes(turn)}
    leaders = {
        trace.int_value(turn.node, "term", turn.step): turn.node
        for turn in trace.changes_on_all_nodes("role")
        if since_step < turn.step <= won_step and trace.value(turn.node, "role", turn.step) == "leader"
    }
    clauses = []
    explained = set(leaders.values())
    if contest := find_lost_contest(trace, turns, set(leaders)):
        clauses.append(contest.describe())
        explained.update(contest.candidates)
    rivals = [timeout for node, timeout in timeouts.items() if node not in explained]
    defeats = {rival.node: _explain_defeat(trace, rival, own, turns) for rival in rivals}
    clauses += [f"{rival} lost {defeat}" for rival, defeat in defeats.items() if defeat]
    return f". {'; '.join(clauses[:_CLAUSES_MAX])}" if clauses else ""


def _asks_for_votes(timeout: Turn) -> bool:
    is_candidacy = timeout.change("term") is not None  # its requests wait for the disk
    return is_candidacy or any(isinstance(sent.message, RequestVote) for sent in timeout.sent)


def _explain_defeat(trace: RunTrace, timeout: Turn, winning_timeout: Turn, turns: Sequence[Turn]) -> str:
    """Return the end of a sentence about a rival that lost, or "" if the trace shows no reason."""
    rival = timeout.node
    winner = winning_timeout.node
    elected = next(
        report for turn in reversed(turns) if turn.node == winner for report in reports_of(turn, RoleChanged)
    )
    voters = [voter for voter in (elected.cause.nodes if elected.cause else ()) if voter != rival]
    rejections = {
        turn.node: vote.cause
        for turn in turns
        for vote in reports_of(turn, VoteDecided)
        if turn.step > timeout.step and vote.candidate == rival and not vote.granted and vote.cause
    }
    ahead = sorted_by_number(voter for voter, cause in rejections.items() if cause.code is VoteRule.LOG_BEHIND)
    if ahead and set(ahead) >= set(voters) - {winner}:
        return f"because its log was behind that of {join_words(ahead)}"
    conditions = Conditions(trace, timeout.at_us, turns[-1].at_us, turns[-1].step)
    stops = conditions.list_stops(rival)
    waits = [conditions.build_wait([*stops, *conditions.list_round_trip(rival, voter)]) for voter in voters]
    blocker = next(iter(find_blockers(waits, len(voters)).causes), None)
    is_later = timeout.at_us > winning_timeout.at_us
    if blocker is not None and (blocker.cause == "cut" or (blocker.cause != "delay" and not is_later)):
        return f"because {describe_blockers([blocker], 'its election messages').text}"
    if is_later:
        earlier = [turn for turn in turns if turn.node == rival and turn.step < winning_timeout.step]
        # A rival that had a head start lost for the reason for which that attempt failed.
        if (attempt := next(filter(is_election_timeout, reversed(earlier)), None)) is not None:
            return _explain_defeat(trace, attempt, winning_timeout, turns)
        delay_ms = (timeout.at_us - winning_timeout.at_us) // MS
        return f"because it timed out {delay_ms or 'less than 1'} ms after {winner}"
    if rejections:
        voter, cause = (ahead[0], rejections[ahead[0]]) if ahead else rejections.popitem()
        return f"after {voter} rejected it: “{summarize_rejection(cause, rival)}”"
    return ""
