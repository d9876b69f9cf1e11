"""Quorum arithmetic for votes and acknowledgements.

A cluster normally has one set of voters. During a membership change (joint consensus, §6 of the Raft paper) it has
two, the new and the old. A decision then needs a majority of each. The parameter `halves` lists the voter sets.

Invariants:
- Any two majorities of the same voters intersect. All of Raft's safety properties depend on this.
- Responses are counted per voter: a duplicate counts once, and a response from a non-voter does not count.
- An empty voter set is ignored. A configuration without voters can decide nothing.
"""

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
    """Return the highest value that a majority of each voter set has reached, or 0 if there are no voters.

    `held` maps each voter to its value, and a missing voter counts as 0. With the voters' last log indexes, such as
    {n1: 9, n2: 7, n3: 4}, the result is the highest index that a quorum has stored: 7. Timestamps work the same way.
    """
    if len(halves) == 1 and halves[0]:  # fast path: not a joint configuration
        return held_by_majority([held.get(voter, 0) for voter in halves[0]])
    reached = [held_by_majority([held.get(voter, 0) for voter in voters]) for voters in halves if voters]
    return min(reached, default=0)


def held_by_majority(values: Iterable[int]) -> int:
    """Return the highest value that a majority has reached: [9, 7, 4] -> 7. `values` must not be empty."""
    ordered = sorted(values)
    return ordered[(len(ordered) - 1) // 2]


def vote_result(halves: VoterSets, votes: Mapping[NodeId, bool]) -> Outcome:
    """Tally the `votes` received so far. The candidate must win every voter set, and loses if it loses any."""
    results = [_voter_set_result(voters, votes) for voters in halves if voters]
    if not results or Outcome.LOST in results:
        return Outcome.LOST
    return Outcome.OPEN if Outcome.OPEN in results else Outcome.WON


def _voter_set_result(voters: Sequence[NodeId], votes: Mapping[NodeId, bool]) -> Outcome:
    responses = [votes[voter] for voter in voters if voter in votes]
    needed = majority(len(voters))
    granted = sum(responses)
    if granted >= needed:
        return Outcome.WON
    return Outcome.LOST if granted + len(voters) - len(responses) < needed else Outcome.OPEN
