"""Manual link faults are logged when their edge confirms them, and invalid commands are rejected in one line."""

from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from cluster.commands import parse
from cluster.commands.dialect import incident_dialect
from cluster.core.errors import UsageError
from scenarios.faults.links import LinkFaults
from scenarios.faults.log import FaultLog
from scenarios.faults.manual_links import ManualLinkFaults
from scenarios.faults.steps import MANUAL_INDEX, FaultStep
from scenarios.record_writer import LineFile
from scenarios.records import Records
from scenarios.spec.faults import Fault
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink

RUN = incident_dialect(("w1", "w2", "payd", "redis"), {})


class Edge:
    reports_traffic = True

    def __init__(self, name: str, *ends: str) -> None:
        self.name = name
        self.links = frozenset({(ends[0], ends[1]), (ends[1], ends[0])})
        self.rules: dict[DirectedLink, LinkRule] = {}
        self.version = 0

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        self.version, self.rules = version, dict(rules)


class Run:
    """Manual faults on two links: RPCs from w1 to payd, and bytes from w1 to redis."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.calls, self.bytes = Edge("x1", "w1", "payd"), Edge("x2", "w1", "redis")
        self.injectors = LinkFaults(FaultLog(LineFile(root / "faults.jsonl")), (self.calls, self.bytes), self._later)
        self.hand = ManualLinkFaults(
            self.injectors, self._adopt, lambda word: (word,), self.bytes.links, frozenset({("w1", "payd")})
        )
        self.later: list[Callable[[], None]] = []

    def _adopt(self, fault: Fault, duration_ms: float | None, delay_ms: float, jitter_ms: float) -> FaultStep:
        return FaultStep(MANUAL_INDEX, fault, None, None, 0.0, duration_ms, delay_ms, jitter_ms)

    def _later(self, _ms: float, do: Callable[[], None]) -> None:
        self.later.append(do)

    def obey(self, text: str) -> str:
        said = self.hand.execute(parse(text, RUN))
        for injector in (self.calls, self.bytes):
            self.injectors.on_rules_applied(injector.name, injector.version, 1)
        return said

    def heal(self, *names: str) -> str:
        said = self.hand.heal(names)
        for injector in (self.calls, self.bytes):
            self.injectors.on_rules_applied(injector.name, injector.version, 1)
        return said

    @property
    def told(self) -> list[tuple[str, str, str]]:
        return [(line["phase"], line["do"], line["target"]) for line in Records(self.root).fault_log()]


def test_manual_partition_is_logged_and_healed(tmp_path: Path) -> None:
    run = Run(tmp_path)
    assert run.obey("cut w1 | payd redis") == "partition w1 | payd redis"
    assert all(rule.impairment.cut for injector in (run.calls, run.bytes) for rule in injector.rules.values())
    assert Records(tmp_path).manual_action_log() == ("cut w1 | payd redis",)
    assert run.heal() == "heal w1 | payd redis"
    assert run.told == [("landed", "cut", "w1 | payd redis"), ("ended", "cut", "w1 | payd redis")]
    assert run.heal() == ""


def test_one_way_fault_affects_one_direction_and_ends_on_time(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("cut redis > w1 for 2s")
    assert set(run.bytes.rules) == {("redis", "w1")}
    run.later.pop()()
    assert run.bytes.rules == {}


def test_faults_compose_and_end_independently(tmp_path: Path) -> None:
    run = Run(tmp_path)
    run.obey("slow w1>redis 80ms ±20ms")
    run.obey("slow redis 5ms")
    assert {pair: rule.impairment.delay_us for pair, rule in run.bytes.rules.items()} == {
        ("w1", "redis"): 85_000,
        ("redis", "w1"): 5_000,
    }
    run.obey("loss w1>payd 20%")
    run.obey("isolate payd")
    fault = run.calls.rules["w1", "payd"].impairment
    assert (fault.cut, round(fault.loss, 6)) == (True, 0.2)
    assert run.heal("payd") == "heal w1 > payd, payd | all others"
    assert run.calls.rules == {}
    assert run.bytes.rules


def test_restarted_edge_receives_the_active_rules(tmp_path: Path) -> None:
    """The proxy was down when the second partition began."""
    run = Run(tmp_path)
    run.injectors.resend_rules("x1")
    assert run.calls.version == 0  # nothing to send at its first start
    run.obey("cut w1 > payd")
    run.calls.rules = {}
    run.hand.execute(parse("cut payd > w1", RUN))
    run.calls.rules = {}
    run.injectors.resend_rules("x1")
    assert run.calls.rules.keys() == run.calls.links
    run.injectors.on_rules_applied("x1", run.calls.version, 1)
    assert run.told == [("landed", "cut", "w1 > payd"), ("landed", "cut", "payd > w1")]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            "cut w2 | payd",
            "partition w2 | payd: faults cannot be injected on these links; supported links: payd | w1, redis | w1",
        ),
        ("slow w2 5ms", "latency w2: faults cannot be injected on these links; supported links: payd | w1, redis | w1"),
        (
            "drop-response w2 > payd",
            "drop-response w2 > payd: this fault is not supported on this link; supported links: w1 > payd",
        ),
        (
            "hold-response w1 > redis 1s",
            "hold-response w1 > redis: this fault is not supported on this link; supported links: w1 > payd",
        ),
        ("loss redis 20%", "loss redis: loss is not supported on a TCP connection; use 'partition' or 'latency'"),
    ],
)
def test_invalid_command_is_rejected_in_one_line(tmp_path: Path, text: str, said: str) -> None:
    run = Run(tmp_path)
    with pytest.raises(UsageError) as caught:
        run.obey(text)
    assert str(caught.value) == said
    assert run.told == []


@pytest.mark.parametrize("text", ["pause w1", "restart w1", "dup w1 5%"])
def test_non_link_commands_are_not_handled(tmp_path: Path, text: str) -> None:
    assert Run(tmp_path).obey(text) == ""


def test_active_faults_end_with_the_run(tmp_path: Path) -> None:
    run = Run(tmp_path)
    log = FaultLog(LineFile(tmp_path / "faults.jsonl"))
    injectors = LinkFaults(log, (run.calls,), run._later)
    ManualLinkFaults(injectors, run._adopt, lambda word: (word,), frozenset(), frozenset()).execute(
        parse("cut w1 | payd", RUN)
    )
    injectors.on_rules_applied("x1", 1, 1)
    log.close(2)
    assert [phase for phase, _, _ in run.told] == ["landed", "ended"]
