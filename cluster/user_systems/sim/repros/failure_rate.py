"""`FailureRate`: how often a sweep found a failure, and so how many seeds must pass before it counts as fixed.

Any edit, even a new log line, changes the run of every seed. A sweep of a program that still has the bug is therefore
a new sample. If 1 of 100 seeds had failed, another 100 would miss the bug about as often as they would find it.
"""

from fractions import Fraction
from typing import Annotated, Final

import msgspec

from cluster.user_systems.sim.plan import SweepPlan, narrow_plan

_MISS_CHANCE_MAX: Final = Fraction(1, 20)  # the usual level of significance


class FailureRate(msgspec.Struct, frozen=True):
    failed: Annotated[int, msgspec.Meta(ge=1)]
    tried: Annotated[int, msgspec.Meta(ge=1, le=10**12)]

    def __post_init__(self) -> None:
        if self.failed > self.tried:
            raise ValueError("more seeds failed than were tried")

    def count_seeds_needed(self) -> int:
        """Return how many seeds must pass, by Fisher's exact test. After one failure, that is 19 times `tried`."""
        too_few, enough = 0, round(self.tried / _MISS_CHANCE_MAX)
        while enough - too_few > 1:
            middle = (too_few + enough) // 2
            if self._is_convincing(middle):
                enough = middle
            else:
                too_few = middle
        return enough

    def _is_convincing(self, passed: int) -> bool:
        chance = Fraction(1)  # that an unchanged rate would put all failures among the seeds of the first sweep
        for earlier in range(self.failed):
            chance *= Fraction(self.tried - earlier, self.tried + passed - earlier)
            if chance <= _MISS_CHANCE_MAX:
                return True
        return False


def measure_failure_rate(plan: SweepPlan, seed: int, failed: list[int], count: int, tried: range) -> FailureRate:
    """Return the rate of the failure of `seed`. It occurred in `count` seeds, of which `failed` has the first ones."""
    if plan.exploration is None:
        return FailureRate(count, len(tried))
    # A fix is tested only with the failure's workload and parameters.
    settings = narrow_plan(plan, seed)
    alike = {each for each in tried if narrow_plan(plan, each) == settings} | {seed}
    return FailureRate(len(alike & {seed, *failed}), len(alike))
