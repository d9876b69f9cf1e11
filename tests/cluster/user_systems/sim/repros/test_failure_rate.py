"""The number of seeds that a fix must pass."""

import math

import msgspec
import pytest

from cluster.user_systems.sim.repros.failure_rate import FailureRate


@pytest.mark.parametrize(("failed", "tried", "needed"), [(1, 1, 19), (1, 100, 1_900), (2, 100, 346), (10, 10, 2)])
def test_rarer_failure_needs_more_seeds(failed, tried, needed):
    assert FailureRate(failed, tried).count_seeds_needed() == needed
    assert 20 * math.comb(tried, failed) <= math.comb(tried + needed, failed)
    assert 20 * math.comb(tried, failed) > math.comb(tried + needed - 1, failed)


@pytest.mark.parametrize(("failed", "tried"), [(0, 5), (6, 5)])
def test_impossible_rate_is_rejected(failed, tried):
    with pytest.raises(msgspec.ValidationError):
        msgspec.convert({"failed": failed, "tried": tried}, FailureRate)
