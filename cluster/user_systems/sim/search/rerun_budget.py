"""`RerunBudget`: limits the reruns that tell an exploration's failures apart, so that new seeds get most of its time.

A *test* finds a failure's needs, with about one rerun for each kind of fault in its seed. A failure that gets none is
saved as it is, and tested after the search.

A *repeat* is a failure whose seed has all the needs of a reported failure of the same kind. It is probably that bug
again. Once the first part of the budget is spent, it gets only a *probe*: one rerun without those needs. That can show
a bug that the first has hidden, because a check reports only one failure.

Invariant: the budget counts `ProgramOutcome.cost`, not time, so it is the same on every machine.
"""

import math

import msgspec

_COST_PER_S = 5_000  # about what one core runs
# The share of the search in which every failure is tested. Its reruns are other runs too, and some show a rare bug.
_FREE_SHARE = 0.15
_FREE_COST_MIN = 10 * _COST_PER_S  # so that even a short search tests the failures of a quick program at once
_TEST_SHARE = 0.25  # of the seeds' cost; with the probes, the seeds still get over half of the time


class RerunBudget(msgspec.Struct):
    """The planned length of the search, and its costs so far."""

    search_s: float = 0
    seed_cost: int = 0
    test_cost: int = 0
    probe_cost: int = 0

    def allows_test(self, cost: int, *, is_repeat: bool) -> bool:
        cost_max = max(_FREE_COST_MIN, _FREE_SHARE * self.search_s * _COST_PER_S)
        if not is_repeat:
            cost_max += _TEST_SHARE * self.seed_cost
        return self.test_cost + cost <= cost_max

    def allows_probe(self) -> bool:
        # The limit grows ever more slowly, so that the sweep's own process keeps up with any number of workers.
        return self.probe_cost < math.isqrt(_FREE_COST_MIN * self.seed_cost)
