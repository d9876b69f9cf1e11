"""Faults that messages trigger."""

import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands import display_command
from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.control import Operations
from cluster.user_systems.protocol.message import build_line, parse_line
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import FAULT_KINDS, build_plan, choose_setup, choose_timed_setup
from cluster.user_systems.sim.run.operations import Invocations
from cluster.user_systems.sim.run.strikes import Striker
from cluster.user_systems.sim.search.sweep import open_program
from cluster.user_systems.sim.setup import parse_lines
from tests.cluster.user_systems.maelstrom.harness import Harness

RAFT = Path(__file__).parents[5] / "cluster" / "examples" / "raft.py"
NODES = ("n0", "n1", "n2")
PLAN = build_plan(UserNodeOptions(command=()), NODES, 6, duration_us=10 * SECOND)


def list_strikes(kinds, response="write_ok", seed=0, answers_read=False):
    """Return the strikes against a cluster whose leader changes every second."""
    setup = replace(choose_timed_setup(PLAN, seed), faults=(), strike_kinds=kinds)
    striker = Striker(setup, lambda _: 0, lambda _: None)
    for now_us in range(MS, 40 * SECOND, 50 * MS):
        while striker.next_due_us is not None and striker.next_due_us <= now_us:
            striker.advance(striker.next_due_us)
        leader = now_us // SECOND % 3
        for dest, kind in (("c1", response), (NODES[leader - 1], "copy")):
            striker.observe(
                parse_line(1, NODES[leader], build_line(NODES[leader], dest, {"type": kind})),
                now_us,
                answers_read=answers_read,
            )
    return parse_lines(setup, striker.resolve_setup().faults)


@pytest.mark.parametrize("kinds", ["partition", "latency", "partition,latency", "latency,dup", "partition,crash"])
def test_strikes_use_exactly_the_requested_kinds(kinds):
    verbs = {display_command(line.command.verb) for line in list_strikes(tuple(kinds.split(",")))}
    assert {"partition" if verb == "isolate" else verb for verb in verbs} == set(kinds.split(","))


def test_partition_follows_an_acknowledgement_and_ends_the_previous_one():
    first, second, *_ = list_strikes(("partition",))
    assert (first.at_us, first.command.sides[0]) == (251 * MS + 1, ("n0",))
    assert (second.at_us, second.command.sides[0]) == (first.at_us + first.command.for_us, ("n1",))


@pytest.mark.parametrize("response", ["error", "read_ok", "poll_ok"])
def test_cluster_without_progress_gets_at_most_two_strikes(response):
    strikes = [list_strikes(FAULT_KINDS, response, seed, answers_read=response == "poll_ok") for seed in range(4)]
    assert max(len({line.at_us // MS for line in lines}) for lines in strikes) == 2


@pytest.mark.parametrize(("workload", "words"), [("kafka", ("send", "commit_offsets")), ("txn-rw-register", ('"w"',))])
def test_polls_and_read_only_transactions_are_not_writes(workload, words):
    harness = Harness(workload=workload, clients=40)
    harness.engine.set_rate(100)
    harness.run(SECOND)
    lines = [line for batch in harness.of_type(Operations) for line in batch.lines]
    invocations = Invocations(())
    for line in lines:
        invocations.record(line, line.at_us)
    requests = {line.message_id for line in lines} - {0}
    writes = {line.message_id for line in lines if any(word in line.f + line.value[0] for word in words)}
    assert set() < invocations.find_writes(requests) == writes < requests


def test_only_a_reported_candidate_gets_a_split_vote():
    def list_first_strikes(is_candidate):
        strikes = set()
        for seed in range(20):
            setup = replace(choose_timed_setup(PLAN, seed), faults=(), strike_kinds=("latency",))
            striker = Striker(setup, lambda _: 0, lambda _: None, lambda _: is_candidate)
            striker.observe(parse_line(1, "n0", build_line("n0", "n1", {"type": "request_vote"})), MS)
            strikes.update(" ".join(text.split()[2:6]) for text in striker.resolve_setup().faults)
        return strikes

    assert list_first_strikes(True) - list_first_strikes(False) == {"slow n0 > n2"}


@pytest.mark.exhaustive
@pytest.mark.parametrize(("seed", "kinds"), [(0, FAULT_KINDS), (5, PLAN.fault_kinds)])
def test_recorded_strikes_repeat_the_run_of_a_correct_raft(seed, kinds):
    setup = choose_setup(replace(PLAN, fault_kinds=kinds), seed)
    with open_program([sys.executable, str(RAFT)]) as program:
        outcome = run_program(program.launcher, replace(setup, faults=(), duration_us=7 * SECOND))
        assert (outcome.verdict, outcome.setup.strike_kinds) == ("pass", ())
        assert len(outcome.injected) >= 2
        assert run_program(program.launcher, outcome.setup) == outcome
