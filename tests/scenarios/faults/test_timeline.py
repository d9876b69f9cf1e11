"""The fault timeline: faults start on their event or time, are logged when they take effect, and end on time."""

import asyncio
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from cluster.core.errors import UsageError
from scenarios.faults.log import comparable_log
from scenarios.faults.timeline import Actuators, Timeline
from scenarios.process_messages import Arm
from scenarios.record_writer import LineFile
from scenarios.records import Records
from scenarios.spec.faults import Fault
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink

AT_LINE = Fault(
    on="failpoint:pay.before@w1", type="pause", target="w1", duration_ms="ttl_ms * 2", nth=3, block_earlier_hits=True
)
ON_HEARING = Fault(on="trace:lock.acquired@w2", type="pause", target="w1", duration_ms="ttl_ms", nth=2)
KILLS = tuple(
    Fault(on="failpoint:refund.committed@r", type="kill", target="r", duration_ms="1", nth=nth) for nth in (2, 4)
)
TWO_PAUSES = tuple(
    Fault(on=f"trace:{event}@w2", type="pause", target="w1", duration_ms=ms)
    for event, ms in (("first", 1), ("second", 60_000))
)
CUT = Fault(on="trace:lock.acquired@w2", type="partition", target="w1 | redis", duration_ms="ttl_ms")


class Kernel:
    """A fake kernel that records the timeline's requests, and sets an event on each undo."""

    def __init__(self) -> None:
        self.signals: list[tuple[str, signal.Signals]] = []
        self.restarts: list[str] = []
        self.undoing = asyncio.Event()

    def signal(self, process: str, signum: signal.Signals) -> None:
        self.signals.append((process, signum))
        if signum == signal.SIGCONT:
            self.undoing.set()

    def restart(self, process: str) -> bool:
        self.restarts.append(process)
        self.undoing.set()
        return True


class FakeInjector:
    """A fake edge between w1 and redis that records its rules, and sets an event when they are cleared."""

    name = "x1"
    reports_traffic = True
    links = frozenset({("w1", "redis"), ("redis", "w1")})

    def __init__(self) -> None:
        self.applied_rules: list[tuple[int, dict[DirectedLink, LinkRule]]] = []
        self.healed = asyncio.Event()

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        self.applied_rules.append((version, dict(rules)))
        if not rules:
            self.healed.set()


def timeline_of(kernel: Kernel, tmp_path: Path, *faults: Fault, injector: FakeInjector | None = None) -> Timeline:
    actuators = Actuators(kernel.signal, kernel.restart, (injector,) if injector else ())
    return Timeline(faults, {"ttl_ms": "5", "crash": "off"}, 1.0, LineFile(tmp_path / "faults.jsonl"), actuators)


async def passed(ms: float) -> None:
    """Wait until every event loop timer that is due within `ms` has run."""
    bell = asyncio.Event()
    asyncio.get_running_loop().call_later(ms / 1_000, bell.set)
    await bell.wait()


def phases(tmp_path: Path) -> list[tuple[int, str]]:
    return [(line["step"], line["phase"]) for line in Records(tmp_path).fault_log()]


async def test_a_step_at_a_failpoint_is_armed_and_undone(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, AT_LINE)
    assert timeline.arm_messages("w1") == [Arm("pay.before", "pause", nth=3, block_earlier_hits=True, delay_ms=10.0)]
    assert timeline.arm_messages("w2") == []
    for _ in range(3):
        timeline.on_trace_event("pay.before", "w1")
    timeline.on_failpoint("w1", 0, "")
    timeline.processes.on_stopped("w1", 7)
    await kernel.undoing.wait()
    timeline.processes.on_continued("w1", 9)
    assert kernel.signals == [("w1", signal.SIGCONT)]
    assert [(line["phase"], line["mono_ns"]) for line in Records(tmp_path).fault_log()] == [
        ("landed", 7_000),
        ("ended", 9_000),
    ]
    assert comparable_log(Records(tmp_path))[0] == {
        "step": 0,
        "phase": "landed",
        "do": "pause",
        "target": "w1",
        "on": "failpoint:pay.before@w1",
        "ms": 10.0,
    }


async def test_kill_hits_are_counted_across_restarts(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, *KILLS)
    assert [arm.nth for arm in timeline.arm_messages("r")] == [2, 4]
    for _ in range(2):
        timeline.on_trace_event("refund.committed", "r")
    timeline.on_failpoint("r", 0, "")
    assert timeline.processes.on_exited("r", -signal.SIGKILL, 7)
    await kernel.undoing.wait()
    assert kernel.restarts == ["r"]
    timeline.processes.on_started("r", 8)
    assert [(arm.fault_index, arm.nth) for arm in timeline.arm_messages("r")] == [
        (1, 2)
    ]  # two of the four hits came before the restart
    assert phases(tmp_path) == [(0, "landed"), (0, "ended")]


def test_values_that_were_hit_are_not_armed_again(tmp_path: Path) -> None:
    slow = Fault(
        on="failpoint:pay.in_flight@r", type="delay", target="r", duration_ms=900, where={"payment": ("p-1", "p-2")}
    )
    timeline = timeline_of(Kernel(), tmp_path, slow)
    assert timeline.arm_messages("r") == [
        Arm("pay.in_flight", "delay", delay_ms=900.0, match_field="payment", hits_left_by_value={"p-1": 1, "p-2": 1})
    ]
    timeline.on_failpoint("r", 0, "p-2")
    assert timeline.arm_messages("r")[0].hits_left_by_value == {"p-1": 1}
    timeline.on_failpoint("r", 0, "p-1")
    assert timeline.arm_messages("r") == []
    assert [(line["phase"], line["value"]) for line in Records(tmp_path).fault_log()] == [
        ("hit", "p-2"),
        ("hit", "p-1"),
    ]
    assert [line["value"] for line in comparable_log(Records(tmp_path))] == ["p-1", "p-2"]


@pytest.mark.parametrize("status", [0, 70, -signal.SIGTERM, -signal.SIGKILL])
def test_exit_without_a_due_step_is_not_a_fault(tmp_path: Path, status: int) -> None:
    timeline = timeline_of(Kernel(), tmp_path, *KILLS)
    timeline.on_trace_event("refund.committed", "r")
    assert not timeline.processes.on_exited("r", status, 7)


def test_event_triggered_step_waits_for_its_nth_event(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, ON_HEARING)
    assert timeline.arm_messages("w2") == []
    for event, process in (("lock.acquired", "w1"), ("lock.acquired", "w2"), ("lock.released", "w2")):
        timeline.on_trace_event(event, process)
    assert kernel.signals == []
    timeline.on_trace_event("lock.acquired", "w2")
    timeline.on_trace_event("lock.acquired", "w2")
    assert kernel.signals == [("w1", signal.SIGSTOP)]


def test_external_stop_is_neither_logged_nor_undone(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, AT_LINE)
    timeline.processes.on_stopped("w1", 7)
    timeline.processes.on_continued("w1", 9)
    assert kernel.signals == []
    assert Records(tmp_path).fault_log() == []


async def test_process_paused_by_two_steps_resumes_after_the_last(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, *reversed(TWO_PAUSES))
    timeline.on_trace_event("second", "w2")
    timeline.processes.on_stopped("w1", 1)
    timeline.on_trace_event("first", "w2")  # already stopped, so the kernel reports nothing
    await passed(5)
    assert kernel.signals == [("w1", signal.SIGSTOP)]
    timeline.close()
    assert phases(tmp_path) == [(0, "landed"), (1, "landed"), (1, "ended"), (0, "ended")]


async def test_dead_process_is_no_longer_held(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(kernel, tmp_path, TWO_PAUSES[1], Fault(on="trace:second@w2", type="kill", target="w1"))
    timeline.on_trace_event("second", "w2")
    timeline.processes.on_stopped("w1", 1)
    assert timeline.processes.on_exited("w1", -signal.SIGKILL, 2)
    assert phases(tmp_path) == [(0, "landed"), (1, "landed"), (0, "ended")]
    timeline.close()
    assert len(phases(tmp_path)) == 3  # a kill that is not undone has no end


async def test_kill_of_a_dead_process_keeps_it_down(tmp_path: Path) -> None:
    """The operator killed it first. The step still lasts its full time, and the longer of the two applies."""
    kernel = Kernel()
    kills = (
        Fault(on=f"trace:{event}@w2", type="kill", target="w1", duration_ms=ms) for event, ms in (("a", 1), ("b", 250))
    )
    timeline = timeline_of(kernel, tmp_path, *kills)
    assert not timeline.processes.on_exited("w1", -signal.SIGKILL, 1)
    timeline.on_trace_event("b", "w2")
    timeline.on_trace_event("a", "w2")
    assert kernel.signals == []
    await kernel.undoing.wait()
    assert phases(tmp_path) == [(1, "landed"), (0, "landed"), (0, "ended")]
    timeline.processes.on_started("w1", 2)
    assert kernel.restarts == ["w1"]
    assert phases(tmp_path)[3:] == [(1, "ended")]


async def test_process_killed_by_one_step_is_restarted_by_another(tmp_path: Path) -> None:
    kernel = Kernel()
    ends = (Fault(on="trace:a@w2", type="term", target="w1"), Fault(on="trace:b@w2", type="restart", target="w1"))
    timeline = timeline_of(kernel, tmp_path, *ends)
    timeline.on_trace_event("a", "w2")
    assert kernel.signals == [("w1", signal.SIGTERM)]
    assert timeline.processes.on_exited("w1", 0, 1)
    timeline.on_trace_event("b", "w2")
    timeline.processes.on_started("w1", 2)
    assert kernel.restarts == ["w1"]
    assert phases(tmp_path) == [(0, "landed"), (1, "landed")]


async def test_times_count_from_the_start_and_zero_precedes_it(tmp_path: Path) -> None:
    kernel = Kernel()
    early, late = (
        Fault(at_ms=at, type="pause", target=target, duration_ms=60_000) for at, target in ((0, "w1"), (1, "w2"))
    )
    timeline = timeline_of(kernel, tmp_path, early, late)
    timeline.start_initial_steps()
    assert kernel.signals == [("w1", signal.SIGSTOP)]
    assert timeline.pending_initial_steps == {"fault[0]"}
    timeline.processes.on_stopped("w1", 1)
    assert timeline.pending_initial_steps == set()
    assert timeline.pending_steps == {"fault[1]"}
    timeline.start_timers()
    await passed(5)
    assert kernel.signals[1:] == [("w2", signal.SIGSTOP)]
    timeline.processes.on_stopped("w2", 2)
    assert timeline.pending_steps == set()
    timeline.close()


async def test_nothing_begins_after_the_end(tmp_path: Path) -> None:
    kernel = Kernel()
    upon_event = Fault(on="trace:a@w2", after_ms=1, type="kill", target="w1")
    timeline = timeline_of(kernel, tmp_path, Fault(at_ms=1, type="kill", target="w1"), upon_event)
    timeline.start_timers()
    timeline.close()
    timeline.on_trace_event("a", "w2")
    await passed(5)
    assert kernel.signals == []


async def test_step_disabled_by_settings_is_skipped_without_renumbering(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline = timeline_of(
        kernel, tmp_path, Fault(on="trace:a@w2", type="kill", target="w1", when="crash=on"), TWO_PAUSES[0]
    )
    timeline.on_trace_event("a", "w2")
    assert kernel.signals == []
    timeline.on_trace_event("first", "w2")
    timeline.processes.on_stopped("w1", 1)
    timeline.close()
    assert phases(tmp_path) == [(1, "landed"), (1, "ended")]


async def test_partition_begins_and_ends_when_its_edge_confirms(tmp_path: Path) -> None:
    injector = FakeInjector()
    timeline = timeline_of(Kernel(), tmp_path, CUT, injector=injector)
    timeline.on_trace_event("lock.acquired", "w2")
    assert phases(tmp_path) == []
    [(version, rules)] = injector.applied_rules
    assert set(rules) == injector.links
    assert all(rule.impairment.cut for rule in rules.values())
    timeline.on_rules_applied("x1", version)
    assert phases(tmp_path) == [(0, "landed")]
    await injector.healed.wait()
    timeline.on_rules_applied("x1", injector.applied_rules[-1][0])
    assert phases(tmp_path) == [(0, "landed"), (0, "ended")]
    assert Records(tmp_path).fault_log()[0]["who"] == ["x1"]


async def test_link_stays_partitioned_until_the_last_partition_ends(tmp_path: Path) -> None:
    injector = FakeInjector()
    timeline = timeline_of(
        Kernel(),
        tmp_path,
        CUT,
        Fault(on="trace:lock.acquired@w2", type="partition", target="w1 > redis"),
        injector=injector,
    )
    timeline.on_trace_event("lock.acquired", "w2")
    timeline.on_rules_applied("x1", injector.applied_rules[-1][0])  # the last version counts for both
    assert phases(tmp_path) == [(0, "landed"), (1, "landed")]
    await passed(10)
    assert {pair for pair, rule in injector.applied_rules[-1][1].items() if rule.impairment.cut} == {("w1", "redis")}
    timeline.on_rules_applied("x1", injector.applied_rules[-1][0])
    timeline.close()
    assert phases(tmp_path) == [(0, "landed"), (1, "landed"), (0, "ended"), (1, "ended")]


async def test_partition_of_an_unused_link_is_still_logged(
    tmp_path: Path,
) -> None:
    timeline = timeline_of(Kernel(), tmp_path, CUT)  # no edge at all
    timeline.on_trace_event("lock.acquired", "w2")
    assert phases(tmp_path) == [(0, "landed")]
    await passed(10)
    assert phases(tmp_path) == [(0, "landed"), (0, "ended")]


def test_reset_is_instantaneous(tmp_path: Path) -> None:
    injector = FakeInjector()
    timeline = timeline_of(
        Kernel(), tmp_path, Fault(on="trace:a@w2", type="reset", target="w1 > redis"), injector=injector
    )
    timeline.on_trace_event("a", "w2")
    [(version, rules)] = injector.applied_rules
    assert {pair: rule.resets for pair, rule in rules.items()} == {("w1", "redis"): 1}
    timeline.on_rules_applied("x1", version)
    timeline.close()
    assert phases(tmp_path) == [(0, "landed")]


def test_roles_are_computed_when_the_step_begins(tmp_path: Path) -> None:
    kernel = Kernel()
    leader = ["kv1"]
    members: Any = lambda word: tuple(leader) if word == "kv.leader" else (word,)  # noqa: E731
    faults = (Fault(on="trace:a@w2", type="pause", target="kv.leader", duration_ms=60_000),)
    timeline = Timeline(
        faults, {}, 1.0, LineFile(tmp_path / "faults.jsonl"), Actuators(kernel.signal, kernel.restart, (), members)
    )
    leader[0] = "kv3"
    timeline.on_trace_event("a", "w2")
    assert kernel.signals == [("kv3", signal.SIGSTOP)]


def line(step: int, phase: str, **more: Any) -> dict[str, Any]:
    return {"step": step, "phase": phase, "do": "cut", "target": "a | b", "on": "time", "ms": 1.0, **more}


def test_logs_are_compared_without_times_and_in_the_order_of_steps(tmp_path: Path) -> None:
    """Overlapping steps can be logged in a different order from run to run."""
    for name, order in (("one", (0, 1, 2, 3)), ("other", (2, 0, 3, 1))):
        lines = [line(0, "landed"), line(0, "ended"), line(1, "landed"), line(1, "hit", value="p-1")]
        file = LineFile(tmp_path / name / "faults.jsonl")
        for at in order:
            file.write({**lines[at], "mono_ns": at, "who": [name]})
    assert comparable_log(Records(tmp_path / "one")) == comparable_log(Records(tmp_path / "other"))


@pytest.mark.parametrize("change", [{"target": "a | c"}, {"ms": 2.0}, {"phase": "hit"}])
def test_logs_of_different_faults_differ(tmp_path: Path, change: dict[str, Any]) -> None:
    for name, more in (("one", {}), ("other", change)):
        LineFile(tmp_path / name / "faults.jsonl").write({**line(0, "landed"), **more, "mono_ns": 1})
    assert comparable_log(Records(tmp_path / "one")) != comparable_log(Records(tmp_path / "other"))


def test_logs_are_equal_across_time_scales(tmp_path: Path) -> None:
    for scale in (1.0, 4.0):
        LineFile(tmp_path / f"{scale}" / "faults.jsonl").write({**line(0, "landed"), "ms": 25.0 * scale, "mono_ns": 1})
    assert (
        comparable_log(Records(tmp_path / "1.0"))
        == comparable_log(Records(tmp_path / "4.0"), 4.0)
        != comparable_log(Records(tmp_path / "4.0"))
    )


async def test_step_targeting_a_vacant_role_waits(tmp_path: Path) -> None:
    kernel, answers = Kernel(), iter([UsageError("there is no leader"), UsageError("there is no leader"), ("kv2",)])
    asked: list[str] = []

    def members(word: str) -> tuple[str, ...]:
        asked.append(word)
        found = next(answers)
        if isinstance(found, UsageError):
            raise found
        kernel.undoing.set()
        return found

    kill = Fault(at_ms=1, type="kill", target="kv.leader")
    timeline = Timeline(
        (kill,), {}, 1.0, LineFile(tmp_path / "faults.jsonl"), Actuators(kernel.signal, kernel.restart, (), members)
    )
    timeline.start_timers()
    assert kernel.signals == []
    await kernel.undoing.wait()
    await passed(1)
    assert asked == ["kv.leader"] * 3
    assert kernel.signals == [("kv2", signal.SIGKILL)]
    timeline.close()


async def test_step_targeting_a_role_that_stays_vacant_never_begins(tmp_path: Path) -> None:
    def nobody(word: str) -> tuple[str, ...]:
        raise UsageError(f"{word}: there is no leader")

    kernel = Kernel()
    kill = Fault(at_ms=1, type="kill", target="kv.leader")
    timeline = Timeline(
        (kill,), {}, 1.0, LineFile(tmp_path / "faults.jsonl"), Actuators(kernel.signal, kernel.restart, (), nobody)
    )
    timeline.start_timers()
    await passed(30)
    timeline.close()
    await passed(30)
    assert kernel.signals == []
    assert timeline.pending_steps == {"fault[0]"}


@pytest.mark.parametrize(
    ("optional", "version", "link", "is_idle"),
    [
        (False, 1, ("w1", "redis"), False),
        (False, 1, ("redis", "w1"), True),
        (False, 2, ("w1", "redis"), True),  # after the partition
        (True, 2, ("w1", "redis"), False),
    ],
)
async def test_network_fault_is_idle_without_traffic_while_it_lasts(tmp_path, optional, version, link, is_idle):
    injector = FakeInjector()
    fault = Fault(at_ms=0, type="partition", target="w1 > redis", duration_ms=1, optional=optional)
    timeline = timeline_of(Kernel(), tmp_path, fault, injector=injector)
    timeline.start_initial_steps()
    timeline.on_rules_applied("x1", 1)
    await injector.healed.wait()
    timeline.links.on_link_used(version, link)
    assert timeline.list_idle_network_faults() == (["partition w1 > redis"] if is_idle else [])


async def test_steps_without_effect_are_described(tmp_path):
    refunds = {"order": ("o1", "o2")}
    faults = (
        Fault(at_ms=0, type="pause", target="w1"),
        Fault(at_ms=0, type="partition", target="w1 | redis"),
        Fault(on="trace:typo@w2", type="kill", target="w2", nth=2),
        Fault(at_ms=60_000, type="kill", target="w3"),
        Fault(at_ms=0, type="partition", target="w1 | unused"),
        Fault(on="failpoint:pay@w4", type="delay", target="w4", duration_ms=1, where=refunds),
        Fault(at_ms=0, type="drop_response", target="redis > w1", where=refunds),
        Fault(on="trace:late@w2", type="pause", target="w5"),
    )
    timeline = timeline_of(Kernel(), tmp_path, *faults, injector=FakeInjector())
    timeline.start_initial_steps()
    timeline.processes.on_stopped("w1", 1)
    timeline.on_rules_applied("x1", 99)
    timeline.links.on_link_used(2, ("w1", "redis"))
    timeline.on_response_fault(6, "o1")
    timeline.on_workload_finished()
    timeline.on_trace_event("late", "w2")
    timeline.processes.on_stopped("w5", 2)
    timeline.close()
    assert timeline.describe_ineffective_steps() == [
        "the fault `kill w2` was never injected: occurrence 2 of its trigger trace:typo@w2 did not occur",
        "the fault `kill w3` had not taken effect when the run ended",
        "the fault `partition w1 | unused` affected nothing: this run does not use the link",
        "the fault `delay w4` affected no operation",
        "the fault `drop_response redis > w1` affected no operation with order o2",
        "the fault `pause w5` started after the clients had finished",
    ]


def test_many_steps_without_effect_are_counted(tmp_path):
    faults = (Fault(on="trace:restart@w1", type="kill", target=f"n{nth}", nth=nth) for nth in range(1, 51))
    *listed, summary = timeline_of(Kernel(), tmp_path, *faults).describe_ineffective_steps()
    assert (len(listed), summary) == (6, "other faults that had no effect: 44")
