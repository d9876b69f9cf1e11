"""The vacuity rules, availability and protocol checks of a lab of user-supplied nodes."""

from __future__ import annotations

import pytest

from cluster.clock.lab_clock import LabClock
from cluster.maelstrom.control import Problem, ProblemKind
from cluster.supervisor.own.checkers import SUCCESSES_MIN, UserNodeCheckers
from cluster.supervisor.own.crash_logs import find_error
from cluster.supervisor.own.partition_tracker import NEMESIS
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.telemetry.fold import fold_all
from cluster.telemetry.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.traffic import TrafficCounted
from cluster.telemetry.view import EMPTY


class Run:
    """A lin-kv run with the given number of successful writes."""

    checkers_type = UserNodeCheckers

    def __init__(self, writes=SUCCESSES_MIN, **options):
        self.events = []
        spec = UserNodeOptions(command=(), **options)
        self.checkers = self.checkers_type(spec, self.events.append, lambda line: None, LabClock())
        self.value = "1" if writes else None
        for _ in range(writes):
            self.operate("write", (self.value,), "ok", (self.value,))

    def operate(self, f, value, outcome, result, error="", is_final=False):
        invocation = HistoryLine(1, "invoke", f, "0", value, 1, "n0", is_final=is_final)
        completion = HistoryLine(1, outcome, f, "0", result, 2, "n0", error, is_final=is_final)
        self.checkers.add_history(HistoryBatch((invocation, completion), ()), 2)

    def partition(self, number, by="you", ends=True):
        self.checkers.handle_event(FaultBegan(0, number, "cut", "", "", ("n0",), 0, by))
        if ends:
            self.checkers.handle_event(FaultEnded(0, number, "healed", ""))

    async def finish(self, reads=True):
        if reads:
            self.operate("read", (), "ok", (self.value,), is_final=True)
        await self.checkers.finish()
        return fold_all(EMPTY, self.events)


@pytest.mark.parametrize(
    ("writes", "has_final_read", "is_vacuous"),
    [(SUCCESSES_MIN, True, False), (SUCCESSES_MIN - 1, True, True), (SUCCESSES_MIN, False, True)],
)
async def test_run_needs_enough_successes_and_a_final_read(writes, has_final_read, is_vacuous):
    view = await Run(writes).finish(has_final_read)
    assert bool(view.traffic.result.vacuous_reason) == is_vacuous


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
    assert bool((await run.finish()).traffic.result.vacuous_reason) == is_vacuous


@pytest.mark.parametrize(("error", "state"), [(NOT_SWAPPED, "ok"), ("error 11", "violated")])
async def test_cas_mismatch_does_not_reduce_availability(error, state):
    run = Run(availability=1.0)
    run.operate("cas", ("3", "2"), "fail", ("3", "2"), error)
    assert (await run.finish()).checks["availability"].state == state


@pytest.mark.parametrize(
    ("severity", "violated", "is_vacuous"),
    [
        (ProblemKind.WARNING, [], False),
        (ProblemKind.UNSUPPORTED, [], True),
        (ProblemKind.VIOLATION, ["protocol"], False),
        (ProblemKind.TWO_LEADERS, ["election safety"], False),
    ],
)
async def test_severity_of_a_problem_determines_the_verdict(severity, violated, is_vacuous):
    run = Run()
    run.checkers.report_problem(Problem("n0", severity, "problem"))
    view = await run.finish()
    assert [name for name, check in view.checks.items() if check.state == "violated"] == violated
    assert bool(view.traffic.result.vacuous_reason) == is_vacuous


@pytest.mark.parametrize("has_fault", [False, True])
async def test_timeouts_without_a_fault_suggest_a_lower_rate(has_fault):
    run = Run()
    if has_fault:
        run.partition(1, ends=False)
    run.checkers.handle_event(TrafficCounted(0, timeouts=50, node_messages=1, drops_by_fault={1: 1}))
    assert bool((await run.finish()).traffic.result.notes) != has_fault


async def test_store_that_accepts_no_write_is_vacuous():
    run = Run(writes=0)
    for _ in range(SUCCESSES_MIN):
        run.operate("write", ("1",), "fail", ("1",), "error 11")
        run.operate("read", (), "ok", (None,))
    assert (await run.finish()).traffic.result.vacuous_reason


@pytest.mark.parametrize("has_fault", [False, True])
async def test_nemesis_that_injected_nothing_is_noted(has_fault):
    run = Run(nemesis=("partition",))
    if has_fault:
        run.partition(1, NEMESIS)
    run.checkers.handle_event(TrafficCounted(0, node_messages=1, drops_by_fault={1: 1}))
    assert bool((await run.finish()).traffic.result.notes) != has_fault


@pytest.mark.parametrize(
    ("error", "rest"),
    [
        ("json.decoder.JSONDecodeError: Expecting value", []),
        ("panic: assignment to entry in nil map", ["goroutine 7 [running]:", "main.onError(0x1)", "exit status 2"]),
        ("TypeError: x is not a function", [*["    at handleError (node.js:3:1)"] * 12, "", "Node.js v22.1.0"]),
        ("Error [ERR_MODULE_NOT_FOUND]: Cannot find module", ["}"]),
        ('Exception in thread "main" java.lang.NullPointerException', ["\tat Node.main(Node.java:3)"]),
        ("thread 'main' panicked at src/main.rs:3:5:\nindex out of bounds", ["note: run with `RUST_BACKTRACE=1`"]),
        ("node.rb:3:in 'Integer#/': divided by 0 (ZeroDivisionError)", ["\tfrom node.rb:3"]),
        ("flag provided but not defined: -loger", ["Usage:", "  etcd [flags]"]),
        ("./node.sh: line 3: jq: not found", []),
    ],
)
def test_error_is_found_before_a_stack_trace(error, rest):
    assert find_error(["received error 22 from lin-kv", *error.splitlines(), *rest]) == error.replace("\n", " ")


def test_fatal_json_record_is_reduced_to_its_message():
    record = r'{"level":"fatal","ts":1,"msg":"discovery failed","error":"no \"etcd1\"","stacktrace":"main.main'
    assert find_error([record, '{"level":"info","msg":"closed"}']) == 'discovery failed: no "etcd1"'
