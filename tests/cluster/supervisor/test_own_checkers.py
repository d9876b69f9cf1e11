"""The vacuity rules, availability and protocol checks of a lab of user-supplied nodes."""

from __future__ import annotations

import pytest

from cluster.clock.lab_clock import LabClock
from cluster.maelstrom.control import Problem, Severity
from cluster.supervisor.own.checkers import NEMESIS, SUCCESSES_MIN, OwnCheckers
from cluster.telemetry.control import NOT_SWAPPED, History, HistoryLine, OwnSpec
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.telemetry.fold import fold_all
from cluster.telemetry.traffic import TrafficCounted
from cluster.telemetry.view import EMPTY


class Run:
    """A lin-kv run with the given number of successful reads of a missing key."""

    def __init__(self, reads=SUCCESSES_MIN, **options):
        self.events = []
        self.checkers = OwnCheckers(OwnSpec(command=(), **options), self.events.append, lambda line: None, LabClock())
        for _ in range(reads):
            self.operate("read", (), "ok", (None,))

    def operate(self, f, value, outcome, result, error="", is_final=False):
        invocation = HistoryLine(1, "invoke", f, "0", value, 1, "n0", is_final=is_final)
        completion = HistoryLine(1, outcome, f, "0", result, 2, "n0", error, is_final=is_final)
        self.checkers.add_history(History((invocation, completion), ()), 2)

    def partition(self, number, by="you", ends=True):
        self.checkers.handle_event(FaultBegan(0, number, "cut", "", "", ("n0",), 0, by))
        if ends:
            self.checkers.handle_event(FaultEnded(0, number, "healed", ""))

    async def finish(self, reads=True):
        if reads:
            self.operate("read", (), "ok", (None,), is_final=True)
        await self.checkers.finish()
        return fold_all(EMPTY, self.events)


@pytest.mark.parametrize(
    ("reads", "has_final_read", "is_vacuous"),
    [(SUCCESSES_MIN, True, False), (SUCCESSES_MIN - 1, True, True), (SUCCESSES_MIN, False, True)],
)
async def test_run_needs_enough_successes_and_a_final_read(reads, has_final_read, is_vacuous):
    view = await Run(reads).finish(has_final_read)
    assert bool(view.traffic.result.vacuous) == is_vacuous


@pytest.mark.parametrize(
    ("by", "overlaps", "node_messages", "drops", "is_vacuous"),
    [
        ("you", False, 9, {1: 1, 2: 1}, False),
        ("you", False, 9, {1: 1}, True),
        ("you", True, 9, {2: 1}, False),
        ("you", False, 0, {}, False),
        (NEMESIS, False, 9, {1: 1}, False),
        (NEMESIS, False, 9, {}, True),
    ],
)
async def test_partition_must_drop_a_message(by, overlaps, node_messages, drops, is_vacuous):
    run = Run()
    run.partition(1, by, ends=not overlaps)
    run.partition(2, by)
    run.checkers.handle_event(TrafficCounted(0, node_messages=node_messages, drops_by_fault=drops))
    assert bool((await run.finish()).traffic.result.vacuous) == is_vacuous


@pytest.mark.parametrize(("error", "state"), [(NOT_SWAPPED, "ok"), ("error 11", "violated")])
async def test_cas_mismatch_does_not_reduce_availability(error, state):
    run = Run(availability=1.0)
    run.operate("cas", ("1", "2"), "fail", ("1", "2"), error)
    assert (await run.finish()).checks["availability"].state == state


@pytest.mark.parametrize(
    ("severity", "violated", "is_vacuous"),
    [
        (Severity.WARNING, [], False),
        (Severity.UNSUPPORTED, [], True),
        (Severity.VIOLATION, ["protocol"], False),
        (Severity.TWO_LEADERS, ["election safety"], False),
    ],
)
async def test_severity_of_a_problem_determines_the_verdict(severity, violated, is_vacuous):
    run = Run()
    run.checkers.report_problem(Problem("n0", severity, "problem"))
    view = await run.finish()
    assert [name for name, check in view.checks.items() if check.state == "violated"] == violated
    assert bool(view.traffic.result.vacuous) == is_vacuous


@pytest.mark.parametrize("has_fault", [False, True])
async def test_timeouts_without_a_fault_suggest_a_lower_rate(has_fault):
    run = Run()
    if has_fault:
        run.partition(1, ends=False)
    run.checkers.handle_event(TrafficCounted(0, timeouts=50, node_messages=1, drops_by_fault={1: 1}))
    assert bool((await run.finish()).traffic.result.notes) != has_fault
