"""Each Gossip Glomers command line passes a correct solution and fails an incorrect one."""

from __future__ import annotations

import pytest

from tests.cluster.example_nodes.challenges import CHALLENGES, install_node

pytestmark = pytest.mark.processes

MARKS = {"1-echo": (), "5c-efficient-kafka": pytest.mark.exhaustive}


def with_marks(names):
    return [pytest.param(name, marks=MARKS.get(name, pytest.mark.slow)) for name in sorted(names)]


def shorten(options):
    """Append options that override the time limit, and keep enough operations and partitions for a reliable verdict."""
    words = options.split()
    rate = "" if "1000" in words else "--rate 200"
    if "--nemesis" in words:
        return f"{options} {rate} --time-limit 2 --nemesis-interval 0.5"
    return f"{options} {rate} --time-limit 1"


@pytest.mark.parametrize("name", with_marks(CHALLENGES.keys() - {"3e-efficient-broadcast"}))  # 3e repeats 3d
def test_correct_solution_passes(name, own, tmp_path):
    challenge = CHALLENGES[name]
    report = own(install_node(tmp_path, challenge.solution), shorten(challenge.options))
    assert report["verdict"] == "pass", report["reason"]


@pytest.mark.parametrize("name", with_marks(CHALLENGES))
def test_incorrect_solution_fails(name, own, tmp_path):
    challenge = CHALLENGES[name]
    report = own(install_node(tmp_path, challenge.solution, challenge.bug), shorten(challenge.options))
    assert (report["verdict"], report["violated"]) == ("violation", [challenge.bug.check]), report["reason"]
