"""Files written by 0.11.0 open in this version and give the results that they gave then.

Several samples hold made-up secrets that 0.11.0 did not mask. No test expects to see one, so that a later version may
mask them when it reads a file.
"""

import json
import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from tests.e2e.cli_process import faultline
from tests.programs import needs
from tests.released.samples import ELEVENTH, unpacked
from tests.released.test_released import skip_unless_programs_match
from tui.cli import run

ENVIRONMENT = {"TOLL_ACCOUNT": "acct-7Hq2madeup9Zx", "BILLING_API_TOKEN": "bill_4Rt8madeup1Kd"}
TOLL = ("toll.toml", "--param", "api_token=tok_5Vn3madeup8Lw")
LEDGER = ("ledger.toml", "--param", "password=madeup8Gy3pass")
RELAY = ("--", "relay.py", "--api-token=node_2Jm6madeup4Qs")
DOUBLE_CHARGE = "car C103 was charged 2 times"


@pytest.fixture(autouse=True)
def in_samples(tmp_path, monkeypatch):
    """Work on a copy of the samples, with the variables and the `python3` that wrote them."""
    monkeypatch.chdir(shutil.copytree(ELEVENTH, tmp_path / "samples"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PATH", "/usr/bin", prepend=os.pathsep)
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)


@pytest.fixture
def run_json(capsys):
    """Run a command with `--json`, check its exit code and return the document."""

    def run_command(command, *arguments, exit_code=0):
        assert run([command, "--json", *arguments]) == exit_code  # after `--`, the option would go to the program
        return json.loads(capsys.readouterr().out)

    return run_command


@pytest.mark.parametrize(
    ("name", "invariant", "step"),
    [
        ("repro-5.json", "applied ≤ commit ≤ last", 233),
        ("repro-13-branch.json", "terms begin with leave", 442),
    ],
)
def test_repro_of_the_built_in_cluster_replays_its_violation(name, invariant, step, run_json):
    report = run_json("sim", "--repro", name, exit_code=1)
    assert (report["monitor"], report["at_step"], report["same"]) == (invariant, step, True)


def test_repro_of_a_reenactment_keeps_its_shorter_fault(run_json):
    report = run_json("sim", "--repro", "repro-14-reenacted.json")
    assert (report["monitor"], report["same"]) == ("", True)
    assert report["script"][-1]["detail"] == "#1 pause n2 for 100ms"


@pytest.mark.parametrize(
    ("name", "checks", "last_step"),
    [
        ("repro-5.json", ["applied ≤ commit ≤ last"], 233),
        ("repro-13-branch.json", ["terms begin with leave"], 1540),
        ("repro-14-reenacted.json", [], 2101),
        ("repro-9-token.json", ["broadcast"], 525),
        ("repro-14-servers.json", ["acked"], 131),
        ("repro-14-app.json", ["charged-once"], 47),
        ("recording-1-application.flt", ["charged-once"], 8),
    ],
)
def test_run_opens_in_the_debugger_without_its_secrets(name, checks, last_step, monkeypatch, run_json):
    for variable in ENVIRONMENT:
        monkeypatch.delenv(variable)
    report = run_json("debug", name, "--do", "to end", exit_code=1 if checks else 0)
    assert [violation["monitor"] for violation in report["violations"]] == checks
    assert report["answers"][0]["step"] == last_step


@pytest.mark.exhaustive
def test_repro_of_nodes_with_a_token_replays_exactly(run_json):
    report = run_json("sim", "--repro", "repro-9-token.json", *RELAY, exit_code=1)
    (violation,) = report["violations"]
    assert violation["code"] == "lost"
    assert violation["evidence"].endswith("[0]")
    assert report["replay"]["reproduced"]
    assert report["replay"]["same"], report["replay"]["difference"]


@pytest.mark.exhaustive  # not slow, because a skipped test fails its shard
@needs("native")
@pytest.mark.parametrize(
    ("name", "program", "check", "evidence"),
    [
        ("repro-14-servers.json", LEDGER, "acked", "1 of 1 "),
        ("repro-14-app.json", TOLL, "charged-once", DOUBLE_CHARGE),
    ],
    ids=["servers", "cell"],
)
def test_repro_of_servers_with_secrets_replays_exactly(name, program, check, evidence, run_json):
    report = run_json("sim", "--repro", name, *program, exit_code=1)
    (violation,) = report["violations"]
    assert violation["monitor"] == check
    assert evidence in violation["evidence"]
    assert report["replay"]["reproduced"]
    skip_unless_programs_match(ELEVENTH / name)
    assert report["replay"]["same"], report["replay"]["difference"]


@needs("native")
def test_repro_names_its_missing_parameter(capsys):
    assert run(["sim", "--repro", "repro-14-app.json", "toll.toml"]) == 2
    assert "api_token" in capsys.readouterr().err


@needs("native")
def test_repro_names_its_missing_variable(monkeypatch, capsys):
    monkeypatch.delenv("TOLL_ACCOUNT")
    assert run(["sim", "--repro", "repro-14-app.json", *TOLL]) == 2
    assert "TOLL_ACCOUNT" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "events", "chapters"),
    [("recording-1.flt", 423, 3), ("recording-1-own.flt", 104, 2), ("recording-1-application.flt", 105, 3)],
)
def test_recording_opens_whole(name, events, chapters, run_json, capsys):
    assert run(["export", name]) == 0
    output = capsys.readouterr()
    assert (len(output.out.splitlines()), output.err) == (events, "")
    assert len(run_json("replay", name, "--chapters")["chapters"]) == chapters


@pytest.mark.parametrize(
    ("name", "verdict", "operations"), [("recording-1.flt", "linearizable", 27), ("recording-1-own.flt", "valid", 19)]
)
def test_recording_keeps_its_history(name, verdict, operations, run_json):
    report = run_json("check", name)
    assert (report["verdict"], report["ops"]) == (verdict, operations)


def test_node_data_is_read(tmp_path, run_json):
    node = unpacked("data-wal2.tar.gz", tmp_path, ELEVENTH) / "d/n1"
    report = run_json("recover", str(node), "--to", "recovered")
    assert (report["index"], report["term"], report["keys"], report["cut_bytes"]) == (20, 2, 12, 0)


@pytest.mark.processes
def test_cluster_continues_from_node_data(tmp_path):
    data = unpacked("data-wal2.tar.gz", tmp_path, ELEVENTH) / "d"
    command = ("live", "--lines", "--data", str(data), "--for", "1s")
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as runtime:  # short enough for Unix sockets
        done = faultline(Path(runtime), *command, stdin=b"at 0.2 get colour\n")
    assert done.returncode == 0, done.stderr
    assert re.search(r"\bcolour\b.*\bblue\b", done.stdout), done.stdout


@pytest.mark.parametrize(
    ("name", "heading", "batches", "action"),
    [
        ("drill-incident-5.json", "stale-lock-holder: 100 of 100", "✓ ✓ ? ✖ ✓ ✓ ✓", "fencing"),
        ("drill-lab-5.json", "lab: 66 of 100", "? ✓ ✓ ✓ ✖ ✖ ✓ ✓", "repair"),
        ("drill-redis-10.json", "redis-drill: 44 of 100, 2 changes", "✓ ✓ ✖ ✓ ✓ ✓", "redis-cli config rewrite"),
        ("drill-11.json", "toll-drill: 74 of 100", "✓ ✓ ✖ ✓ ✓ ✓", "start all"),
    ],
    ids=["incident", "lab", "servers", "application"],
)
def test_saved_drill_keeps_its_score_and_actions(name, heading, batches, action, capsys):
    assert run(["drills", "--score", name]) == 0
    debrief = capsys.readouterr().out
    assert [text for text in (heading, batches, action) if text not in debrief] == []
    assert run(["drills", "--postmortem", name]) == 0
    assert action in capsys.readouterr().out


def test_saved_application_drill_keeps_its_parameter_and_check(run_json):
    (drill,) = run_json("drills", "drill-11.json")["drills"]
    servers = drill["log"]["servers"]
    assert servers["params"] == {"api_token": "***"}
    assert servers["application"]["passed"] == ["charged-once"]


@pytest.fixture
def outputs():
    return unpacked("outputs.tar.gz", Path("outputs"), ELEVENTH)


@pytest.mark.exhaustive
@needs("native")
def test_page_of_app_is_replaced(outputs):
    page = outputs / "app-toll.html"
    released = page.read_text()
    assert run(["app", *TOLL, "--for", "2s", "--jobs", "1", "--only", "request lost", "--page", str(page)]) == 0
    assert page.read_text() != released


@pytest.mark.exhaustive
def test_page_of_sim_is_replaced(outputs):
    page = outputs / "repro-relay-lost-0.html"
    released = page.read_text()
    options = ("-w", "broadcast", "-n", "2", "--for", "3s", "--rate", "10", "--seeds", "0", "--faults", "none")
    assert run(["sim", *options, "--page", str(page), *RELAY]) == 0
    assert page.read_text() != released


@pytest.mark.exhaustive
def test_page_of_the_debugger_is_replaced(outputs):
    page = outputs / "export-html.html"
    released = page.read_text()
    assert run(["debug", "repro-5.json", "--do", f"export html {page} from 230 to 233"]) == 1
    assert page.read_text() != released
