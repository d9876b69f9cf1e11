"""An election that follows a failed candidacy is still traced back to the fault."""

import pytest

from cluster.debugger.answers.why import explain_turn
from cluster.debugger.claims import FaultStarted
from cluster.sim.setup import Setup
from tests.cluster.debugger.runs import election_wins, traced_run


@pytest.mark.exhaustive
def test_second_candidacy_cites_the_fault_behind_the_first():
    repeated = 0
    for seed in range(20):
        # The delay makes split votes common.
        schedule = ("at 1 slow all 40ms", "at 1.5 isolate leader")
        setup = Setup(
            seed=seed, nodes=5, steps=3_000, clients=0, uniform_environment=True, fault_kinds=(), schedule=schedule
        )
        trace = traced_run(setup)[0]
        for won in election_wins(trace)[1:2]:
            roles = [turn.change("role") for turn in trace.turns_of(won.node, won.step) if turn.at_us > 1_500_000]
            if sum(role is not None and role.after == "candidate" for role in roles) > 1:
                repeated += 1
                assert 2 in {claim.fault for claim in explain_turn(trace, won) if isinstance(claim, FaultStarted)}, seed
    assert repeated
