"""A client records an invocation before sending, then the outcome, and changes process after an `info`."""

import asyncio
from typing import Any, cast

import pytest

from cluster.core.kv.ops import Cas, Get, InSession, OpenSession, Operation, Put, Reply, Scan, SessionOpened
from cluster.core.types import KEY_BYTES_MAX, SECOND, Micros
from cluster.lab.workload import client as client_module
from cluster.lab.workload import kv_client as kv_module
from cluster.lab.workload.client import Client
from cluster.lab.workload.control_link import SupervisorLink
from cluster.lab.workload.kv_client import KeyValueClient
from cluster.lab.workload.operation_chooser import ChosenOperation
from cluster.lab.workload.router import Router
from cluster.telemetry.control import (
    AckedWritesResult,
    ControlMessage,
    HistoryBatch,
    OperationResult,
    RunOperation,
    SetRate,
    VerifyAckedWrites,
)
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.specs import WorkloadSpec


class FakeLink:
    """A fake supervisor connection that records messages and controls draining."""

    def __init__(self) -> None:
        self.sent: list[ControlMessage] = []
        self.settling = asyncio.Event()
        self.settling.set()

    def send(self, message: ControlMessage) -> None:
        self.sent.append(message)

    async def drain(self) -> None:
        await self.settling.wait()

    @property
    def lines(self) -> list[HistoryLine]:
        return [line for message in self.sent if isinstance(message, HistoryBatch) for line in message.lines]


class FakeRouter:
    """A fake router that returns scripted replies."""

    target = "n1"

    def __init__(self, *replies: Reply) -> None:
        self.replies = list(replies)
        self.asked: list[Operation] = []

    async def request(self, operation: Operation, timeout_us: Micros) -> tuple[Reply, str]:
        self.asked.append(operation)
        if isinstance(operation, OpenSession):
            return Reply("ok", body=SessionOpened(7)), "n2"
        return (self.replies.pop(0) if len(self.replies) > 1 else self.replies[0]), "n2"


class FakeWriter:
    """Sends writes directly, without sessions and retries, which have their own tests."""

    def __init__(self, route: FakeRouter) -> None:
        self._route = route

    async def write(self, operation: Operation) -> tuple[Reply, str]:
        return await self._route.request(operation, 0)


class Bench:
    """A client between a fake cluster and a fake supervisor."""

    def __init__(self, *replies: Reply, **options: Any) -> None:
        spec = WorkloadSpec("c3", {"n1": 1, "n2": 2}, ("n1", "n2"), b"secret", "/nowhere", 1, 0.0, **options)
        self.tasks: list[asyncio.Task[Any]] = []
        group = cast(asyncio.TaskGroup, self)
        self.client = Client(spec, group)
        self.link, self.route = FakeLink(), FakeRouter(*replies)
        self.client._link = cast(SupervisorLink, self.link)
        self.client._router = router = cast(Router, self.route)
        self.client._kv = cast(KeyValueClient, FakeWriter(self.route))
        operator = self.client._find_operator("")
        operator.store._router = router
        self.client._operators[""] = operator._replace(router=router)

    def create_task(self, work: Any) -> asyncio.Task[Any]:
        task = asyncio.get_running_loop().create_task(work)
        self.tasks.append(task)
        return task

    async def operate(self, *operations: Operation) -> list[HistoryLine]:
        for operation in operations:
            await self.client._run_workload_operation(ChosenOperation(operation))
        return self.link.lines

    async def answered(self, order: Any) -> ControlMessage:
        self.client.handle_message(order)
        await asyncio.gather(*self.tasks)
        return self.link.sent[-1]


UNKNOWN = Reply("unknown", error="timeout")
REFUSED = Reply("fail", error="not leader")


@pytest.mark.parametrize(
    ("operation", "reply", "asked", "kind", "value", "error"),
    [
        (Put("k", "v"), Reply("ok"), ("v",), "ok", ("v",), ""),
        (Put("k", "v"), REFUSED, ("v",), "fail", ("v",), "not leader"),
        (Put("k", "v"), UNKNOWN, ("v",), "info", ("v",), "timeout"),
        (Get("k"), Reply("ok", value="v"), (), "ok", ("v",), ""),
        (Get("k"), Reply("ok", value=None), (), "ok", (None,), ""),
        (Get("k"), REFUSED, (), "fail", (), "not leader"),
        (
            Get("k"),
            UNKNOWN,
            (),
            "fail",
            (),
            "timeout",
        ),  # a read has no effect, so one without a response counts as failed
        (Cas("k", "a", "b"), Reply("ok", swapped=True), ("a", "b"), "ok", ("a", "b"), ""),
        (Cas("k", "a", "b"), Reply("ok", swapped=False), ("a", "b"), "fail", ("a", "b"), NOT_SWAPPED),
        (Cas("k", "a", "b"), UNKNOWN, ("a", "b"), "info", ("a", "b"), "timeout"),
        (Put("k", "v"), Reply("fail"), ("v",), "fail", ("v",), "fail"),
    ],
)
async def test_outcome_is_recorded_in_the_history(
    operation: Operation, reply: Reply, asked: tuple[str, ...], kind: str, value: tuple[str | None, ...], error: str
) -> None:
    invoked, ended = await Bench(reply).operate(operation)
    assert (invoked.kind, invoked.value, invoked.node, invoked.error) == ("invoke", asked, "n1", "")
    assert (ended.kind, ended.value, ended.node, ended.error) == (kind, value, "n2", error)
    assert invoked.process == ended.process
    assert invoked.f == ended.f == {Put: "write", Get: "read", Cas: "cas"}[type(operation)]
    assert invoked.at_us <= ended.at_us


async def test_invocation_is_flushed_before_the_request_is_sent() -> None:
    bench = Bench(Reply("ok"))
    bench.link.settling.clear()
    working = asyncio.create_task(bench.client._run_workload_operation(ChosenOperation(Put("k", "v"))))
    await asyncio.sleep(0)
    assert [line.kind for line in bench.link.lines] == ["invoke"]
    assert bench.route.asked == []
    bench.link.settling.set()
    await working
    assert bench.route.asked == [Put("k", "v")]


async def test_unknown_outcome_changes_the_process_number() -> None:
    lines = await Bench(Reply("ok"), UNKNOWN, Reply("ok"), UNKNOWN).operate(
        Put("a", "1"), Put("b", "2"), Get("c"), Get("d")
    )
    first = lines[0].process
    assert [line.process - first for line in lines] == [
        0,
        0,
        0,
        0,
        1,
        1,
        1,
        1,
    ]  # a read without a response is not indeterminate


async def test_process_numbers_are_unique_across_clients_and_restarts() -> None:
    spec = WorkloadSpec("c1", {"n1": 1}, ("n1",), b"s", "/", 1, 0.0)
    clients = [
        Client(
            WorkloadSpec(f"c{number}", spec.ports, spec.voters, b"s", "/", 1, 0.0, incarnation=life), cast(Any, None)
        )
        for number in range(1, 33)
        for life in range(3)
    ]
    assert len({client._process // 100_000 for client in clients}) == len(clients)


async def test_only_completed_operations_have_a_latency() -> None:
    bench = Bench(Reply("ok"), REFUSED, UNKNOWN)
    await bench.operate(Put("a", "1"), Put("b", "2"), Put("c", "3"))
    latencies = [message.latencies_us for message in bench.link.sent if isinstance(message, HistoryBatch)]
    assert [len(each) for each in latencies] == [0, 1, 0, 0, 0, 0]


async def test_only_acknowledged_writes_are_tracked() -> None:
    bench = Bench(Reply("ok"), REFUSED, UNKNOWN)
    for number in (1, 2, 3):
        await bench.client._run_workload_operation(
            ChosenOperation(Put(bench.client._chooser.slot_key(number), str(number)), number, number)
        )
    assert bench.client._acknowledged.total == 1


# ---- supervisor commands ---------------------------------------------------------------------------------------------


async def test_loss_check_scans_the_clients_own_slots() -> None:
    key = "slot"
    bench = Bench(Reply("ok", items=((key, "4"),)))
    bench.client._acknowledged.acknowledge(key, 5)
    answer = await bench.answered(VerifyAckedWrites(9))
    assert isinstance(answer, AckedWritesResult)
    assert (answer.request, answer.acked, answer.lost, answer.complete) == (9, 1, 1, True)
    assert len(answer.examples) == 1
    (scan,) = bench.route.asked
    assert isinstance(scan, Scan)
    assert scan.prefix == bench.client._chooser.slot_prefix


async def test_loss_check_reports_an_unreadable_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "_SCAN_RETRY_DELAY_S", 0.0)
    bench = Bench(UNKNOWN)
    bench.client._acknowledged.acknowledge("slot", 5)
    assert await bench.answered(VerifyAckedWrites(9)) == AckedWritesResult(9, 1, 0, (), complete=False)
    assert len(bench.route.asked) == client_module._SCAN_ATTEMPTS


async def test_loss_check_retries_during_an_election(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "_SCAN_RETRY_DELAY_S", 0.0)
    bench = Bench(REFUSED, REFUSED, Reply("ok"))
    assert await bench.answered(VerifyAckedWrites(9)) == AckedWritesResult(9, 0, 0, (), complete=True)


@pytest.mark.parametrize(
    ("order", "reply", "outcome", "text"),
    [
        (RunOperation(1, "put", "k", "v", ""), Reply("ok", revision=7), "ok", "written by n2, revision 7"),
        (
            RunOperation(1, "get", "k", "", "linearizable"),
            Reply("ok", value="v", revision=7),
            "ok",
            "k = v (n2, revision 7)",
        ),
        (
            RunOperation(1, "get", "k", "", "serializable"),
            Reply("ok", revision=7),
            "ok",
            "k does not exist (n2, revision 7)",
        ),
        (RunOperation(1, "put", "k", "v", "", 1), REFUSED, "fail", "not leader (request sent to n2)"),
        (RunOperation(1, "put", "k", "v", "", 1), Reply("unknown"), "unknown", "no reason given (request sent to n2)"),
        (RunOperation(1, "get", "k", "", "linearizable", 1), UNKNOWN, "fail", "timeout (request sent to n2)"),
    ],
)
async def test_operator_request_is_executed(order: RunOperation, reply: Reply, outcome: str, text: str) -> None:
    bench = Bench(reply)
    assert await bench.answered(order) == OperationResult(1, outcome, text, reply.value, reply.revision)
    assert bench.link.lines == []  # it is not part of the checked history


@pytest.mark.parametrize("verb", ["put", "get"])
async def test_operator_request_is_retried_until_it_completes(verb: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Retries outlast dead nodes, an election and a lost response, and the write is still applied only once."""
    monkeypatch.setattr(kv_module, "_RETRY_DELAY_US", 0)
    bench = Bench(*[Reply("fail", error="no connection")] * 30, UNKNOWN, REFUSED, Reply("ok", value="v", revision=7))
    answer = await bench.answered(RunOperation(1, verb, "k", "v", "linearizable", 60 * SECOND))
    assert isinstance(answer, OperationResult)
    assert answer.outcome == "ok"
    asked = [operation for operation in bench.route.asked if not isinstance(operation, OpenSession)]
    assert asked == [InSession(7, 1, 1, Put("k", "v")) if verb == "put" else Get("k")] * 33


async def test_write_with_unknown_outcome_is_not_resent_if_resending_is_off() -> None:
    bench = Bench(REFUSED, UNKNOWN, Reply("ok"), resends_commands=False)
    answer = await bench.answered(RunOperation(1, "put", "k", "v", "", 60 * SECOND))
    assert answer.outcome == "unknown"
    assert bench.route.asked[1:] == [InSession(7, 1, 1, Put("k", "v"))] * 2


async def test_oversized_key_is_never_sent() -> None:
    bench = Bench(Reply("ok"))
    answer = await bench.answered(RunOperation(1, "put", "k" * (KEY_BYTES_MAX + 1), "v", ""))
    assert answer == OperationResult(1, "fail", f"key exceeds {KEY_BYTES_MAX} bytes")
    assert bench.route.asked == []


async def test_supervisor_sets_the_rate() -> None:
    bench = Bench(Reply("ok"))
    bench.client.handle_message(SetRate(12.5))
    assert bench.client._pace.rate == 12.5
