"""The checks of a server file: lost writes, several leaders, crashes and vacuity."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.telemetry.events import FaultEnded
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.protocol.control import Problem, ProblemKind
from tests.cluster.user_systems.checking.test_checkers import Run

FILE = ServerFile(
    path="db.toml", servers=tuple(Server(node=f"n{n}", name=f"db{n}", group="db", command=("db",)) for n in (1, 2))
)


class ServerRun(Run):
    def __init__(self, workload="lin-kv", **options):
        super().__init__(SUCCESSES_MIN if workload else 0, servers=FILE, workload=workload, **options)

    def access_slot(self, f, outcome, value, node="n1"):
        lines = (HistoryLine(2, kind, f, "slot/1", (value,), 1, node) for kind in ("invoke", outcome))
        self.checkers.add_history(HistoryBatch(tuple(lines), ()), 2)

    def report_leaders(self, times_ms, terms):
        nodes = tuple(NodeTraffic(f"n{n}", role="leader", term=term) for n, term in enumerate(terms, 1))
        for time_ms in times_ms:
            self.checkers.handle_event(TrafficCounted(time_ms * MS, nodes))


@pytest.mark.parametrize(
    ("write", "read", "value", "state"),
    [
        ("ok", "ok", "1", "ok"),
        ("ok", "ok", None, "violated"),
        ("ok", "ok", "2", "violated"),
        ("ok", "fail", None, "unknown"),
        ("info", "ok", None, "ok"),
    ],
)
async def test_only_an_acknowledged_write_can_be_lost(write, read, value, state):
    run = ServerRun()
    run.access_slot("write", write, "1")
    run.access_slot("read", read, value, node="n2")
    view = await run.finish()
    assert (view.checks["acked"].state, view.checks["linearizable"].state) == (state, "ok")
    assert view.traffic.result.metrics.get("lost_writes.n1") == (1 if state == "violated" else None)
    assert ("1 of 1 acknowledged write was lost" in view.checks["acked"].evidence) == (state == "violated")


@pytest.mark.parametrize(
    ("times_ms", "terms", "overlap_ms", "is_violation"),
    [
        (range(0, 3_001, 500), (0, 0), 3_000, False),
        (range(0, 3_001, 500), (4, 4), 3_000, True),
        (range(0, 3_001, 500), (4, 5), None, False),
        (range(0, 1_501, 500), (4, 4), None, False),
        ((0, 9_000), (4, 4), None, False),
    ],
)
async def test_two_leaders_count_only_if_they_persist_in_one_term(times_ms, terms, overlap_ms, is_violation):
    run = ServerRun()
    run.report_leaders(times_ms, terms)
    view = await run.finish()
    assert view.traffic.result.metrics.get("two_leaders_ms") == overlap_ms
    assert any(check.state == "violated" for check in view.checks.values()) == is_violation


async def test_write_that_only_one_server_misses_is_a_stale_read_and_not_lost():
    run = ServerRun()
    run.access_slot("write", "ok", "1")
    run.access_slot("read", "ok", None, node="n2")
    run.access_slot("read", "ok", "1")
    view = await run.finish()
    assert (view.checks["acked"].state, view.traffic.result.metrics.get("lost_writes.n1")) == ("violated", None)


@pytest.mark.parametrize(("drops", "is_vacuous"), [({1: 5, 2: 5}, False), ({2: 5}, True)])
async def test_each_overlapping_partition_must_block_traffic(drops, is_vacuous):
    run = ServerRun()
    run.partition(1, ends=False)
    run.partition(2)
    run.checkers.handle_event(TrafficCounted(0, node_messages=9, drops_by_fault=drops))
    assert bool((await run.finish()).traffic.result.vacuous_reason) == is_vacuous


async def test_crash_violates_its_own_check():
    run = ServerRun()
    run.checkers.report_problem(Problem("n1", ProblemKind.CRASH, "db1 exited"))
    view = await run.finish()
    assert view.checks["no crashes"].state == "violated"
    assert "protocol" not in view.checks


@pytest.mark.parametrize("workload", ["lin-kv", ""])
@pytest.mark.parametrize(("proxied", "drops", "is_vacuous"), [(9, {1: 1}, False), (9, {}, True), (0, {}, True)])
async def test_partition_must_block_traffic(workload, proxied, drops, is_vacuous):
    run = ServerRun(workload)
    run.partition(1)
    run.checkers.handle_event(TrafficCounted(0, node_messages=proxied, drops_by_fault=drops))
    view = await run.finish(reads=bool(workload))
    assert bool(view.traffic.result.vacuous_reason) == is_vacuous
    assert ("linearizable" in view.checks) == bool(workload)


@pytest.mark.parametrize(
    ("timeline", "is_lasting"),
    [
        ("+" * 20 + "-" * 7, True),
        ("+" * 20 + "-" * 6, False),
        ("+" * 20 + "-" * 30 + "+", False),
        ("+" * 20 + "[" + "-" * 30, False),
        ("+" * 20 + "[--]" + "-" * 6, False),
        ("+" * 20 + "[--]" + "-" * 7, True),
        ("+" * 20 + "-" * 7 + "[--", True),
        ("----+" * 20 + "-" * 12, False),
    ],
)
def test_outage_is_lasting_if_no_active_fault_explains_it(timeline, is_lasting):
    """Each character takes 0.5 s: a write succeeds (+) or fails (-), or a fault begins ([) or ends (])."""
    run = ServerRun()
    for number, symbol in enumerate(timeline, 1):
        at_us = number * SECOND // 2
        if symbol == "[":
            run.partition(1, ends=False)
        elif symbol == "]":
            run.checkers.handle_event(FaultEnded(at_us, 1, "healed", ""))
        else:
            kinds = ("invoke", "ok" if symbol == "+" else "fail")
            lines = tuple(HistoryLine(1, kind, "write", "0", ("1",), at_us, "n1") for kind in kinds)
            run.checkers.add_history(HistoryBatch(lines, ()), at_us)
    assert any(each.is_lasting for each in run.checkers.recovery.find_outages().values()) == is_lasting
