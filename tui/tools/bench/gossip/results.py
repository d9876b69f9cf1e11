"""The inputs and results of `bench gossip`, which measures how fast a rumor reaches every node.

A *case* is one configuration, such as 50 nodes with 10% message loss and a *fan-out* of 3: each node contacts three
peers per gossip interval. A *trial* times one rumor in that configuration. Times are in *rounds*, that is, in gossip
intervals.
"""

from collections.abc import Sequence
from statistics import fmean
from typing import Final, NamedTuple

import msgspec

# A trial times out after this multiple of the expected rounds, but never before `_LIMIT_ROUNDS_MIN` rounds.
_LIMIT_FACTOR: Final = 10
_LIMIT_ROUNDS_MIN: Final = 20


class Case(NamedTuple):
    """One combination of cluster size, fan-out and message loss probability."""

    nodes: int
    fanout: int
    loss: float

    def expected_rounds(self) -> float:
        """Return the mean number of rounds for a rumor to reach every node, according to the simple epidemic model."""
        # Each node starts `fanout` exchanges per round, at independent times. An exchange consists of three messages.
        # It can pull the rumor from the peer if the first two arrive, and push the rumor to the peer if all three
        # arrive. `rate` is the expected number of such pulls and pushes per node and round.
        delivery = 1 - self.loss
        rate = min(self.fanout, self.nodes - 1) * (delivery**2 + delivery**3)
        # Each term is the mean wait for the next node while `informed` nodes have the rumor.
        return sum((self.nodes - 1) / (rate * informed * (self.nodes - informed)) for informed in range(1, self.nodes))

    def limit_rounds(self) -> float:
        """Return the number of rounds after which a trial is stopped."""
        return max(_LIMIT_ROUNDS_MIN, _LIMIT_FACTOR * self.expected_rounds())


class Spread(NamedTuple):
    """The result of one trial.

    Attributes:
        rounds: The time until the last node received the rumor, or until the trial timed out.
        bytes_sent: The size of all gossip datagrams that were sent in that time, including heartbeats and lost ones.
        wall_s: The real time that the trial took.
    """

    rounds: float
    bytes_sent: int
    wall_s: float
    timed_out: bool


class CaseResult(msgspec.Struct, frozen=True):
    """The summary of all trials of one case.

    `where` is "live" or "simulated". `ratio` is `rounds_mean` divided by `rounds_expected`.
    """

    where: str
    nodes: int
    fanout: int
    loss: float
    trials: int
    timed_out: int
    rounds_mean: float
    rounds_max: float
    rounds_expected: float
    ratio: float
    bytes_mean: int
    wall_s_max: float


def summarize_case(where: str, case: Case, spreads: Sequence[Spread]) -> CaseResult:
    rounds_mean = fmean(spread.rounds for spread in spreads)
    return CaseResult(
        where=where,
        nodes=case.nodes,
        fanout=case.fanout,
        loss=case.loss,
        trials=len(spreads),
        timed_out=sum(spread.timed_out for spread in spreads),
        rounds_mean=round(rounds_mean, 2),
        rounds_max=round(max(spread.rounds for spread in spreads), 2),
        rounds_expected=round(case.expected_rounds(), 2),
        ratio=round(rounds_mean / case.expected_rounds(), 2),
        bytes_mean=round(fmean(spread.bytes_sent for spread in spreads)),
        wall_s_max=round(max(spread.wall_s for spread in spreads), 2),
    )
