"""Explains a Raft term for which several candidates competed, and which none of them won.

The vote is *split* only if no candidate has a majority. A candidate can also have one, and give up at the next timeout
before the deciding vote arrives.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from cluster.core.raft.messages import RequestVote, RequestVoteResponse
from cluster.core.raft.quorum import majority
from cluster.core.raft.ready import VoteDecided, VoteResponseReceived
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.raft.leader_terms import list_voters
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.turns import Turn
from cluster.text.phrases import join_words


class Contest(NamedTuple):
    """A term without a winner. If a candidate had a majority, it is the only one listed, and `late_voter` is set."""

    term: int
    candidates: Sequence[NodeId]
    late_voter: NodeId = ""
    is_vote_unwritten: bool = False

    def describe(self) -> str:
        names = join_words(self.candidates)
        if not self.late_voter:
            return f"{names} split the vote in term {self.term}"
        delay = "waited for a slow disk write until" if self.is_vote_unwritten else "had not arrived by"
        return f"{names} had a majority in term {self.term}, but {self.late_voter}'s vote {delay} the next timeout"


def find_lost_contest(trace: RunTrace, turns: Sequence[Turn], other_terms: Collection[int]) -> Contest | None:
    """Return the newest contest within `turns`, apart from `other_terms`, which were won or may still be."""
    competitors: dict[int, set[NodeId]] = {}
    for turn in turns:
        for vote in reports_of(turn, VoteDecided):
            if vote.cause and vote.cause.code is VoteRule.ALREADY_VOTED and vote.cause.node and not vote.is_pre_vote:
                competitors.setdefault(vote.term, set()).update((vote.candidate, vote.cause.node))
    terms = competitors.keys() - set(other_terms)
    if not terms:
        return None
    term = max(terms)
    for candidate in competitors[term]:
        supporters = _list_supporters(turns, candidate, term)
        if 1 + len(supporters) >= majority(len(list_voters(trace, candidate, turns[-1].step))):
            return _explain_unused_majority(trace, turns, candidate, term, supporters)
    # A node whose disk has failed votes for itself, but cannot ask for other votes.
    candidates = [node for node in sorted_by_number(competitors[term]) if _has_asked(turns, node, term)]
    return Contest(term, candidates) if len(candidates) > 1 else None


def _list_supporters(turns: Sequence[Turn], candidate: NodeId, term: int) -> set[NodeId]:
    supporters = set()
    for turn in turns:
        for vote in reports_of(turn, VoteDecided):
            if vote.granted and not vote.is_pre_vote and (vote.candidate, vote.term) == (candidate, term):
                supporters.add(turn.node)
    return supporters


def _has_asked(turns: Sequence[Turn], node: NodeId, term: int) -> bool:
    messages = (sent.message for turn in turns if turn.node == node for sent in turn.sent)
    return any(isinstance(each, RequestVote) and not each.pre and each.term == term for each in messages)


def _explain_unused_majority(
    trace: RunTrace, turns: Sequence[Turn], candidate: NodeId, term: int, supporters: set[NodeId]
) -> Contest | None:
    """Name a vote that the candidate lacked when it gave up. Return None if it has not given up."""
    missing = set(supporters)
    sent_by = set()
    has_begun = False
    for turn in turns:
        for sent in turn.sent:
            is_vote = isinstance(sent.message, RequestVoteResponse) and sent.message.granted and not sent.message.pre
            if is_vote and (sent.receiver, sent.term) == (candidate, term):
                sent_by.add(turn.node)
        if turn.node != candidate:
            continue
        is_candidate = trace.value(candidate, "role", turn.step) == "candidate"
        is_running = is_candidate and trace.int_value(candidate, "term", turn.step) == term
        if has_begun and not is_running and missing:
            voter = sorted_by_number(missing)[0]
            is_unwritten = voter not in sent_by and _is_storing_vote(trace, voter, term, turn.step)
            return Contest(term, [candidate], voter, is_unwritten)
        has_begun |= is_running
        for response in reports_of(turn, VoteResponseReceived):
            if response.granted and not response.is_pre_vote and response.term == term:
                missing.discard(response.voter)
    return None


def _is_storing_vote(trace: RunTrace, voter: NodeId, term: int, step: int) -> bool:
    """Check whether a voter that has not sent its vote by `step` had received the request, and was running."""
    return trace.int_value(voter, "term", step) >= term and trace.process_state(voter, step) == "up"
