import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.user_systems.sim.plan import choose_setup, choose_timed_setup
from tests.cluster.user_systems.sim.run.test_strikes import PLAN


@pytest.mark.parametrize(
    "changes",
    [
        {"options": replace(PLAN.options, availability=0.5)},
        {"script": ("at 0.5 heal",)},
        {"duration_us": 9 * SECOND},
        {"rate": 4},
        {"nodes": ("n0",)},
        {"fault_kinds": ("crash", "power")},
        {"fault_kinds": ()},
    ],
)
def test_plan_keeps_timed_faults_where_strikes_do_not_apply(changes):
    plan = replace(PLAN, **changes)
    assert all(choose_setup(plan, seed) == choose_timed_setup(plan, seed) for seed in range(10))


def test_seeds_with_strikes_keep_the_requested_rate_and_latency():
    plan = replace(PLAN, rate=7, varies_latency=False)
    setups = [choose_setup(plan, seed) for seed in range(10)]
    assert {setup.strike_kinds for setup in setups} == {(), plan.fault_kinds}
    for setup in setups:
        assert (setup.options, setup.operations) == (plan.options, choose_timed_setup(plan, setup.seed).operations)
