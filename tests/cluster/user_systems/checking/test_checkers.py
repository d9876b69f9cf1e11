"""The vacuity rules, availability and protocol checks of a lab of user-supplied nodes."""

import json

import pytest

from cluster.clock.lab_clock import LabClock
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.core.types import SECOND
from cluster.faults.fault_table import ActiveFault
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.reports.user_node_report import list_warnings
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.event_types.traffic import LinkTraffic, TrafficCounted
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.telemetry.fold import fold_all
from cluster.telemetry.history.history_line import INVALID_RESPONSE, NOT_SWAPPED, HistoryLine
from cluster.telemetry.reducers.log_lines import LOG_LINES_MAX
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.view import EMPTY
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.checking.checkers import UserNodeCheckers
from cluster.user_systems.programs.crash_logs import find_error, read_last_lines
from cluster.user_systems.protocol.control import Problem, ProblemKind


class Run:
    """A lin-kv run with the given number of successful writes."""

    def __init__(self, writes=SUCCESSES_MIN, **options):
        self.events = []
        spec = UserNodeOptions(command=(), **options)
        self.checkers = UserNodeCheckers(spec, self.events.append, lambda line: None, LabClock())
        self.value = "1" if writes else None
        for _ in range(writes):
            self.operate("write", (self.value,), "ok", (self.value,))

    def operate(self, f, value, outcome, result, error="", is_final=False, process=1, key="0"):
        invocation = HistoryLine(process, "invoke", f, key, value, 1, "n0", is_final=is_final)
        completion = HistoryLine(process, outcome, f, key, result, 2, "n0", error, is_final=is_final)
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


@pytest.mark.parametrize(("has_ended", "at_s", "has_note"), [(False, 60, False), (True, 4, False), (True, 60, True)])
async def test_timeouts_without_a_recent_fault_suggest_a_lower_rate(has_ended, at_s, has_note):
    run = Run()
    run.partition(1, ends=has_ended)
    run.checkers.handle_event(TrafficCounted(at_s * SECOND, timeouts=50, node_messages=1, drops_by_fault={1: 1}))
    assert bool((await run.finish()).traffic.result.notes) == has_note


async def test_store_that_accepts_no_write_is_vacuous():
    run = Run(writes=0)
    for _ in range(SUCCESSES_MIN):
        run.operate("write", ("1",), "fail", ("1",), "error 11")
        run.operate("read", (), "ok", (None,))
    assert (await run.finish()).traffic.result.vacuous_reason


@pytest.mark.parametrize(
    ("has_fault", "is_violated", "has_advice"), [(False, False, True), (True, False, False), (False, True, False)]
)
async def test_nemesis_that_injected_nothing_is_vacuous_unless_a_violation_ended_the_run(
    has_fault, is_violated, has_advice
):
    run = Run(nemesis=("partition",))
    if has_fault:
        run.partition(1, NEMESIS)
    if is_violated:
        run.checkers.report_problem(Problem("n0", ProblemKind.VIOLATION, "crashed"))
    run.checkers.handle_event(TrafficCounted(0, node_messages=1, drops_by_fault={1: 1}))
    result = (await run.finish()).traffic.result
    assert ("--for" in result.vacuous_reason, result.notes) == (has_advice, ())


@pytest.mark.parametrize(
    ("outcome", "error"), [("fail", NOT_SWAPPED), ("info", "error 13 (crash)"), ("ok", "late response")]
)
@pytest.mark.parametrize("succeeds_later", [False, True])
async def test_every_operation_type_needs_one_success(outcome, error, succeeds_later):
    run = Run()
    values = ("2" if error == NOT_SWAPPED else "1", "1")
    run.operate("cas", values, outcome, values, error, process=2)
    if succeeds_later:
        run.operate("cas", ("1", "1"), "ok", ("1", "1"))
    reason = (await run.finish()).traffic.result.vacuous_reason
    assert (reason.startswith("no cas operation") and reason.endswith(f"on n0: {error}")) != succeeds_later
    assert bool(reason) != succeeds_later


@pytest.mark.parametrize(("succeeds_later", "state"), [(False, "violated"), (True, "ok")])
async def test_invalid_responses_violate_the_protocol_only_if_their_type_never_succeeds(succeeds_later, state):
    run = Run()
    run.operate("read", (), "fail", (), INVALID_RESPONSE)
    assert (await run.finish(reads=succeeds_later)).checks["protocol"].state == state


async def test_late_response_reduces_availability():
    run = Run(availability=1.0)
    run.operate("write", ("1",), "ok", ("1",), "late response")
    assert (await run.finish()).checks["availability"].state == "violated"


@pytest.mark.parametrize(
    ("expected", "may_conflict", "state", "warnings"),
    [("1", False, "violated", 0), ("1", True, "ok", 1), ("2", False, "ok", 0)],
)
@pytest.mark.parametrize("other_keys", [0, 30])
async def test_refused_cas_of_the_current_value_is_a_violation_unless_it_may_be_a_conflict(
    expected, may_conflict, state, warnings, other_keys
):
    run = Run()
    if may_conflict:
        run.operate("write", ("1",), "info", ("1",), "timeout", process=2)
    run.operate("cas", (expected, "3"), "fail", (expected, "3"), NOT_SWAPPED)
    for key in range(1, other_keys):
        run.operate("write", ("1",), "ok", ("1",), key=str(key))
    view = await run.finish()
    assert ["refused a cas" in each.text for each in list_warnings(view)] == [True] * warnings
    assert view.checks["linearizable"].state == state
    assert ("refused a cas" in view.checks["linearizable"].evidence) is (state == "violated")


@pytest.mark.parametrize(("has_warning", "state"), [(False, "ok"), (True, "violated")])
async def test_strict_run_fails_on_a_warning(has_warning, state):
    run = Run(is_strict=True)
    if has_warning:
        run.checkers.report_problem(Problem("n0", ProblemKind.WARNING, "n0: slow"))
    assert (await run.finish()).checks["strict"].state == state


async def test_flood_of_one_warning_hides_no_other():
    run = Run()
    run.checkers.report_problem(Problem("n0", ProblemKind.WARNING, "rare", code="rare"))
    for number in range(2 * LOG_LINES_MAX):
        run.checkers.report_problem(Problem("n0", ProblemKind.WARNING, f"duplicate {number}", 1, "duplicate"))
    warnings = list_warnings(await run.finish())
    assert [(each.text, each.count) for each in warnings] == [("rare", 1), ("duplicate 0", 4 * LOG_LINES_MAX)]


@pytest.mark.parametrize(
    ("text", "target", "effects", "is_idle"),
    [
        ("latency n0>n1 1s", "n1", {}, False),
        ("latency n0>n1 1s", "n2", {}, True),
        ("loss n0>n1 1%", "n1", {"loss": 1}, False),
        ("loss n0>n1 1%", "n1", {"dup": 1}, True),
        ("dup n0>n1 1%", "n1", {"dup": 1}, False),
        ("reorder n0>n1 1%", "n1", {}, True),
    ],
)
async def test_link_fault_that_affected_no_traffic_is_a_warning(text, target, effects, is_idle):
    def count(target, sent, effects):
        link = LinkTraffic("n0", target, sent, 0, sent - 5, 0, 0, 0, 0, 0, effects=effects)
        run.checkers.handle_event(TrafficCounted(0, links=(link,)))

    run = Run()
    count(target, 5, {})
    plan = FaultPlan(links=(LinkFault("n0", "n1"),))
    run.checkers.idle_faults.record_active(
        ActiveFault(
            id=1,
            command=parse(text, USER_NODE_LAB),
            requested_text=text,
            client_name="you",
            targets=(),
            began_us=0,
            until_us=0,
            plan=plan,
        )
    )
    run.checkers.handle_event(FaultBegan(0, 1, text.split()[0], text, text, (), 0, "you"))
    run.checkers.handle_event(FaultEnded(0, 1, "expired", ""))
    count(target, 9, effects)
    count("n1", 20, {"loss": 9, "reorder": 9})  # after the fault
    assert ["fault #1" in each.text for each in list_warnings(await run.finish())] == [True] * is_idle


@pytest.mark.parametrize("verb", ["corrupt", "dup"])
async def test_report_notes_that_messages_were_corrupted(verb):
    run = Run()
    links = tuple(LinkTraffic("n0", peer, 9, 0, 0, 0, 0, 0, 0, 0, effects={verb: 2}) for peer in ("n1", "n2"))
    run.checkers.handle_event(TrafficCounted(0, links=links))
    notes = (await run.finish()).traffic.result.notes
    assert [note.split(";")[0] for note in notes if "corrupt" in note] == ["messages corrupted: 4"] * (
        verb == "corrupt"
    )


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


@pytest.mark.parametrize(
    ("lines", "error"),
    [
        (["[ERROR] agent: no space", "[INFO]  agent: Exit code: code=1"], "[ERROR] agent: no space"),
        (['{"level":"error","msg":"sync","error":"EIO"}', '{"level":"fatal","msg":""}'], "sync: EIO"),
        (['{"@level":"error","@message":"no space"}', '{"@level":"info","@message":"Exit code"}'], "no space"),
        (['{"level":"fatal","peers":"' + "x" * 900 + '","msg":"","error":"EIO"}'], "EIO"),
        (["[ERROR] long ago", *["serving"] * 20, "out of memory"], "out of memory"),
    ],
)
def test_logged_error_of_the_last_process_is_quoted(tmp_path, lines, error):
    earlier = "panic: an earlier process\n"
    (tmp_path / "log").write_text(earlier + "\n".join(lines))
    assert find_error(read_last_lines(tmp_path / "log", len(earlier))) == error


def test_fatal_json_record_is_reduced_to_its_message():
    record = r'{"level":"fatal","ts":1,"msg":"discovery failed","error":"no \"etcd1\"","stacktrace":"main.main'
    assert find_error([record, '{"level":"info","msg":"closed"}']) == 'discovery failed: no "etcd1"'


def test_fatal_error_of_go_is_found_before_the_stacks_of_all_goroutines():
    stacks = ["", "goroutine 7 [select]:", "main.serve()", "\t/src/main.go:12 +0x56"] * 300
    assert find_error(["fatal error: concurrent map writes", *stacks]) == "fatal error: concurrent map writes"
    assert find_error(["fatal error: earlier", *stacks, "panic: later", *stacks[:4]]) == "panic: later"


async def test_rare_operation_that_failed_once_does_not_make_a_run_vacuous():
    run = Run(0, workload="mvcc")
    events = [[revision, "a", revision] for revision in range(1, 1 + SUCCESSES_MIN)]
    calls = [("change", {"a": event[2]}, "ok", [event]) for event in events]
    calls.append(("compact", {"revision": 1}, "fail", None))
    calls.append(("watch", {"stream": 1, "start": 1}, "ok", {"start": 1, "batches": [events], "compacted": 0}))
    for f, value, outcome, result in calls:
        lines = tuple(
            HistoryLine(1, kind, f, "", (json.dumps(each),), 1, "n0", is_json=True, is_final=f == "watch")
            for kind, each in (("invoke", value), (outcome, result))
        )
        run.checkers.add_history(HistoryBatch(lines, ()), 2)
    assert (await run.finish(reads=False)).traffic.result.vacuous_reason == ""
