"""Each Gossip Glomers command line passes a correct solution and fails an incorrect one."""

import pytest

from tests.cluster.example_nodes.challenges import CHALLENGES, install_node
from tests.e2e.operated_run import until_successes

pytestmark = pytest.mark.processes

MARKS = {"1-echo": (), "5c-efficient-kafka": pytest.mark.exhaustive}


def with_marks(names):
    return [pytest.param(name, marks=MARKS.get(name, pytest.mark.slow)) for name in sorted(names)]


def run_briefly(own, program, options):
    """Override the time limit, and keep enough operations and partitions for a reliable verdict."""
    words = options.split()
    rate = "" if "1000" in words else "--rate 200"
    if "--nemesis" in words:
        return own(program, f"{options} {rate} --time-limit 2 --nemesis-interval 0.5")
    return own(program, f"{options} {rate}", operate=until_successes(200 if rate else 1_000))


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", with_marks(CHALLENGES.keys() - {"3e-efficient-broadcast"}))  # 3e repeats 3d
def test_correct_solution_passes(name, own, tmp_path):
    challenge = CHALLENGES[name]
    report = run_briefly(own, install_node(tmp_path, challenge.solution), challenge.options)
    assert report["verdict"] == "pass", report["reason"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", with_marks(CHALLENGES))
def test_incorrect_solution_fails(name, own, tmp_path):
    challenge = CHALLENGES[name]
    report = run_briefly(own, install_node(tmp_path, challenge.solution, challenge.bug), challenge.options)
    assert (report["verdict"], report["violated"]) == ("violation", [challenge.bug.check]), report["reason"]
