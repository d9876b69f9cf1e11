"""A saved branch claims to match the live run only until the branch begins."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.branches.branch import Branch
from cluster.sim.reenactment.saved_branch import find_plan
from cluster.sim.reenactment.search import reenact
from tests.cluster.sim.reenactment.live_runs import is_election, play

pytestmark = pytest.mark.exhaustive


def describe_branch(setup, at_s):
    step = Branch("a", setup).step_at(at_s * SECOND)
    return find_plan(Branch("a", replace(setup, overrides=(f"before {step + 1} rumor hello",)))).fidelity


def test_match_ends_with_the_branch_or_with_the_live_run():
    setup = reenact(play("at 1 pause leader 1s"))
    assert find_plan(Branch("a", setup)) == setup.reenactment
    assert describe_branch(setup, 1) == (
        "This simulation matches the live run only until its branch begins, at 1.0 s.",
        "Later events are not compared with the live run.",
        "Client operations and log indexes differ from the live ones.",
    )
    shorter = replace(setup, reenactment=replace(setup.reenactment, steered_until_us=2 * SECOND))
    assert describe_branch(shorter, 3)[:2] == (
        "This simulation matches the live run until 2.0 s.",
        "Its saved branch begins at 3.0 s.",
    )


def test_difference_is_repeated_only_if_it_precedes_the_branch():
    live = play("at 1 pause leader 1s")
    setup = reenact([each for each in live if not (is_election(each) and each.term == 2)])
    assert "differs" in setup.reenactment.fidelity[0]
    assert describe_branch(setup, 1)[0].endswith("only until its branch begins, at 1.0 s.")
    assert describe_branch(setup, 2)[:2] == (setup.reenactment.fidelity[0], "Its saved branch begins at 2.0 s.")
