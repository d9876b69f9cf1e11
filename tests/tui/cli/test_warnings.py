"""Faults without effect, operation types without a success and incomplete recordings are reported as warnings."""

import json

import pytest
from msgspec.structs import replace

from cluster.lab.session.journal import Journal
from cluster.telemetry import events as e
from tests.cluster.telemetry.sample_events import fault, light, opened, ops
from tui.cli import run

pytestmark = pytest.mark.exhaustive

# Each of these faults has no effect in the first script, and has one in the second.
FAULTS = ("disk n2 hang for 1s", "latency n1 > n3 50ms for 1s", "skew n3 +1s for 1s", "isolate n3 for 1s")
WITHOUT_EFFECT = "at 0.5 workload off\nat 1 crash n3 for 3s\n" + "".join(f"at 2 {text}\n" for text in FAULTS)
WITH_EFFECT = "at 0 workload 100\n" + "".join(f"at {1 + 1.2 * at} {text}\n" for at, text in enumerate(FAULTS))
# The fault's first messages go to a node that is down, and later ones to the restarted node.
EFFECT_AFTER_RESTART = "at 0.5 crash n3 for 1s\nat 0.6 latency n1,n2 > n3 20ms for 3s\n"
CASES = [(WITHOUT_EFFECT, FAULTS), (WITH_EFFECT, ()), (EFFECT_AFTER_RESTART, ())]


def faults_without_effect(report):
    texts = [each["text"] for each in report["warnings"] if each["code"] == "fault_without_effect"]
    return sorted(text.partition(" had no effect")[0] for text in texts)


@pytest.fixture
def sim(tmp_path, capsys):
    def run_script(script, *options):
        (tmp_path / "script.txt").write_text(script)
        code = run(["sim", "-n", "3", "--calm", "--script", str(tmp_path / "script.txt"), *options])
        return code, capsys.readouterr().out

    return run_script


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        *CASES,
        ("at 1 crash n3\nat 2 latency n3 5ms", ["latency n3 5ms"]),  # the final heal restarts n3 first
        ("at 1 pause n3 3s\nat 2 skew n3 +1s for 1s", ["skew n3 +1s for 1s"]),
        ("at 1 crash n3 for 2s\nat 2 skew n3 +1s for 2s", []),
        ("at 1 loss all 0.001% for 200ms", ["loss n1,n2,n3 0.001% for 200ms"]),
    ],
)
def test_sim_reports_faults_without_effect(sim, script, expected):
    code, out = sim(script, "--seeds", "0", "--set", "interval=100ms", "--json")
    assert (code, json.loads(out)["verdict"]) == ((3, "vacuous") if expected else (0, "good"))
    assert faults_without_effect(json.loads(out)) == sorted(expected)


def test_sweep_counts_injections_and_ends_with_the_verdict(sim):
    _, out = sim("at 1 crash n3 for 2s\nat 2 every 2s for 3s skew n3 1s for 500ms", "--seeds", "0..1")
    assert out.splitlines()[-2:] == [
        "warning    skew n3 +1s for 500ms had no effect in 2 of 4 injections: the node was down or paused",
        "verdict    PASS (1 warning)",
    ]


def test_sweep_reports_a_fault_kind_that_was_never_injected(capsys):
    assert run(["sim", "-n", "1", "--seeds", "0", "--steps", "2000", "--faults", "partition", "--json"]) == 3
    report = json.loads(capsys.readouterr().out)
    assert report["verdict"] == "vacuous"
    assert "fault_not_injected" in [each["code"] for each in report["warnings"]]


def test_sweep_reports_an_operation_type_that_never_succeeded(sim):
    _, out = sim("at 0 disk all hang", "--seeds", "0", "--json")
    assert "no write operation succeeded" in [each["text"] for each in json.loads(out)["warnings"]]


def test_debugger_reports_a_typed_fault_without_effect(capsys):
    commands = ("to 1s", "crash n3 for 2s", "step", "disk n3 hang for 1s", "to 3s")
    assert run(["debug", "0", "--calm", "--json", *(f"--do={text}" for text in commands)]) == 0
    assert faults_without_effect(json.loads(capsys.readouterr().out)) == ["disk n3 hang for 1s"]


@pytest.mark.parametrize("is_complete", [True, False])
def test_commands_that_read_a_recording_report_its_warnings(tmp_path, capfd, is_complete):
    file = str(tmp_path / "run.flt")
    journal = Journal(file, pytest.fail)
    for event in (
        opened(),
        fault(1, "disk n1 hang", 5),
        e.FaultEnded(6, 1, "healed", "", "nothing was written to the disk"),
        replace(ops(7), unsuccessful_types=("cas",)),
        e.CommandDone(7, "ada", 1, "restart n2", False, "n2 is not down"),
        light("linearizable", "ok", 8),
        *([e.LabClosed(9, True, "over")] if is_complete else []),
    ):
        journal.write(event)
    journal.close()
    for command in (["export"], ["replay", "--chapters"], ["replay", "--chapters", "--json"], ["replay", "--lines"]):
        assert run([*command, file]) == (3 if "--lines" in command and not is_complete else 0)
        out, err = capfd.readouterr()
        assert "disk n1 hang had no effect" in out + err
        assert "no cas operation succeeded" in out + err
        assert ("ends before the lab stopped" in out + err) is not is_complete
    assert "Rejected: n2 is not down" in out
    assert out.splitlines()[-1].startswith("verdict: PASS (2 warnings)" if is_complete else "verdict: UNKNOWN")
