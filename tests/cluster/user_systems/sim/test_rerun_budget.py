"""The budgets that keep `sim --explore` on new seeds, and within its time."""

import pytest

from cluster.user_systems.sim.search.rerun_budget import RerunBudget
from cluster.user_systems.sim.search.sweep import limit_overtime_s


@pytest.mark.parametrize(("search_s", "effort", "added_s"), [(240, 1, 120), (10, 1, 60), (240, 0, 120), (240, 3, 360)])
def test_overtime_is_half_of_the_search_or_a_minute(search_s, effort, added_s):
    assert limit_overtime_s(search_s, effort) == added_s


def test_only_a_cheap_first_failure_is_tested_at_once():
    assert RerunBudget().allows_test(50_000, is_repeat=False)
    assert not RerunBudget().allows_test(50_001, is_repeat=False)


def test_a_longer_search_tests_more_repeats():
    assert RerunBudget(search_s=3600).allows_test(2_700_000, is_repeat=True)
    assert not RerunBudget(search_s=240).allows_test(180_001, is_repeat=True)


def test_new_failures_get_a_quarter_of_the_cost_of_the_seeds():
    budget = RerunBudget(seed_cost=1_000_000, test_cost=200_000)
    assert budget.allows_test(100_000, is_repeat=False)
    assert not budget.allows_test(100_001, is_repeat=False)
    assert not budget.allows_test(1, is_repeat=True)


def test_probes_get_a_tenth_of_the_cost_of_a_long_search():
    assert RerunBudget(seed_cost=5_000_000, probe_cost=499_999).allows_probe()
    assert not RerunBudget(seed_cost=5_000_000, probe_cost=500_000).allows_probe()
