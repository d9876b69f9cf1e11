"""The order within a step: clock, inputs, timers, then effects in order. Uses a scripted replica and a fake clock."""

import asyncio
import random
from collections.abc import Callable
from typing import Any

import pytest

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.core.effects import (
    Effect,
    EmitEvent,
    FromPeer,
    OperatorCommand,
    ReplicaInput,
    SendGossip,
    SendPeer,
    SendReply,
)
from cluster.core.errors import TemporarilyUnavailable, UsageError
from cluster.core.gossip.messages import Syn
from cluster.core.kv.ops import Reply
from cluster.core.raft.messages import TimeoutNow
from cluster.core.raft.ready import Persist, Persisted, ProcessResumed, RoleChanged, Tick
from cluster.core.types import MS, SECOND, Micros, Role
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.lab.node import driver as driver_module
from cluster.lab.node.driver import Driver
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.warning_log import WarningLog
from cluster.telemetry.events import ClockGap, FaultPlanApplied, RoleReported

START: Micros = 1_000 * SECOND
NEVER: Micros = 1 << 62


class Script:
    """A scripted replica that records its inputs."""

    node, members = "n1", ("n1", "n2")
    proposals_waiting = 0

    def __init__(self) -> None:
        self.inputs: list[ReplicaInput] = []
        self.times: list[Micros] = []
        self.due: Micros = NEVER
        self.effects: list[Effect] = []
        self.refusal: UsageError | None = None
        self.news = asyncio.Event()

    def handle(self, input: ReplicaInput, now: Micros) -> list[Effect]:
        if isinstance(input, OperatorCommand) and self.refusal is not None:
            raise self.refusal
        self.inputs.append(input)
        self.times.append(now)
        if isinstance(input, Tick):
            self.due = NEVER
        self.news.set()
        effects, self.effects = self.effects, []
        return effects

    def deadline(self) -> Micros:
        return self.due


class FakeEnvironment:
    """A fake transport, storage and control link that records the driver's calls in order."""

    telemetry_lost = 0

    def __init__(self) -> None:
        self.done: list[Any] = []
        self.quick_writes = 0
        self.echoes_us: dict[str, Micros] = {}

    def send_peer(self, to: str, message: object, now_us: Micros) -> None:
        self.done.append(("peer", to, message))

    def send_gossip(self, to: str, message: object, now_us: Micros) -> None:
        self.done.append(("gossip", to, message))

    def submit(self, persist: Persist, now_us: Micros) -> None:
        self.done.append(persist)

    def write(self, *, use_thread: bool) -> int:
        """Record a write, which completes synchronously as many times as the test specifies."""
        if use_thread:
            self.done.append("use_thread")
        if use_thread or not self.quick_writes:
            return 0
        self.quick_writes -= 1
        self.done.append("write")
        return 7

    def oldest_request_age_us(self, lab_us):
        return 0

    def set_fault(self, mode: str, delay_us: Micros) -> None:
        self.done.append(("disk", mode, delay_us))

    def queue_event(self, event: object) -> None:
        self.done.append(event)

    def queue_checker_event(self, event: object) -> None:
        self.done.append(("evidence", event))

    def queue_state(self, state: object) -> None:
        self.done.append(("state", state))

    def flush_if_due(self, now_us: Micros) -> None:
        self.done.append("trickle")

    def flush(self) -> None:
        self.done.append("flush")

    def send_command_result(self, request: int, refused: str, passing: bool) -> None:
        self.done.append((request, refused, passing))


class Bench:
    """A driver with fake surroundings and a clock that the test controls."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch | None) -> None:
        self.replica, self.around, self.lab_clock = Script(), FakeEnvironment(), LabClockWriter()
        self.now = START
        self.errors: list[BaseException] = []
        if monkeypatch is not None:
            monkeypatch.setattr(driver_module, "machine_now_us", lambda: self.now)
        self.driver = Driver(
            self.replica,  # type: ignore[arg-type]
            epoch=1,
            pause_gap_us=100 * MS,
            lab_clock=self.lab_clock,
            shim=FaultShim("n1", random.Random(1)),
            warnings=WarningLog(lambda text: None, lambda: 0),
            control=self.around,  # type: ignore[arg-type]
            on_internal_error=self.errors.append,
        )
        self.driver.start(self.around, self.around, FaultPlan())  # type: ignore[arg-type]
        self.driver._step()
        self.replica.inputs.clear()
        self.around.done.clear()

    def turn(self, after_us: Micros) -> None:
        self.now += after_us
        self.driver._step()

    def did(self, kind: type | Callable[[Any], bool]) -> list[Any]:
        return [each for each in self.around.done if isinstance(each, kind)]  # type: ignore[arg-type]


@pytest.fixture
async def bench(monkeypatch: pytest.MonkeyPatch) -> Bench:
    bench = Bench(monkeypatch)
    await asyncio.sleep(0)  # the step that startup scheduled
    bench.around.done.clear()
    return bench


async def test_pause_is_reported_to_the_replica_first(bench: Bench) -> None:
    bench.replica.due = START + 150 * MS
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=2 * SECOND)
    assert bench.replica.inputs == [ProcessResumed(2 * SECOND), FromPeer("n2", TimeoutNow(1)), Tick()]
    assert bench.did(ClockGap) == [ClockGap("n1", START + 2 * SECOND, 2 * SECOND)]


async def test_lab_freeze_leaves_no_gap_but_a_concurrent_pause_does(bench: Bench) -> None:
    bench.lab_clock.set_speed(0, bench.now)
    bench.lab_clock.set_speed(REAL_TIME_SPEED, bench.now + 2 * SECOND)
    bench.replica.due = START + 150 * MS
    bench.turn(after_us=2 * SECOND + 20 * MS)
    assert (bench.replica.inputs, bench.did(ClockGap)) == ([], [])
    bench.lab_clock.set_speed(0, bench.now)
    bench.lab_clock.set_speed(REAL_TIME_SPEED, bench.now + 2 * SECOND)
    bench.turn(after_us=5 * SECOND)
    assert bench.did(ClockGap) == [ClockGap("n1", bench.now, 3 * SECOND)]


async def test_inputs_come_before_timers_on_a_busy_machine(bench: Bench) -> None:
    bench.replica.due = START + 50 * MS
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=90 * MS)
    assert bench.replica.inputs == [FromPeer("n2", TimeoutNow(1)), Tick()]
    assert bench.did(ClockGap) == []


async def test_no_tick_before_the_deadline(bench: Bench) -> None:
    bench.replica.due = START + 50 * MS
    bench.turn(after_us=49 * MS)
    assert bench.replica.inputs == []
    bench.turn(after_us=1 * MS)
    assert bench.replica.inputs == [Tick()]


async def test_synchronous_write_is_handled_in_the_same_step_after_sending(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    bench = Bench(monkeypatch)
    bench.around.quick_writes = 1
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=MS)
    assert bench.replica.inputs == [FromPeer("n2", TimeoutNow(1)), Persisted(7)]
    assert bench.around.done.index("flush") < bench.around.done.index("write")


async def test_leader_under_load_does_not_wait_for_its_disk(bench: Bench) -> None:
    bench.around.quick_writes = 1
    bench.replica.proposals_waiting = driver_module.PROPOSALS_UNDER_LOAD
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=MS)
    assert "use_thread" in bench.around.done
    assert "write" not in bench.around.done
    bench.replica.proposals_waiting -= 1
    bench.turn(after_us=MS)
    assert "write" in bench.around.done


async def test_effects_are_performed_in_order(bench: Bench) -> None:
    persist = Persist(1, None, None, 1, ())
    bench.replica.effects = [
        persist,
        SendPeer("n2", TimeoutNow(2)),
        EmitEvent(RoleChanged(Role.LEADER, 2, "n1", "elected")),
        SendGossip("n2", Syn(())),
        SendReply(99, Reply("ok")),
    ]
    bench.driver.build_state_report = lambda: "of a leader"  # type: ignore[method-assign,assignment,return-value]
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=1)
    assert bench.around.done == [
        persist,
        ("peer", "n2", TimeoutNow(2)),
        RoleReported("n1", START + 1, "leader", 2, "n1", "elected"),
        ("gossip", "n2", Syn(())),
        "flush",
        ("state", "of a leader"),  # immediately, because the process may be stopped at this point
        "trickle",
    ]


async def test_replica_uses_skewed_time_and_telemetry_true_time(bench: Bench) -> None:
    bench.driver.apply_fault_plan(FaultPlan(1, (), (NodeFault("n1", skew_us=500 * MS, disk="slow", disk_delay_us=7),)))
    assert bench.did(FaultPlanApplied) == [FaultPlanApplied("n1", START, 1)]
    assert ("disk", "slow", 7) in bench.around.done
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=10)
    assert bench.replica.times[-1] == START + 500 * MS + 10


async def test_invariant_violation_is_reported_and_stops_the_driver(bench: Bench) -> None:
    def broken(input: ReplicaInput, now: Micros) -> list[Effect]:
        raise AssertionError("commit fell")

    bench.replica.handle = broken  # type: ignore[method-assign]
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(1)])
    bench.turn(after_us=1)
    bench.driver.inbox.add_peer_messages("n2", [TimeoutNow(2)])
    bench.turn(after_us=1)
    assert [str(error) for error in bench.errors] == ["commit fell"]
    assert not bench.driver.started


async def test_timer_triggers_the_tick() -> None:
    """On the real clock, the deadline is met although no input arrives."""
    bench = Bench(None)
    bench.replica.news.clear()
    bench.replica.due = driver_module.machine_now_us() + 30 * MS
    due = bench.replica.due
    bench.driver.wake()
    async with asyncio.timeout(10):
        await bench.replica.news.wait()
    assert bench.replica.inputs[-1] == Tick()
    assert bench.replica.times[-1] >= due
    bench.driver.stop()


@pytest.mark.parametrize(
    ("refusal", "answer"),
    [
        (None, (5, "", False)),
        (TemporarilyUnavailable("not leader"), (5, "not leader", True)),
        (UsageError("nothing to change"), (5, "nothing to change", False)),
    ],
)
async def test_caller_waiting_for_a_command_gets_a_response(
    bench: Bench, refusal: UsageError | None, answer: tuple[int, str, bool]
) -> None:
    bench.replica.refusal = refusal
    bench.driver.inbox.add_operator_command("add", "n4", 5)
    bench.turn(after_us=1)
    assert bench.did(tuple) == [answer]
    assert bench.replica.inputs == ([] if refusal else [OperatorCommand("add", "n4")])
    bench.driver.inbox.add_operator_command("rumour", "x")  # no caller is waiting
    bench.turn(after_us=1)
    assert bench.did(tuple) == [answer]
