"""A simulated run is deterministic, makes progress, and injects the requested faults."""

import os
import re
import subprocess
import sys

import msgspec
import pytest

from cluster.core.raft.machine import MESSAGE_HANDLERS
from cluster.core.raft.messages import AppendEntriesResponse
from cluster.core.raft.state import RaftState
from cluster.core.types import Micros, NodeId
from cluster.sim.machines.host import NO_UNHANDLED_EXCEPTIONS
from cluster.sim.run import run
from cluster.sim.setup import FAULTS, Setup
from tests.architecture.source import CHECKOUT
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

FAULT_FREE = Setup(seed=1, fault_kinds=(), steps=3_000, uniform_environment=True, clients=3, think_us=5_000)
FAULTY = Setup(seed=3, steps=6_000)


def test_five_replicas_elect_a_leader_and_commit() -> None:
    outcome = run(FAULT_FREE)
    assert outcome.violation is None
    assert outcome.exercised.leader_changes == 1
    assert outcome.exercised.acked > 50
    assert outcome.exercised.reads > 50
    assert outcome.exercised.unknown == 0
    assert outcome.unchecked_reason == ""


def test_run_ends_after_its_steps_and_a_recovery_phase() -> None:
    outcome = run(FAULT_FREE)
    assert 3_000 < outcome.steps < 6_000


def test_different_seeds_give_different_traces() -> None:
    assert run(FAULT_FREE).trace_hash != run(msgspec.structs.replace(FAULT_FREE, seed=2)).trace_hash


def test_every_fault_counter_is_exercised() -> None:
    exercised = run(Setup(seed=0, steps=12_000)).exercised
    for field in (
        "crashes",
        "cuts",
        "pauses",
        "disk_faults",
        "link_faults",
        "clock_faults",
        "transfers",
        "torn_writes",
        "truncations",
    ):
        assert getattr(exercised, field) > 0, field


@pytest.mark.parametrize("seeds", [1, pytest.param(4, marks=pytest.mark.slow)])
def test_each_fault_kind_alone_violates_no_invariant(seeds: int) -> None:
    for kind in FAULTS:
        outcomes = [run(Setup(seed=seed, steps=4_000, fault_kinds=(kind,))) for seed in range(seeds)]
        assert [outcome.violation for outcome in outcomes] == [None] * seeds, kind
        if kind == "group":
            assert any(outcome.exercised.config_changes > outcome.exercised.leader_changes for outcome in outcomes)
        else:
            assert sum(outcome.exercised.faults for outcome in outcomes) > 0, kind


def test_exception_in_raft_is_a_violation_with_its_location(monkeypatch: pytest.MonkeyPatch) -> None:
    def divided(s: RaftState, follower: NodeId, message: AppendEntriesResponse, now: Micros) -> None:
        raise ZeroDivisionError("by nothing")

    monkeypatch.setitem(MESSAGE_HANDLERS, AppendEntriesResponse, divided)
    found = run(FAULT_FREE).violation
    assert found is not None
    assert found.check_name == NO_UNHANDLED_EXCEPTIONS
    assert re.fullmatch(r"n\d: ZeroDivisionError: by nothing \(test_run\.py:\d+, in divided\)", found.evidence)


def test_clusters_of_one_three_and_seven_nodes_commit() -> None:
    for nodes in (1, 3, 7):
        outcome = run(Setup(seed=2, nodes=nodes, steps=5_000))
        assert outcome.violation is None
        assert outcome.exercised.acked > 0


@pytest.mark.parametrize("hash_seed", slow_except(["0", "4711"], ["4711"]))
def test_trace_is_independent_of_pythonhashseed(hash_seed: str) -> None:
    here = run(FAULTY).trace_hash
    code = (
        "from cluster.sim.run import run; from cluster.sim.setup import Setup; "
        "print(run(Setup(seed=3, steps=6_000)).trace_hash)"
    )
    environ = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(CHECKOUT)}
    there = subprocess.run(
        [sys.executable, "-c", code], env=environ, cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    assert there.stdout.strip() == here
