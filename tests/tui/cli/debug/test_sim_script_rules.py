"""The length of a scripted run, the rules that older scripts and repros keep, and the grouping of warnings."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.script import parse_script_lines
from cluster.core.types import SECOND
from cluster.scripts.schedule import default_run_length_us
from cluster.sim.run import run as run_setup
from cluster.sim.setup import Setup
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.plan import build_plan
from tests.e2e.test_script_table import ECHO, FORGETFUL_ECHO, SERVERS
from tests.programs import needs
from tui.cli import run


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def run_script(script, *arguments):
        Path("script.txt").write_text(script)
        run(["sim", "--json", "--seeds", "0..0", *(("--script", "script.txt") if script else ()), *arguments])
        return json.loads(capsys.readouterr().out)

    return run_script


@pytest.mark.parametrize(
    ("script", "length_s"),
    [
        ("at 2 isolate n1 for 19s", 24),
        ("at 2 isolate n1", 10),
        ("at 2 isolate n1 for 1h", 70),
        ("at 2 isolate n1 for 19s\nat 3 heal", 10),
        ("at 1 heal\nat 2 isolate n1 for 19s\nat 3 heal n2\nat 3 restart all", 24),
        ("at 2 crash n1 for 19s\nat 3 restart n1", 10),
        ("every 5s for 11s pause n1 20s", 33),
        ("every 5s pause n1 20s", 23),
        ("at 0 crash all for 20s\nevery 1s expect no leader for 1s", 10),
        ("at 0 crash n1 for 20s\nevery 1s expect leader within 1s", 23),
    ],
)
def test_default_length_outlasts_faults(script, length_s):
    assert default_run_length_us(parse_script_lines(script)) == length_s * SECOND


def test_long_fault_does_not_exceed_the_operation_limit():
    options = UserNodeOptions(command=(), workload="echo")
    plan = build_plan(options, ("n1",), 1, rate=5000, script=parse_script_lines("at 1 pause n1 50s"))
    assert plan.duration_us == 10 * SECOND


@pytest.mark.exhaustive
def test_long_fault_does_not_exceed_the_debugger_limit(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("tui.cli.debug.script_debug.RECORDED_STEPS_MAX", 5_000)
    script = tmp_path / "script.txt"
    script.write_text("at 1 workload off\nat 1 pause n1 60s")
    run(["debug", "0", "-n", "3", "--steps", "1", "--script", str(script), "--do", "step"])
    assert "the fault was cut short" in capsys.readouterr().err


@pytest.mark.exhaustive
def test_older_built_in_repro_keeps_its_rules():
    script = ("every 1min heal", "at 1 heal 1", "at 2 pause n1 12s")
    setup = Setup(seed=0, nodes=3, steps=1, clients=1, fault_kinds=(), script=script)
    old, new = run_setup(replace(setup, script_revision=2)), run_setup(setup)
    assert old.virtual_us < 14 * SECOND < new.virtual_us
    assert [each.lines[1].overall.outcome for each in (old, new)] == ["rejected", "done"]


@pytest.mark.exhaustive
def test_older_program_repro_keeps_its_fault_ids(sim):
    script = "every 1s pause n1 100ms\nat 0.5 crash n2\nat 0.6 expect n2 up within 100ms"
    path = Path(sim(script, *ECHO, "--for", "1s", "--no-shrink")["violations"][0]["repro"])
    stored = json.loads(path.read_text())
    assert stored["format"] == "faultline repro 15"
    assert sim("", "--repro", str(path), ECHO[0])["script"][1]["detail"] == "#3 crash n2"
    del stored["setup"]["numbers_repetitions"], stored["plan"]["numbers_repetitions"]
    path.write_text(json.dumps(stored | {"format": "faultline repro 9"}))
    assert sim("", "--repro", str(path), ECHO[0])["script"][1]["detail"] == "#2 crash n2"


@pytest.mark.exhaustive
def test_heal_ends_the_listed_fault_unless_the_repro_is_older(sim):
    script = "every 9s pause n0 10ms\nat 0.2 crash n2\nat 0.3 crash n1\nat 0.4 heal 3\nat 0.5 expect all up for 100ms"
    report = sim(script, *ECHO, "--for", "1s", "--no-shrink")
    assert report["script"][1]["detail"] == "#3 crash n2"
    assert report["script"][3]["detail"].startswith("ended #3 crash n2")
    path = Path(report["violations"][0]["repro"])
    stored = json.loads(path.read_text())
    del stored["setup"]["heals_by_listed_id"], stored["plan"]["heals_by_listed_id"]
    path.write_text(json.dumps(stored | {"format": "faultline repro 14"}))
    assert sim("", "--repro", str(path), ECHO[0])["script"][3]["detail"].startswith("ended #4 crash n1")


@pytest.mark.exhaustive
def test_healed_repetition_cannot_miss_its_expectation(sim):
    report = sim("every 1s expect n1 up for 900ms\nat 1.2 heal 1\nat 1.5 crash n1", *ECHO, "--for", "3s")
    assert report["script"][0]["counts"] == {"met": 1, "cancelled": 1}


@pytest.mark.exhaustive
@needs("native")
def test_two_leaders_without_any_fault_are_unknown(sim):
    Path("servers.toml").write_text(SERVERS + 'role = { command = ["echo", "leader"], leader = "leader" }')
    report = sim("", "servers.toml", "--faults", "none", "--for", "3s")
    assert report["verdict"] == "unknown"
    assert "even without a fault; if each leads its own shard, set role.shard" in report["reason"]


@pytest.mark.exhaustive
@needs("native")
def test_action_that_ran_is_reported_as_failed(sim, capsys):
    check = 'action.audit = { command = ["sh", "-c", "echo 2 orders are missing; exit 1"], effect = "maintain" }'
    Path("servers.toml").write_text(SERVERS + check)
    failure = "audit on store1 exited with 1: 2 orders are missing"
    report = sim("at 0 action audit store1", "servers.toml", "--for", "1s")
    assert (report["exit_code"], report["reason"]) == (3, f"action failed: line 1: at 0 action audit n1: {failure}")
    assert run(["sim", "servers.toml", "--seeds", "0..0", "--for", "1s", "--script", "script.txt"]) == 3
    headline, line, *_ = capsys.readouterr().out.splitlines()
    assert headline.startswith("UNKNOWN    A line of the script never succeeded")
    assert line.endswith(failure)
    assert sim("at 0 heal 9", "servers.toml", "--for", "1s")["reason"].startswith("not executed: ")

    report = sim("at 0 disk all full", "servers.toml", "--for", "5s", "--faults", "audit")
    assert (report["exit_code"], report["reason"].partition(":")[0]) == (3, "the action audit never succeeded")
    assert any("failed: audit on store" in note for note in report["notes"])
    report = sim("at 0 action audit store1\nat 0.5 expect store1 down within 100ms", "servers.toml", "--for", "1s")
    assert report["violations"][0]["story"]["lines"][0]["text"].endswith(", and fails")


DYING_THREAD = """
[server.db]
ports = ["port"]
command = ["{python}", "-Sc", '''
import socket, threading, time
listener = socket.create_server(("127.0.0.1", {port}))
threading.Timer(0.2, lambda: 1 / 0).start()
time.sleep(1000)
''']
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "command",
    [
        pytest.param(("sim", "--seeds", "0..0"), marks=needs("native"), id="sim"),
        pytest.param(("own", "--headless"), marks=pytest.mark.processes, id="own"),
    ],
)
def test_dead_thread_is_in_a_note_of_a_pass_and_in_the_story_of_a_failure(sim, capsys, command):
    Path("db.toml").write_text(DYING_THREAD)

    def report(script, *options):
        Path("script.txt").write_text(script)
        return run([*command, "db.toml", "--for", "2s", "--script", "script.txt", *options]), capsys.readouterr().out

    code, out = report("at 0 heal")
    assert (code, out.count("ZeroDivisionError")) == (0, 1)
    assert out.endswith("PASS\n")
    code, out = report("at 1.5 expect db down within 100ms", "--json")
    document = json.loads(out)
    story = (document["violations"][0] if command[0] == "sim" else document)["story"]
    assert code == 1
    assert story["lines"][0]["text"] == "a thread of db died: ZeroDivisionError: division by zero (<string>, line 3)"


@pytest.mark.exhaustive
def test_dead_thread_of_a_message_node_is_reported_unless_it_follows_the_violation(sim):
    node = FORGETFUL_ECHO.replace("count != 2", "True")
    Path("echo.py").write_text(f"import threading\nthreading.Timer(1, lambda: 1 / 0).start(){node}")
    options = ("echo.py", "-w", "echo", "-n", "1", "--for", "2s", "--no-shrink")
    death = "a thread of n0 died: ZeroDivisionError"
    assert sim("at 0 heal", *options)["notes"][0].startswith(death)
    for at_s, is_shown in ((0.5, False), (1.5, True)):
        story = sim(f"at {at_s} expect n0 down within 100ms", *options)["violations"][0]["story"]
        assert (death in json.dumps(story)) == is_shown
