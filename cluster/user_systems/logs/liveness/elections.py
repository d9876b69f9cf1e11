"""Finds why a test ended without a lasting leader."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Final

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.user_systems.logs.liveness.history import Ballot, History, Win, read_log_end
from cluster.user_systems.logs.liveness.model import LAST_PERIOD_US, STALL_MIN_US, Ending, Finding, Kind

_REPEATS_MIN: Final = 3  # a correct Raft can be unlucky once or twice
_IDLE_MIN_US: Final[Micros] = 4 * SECOND  # 6.5840 demands a leader within 5 s, so no usable timeout is this long
_SIMULTANEOUS_US: Final[Micros] = 25 * MS  # about the longest delay of a request in the tester's network
_PATTERN_SHARE_MIN: Final = 0.8  # random timeouts also coincide, and responses also get lost, but only in some terms
_STEP_DOWN_US: Final[Micros] = 100 * MS  # a leader that learns of a new term this soon was connected


def find_failed_elections(history: History, ending: Ending) -> Finding | None:
    """Explain an ending without a current leader. Return None if an election may just have been under way."""
    if len(ending.running) < ending.quorum:
        return None
    last_term = max(state.term for state in ending.running)
    terms = range(max(history.won_term, history.first_term) + 1, last_term + 1)
    ballots = [ballot for ballot in history.ballots if ballot.term in terms]
    finding = Finding(kind=Kind.NO_WINNER, terms=terms, outdated_leaders=ending.outdated_leaders)
    last_change = max([*(node.role_line for node in history.nodes.values()), *ending.kill_lines.values()])
    if ending.find_age_us(last_change) >= _IDLE_MIN_US:
        return replace(finding, kind=Kind.NO_CANDIDATE, duration_us=ending.find_age_us(last_change))
    if not ballots:
        return None
    start = _find_leaderless_line(history, ending, ballots)
    ballots = [ballot for ballot in ballots if ballot.line >= start or ending.find_age_us(ballot.line) < LAST_PERIOD_US]
    is_long = ending.find_age_us(start) >= STALL_MIN_US if ending.has_times else len(terms) >= _REPEATS_MIN
    if not is_long:
        return None
    finding = replace(finding, duration_us=ending.measure(start), contacts=_list_contacts(ending, ballots))
    return (
        _find_uncounted_votes(finding, ending, ballots)
        or _find_starvation(finding, ending, ballots)
        or _find_split_votes(finding, ending, ballots)
        or finding
    )


def _find_leaderless_line(history: History, ending: Ending, ballots: Sequence[Ballot]) -> int:
    """Return where the last leader lost its majority. A disconnected node may have entered later terms long before."""
    if not history.wins:
        return ballots[0].line
    win = history.wins[-1]
    departed = set()
    for ballot in ballots:
        departed.add(ballot.node)
        has_majority = len(ending.states) - len(departed | ending.kill_lines.keys()) >= ending.quorum
        if ballot.node == win.node or not has_majority:
            return max(ballot.line, win.line)
    return max(ending.kill_lines.get(win.node, 0), history.nodes[win.node].role_line)


def _list_contacts(ending: Ending, ballots: Sequence[Ballot]) -> tuple[NodeId, ...]:
    contacts: set[NodeId | None] = set()
    for ballot in ballots:
        # An older contact may be from before the test's last partition.
        if not ballot.is_candidacy and ending.find_age_us(ballot.line) < LAST_PERIOD_US:
            contacts |= {ballot.node, ballot.sender}
    return tuple(state.node for state in ending.running if state.node in contacts)


def _group_votes(ending: Ending, ballots: Sequence[Ballot]) -> list[list[Ballot]]:
    """Return the votes of each term in which a majority voted."""
    by_term = defaultdict[int, list[Ballot]](list)
    for ballot in ballots:
        if ballot.vote:
            by_term[ballot.term].append(ballot)
    return [votes for votes in by_term.values() if len(votes) >= ending.quorum]


def _is_pattern(count: int, term_count: int) -> bool:
    return count >= max(_REPEATS_MIN, _PATTERN_SHARE_MIN * term_count)


def _find_uncounted_votes(finding: Finding, ending: Ending, ballots: Sequence[Ballot]) -> Finding | None:
    """Find candidates that a majority voted for, and that still did not become the leader."""
    deciding = []
    contested = _group_votes(ending, ballots)
    for votes in contested:
        tally = Counter[NodeId | None]()
        for ballot in votes:
            tally[ballot.vote] += 1
            if tally[ballot.vote] == ending.quorum:
                deciding.append(ballot)
    if not _is_pattern(len(deciding), len(contested)):
        return None
    candidates = {ballot.vote for ballot in deciding}
    nodes = tuple(node for node in ending.states if node in candidates)
    return replace(finding, kind=Kind.UNCOUNTED_VOTES, nodes=nodes, count=len(deciding), evidence=deciding[0])


def _find_starvation(finding: Finding, ending: Ending, ballots: Sequence[Ballot]) -> Finding | None:
    """Find that the nodes whose logs could win kept receiving other candidates' requests, and never timed out."""
    contacts = [ending.states[node] for node in finding.contacts]
    log_ends = {state.node: read_log_end(state) for state in contacts}
    ends = [end for end in log_ends.values() if end is not None]
    if len(ends) < len(contacts):
        return None
    # §5.4.1: a node gets the votes of the nodes whose logs are not more up to date than its own.
    electable = tuple(
        node for node, own in log_ends.items() if own and sum(end <= own for end in ends) >= ending.quorum
    )
    own_candidacies = [ballot for ballot in ballots if ballot.is_candidacy and ballot.node in electable]
    last_candidacy = own_candidacies[-1] if own_candidacies else None
    later = [ballot for ballot in ballots if last_candidacy is None or ballot.line > last_candidacy.line]
    rejections = [ballot for ballot in later if ballot.node in electable and ballot.vote is None]
    if len(rejections) < _REPEATS_MIN:
        return None
    if ending.has_times and ending.find_age_us(rejections[0].line) < STALL_MIN_US:
        return None
    # Three candidacies of one rival span two whole timeouts, which is more than the usual range of a random timeout.
    rivals = Counter(ballot.node for ballot in later if ballot.is_candidacy and ballot.node in finding.contacts)
    if max(rivals.values(), default=0) < _REPEATS_MIN:
        return None
    return replace(
        finding,
        kind=Kind.STARVED_ELECTION,
        nodes=electable,
        evidence=rejections[0],
        last_candidacy=last_candidacy.term if last_candidacy else 0,
    )


def _find_split_votes(finding: Finding, ending: Ending, ballots: Sequence[Ballot]) -> Finding | None:
    """Find that, term after term, several candidates started at the same moment and divided a majority's votes."""
    if not ending.has_times:  # the candidates of one term may have been disconnected, and seconds apart
        return None
    contested = _group_votes(ending, ballots)
    splits = list(filter(None, (_list_simultaneous_candidacies(ending, votes) for votes in contested)))
    if not _is_pattern(len(splits), len(contested)):
        return None
    candidates = {ballot.node for split in splits for ballot in split}
    nodes = tuple(node for node in ending.states if node in candidates)
    return replace(finding, kind=Kind.SPLIT_VOTES, nodes=nodes, count=len(splits), evidence=splits[0][-1])


def _list_simultaneous_candidacies(ending: Ending, votes: Sequence[Ballot]) -> list[Ballot]:
    """List the candidates of one term that started together, if they and their voters are a majority."""
    candidacies = [ballot for ballot in votes if ballot.is_candidacy]
    for position, first in enumerate(candidacies):
        age_min_us = ending.find_age_us(first.line) - _SIMULTANEOUS_US
        together = [ballot for ballot in candidacies[position:] if ending.find_age_us(ballot.line) >= age_min_us]
        nodes = {ballot.node for ballot in together}
        if len(nodes) > 1 and sum(ballot.vote in nodes for ballot in votes) >= ending.quorum:
            return together
    return []


def find_leader_changes(history: History, ending: Ending) -> Finding | None:
    """Find that followers kept timing out under leaders that were connected, as they stepped down at once."""
    if not ending.has_times:
        return None
    recent = [win for win in history.wins if ending.find_age_us(win.line) < LAST_PERIOD_US]
    timeouts = []
    for win, successor in pairwise(recent):
        timeout = _find_needless_timeout(history, ending, win)
        if timeout and successor.term == timeout.term:
            timeouts.append(timeout)
        else:
            timeouts.clear()
    if len(timeouts) < _REPEATS_MIN:
        return None
    duration_us = ending.find_age_us(timeouts[0].line)
    return Finding(kind=Kind.LEADER_CHANGES, count=len(timeouts), evidence=timeouts[0], duration_us=duration_us)


def _find_needless_timeout(history: History, ending: Ending, win: Win) -> Ballot | None:
    """Return the candidacy that began the term after `win`, if the leader learned of that term at once."""
    ballots = [ballot for ballot in history.ballots if ballot.term == win.term + 1]
    candidacy = next((ballot for ballot in ballots if ballot.is_candidacy), None)
    step_down = next((ballot for ballot in ballots if ballot.node == win.node), None)
    if candidacy is None or step_down is None or candidacy.line < win.line:
        return None
    delay_us = ending.find_age_us(candidacy.line) - ending.find_age_us(step_down.line)
    return candidacy if delay_us <= _STEP_DOWN_US else None
