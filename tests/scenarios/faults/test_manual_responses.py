"""Manual response faults and failpoints get their own steps, and are applied and logged like the spec's."""

import signal
from collections.abc import Mapping
from pathlib import Path

from cluster.commands import parse
from cluster.commands.dialect import incident_dialect
from cluster.faults.plan import LinkFault
from scenarios.faults.manual_links import ManualLinkFaults
from scenarios.faults.timeline import Actuators, Timeline
from scenarios.kit.proxy_responses import ResponseFaults
from scenarios.kit.rpc import Request
from scenarios.record_writer import LineFile
from scenarios.records import Records
from scenarios.spec.faults import Fault
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink

LINK = ("checkout", "payd")
RUN = incident_dialect(LINK, {})


class Proxy:
    name = "x1"
    reports_traffic = True
    links = frozenset({LINK, LINK[::-1]})

    def __init__(self) -> None:
        self.rules: dict[DirectedLink, LinkRule] = {}
        self.version = 0

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        self.version, self.rules = version, dict(rules)


class Run:
    """A proxy between two processes, with its response faults and the manual fault injector."""

    def __init__(self, root: Path, *faults: Fault) -> None:
        self.root = root
        self.proxy = Proxy()
        self.signals: list[tuple[str, signal.Signals]] = []
        actuators = Actuators(
            lambda name, signum: self.signals.append((name, signum)), lambda _name: True, (self.proxy,)
        )
        self.timeline = Timeline(faults, {}, 1.0, LineFile(root / "faults.jsonl"), actuators)
        self.hand = ManualLinkFaults(
            self.timeline.links, self.timeline.create_manual_step, lambda word: (word,), frozenset(), frozenset({LINK})
        )
        self.response_faults = ResponseFaults()

    def obey(self, text: str) -> str:
        said = self.hand.execute(parse(text, RUN))
        self.applied()
        return said

    def applied(self) -> None:
        self.timeline.on_rules_applied("x1", self.proxy.version)
        self.response_faults.set_faults(self.proxy.rules.get(LINK, LinkRule(LinkFault(*LINK))).response_faults)

    def call(self, number: int, **args: str) -> float | None:
        """Return how long the call's response is held: 0 if it is dropped, None if it passes."""
        caught = self.response_faults.claim(Request(number, "charge", args))
        if caught is None:
            return None
        self.timeline.on_response_fault(caught.fault.fault_index, caught.value)
        self.applied()
        return caught.fault.hold_ms or 0.0

    @property
    def told(self) -> list[tuple[str, str, int]]:
        return [(line["phase"], line["do"], line["step"]) for line in Records(self.root).fault_log()]


async def test_drop_ends_after_its_hit_count(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert run.obey("drop-response checkout > payd 2") == "drop-response checkout > payd"
    assert [run.call(number, payment=f"p-{number}") for number in (1, 2, 3)] == [0.0, 0.0, None]
    assert run.proxy.rules == {}
    assert run.told == [
        ("landed", "drop_response", -1),
        *[("hit", "drop_response", -1)] * 2,
        ("ended", "drop_response", -1),
    ]
    assert Records(tmp_path).manual_action_log() == ("drop_response checkout > payd",)


async def test_responses_are_held_per_value_and_others_pass(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("hold-response checkout > payd 800ms payment=p-2,p-3")
    assert [run.call(number, payment=f"p-{number}") for number in (1, 2, 2, 3)] == [None, 800.0, None, 800.0]
    assert run.told[-1] == ("ended", "hold_response", -1)


async def test_manual_and_planned_faults_count_hits_separately(tmp_path: Path) -> None:
    card = Fault(
        type="hold_response",
        target="checkout > payd",
        at_ms=0,
        duration_ms=100,
        where={"payment": ("p-1",)},
        times_per_value=1,
    )
    run = Run(tmp_path, card)
    run.timeline.start_initial_steps()
    run.applied()
    run.obey("drop-response checkout > payd 1 payment=p-1")
    run.obey("hold-response checkout > payd 50ms 2")
    found = sorted(str(run.call(number, payment="p-1")) for number in range(5))
    assert found == ["0.0", "100.0", "50.0", "50.0", "None"]
    assert {step for _, _, step in run.told} == {0, -1}
    assert [phase for phase, _, step in run.told if step < 0].count("ended") == 2


async def test_heal_ends_a_fault_before_its_hit_count(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("drop-response checkout > payd 5")
    run.hand.heal(("payd",))
    run.applied()
    assert run.call(1) is None
    assert [phase for phase, _, _ in run.told] == ["landed", "ended"]


async def test_armed_failpoint_takes_effect_when_the_kernel_reports_the_stop(tmp_path: Path) -> None:
    run = Run(tmp_path)
    for _ in range(3):
        run.timeline.on_trace_event("pay.before", "w1")
    arm = run.timeline.arm_manually("pay.before", "w1", "pause", 2_000.0)
    assert (arm.failpoint, arm.action, arm.nth, arm.delay_ms) == ("pay.before", "pause", 1, 2_000.0)
    assert run.timeline.arm_messages("w1") == [arm]  # armed again if the process restarts first
    assert run.told == []  # armed, but not yet in effect
    run.timeline.on_trace_event("pay.before", "w1")
    run.timeline.on_failpoint("w1", arm.fault_index, "")
    assert run.signals == []  # the process stops itself
    run.timeline.processes.on_stopped("w1", 7)
    assert run.told == [("landed", "pause", -1)]
    assert run.timeline.arm_messages("w1") == []
    run.timeline.close()


async def test_a_delay_by_hand_marks_the_run_as_changed(tmp_path: Path) -> None:
    run = Run(tmp_path)
    arm = run.timeline.arm_manually("pay.before", "w1", "delay", 80.0)
    run.timeline.on_failpoint("w1", arm.fault_index, "")
    assert Records(tmp_path).manual_action_log() == ("delay w1",)
