"""Quorum arithmetic for votes and acknowledgements.

A configuration is passed as `halves`: a sequence with one set of voters, or with the new and the old set during joint
consensus (§6). Each set is called a *half*, and a decision needs a majority in every half.

Invariants:
- Any two majorities of the same voters intersect. All of Raft's safety properties depend on this.
- Responses are counted per voter: a duplicate counts once, and a response from a non-voter does not count.
- An empty half is ignored. A configuration without voters can decide nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import Enum

from cluster.core.types import NodeId

VoterSets = Sequence[Sequence[NodeId]]


class Outcome(Enum):
    """The result of an election so far."""

    WON = "won"
    LOST = "lost"
    OPEN = "open"


def majority(count: int) -> int:
    """Return the size of the smallest majority of `count` voters: 3 -> 2, 4 -> 3, 5 -> 3."""
    return count // 2 + 1


def committed_index(halves: VoterSets, held: Mapping[NodeId, int]) -> int:
    """Return the highest value that a majority of every half has reached, or 0 if there are no voters.

    `held` maps each voter to a measure of its progress, such as its match index or the time of its latest response.
    For match indexes, the result is the highest index that a quorum has stored. A missing voter counts as 0.
    """
    if len(halves) == 1 and halves[0]:  # fast path: not a joint configuration
        return held_by_majority([held.get(voter, 0) for voter in halves[0]])
    reached = [held_by_majority([held.get(voter, 0) for voter in half]) for half in halves if half]
    return min(reached, default=0)


def held_by_majority(values: Iterable[int]) -> int:
    """Return the highest value that more than half of `values` have reached. `values` must not be empty."""
    ordered = sorted(values)
    return ordered[(len(ordered) - 1) // 2]


def vote_result(halves: VoterSets, votes: Mapping[NodeId, bool]) -> Outcome:
    """Tally the `votes` received so far. An election is won if every half is won, and lost if any half is lost."""
    results = [_half_result(half, votes) for half in halves if half]
    if not results or Outcome.LOST in results:
        return Outcome.LOST
    return Outcome.OPEN if Outcome.OPEN in results else Outcome.WON


def _half_result(half: Sequence[NodeId], votes: Mapping[NodeId, bool]) -> Outcome:
    responses = [votes[voter] for voter in half if voter in votes]
    needed = majority(len(half))
    granted = sum(responses)
    if granted >= needed:
        return Outcome.WON
    return Outcome.LOST if granted + len(half) - len(responses) < needed else Outcome.OPEN
