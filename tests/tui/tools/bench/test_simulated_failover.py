from statistics import median

import pytest

from cluster.core.types import MS
from tui.tools.bench import simulated_failover as sf

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("fault_type", ["crash", "pause"])
def test_failover_takes_about_one_election_timeout(fault_type: str) -> None:
    took = [sf.simulate_failover_us(fault_type, (150, 300), seed, 5) for seed in range(8)]
    assert all(90 * MS < each < 1_000 * MS for each in took), (
        "the lower bound is the election timeout minus a heartbeat interval"
    )
    assert took == [sf.simulate_failover_us(fault_type, (150, 300), seed, 5) for seed in range(8)], "not deterministic"


def test_randomized_timeout_fails_over_faster_than_fixed_timeout() -> None:
    narrow, wide = (
        median(sf.simulate_failover_us("crash", width, seed, 5) for seed in range(12))
        for width in ((150, 150), (150, 300))
    )
    assert narrow > wide


def test_fast_election_in_small_cluster_is_not_missed() -> None:
    took = [sf.simulate_failover_us("pause", (150, 300), seed, 3) for seed in (9, 11, 18)]
    assert all(90 * MS < each < 1_000 * MS for each in took)
