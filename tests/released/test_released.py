"""Files written by released versions open in this one and give the results that they gave then."""

import base64
import csv
import gzip
import hashlib
import json
import os
import re
import shutil
import subprocess
import zlib
from pathlib import Path

import pytest

from cluster.commands import model, parse_script
from cluster.commands.script import parse_script_lines
from cluster.server_file.loading import load_server_file
from cluster.user_systems.server_spec import dialect_of
from cluster.user_systems.targets import kind_of
from cluster.user_systems.workloads import WORKLOADS
from scenarios.drill.model.actions import parse_drill_script
from scenarios.drill.saved import saved_drill
from scenarios.drill.scoring import effects
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import read_causes_file
from scenarios.drill.servers.planning import build_spec, plan_server_drill
from scenarios.packs.registry import REGISTRY
from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import RecordedPerformance, find_rehearsed_talk, recording_path
from scenarios.verdict.verdicts import last_runs
from tests.programs import needs, require
from tests.released.json_keys import assert_keeps_keys, assert_keeps_types
from tests.released.samples import (
    EIGHTH,
    FIFTH,
    FIRST,
    FOURTH,
    NINTH,
    SECOND,
    SEVENTH,
    SIXTH,
    TENTH,
    THIRD,
    build_direct_path,
    copied,
    unpacked,
)
from tui.cli import run
from tui.cli.lab.replay import open_playback
from tui.cli.user_paths import drills_home
from tui.modes.drill.controller import SCROLLING_PANES
from tui.modes.drill.past import PastDrill
from tui.modes.drill.state import DEBRIEF_PANES
from tui.state import UiState

EARLY_DRILL = Path(__file__).with_name("f4d9b20") / "drill-1.json"
INVARIANT_OPTIONS = ("--watch", "served=served", "--invariant", "rules.py")
JSON_RUN_BY_REPRO = {"repro-11-explore.json": "sim-crash-point-repro", "repro-12-known.json": "sim-application-repro"}
TILL_SEED = ("sim", "till.toml", "--for", "5s", "--seeds", "0..0")
BOOTH_SCRIPT = ("sim", "booth.toml", "--script", "aimed-script.txt", "--for", "5s", "--seeds", "0..0")
WHY_AND_END = ("--do", "why violation", "--do", "to end")
SALE_REQUEST = 'POST /sales {"ticket": "T7", "password": ***}'


def sample_id(value):
    return f"{value.parent.name}/{value.name}" if isinstance(value, Path) else None


@pytest.fixture(autouse=True)
def direct_python(monkeypatch):
    monkeypatch.setenv("PATH", build_direct_path())


@pytest.fixture(autouse=True)
def clean_catalog():
    """Remove the packs that a test has named from the catalog."""
    yield
    REGISTRY.reset()


@pytest.fixture
def run_json(capsys):
    """Run a command with `--json`, check its exit code and return the document."""

    def run_command(*arguments, exit_code=0):
        assert run([*arguments, "--json"]) == exit_code
        return json.loads(capsys.readouterr().out)

    return run_command


@pytest.mark.parametrize(
    ("sample", "operations", "keys"),
    [
        (FIRST / "recording-1.flt", 40, 16),
        (FIRST / "history.jsonl", 40, 16),
        (SECOND / "recording-1.flt", 56, 15),
        (SECOND / "recording-1-messages.flt", 16, 7),
        (SECOND / "history.jsonl", 56, 15),
        (THIRD / "recording-1-tune.flt", 36, 14),
        (THIRD / "recording-1-tune-messages.flt", 12, 6),
        (THIRD / "recording-1-servers.flt", 34, 6),
        (FOURTH / "recording-1-servers.flt", 219, 32),
        (FIFTH / "recording-1-servers.flt", 131, 23),
        (SIXTH / "recording-1-servers.flt", 576, 80),
        (SEVENTH / "recording-1-servers.flt", 64, 11),
    ],
    ids=sample_id,
)
def test_history_is_linearizable(sample, operations, keys, tmp_path, run_json):
    report = run_json("check", copied(sample, tmp_path))
    assert (report["verdict"], report["ops"], report["keys"]) == ("linearizable", operations, keys)


@pytest.mark.parametrize("name", ["history.edn", "history.log"])
def test_jepsen_history_is_not_linearizable(name, tmp_path, run_json):
    assert run_json("check", copied(FIRST / name, tmp_path), exit_code=1)["verdict"] == "not-linearizable"


@pytest.mark.parametrize("name", ["recording-1-own.flt", "history-own.jsonl"])
def test_broadcast_history_has_lost_elements(name, tmp_path, run_json):
    report = run_json("check", copied(THIRD / name, tmp_path), exit_code=1)
    assert (report["verdict"], report["ops"]) == ("invalid", 140)
    (anomaly,) = report["anomalies"]
    assert (anomaly["name"], anomaly["details"]["elements"]) == ("lost", [3, 4, 5, 6, 7, 8])


@pytest.mark.parametrize(
    ("sample", "events"), [(FIRST / "recording-1.flt", 260), (SECOND / "recording-1.flt", 347)], ids=sample_id
)
def test_recording_opens_whole_and_is_exported(sample, events, tmp_path, capsys):
    file = copied(sample, tmp_path)
    playback = open_playback(file)
    playback.recording.close()
    assert playback.damage_warning == ""
    assert playback.initial.nodes.keys() == {"n1", "n2", "n3"}
    assert run(["export", file]) == 0
    exported = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert len(exported) == playback.recording.event_count == events
    leaders = [
        (event["node"], event["term"])
        for event in exported
        if event["event"] == "RoleTaken" and event["role"] == "leader"
    ]
    assert leaders[:2] == [("n2", 1), ("n3", 2)]


@pytest.mark.parametrize(
    ("sample", "starts_s", "leaderless_ms"),
    [(FIRST / "recording-1.flt", [0.0, 1.0, 2.5], 145), (SECOND / "recording-1.flt", [0.0, 0.9, 1.7], 177)],
    ids=sample_id,
)
def test_recording_has_chapters(sample, starts_s, leaderless_ms, tmp_path, run_json):
    chapters = run_json("replay", copied(sample, tmp_path), "--chapters")["chapters"]
    assert [int(chapter["at_s"] * 10) / 10 for chapter in chapters] == starts_s
    crash, election = chapters[1]["said"][:2]
    assert "n2" in crash
    assert "n3" in election
    assert str(leaderless_ms) in election


@pytest.mark.parametrize(
    ("sample", "events", "tuning_changes"),
    [
        (THIRD / "recording-1-tune.flt", 326, 2),
        (THIRD / "recording-1-tune-messages.flt", 139, 1),
        (THIRD / "recording-1-own.flt", 415, 0),
        (THIRD / "recording-1-servers.flt", 133, 0),
        (FOURTH / "recording-1-servers.flt", 176, 0),
        (FIFTH / "recording-1-servers.flt", 128, 0),
    ],
    ids=sample_id,
)
def test_every_kind_of_recording_is_exported_whole(sample, events, tuning_changes, tmp_path, capsys):
    assert run(["export", copied(sample, tmp_path)]) == 0
    output = capsys.readouterr()
    exported = [json.loads(line)["event"] for line in output.out.splitlines()]
    assert (len(exported), exported.count("TuningChanged"), output.err) == (events, tuning_changes, "")


@pytest.mark.parametrize(
    ("sample", "total", "counts"),
    [
        (SIXTH / "recording-1-state.flt", 255, {"StateReported": 8, "StateViolated": 1}),
        (SIXTH / "recording-1-servers.flt", 537, {"OpinionsReported": 160}),
        (SEVENTH / "recording-1-servers.flt", 252, {"StateReported": 36, "StderrLogged": 4}),
        (NINTH / "recording-1-application.flt", 228, {"RequestsLogged": 40, "InterceptionChanged": 6}),
    ],
    ids=sample_id,
)
def test_states_opinions_and_requests_are_exported(sample, total, counts, tmp_path, capsys):
    assert run(["export", copied(sample, tmp_path)]) == 0
    exported = [json.loads(line)["event"] for line in capsys.readouterr().out.splitlines()]
    assert (len(exported), {event: exported.count(event) for event in counts}) == (total, counts)


def test_input_of_user_node_is_exported(tmp_path, capsys):
    assert run(["export", copied(THIRD / "recording-1-own.flt", tmp_path), "--to", "stdin", "--node", "n0"]) == 0
    assert [json.loads(line)["dest"] for line in capsys.readouterr().out.splitlines()] == ["n0"] * 63


@pytest.mark.parametrize(
    ("sample", "count", "index", "text"),
    [
        (THIRD / "recording-1-tune.flt", 2, 0, "threshold 12 (was 8), fanout 2 (was 3)"),
        (THIRD / "recording-1-servers.flt", 4, 1, "etcd2 is isolated"),
        (FOURTH / "recording-1-servers.flt", 6, 3, "replica is stopped"),
        (FIFTH / "recording-1-servers.flt", 7, 4, "refuse db"),
        (SIXTH / "recording-1-servers.flt", 11, 3, "disk hangs on db"),
        (SEVENTH / "recording-1-servers.flt", 6, 4, "action leave store2"),
        (NINTH / "recording-1-application.flt", 6, 2, "lose-response buyer"),
    ],
    ids=sample_id,
)
def test_chapters_name_tuning_and_servers(sample, count, index, text, tmp_path, capsys):
    assert run(["replay", copied(sample, tmp_path), "--chapters"]) == 0
    chapters = capsys.readouterr().out.splitlines()
    assert len(chapters) == count
    assert text in chapters[index]


def test_debugger_steps_over_recorded_settings_change(tmp_path, run_json):
    report = run_json("debug", copied(THIRD / "recording-1-tune-messages.flt", tmp_path), "--do", "to end")
    assert report["answers"][0]["step"] == 329


def test_debugger_finds_lost_message_of_user_node(tmp_path, run_json):
    report = run_json("debug", copied(THIRD / "recording-1-own.flt", tmp_path), "--do", "to lost 3", exit_code=1)
    (answer,) = report["answers"]
    assert answer["step"] == 70
    assert {"gossip", "m34", "n2", "n0"} <= set(answer["text"].split())


def test_debugger_explains_recorded_election(tmp_path, run_json):
    report = run_json(
        "debug", copied(SECOND / "recording-1-messages.flt", tmp_path), "--do", "to end", "--do", "why role leader"
    )
    end, why = report["answers"]
    assert end["step"] == report["steps"] == 414
    assert (why["reasons"][0]["step"], why["reasons"][0]["message"]) == (239, 244)


@pytest.mark.parametrize(
    ("sample", "invariant", "step"),
    [
        (FIRST / "repro-1.json", "leader completeness", 13_914),
        (SECOND / "repro-2.json", "leader completeness", 745),
        (SECOND / "repro-3.json", "", 0),
        (SECOND / "repro-3-violation.json", "reads are fresh", 1324),
        (THIRD / "repro-4.json", "terms begin with leave", 226),
        (THIRD / "repro-5.json", "terms begin with leave", 247),
    ],
    ids=sample_id,
)
def test_repro_replays_the_same_run(sample, invariant, step, tmp_path, run_json):
    report = run_json("sim", "--repro", copied(sample, tmp_path), exit_code=1 if invariant else 0)
    assert (report["monitor"], report["at_step"], report["same"]) == (invariant, step, True)


@pytest.mark.exhaustive
def test_repro_keeps_going_after_its_violation(tmp_path, run_json):
    file = copied(FOURTH / "repro-6.json", tmp_path)
    report = run_json("sim", "--repro", file, exit_code=1)
    assert (report["monitor"], report["at_step"], report["same"]) == ("terms begin with leave", 242, True)
    assert [line["outcome"] for line in report["script"]] == ["done", "met"]
    assert run_json("debug", file, "--do", "to end", exit_code=1)["answers"][0]["step"] == 2681


@pytest.mark.exhaustive
def test_repro_of_a_program_replays_the_same_run(tmp_path, monkeypatch, run_json):
    monkeypatch.chdir(tmp_path)
    file = copied(FOURTH / "repro-7.json", tmp_path)
    report = run_json("sim", "--repro", file, copied(FOURTH / "once.py", tmp_path), exit_code=1)
    assert (report["replay"]["same"], report["replay"]["reproduced"]) == (True, True)
    assert run_json("debug", file, "--do", "to 1", "--do", "to lost 0", exit_code=1)["answers"][1]["step"] == 28


@pytest.mark.exhaustive
def test_program_fails_on_the_same_seeds(tmp_path, monkeypatch, run_json):
    monkeypatch.chdir(tmp_path)
    options = ("-w", "broadcast", "-n", "3", "--for", "3s", "--seeds", "0..3", "--jobs", "1", "--no-shrink")
    (violation,) = run_json("sim", copied(FOURTH / "once.py", tmp_path), *options, exit_code=1)["violations"]
    assert violation["seeds"] == [0, 1, 2], violation


@pytest.mark.exhaustive
def test_repro_with_a_power_loss_keeps_its_causes(tmp_path, monkeypatch, run_json):
    monkeypatch.chdir(tmp_path)
    file = copied(FIFTH / "repro-8.json", tmp_path)
    report = run_json("sim", "--repro", file, copied(FIFTH / "unsynced.py", tmp_path), exit_code=1)
    assert_keeps_keys("sim-program-repro", report)
    assert (report["replay"]["same"], report["replay"]["reproduced"]) == (True, True)
    assert report["violations"][0]["evidence"].endswith("[0]")
    (answer,) = run_json("debug", file, "--do", "why violation", exit_code=1)["answers"]
    claims = [reason["claim"] for reason in answer["reasons"]]
    causes = [(claim["cause"]["kind"], claim["step"]) for claim in claims if claim["type"] == "cause_found"]
    assert causes == [("unsynced-write", 12), ("fault", 14)]


@pytest.mark.exhaustive
def test_repro_with_an_unknown_verdict_replays_its_loop(tmp_path, monkeypatch, run_json):
    monkeypatch.chdir(tmp_path)
    file = copied(FIFTH / "repro-8-unknown.json", tmp_path)
    report = run_json("sim", "--repro", file, copied(FIFTH / "loop.py", tmp_path), exit_code=3)
    assert_keeps_keys("sim-program-unknown", report)
    assert (report["replay"]["same"], report["replay"]["reproduced"]) == (True, True)
    assert "516 messages" in report["unknowns"][0]["evidence"]
    assert run_json("debug", file, "--do", "to end")["answers"][0]["step"] == 1040


@pytest.mark.slow
def test_unsynced_program_loses_elements(tmp_path, monkeypatch, run_json):
    monkeypatch.chdir(tmp_path)
    options = ("-w", "broadcast", "-n", "1", "--for", "3s", "--seeds", "0..3", "--faults", "crash,power")
    (violation,) = run_json("sim", copied(FIFTH / "unsynced.py", tmp_path), *options, exit_code=1)["violations"]
    assert (violation["code"], violation["seeds"]) == ("lost", [0, 3])


@pytest.fixture
def in_sixth_release(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SIXTH, tmp_path / "samples"))


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_sixth_release")
def test_repro_with_state_keeps_its_two_leaders(run_json):
    report = run_json("sim", "--repro", "repro-9.json", "usurper.py", exit_code=1)
    assert (report["replay"]["same"], report["replay"]["reproduced"]) == (True, True)
    assert [violation["monitor"] for violation in report["violations"]] == ["election safety"]
    why, shown = run_json("debug", "repro-9.json", "--do", "why violation", "--do", "show n0", exit_code=1)["answers"]
    cited = [reason["claim"] for reason in why["reasons"] if reason["claim"]["type"] == "state_cited"]
    assert [(claim["node"], claim["step"]) for claim in cited] == [("n1", 27), ("n0", 30)]
    assert all("term 2" in claim["observation"] for claim in cited)
    assert {"commit 2", "last_index 4"} <= set(shown["text"].split(", "))


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_sixth_release")
def test_repro_with_an_invariant_needs_its_options(run_json, capsys):
    file = "repro-9-invariant.json"
    assert run(["sim", "--repro", file, "usurper.py"]) == 2
    assert " ".join(INVARIANT_OPTIONS) in capsys.readouterr().err
    report = run_json("sim", "--repro", file, "usurper.py", *INVARIANT_OPTIONS, exit_code=1)
    assert (report["replay"]["same"], report["replay"]["reproduced"]) == (True, True)
    assert [violation["evidence"] for violation in report["violations"]] == ["n1 served 2 requests"]
    assert run_json("debug", file, "--do", "to 1", "--do", "to served > 1", exit_code=1)["answers"][1]["step"] == 16


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_sixth_release")
def test_state_lines_and_invariant_file_give_the_same_violations(run_json):
    options = ("-w", "echo", "-n", "2", "--for", "3s", "--seeds", "0..0", "--faults", "none", *INVARIANT_OPTIONS)
    report = run_json("sim", "usurper.py", *options, exit_code=1)
    assert_keeps_keys("sim-program", report)
    invariants = {f"invariant {name}" for name in ("commit_is_in_log", "terms_are_positive", "serves_once")}
    assert invariants <= set(report["state_checks"])
    assert {violation["monitor"] for violation in report["violations"]} == {"invariant serves_once", "election safety"}


@pytest.fixture
def in_seventh_release(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SEVENTH, tmp_path / "samples"))


@pytest.mark.exhaustive
@needs("native")
@pytest.mark.usefixtures("in_seventh_release")
def test_repro_of_servers_needs_its_parameter_and_keeps_its_cause(run_json):
    """`replay.same` is not checked, because it depends on the machine's python3."""
    replay = ("sim", "--repro", "repro-10.json", "store.toml")
    assert run(list(replay)) == 2
    report = run_json(*replay, "--param", "servers=3", exit_code=1)
    assert report["replay"]["reproduced"]
    assert_keeps_keys("sim-servers-repro", report)
    (answer,) = run_json("debug", "repro-10.json", "--do", "why violation", exit_code=1)["answers"]
    causes = [reason["step"] for reason in answer["reasons"] if reason["claim"]["type"] == "cause_found"]
    assert (answer["step"], causes) == (145, [36])


@pytest.mark.slow
@needs("native")
@pytest.mark.usefixtures("in_seventh_release")
def test_action_that_damages_the_leader_loses_writes(run_json):
    options = ("--param", "servers=3", "--script", "chop-script.txt", "--for", "2s", "--rate", "5", "--seeds", "0")
    report = run_json("sim", "store.toml", *options, exit_code=1)
    assert {violation["monitor"] for violation in report["violations"]} == {"linearizable", "acked"}


@pytest.mark.exhaustive
@needs("native")
@pytest.mark.usefixtures("in_seventh_release")
def test_repro_of_a_native_program_keeps_its_wrong_total(run_json):
    subprocess.run([require("cc"), "-o", "counter", "counter.c"], check=True)
    file = "repro-9-native.json"
    report = run_json("sim", "--repro", file, "./counter", exit_code=1)
    assert (report["violations"][0]["code"], report["replay"]["reproduced"]) == ("wrong-total", True)
    report = run_json("debug", file, "--do", "to 1", "--do", "to total > 0", "--do", "to end", exit_code=1)
    assert [answer["step"] for answer in report["answers"]] == [1, 11, 342]


@pytest.fixture
def in_eighth_release(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(EIGHTH, tmp_path / "samples"))


def skip_unless_programs_match(sample):
    """Skip the rest of a test if the repro was written with other programs than the system's."""
    dependencies = json.loads(sample.read_text())["dependencies"]
    stored = dependencies["system"] | dependencies["programs"]
    paths = [Path("/usr/bin/python3"), Path("/usr/lib/x86_64-linux-gnu/libc.so.6")]
    if "redis-server" in stored:
        paths.append(Path("/usr/bin/redis-server"))
    for path in paths:
        if not path.exists() or hashlib.blake2b(path.read_bytes(), digest_size=16).hexdigest() not in stored[path.name]:
            pytest.skip(f"the repro fails as it did, but an exact replay needs another {path.name}")


@pytest.fixture
def replay_servers(tmp_path, monkeypatch, run_json):
    """Replay a repro of servers with the system's programs, check that it fails again, and return the report."""

    def replay(sample, *arguments):
        monkeypatch.chdir(shutil.copytree(sample.parent, tmp_path / "samples"))
        monkeypatch.setenv("PATH", "/usr/bin", prepend=os.pathsep)
        report = run_json("sim", "--repro", sample.name, *arguments, exit_code=1)
        assert report["replay"]["reproduced"]
        if sample.name in JSON_RUN_BY_REPRO:
            assert_keeps_keys(JSON_RUN_BY_REPRO[sample.name], report)
        return report

    return replay


@pytest.mark.exhaustive  # not slow, because a skipped test fails its shard
@needs("native")
@pytest.mark.parametrize(
    ("sample", "program", "count"),
    [
        (EIGHTH / "repro-11-crash-point.json", "ledger.toml", "1 of 1 "),
        (EIGHTH / "repro-11-explore.json", "ledger.toml", "1 of 1 "),
        (EIGHTH / "repro-11-every.json", "ledger.toml", "1 of 1 "),
        (NINTH / "repro-12-trigger.json", "slate.toml", "5 of 6 "),
        (NINTH / "repro-12-torn.json", "slate.toml --param mode=page", "6 of 6 "),
    ],
    ids=sample_id,
)
def test_repro_of_servers_loses_its_writes_and_replays_exactly(sample, program, count, replay_servers):
    report = replay_servers(sample, *program.split())
    (lost,) = [violation for violation in report["violations"] if violation["monitor"] == "acked"]
    assert count in lost["evidence"]
    skip_unless_programs_match(sample)
    assert report["replay"]["same"], report["replay"]["difference"]


@pytest.mark.exhaustive  # not slow, because a skipped test fails its shard
@needs("native", "redis-server")
@pytest.mark.parametrize(
    ("sample", "program", "check", "evidence"),
    [
        (NINTH / "repro-12-aimed.json", "till.toml", "sold-once", "ticket T7 was sold 2 times (and 1 more line)"),
        (NINTH / "repro-12-known.json", "till.toml", "sold-once", "ticket T7 was sold 2 times"),
        (TENTH / "repro-13-app.json", "booth.toml", "every-ticket-prints", "ticket T103 was never printed"),
        (TENTH / "repro-13-rpc.json", "teller.toml", "charged-once", "order P101 is twice in charges"),
        (TENTH / "repro-13-script.json", "teller.toml", "booked-once", "order P102 is twice in ledger"),
    ],
    ids=["aimed", "known", "cell", "json-rpc", "evalsha"],
)
def test_repro_of_an_application_fails_its_check_and_replays_exactly(sample, program, check, evidence, replay_servers):
    report = replay_servers(sample, program)
    (violation,) = report["violations"]
    assert (violation["monitor"], violation["evidence"]) == (check, evidence)
    skip_unless_programs_match(sample)
    assert report["replay"]["same"], report["replay"]["difference"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("sample", "fault", "steps"),
    [
        (EIGHTH / "repro-11-crash-point.json", "killed between truncating `values` and writing it", [68, 277]),
        (EIGHTH / "repro-11-explore.json", "power between writing `values` and syncing it", [69, 278]),
        (NINTH / "repro-12-trigger.json", "slate is paused for 382 ms, 1 ms after 'sweeping'", [167, 328]),
        (NINTH / "repro-12-torn.json", "slate loses the unsynced 'write pages (torn)'", [157, 270]),
    ],
    ids=["crash", "power", "trigger", "torn"],
)
def test_repro_keeps_its_crash_point_or_trigger(sample, fault, steps, tmp_path, run_json):
    report = run_json("debug", copied(sample, tmp_path), *WHY_AND_END, exit_code=1)
    violation = report["violations"][0]
    assert (violation["monitor"], violation["at_step"]) == ("linearizable", steps[0])
    assert "key 0 " in violation["evidence"]
    assert fault in report["answers"][0]["text"]
    assert [answer["step"] for answer in report["answers"]] == steps


@pytest.mark.exhaustive
def test_repro_with_a_repeated_fault_keeps_its_fault_numbers(tmp_path, run_json):
    file = copied(EIGHTH / "repro-11-every.json", tmp_path)
    why, end = run_json("debug", file, "--do", "why violation", "--do", "to end", exit_code=1)["answers"]
    claims = [reason["claim"] for reason in why["reasons"]]
    faults = {claim["fault"]: claim["command"] for claim in claims if claim["type"] == "fault_started"}
    assert faults == {2: "pause n1 for 100ms", 3: "pause n1 for 100ms", 4: "action chop n1"}
    (found,) = [claim for claim in claims if claim["type"] == "cause_found"]
    assert (found["number"], found["cause"]["number"], found["step"], end["step"]) == (1, 4, 23, 51)


@pytest.mark.slow
@needs("native")
@pytest.mark.usefixtures("in_eighth_release")
def test_script_with_a_repeated_fault_runs_and_placeholders_expand(run_json):
    options = ("--script", "every-script.txt", "--for", "2s", "--rate", "10", "--seeds", "0..0", "--log-dir", "logs")
    report = run_json("sim", "ledger.toml", *options, exit_code=1)
    assert [line["counts"] for line in report["script"]] == [{"done": 2}, {"done": 1}]
    assert "acked" in {violation["monitor"] for violation in report["violations"]}
    (log,) = Path("logs").rglob("mirror2*")
    assert "m1 has 6 arguments: m0,m2 m0 m2 m0 m1 m2" in log.read_text()


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("native")
@pytest.mark.usefixtures("in_eighth_release")
def test_exploration_finds_the_setting_that_loses_writes(run_json):
    """The failing seed is not checked, because a later version may explore in another order."""
    options = ("--explore", "10m", "--for", "3s", "--rate", "10", "--stop", "1")
    report = run_json("sim", "ledger.toml", *options, exit_code=1)
    assert_keeps_keys("sim-explore", report)
    (lost,) = [violation for violation in report["violations"] if violation["monitor"] == "acked"]
    assert lost["conditions"]["params"] == {"mode": "rewrite"}
    assert report["coverage"]["milestones"]["keys loaded"] > 0


@pytest.mark.slow
@needs("native")
@pytest.mark.usefixtures("in_eighth_release")
def test_ledger_that_renames_its_file_passes(run_json):
    options = ("--param", "mode=rename", "--faults", "crash,power", "--for", "3s", "--rate", "20", "--seeds", "4..7")
    assert run_json("sim", "ledger.toml", *options)["verdict"] == "good"


@pytest.fixture
def in_ninth_release(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(NINTH, tmp_path / "samples"))


def list_claims(answer, claim_type):
    return [reason["claim"] for reason in answer["reasons"] if reason["claim"]["type"] == claim_type]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_ninth_release")
def test_repro_of_an_application_keeps_its_requests_and_aimed_faults(run_json):
    why, end = run_json("debug", "repro-12-aimed.json", *WHY_AND_END, exit_code=1)["answers"]
    assert why["text"].count(SALE_REQUEST) == 2
    between_requests = why["text"].split(SALE_REQUEST)[1]
    assert "the response to buyer is lost" in between_requests
    assert [claim["step"] for claim in list_claims(why, "fault_started")] == [43, 80, 124]
    assert end["step"] == 293


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_ninth_release")
def test_shrunk_repro_of_an_application_keeps_its_cause(run_json):
    why, end = run_json("debug", "repro-12-known.json", *WHY_AND_END, exit_code=1)["answers"]
    (cause,) = list_claims(why, "cause_found")
    assert (cause["number"], cause["step"], end["step"]) == (1, 73, 239)
    assert 'lose-response till after "HINCRBY sales"' in why["text"]


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_ninth_release")
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (("--known", "repro-12-known.json"), "repro-12-known.json: in 1 seed; needs only lost responses"),
        (("--param", "mode=set"), "checks +sold-once, opened"),
    ],
    ids=["known", "fixed"],
)
def test_application_passes_once_its_bug_is_known_or_fixed(options, expected, capsys):
    assert run([*TILL_SEED, "--faults", "partition", *options]) == 0
    output = capsys.readouterr().out
    assert re.search("verdict +PASS", output)
    assert re.search(expected, output)


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_ninth_release")
def test_aimed_script_fails_the_application_and_keeps_its_report(run_json):
    report = run_json(*TILL_SEED, "--script", "aimed-script.txt", exit_code=1)
    assert report["faults"] == {"pause": 1, "lose-response": 1, "crash": 1}
    assert [violation["monitor"] for violation in report["violations"]] == ["sold-once"]
    assert_keeps_types(NINTH / "report-sim.json", report)


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_ninth_release")
def test_aimed_script_is_vacuous_without_its_requests(run_json):
    report = run_json(*TILL_SEED, "--script", "aimed-script.txt", "--param", "mode=set", exit_code=3)
    assert report["verdict"] == "vacuous"
    assert [line["outcome"] for line in report["script"]] == ["cancelled", "done", "cancelled"]


@pytest.fixture
def in_tenth_release(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(TENTH, tmp_path / "samples"))


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_each_operation_of_a_released_application_has_its_own_row(run_json):
    options = ("--for", "2s", "--jobs", "1", "--only=teller to ... response lost")
    report = run_json("app", "teller.toml", *options, exit_code=1)
    assert {cell["fault"] for cell in report["cells"]} == {"response lost"}
    assert {cell["request"]: cell["result"] for cell in report["cells"]} == {
        "POST /rpc (quote)": "pass",
        "POST /rpc (verify)": "pass",
        "POST /rpc (charge)": "fail",
        "EVALSHA ledger (add)": "fail",
        "EVALSHA ledger (count)": "pass",
        "EVALSHA <set> latest": "pass",
        "SCRIPT LOAD": "pass",
    }


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_tenth_release")
def test_repro_of_a_cell_keeps_its_cause_and_requests(run_json):
    commands = ("--do", "why violation", "--do", "requests", "--do", "to end")
    why, requests, end = run_json("debug", "repro-13-app.json", *commands, exit_code=1)["answers"]
    (cause,) = list_claims(why, "cause_found")
    assert (cause["number"], cause["step"], end["step"]) == (1, 76, 312)
    assert "cause 1: 'lose-response printer'" in why["text"]
    assert re.search("T103.* 4 of 75 ", requests["text"])


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_tenth_release")
def test_repro_of_a_changed_setting_keeps_its_violation(run_json):
    report = run_json("sim", "--repro", "repro-13-what-if.json", exit_code=1)
    assert (report["monitor"], report["at_step"], report["same"]) == ("terms begin with leave", 539, True)
    assert "n2 started term 2 with 0 of the 1 pre-votes" in report["evidence"]

    why, end = run_json("debug", "repro-13-what-if.json", *WHY_AND_END, exit_code=1)["answers"]
    assert "pre-vote quorum" in why["text"]
    assert (why["step"], end["step"]) == (539, 1560)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_tenth_release")
def test_repro_of_a_reenactment_keeps_its_shorter_fault(run_json):
    report = run_json("sim", "--repro", "repro-13-reenacted.json")
    assert (report["monitor"], report["same"]) == ("", True)
    details = {line["line"]: line["detail"] for line in report["script"]}
    assert details[3] == "#1 pause n1 for 100ms"

    end, shown = run_json("debug", "repro-13-reenacted.json", "--do", "to end", "--do", "show n1,n3 term")["answers"]
    assert end["step"] == 4261
    assert re.findall(r"(n\d) +term (\d+)", shown["text"]) == [("n1", "2"), ("n3", "2")]


@pytest.fixture
def live_recording(tmp_path):
    return str(unpacked("live-run.tar.gz", tmp_path, TENTH) / "recording-1-live.flt")


def test_live_recording_is_linearizable(live_recording, run_json):
    report = run_json("check", live_recording)
    assert (report["verdict"], report["ops"], report["keys"]) == ("linearizable", 72, 19)


def test_live_recording_is_exported_as_the_same_script(live_recording, capsys):
    assert run(["export", live_recording, "--to", "script"]) == 0
    exported = parse_script(capsys.readouterr().out)
    assert len(exported) == 4
    assert exported == parse_script((TENTH / "exported-script.txt").read_text())


@pytest.mark.exhaustive
def test_shorter_fault_in_a_live_recording_prevents_the_election(live_recording, run_json):
    commands = ("--do", "what if fault lasts 100ms", "--do", "branches")
    report = run_json("debug", live_recording, "--at-fault", "1", *commands)
    assert_keeps_types(TENTH / "report-what-if.json", report)
    assert report["reenactment"]["faithful"]
    elections = report["answers"][0]["what_if"]["measures"]["elections"]
    assert (set(elections["original"]), set(elections["changed"]), elections["is_effect"]) == ({1}, {0}, True)


@pytest.mark.slow
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_table_of_an_application_keeps_its_cells_and_report(run_json):
    """A later version may add cells, so only the four released ones are checked."""
    report = run_json("app", "booth.toml", "--jobs", "1", "--only", "printer to db: LPOP", exit_code=1)
    assert_keeps_types(TENTH / "report-app.json", report)
    cells = {cell["fault"]: cell for cell in report["cells"]}
    results = [cells[fault]["result"] for fault in ("request lost", "response lost", "crash", "pause")]
    assert results == ["pass", "fail", "fail", "pass"]
    assert cells["response lost"]["failed_checks"] == cells["crash"]["failed_checks"] == ["every-ticket-prints"]
    (letter,) = cells["response lost"]["failures"]
    assert cells["crash"]["failures"] == [letter]


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_table_leaves_out_the_requests_of_a_suite(run_json):
    cells = ("--only", "LINDEX queue ... crash", "--only", "RPUSH ... request lost")
    report = run_json("app", "booth-suite.toml", "--param", "mode=peek", "--jobs", "1", *cells)
    assert [cell["result"] for cell in report["cells"]] == ["pass", "pass"]
    not_tried = "\n".join(report["not_tried"])
    left_out = re.search(r"(\d+) faults that --only left out", not_tried)
    assert int(left_out[1]) >= 19  # a later version may add cells
    assert re.search(r"requests .*\btests\b", not_tried), not_tried


@pytest.mark.slow
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_script_aimed_at_a_response_with_data_loses_a_ticket(run_json):
    report = run_json(*BOOTH_SCRIPT, "--no-shrink", exit_code=1)
    assert report["faults"] == {"lose-request": 1, "crash": 1}
    (violation,) = report["violations"]
    assert re.fullmatch(r"ticket T\d+ was never printed", violation["evidence"])


@pytest.mark.exhaustive
@needs("native", "redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_script_aimed_at_a_response_is_vacuous_without_its_request(run_json):
    report = run_json(*BOOTH_SCRIPT, "--param", "mode=peek", exit_code=3)
    assert (report["verdict"], report["faults"]) == ("vacuous", {"lose-request": 1})
    assert [line["outcome"] for line in report["script"]] == ["done", "cancelled"]


@pytest.mark.exhaustive
def test_recording_of_an_application_keeps_its_violation_and_has_no_history(tmp_path, run_json):
    file = copied(NINTH / "recording-1-application.flt", tmp_path)
    report = run_json("debug", file, *WHY_AND_END, exit_code=1)
    (violation,) = report["violations"]
    assert violation["evidence"] == "ticket T3 was sold 2 times (and 1 more line)"
    assert [answer["step"] for answer in report["answers"]] == [44, 49]
    checked = run_json("check", file, exit_code=1)
    assert (checked["verdict"], checked["reason"], checked["ops"]) == ("invalid", "recorded-check", 0)


@pytest.mark.exhaustive
def test_state_log_keeps_its_violation_and_lost_entry(tmp_path, run_json):
    file = copied(NINTH / "raft-test.log", tmp_path)
    report = run_json("check", file, exit_code=1)
    assert (report["kind"], report["state_lines"]) == ("log", 22)
    assert (report["tests"]["violated"], report["tests"]["total"]) == (1, 3)
    (violation,) = report["violations"]
    assert (violation["check"], violation["line"], report["test"]) == ("leader completeness", 24, "TestRestart")
    (warning,) = report["warnings"]
    assert "without entry 1" in warning

    why, end = run_json("debug", file, *WHY_AND_END, exit_code=1)["answers"]
    assert re.search("line 21 +S0 restarts without entry 1", why["text"])
    assert (why["step"], end["step"]) == (21, 22)


def test_mvcc_history_is_valid(tmp_path, run_json):
    report = run_json("check", copied(NINTH / "history-mvcc.jsonl", tmp_path))
    assert (report["verdict"], report["ops"], report["workload"]) == ("valid", 51, "mvcc")


def test_recording_of_servers_keeps_its_logs_and_state(tmp_path, run_json):
    file = copied(SEVENTH / "recording-1-servers.flt", tmp_path)
    first, last, shown = run_json("debug", file, "--do", "to 1", "--do", "to end", "--do", "show all keys")["answers"]
    assert "the password is ***" in first["text"]
    assert (last["step"], re.findall(r"keys +(\d+)", shown["text"])) == (193, ["10", "3", "8"])


def test_recording_with_state_keeps_its_violation(tmp_path, run_json):
    file = copied(SIXTH / "recording-1-state.flt", tmp_path)
    report = run_json("check", file)
    assert (report["verdict"], report["ops"]) == ("valid", 67)
    report = run_json("debug", file, "--do", "to 1", "--do", "to role leader", "--do", "to violation", exit_code=1)
    assert [answer["step"] for answer in report["answers"]] == [1, 34, 47]
    assert [violation["monitor"] for violation in report["violations"]] == ["election safety"]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_sixth_release")
def test_simulated_talk_shows_the_same_numbers(capsys):
    assert run(["demo", "--talk", "talk-simulated.toml", "--runs", "runs", "--rehearse", "--export", "talk.html"]) == 0
    output = capsys.readouterr().out
    assert "n2 and n3 elect n3 in term 2, after 5.6 ms" in output
    assert "1 2 2 / 1 2 2 / 1 2 2" in output
    assert "3 steps ran and 6 expectations held" in output
    assert "exported 3 steps" in output


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_sixth_release")
def test_rehearsal_with_settings_is_exported():
    unpacked("rehearsal.tar.gz", Path.cwd(), SIXTH)
    assert run(["demo", "--talk", "talk-live.toml", "--runs", "runs", "--recorded", "--export", "talk.html"]) == 0
    assert "n1 and n2 elect n1 in term 2" in Path("talk.html").read_text()


@pytest.mark.exhaustive
def test_rehearsal_of_an_incident_is_exported_with_its_picture(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    unpacked("picture-pack.tar.gz", tmp_path, NINTH)
    unpacked("rehearsal.tar.gz", tmp_path, NINTH)
    demo = ("demo", "./picture-pack", "--runs", "runs")
    assert run([*demo, "--list"]) == 0
    assert re.search("picture-pack +recorded", capsys.readouterr().out)
    assert run([*demo, "--export", "demo.html"]) == 0
    assert "exported 1 incident" in capsys.readouterr().out
    encoded = re.findall('data-wide="(.*?)"', Path("demo.html").read_text())
    frames = b"".join(gzip.decompress(base64.b64decode(each)) for each in encoded)
    assert b"receives the request" in frames
    assert b"creates a duplicate" in frames


@pytest.mark.exhaustive
@pytest.mark.usefixtures("in_tenth_release")
def test_pack_with_wrong_fixes_is_valid_and_listed(capsys):
    unpacked("figure-pack.tar.gz", Path.cwd(), TENTH)
    assert run(["validate", "./figure-pack"]) == 0
    assert run(["demo", "./figure-pack", "--runs", "runs", "--list"]) == 0
    wrong_fixes = re.findall(r"Not \w \((.*)\):", capsys.readouterr().out)
    assert wrong_fixes == ["Restart the order service", "Wait twice as long"]


@pytest.mark.parametrize(
    ("name", "recording", "expectations_crc"),
    [
        ("raft", "1a212991d5952436", 3688010138),
        ("gossip", "4b1a5be82ff19531", 2195445822),
        ("phi", "4a38af8459343454", 1800662780),
        ("raft", "cd91552ce482b53d", 124934519),
    ],
)
def test_rehearsal_of_a_shipped_talk_finds_the_version_that_made_it(name, recording, expectations_crc, tmp_path):
    """These are the talks of 0.5.0 and 0.6.0. If you change one, copy it to `scenarios/talks/released/` first."""
    (tmp_path / "talks").mkdir()
    (tmp_path / "talks" / f"{recording}.flt").touch()
    talk = find_rehearsed_talk(load_talk(name), tmp_path)
    assert recording_path(talk, tmp_path).stem == recording
    assert zlib.crc32(repr([step.expect for step in talk.steps]).encode()) == expectations_crc


async def test_talk_finds_its_rehearsal_and_shows_the_same_numbers(tmp_path):
    talk = load_talk(copied(FIFTH / "talk.toml", tmp_path))
    runs = unpacked("rehearsal.tar.gz", tmp_path, FIFTH) / "runs"
    performance = RecordedPerformance(talk, recording_path(talk, runs))
    assert [(await performance.perform(index))[-1].caption for index in range(3)] == [
        "n3 leads term 1.",
        "After 1.4 s, n1 and n2 elect n1.",
        "[bold]n3[/bold] is suspected after 410 ms.",
    ]


@pytest.mark.parametrize(
    ("talk", "length", "last_step"),
    [(FIFTH / "talk.toml", "3 steps", 647), (SIXTH / "talk-live.toml", "1 step", 419)],
    ids=sample_id,
)
def test_rehearsal_is_listed_and_opens_in_the_debugger(talk, length, last_step, tmp_path, run_json, capsys):
    runs = unpacked("rehearsal.tar.gz", tmp_path, talk.parent) / "runs"
    assert run(["demo", "--talk", copied(talk, tmp_path), "--runs", str(runs), "--list"]) == 0
    assert f"{length}, rehearsed" in capsys.readouterr().out
    (recording,) = runs.glob("talks/*.flt")
    assert run_json("debug", str(recording), "--do", "to end")["answers"][0]["step"] == last_step


@pytest.mark.parametrize("archive", [FIRST / "runs.tar.gz", SECOND / "runs-1.tar.gz"], ids=sample_id)
def test_run_directories_are_verified_and_listed(archive, tmp_path, run_json):
    runs = unpacked(archive.name, tmp_path, archive.parent)
    broken = run_json("verify", str(runs / "run-broken"), exit_code=1)
    assert (broken["verdict"], broken["violations"]["count"]) == ("FAIL", 10)
    assert run_json("verify", str(runs / "run-canonical"))["verdict"] == "PASS"
    shutil.move(runs / "run-broken", runs / "20261217-194400.000-stale-lock-holder-broken")
    assert last_runs(runs, "stale-lock-holder")["broken"].verdict == "FAIL"


@pytest.mark.parametrize(
    ("sample", "violations"),
    [
        (EARLY_DRILL, [0, 0, 0, 0, 10, 10, 0, 0, 0]),
        (SECOND / "drill-1.json", [0, 0, 10, 0, 0, 0]),
        (SECOND / "drill-1-stdout.json", [0, 0, 10, 0, 0, 0]),
    ],
    ids=sample_id,
)
def test_saved_drill_is_listed_with_its_score(sample, violations, tmp_path, monkeypatch, run_json, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    drills_home().mkdir()
    file = copied(sample, drills_home() / "20261224-005634-stale-lock-holder.json")
    (drill,) = run_json("drills")["drills"]
    assert drill["log"]["plan"]["slug"] == "stale-lock-holder"
    assert drill["score"]["total"] == 100
    assert [batch["violations"] for batch in drill["log"]["batches"]] == violations

    assert run(["drills", "--score", file]) == 0
    debrief = capsys.readouterr().out
    assert debrief.splitlines()[0].count("100") == 2
    assert " ".join("✖" if count else "✓" for count in violations) in debrief
    assert run(["drills", "--postmortem", file]) == 0
    assert f"{sum(violations)} violations" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("sample", "heading", "batches", "people"),
    [
        (THIRD / "drill-2.json", "stale-lock-holder: 100 of 100", "✓ ✓ ? ? ✖ ✓ ✓", []),
        (THIRD / "drill-3.json", "incident-pack: 36 of 100", "✓ ✓ ? ✓ ✓ ✖ ✓ ✓", ["Blue", "Ann", "Bob", "Instructor"]),
        (FOURTH / "drill-4.json", "cause-pack: 83 of 100", "✓ ✓ ✓ ✓ ✖ ✓ ✓", []),
        (FIFTH / "drill-5.json", "store-drill: 40 of 100", "✓ ✓ ✖ ✓ ✓", ["Ann"]),
        (SIXTH / "drill-6.json", "pair-drill: 70 of 100", "✓ ✓ ✖ ✖ ✓ ✓", []),
        (SEVENTH / "drill-7.json", "vault-drill: 88 of 100", "✓ ✓ ✖ ✖ ✖ ✓ ✓", []),
        (EIGHTH / "drill-8.json", "shop-drill: 91 of 100", "✓ ✓ ✖ ✓ ✓ ✓", []),
        (NINTH / "drill-9.json", "kiosk-drill: 83 of 100", "✓ ✓ ✖ ✓ ✓ ✓", []),
        (TENTH / "drill-10.json", "kiosk-drill: 91 of 100, 9 changes not scored", "✓ ✓ ✖ ✓ ✓ ✓", []),
    ],
    ids=sample_id,
)
def test_saved_drill_is_scored_without_its_incident(sample, heading, batches, people, tmp_path, capsys):
    assert run(["drills", "--score", copied(sample, tmp_path)]) == 0
    debrief = capsys.readouterr().out
    assert [text for text in (heading, batches, *people) if text not in debrief] == []


@pytest.mark.parametrize(("sample", "rules"), [(SECOND / "drill-1.json", 1), (THIRD / "drill-3.json", 2)])
def test_drill_of_earlier_rules_shows_its_stored_score_and_says_so(sample, rules, tmp_path, capsys):
    assert run(["drills", "--score", "--json", copied(sample, tmp_path)]) == 0
    output, notices = capsys.readouterr()
    (drill,) = json.loads(output)["drills"]
    stored = json.loads(sample.read_text())["score"]
    assert (drill["score"]["total"], drill["score"]["parts"]) == (stored["total"], stored["parts"])
    assert f"scoring rules {rules}: its stored score is shown" in notices


def test_saved_server_drill_keeps_its_commands_and_data_loss(tmp_path, capsys):
    file = copied(FIFTH / "drill-5.json", tmp_path)
    assert run(["drills", "--score", file]) == 0
    debrief = capsys.readouterr().out
    assert re.findall(r"\(exit (\d)\)", debrief) == ["1", "0", "0"]
    assert re.search(r"cause +removed", debrief)
    assert run(["drills", "--postmortem", file]) == 0
    assert "2 acknowledged writes lost" in capsys.readouterr().out


@needs("redis-server", "redis-cli")
@pytest.mark.parametrize(
    ("sample", "cause", "action_count"),
    [
        (FIFTH / "store.causes.toml", "", 11),
        (SEVENTH / "vault.causes.toml", "cleanup", 8),
        (EIGHTH / "shop.causes.toml", "short_timeout", 10),
        (NINTH / "kiosk.causes.toml", "no_replica", 11),
        (TENTH / "kiosk.causes.toml", "no_replica", 11),
    ],
    ids=sample_id,
)
def test_server_drill_and_its_script_are_loaded(sample, cause, action_count):
    spec = build_spec(load_server_drill(str(sample), 7, cause))
    choices = plan_server_drill(spec, 7, 3).choices
    script = sample.with_name("drill-script.txt").read_text()
    assert len(parse_drill_script(script, "script", spec, choices)) == action_count


@needs("redis-server", "redis-cli")
def test_server_drill_keeps_its_varied_values_and_fault_script():
    drill = load_server_drill(str(FIFTH / "store.toml"), 7)
    saved = json.loads((FIFTH / "drill-5.json").read_text())
    assert drill.cause.trigger in json.dumps(saved), "the seed picks the same `vary` values"
    assert len(parse_script_lines((FIFTH / "servers-script.txt").read_text(), dialect=dialect_of(drill.lab))) == 3


def test_causes_file_keeps_its_pace_listings_and_files():
    file = read_causes_file(str(TENTH / "kiosk.causes.toml"), 7)
    assert file.pace == "responsive"
    assert (file.files.include, file.files.ignore) == ((".",), ("*.tmp", "scratch/"))
    assert list(file.listing) == ["keys", "settings", "flags", "config"]
    assert [listing.after_inject for listing in file.listing.values()] == [True, True, True, False]
    assert [cause.needs_full_batches for cause in file.cause.values()] == [False, True]


def test_saved_server_drill_keeps_its_damage_and_failover(tmp_path, capsys):
    file = copied(SIXTH / "drill-6.json", tmp_path)
    assert run(["drills", "--score", file]) == 0
    debrief = capsys.readouterr().out
    assert re.search(r"cause +removed", debrief)
    assert re.findall(r"damage +(.*):", debrief) == ["Redis may evict orders"]
    assert "none of 440 orders" in debrief
    assert run(["drills", "--postmortem", file]) == 0
    assert "| T+0:13 | ReplicaDown cleared |" in capsys.readouterr().out


def test_saved_server_drill_keeps_its_outage_and_progress(tmp_path, monkeypatch, run_json, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    drills_home().mkdir()
    copied(SEVENTH / "drill-7.json", drills_home())
    progress = run_json("drills")["progress"]["vault-drill"]
    assert (progress["causes"], progress["solved"]) == (1, {"cleanup": 88})
    assert run(["drills", "--postmortem"]) == 0
    postmortem = capsys.readouterr().out
    assert re.search(r"T\+0:09 .* 248 requests .* 18\.7 s", postmortem)
    assert "386 acknowledged writes" in postmortem
    assert "27.5 of 30" in postmortem


def test_saved_application_drill_keeps_its_commands_and_cause_code(tmp_path, capsys):
    file = copied(EIGHTH / "drill-8.json", tmp_path)
    assert run(["drills", "--score", file]) == 0
    debrief = capsys.readouterr().out
    assert "383 acknowledged writes" in debrief
    commands = ["app releases", "app deploy 1.1", "app set retries 2", "redis-cli -a *** ping"]
    assert re.findall(r"\$ (.*) \(exit 0\)", debrief) == commands
    assert run(["drills", "--postmortem", file]) == 0
    assert re.search(r"--cause 1-826268 .*--family application", capsys.readouterr().out)


@pytest.mark.parametrize("option", ["--score", "--postmortem"])
def test_saved_server_drill_keeps_its_trial_and_leftovers(option, tmp_path, capsys):
    assert run(["drills", option, copied(NINTH / "drill-9.json", tmp_path)]) == 0
    text = capsys.readouterr().out.lower()
    assert "381 acknowledged writes" in text
    assert "after a short stall, the service recovered by itself" in text
    assert re.search("needless:? +app still has retries 2", text)
    assert re.search("changed:? +db has slowlog-max-len 64", text)
    unescaped = text.replace("\\", "")  # the postmortem is Markdown
    commands = re.findall(r"\$ (.*) \(exit 0\)", unescaped)
    assert (len(commands), commands[-1]) == (5, "echo ***")


@pytest.mark.parametrize("option", ["--score", "--postmortem"])
def test_saved_server_drill_keeps_its_lasting_changes(option, tmp_path, capsys):
    assert run(["drills", option, copied(TENTH / "drill-10.json", tmp_path)]) == 0
    text = capsys.readouterr().out.lower()
    assert "91 of 100" in text
    changes = re.findall(r"^[- ] (?:changed|removal|access|integrity):? +(.*)", text, re.MULTILINE)
    assert len(changes) == 9
    assert "db setting slowlog-max-len: now 64 (was 128)" in changes
    assert "kiosk token: changed (value not shown)" in changes
    assert "notes.txt: added, mode 644" in changes
    assert "prices.txt: removed" in changes
    assert re.search("reverted:? +db setting min-replicas-to-write", text)


@pytest.mark.parametrize(
    ("sample", "name", "causes", "solved", "recovery_and_impact"),
    [
        (EIGHTH / "drill-8.json", "20261231-215854-shop-drill", 1, {"short_timeout": 91}, (9.2, 105)),
        (NINTH / "drill-9.json", "20270102-085050-kiosk-drill", 1, {"no_replica": 83}, (8.1, 42)),
        (TENTH / "drill-10.json", "20270104-132605-kiosk-drill", 2, {"no_replica": 91}, (6.8, 39)),
    ],
    ids=[EIGHTH.name, NINTH.name, TENTH.name],
)
def test_saved_drill_keeps_its_progress_and_trend(
    sample, name, causes, solved, recovery_and_impact, tmp_path, monkeypatch, run_json
):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    drills_home().mkdir()
    copied(sample, drills_home() / f"{name}.json")
    report = run_json("drills")
    slug = name.split("-", 2)[-1]
    progress = report["progress"][slug]
    assert (progress["causes"], progress["solved"]) == (causes, solved)
    (trend,) = report["trends"]
    assert [(attempt["recover_s"], attempt["impact"]) for attempt in trend["attempts"]] == [recovery_and_impact]


@pytest.mark.exhaustive
@pytest.mark.parametrize("sample", sorted(FIRST.parent.glob("*/drill-*[0-9].json")), ids=sample_id)
def test_saved_drill_fills_every_pane_of_the_debrief(sample):
    view = PastDrill(saved_drill.read(sample)).view
    assert view.debrief.total == json.loads(sample.read_text())["score"]["total"]
    for pane in DEBRIEF_PANES:
        assert any(SCROLLING_PANES[pane](view, UiState(), 80, 24)), pane


def test_saved_drill_is_exported_with_escaped_name(tmp_path, capsys):
    assert run(["drills", "--csv", copied(THIRD / "drill-2.json", tmp_path)]) == 0
    row = next(csv.DictReader(capsys.readouterr().out.splitlines()))
    assert (row["name"], row["score"]) == ("'=Ann", "100")


def test_measured_effects_are_read(tmp_path):
    copied(SECOND / "effects-1.json", tmp_path / "double-refund.json")
    found = effects.load_effects(tmp_path, "double-refund")
    assert found.measured_locally
    assert len(found.single_change_runs) == 6
    assert found.minimal_fix == ("idempotency=on", "key=saga+step+kind", "store=same_txn")


def test_settings_are_read_with_their_lines(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "faultline").mkdir()
    file = copied(SECOND / "config.toml", tmp_path / "faultline")
    assert run(["config"]) == 0
    rows = [line.split()[1:] for line in capsys.readouterr().out.splitlines() if f"{file}:" in line]
    values = ["paper", "ascii", "reduced", "at-once", "off", "off", "osc52"]
    assert rows == [[value, f"{file}:{line}"] for line, value in enumerate(values, 1)]


@pytest.mark.exhaustive
def test_settings_locate_their_pack(tmp_path, monkeypatch, run_json):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    unpacked("incident-pack.tar.gz", tmp_path / "faultline/packs", THIRD)
    copied(THIRD / "config.toml", tmp_path / "faultline")
    assert "incident-pack" in [incident["slug"] for incident in run_json("incidents")]


def test_pack_with_causes_is_valid(tmp_path):
    assert run(["validate", str(unpacked("cause-pack.tar.gz", tmp_path, FOURTH) / "cause-pack")]) == 0


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("release", "slug", "broken", "fixed"),
    [
        (THIRD, "incident-pack", "run-broken", "run-fixed"),
        (FIFTH, "timing-pack", "run-broken", "run-fixed"),
        (NINTH, "picture-pack", "runs/*-broken", "runs/*-canonical"),
    ],
    ids=[THIRD.name, FIFTH.name, NINTH.name],
)
def test_pack_is_valid_and_its_runs_are_verified(release, slug, broken, fixed, tmp_path, run_json):
    for archive in release.glob("*.tar.gz"):
        unpacked(archive.name, tmp_path, release)
    pack = str(tmp_path / slug)
    run_json("validate", pack)
    for pattern, exit_code, expected in ((broken, 1, ("FAIL", 8)), (fixed, 0, ("PASS", 0))):
        (run_dir,) = tmp_path.glob(pattern)
        report = run_json("verify", str(run_dir), "--incident", pack, exit_code=exit_code)
        assert (report["verdict"], report["violations"]["count"]) == expected


@pytest.mark.parametrize(("archive", "folder"), [("data-wal2.tar.gz", "d"), ("data-recovered-snap1.tar.gz", "r")])
def test_node_data_of_the_first_release_is_read(archive, folder, tmp_path, run_json):
    node = unpacked(archive, tmp_path) / folder / "n1"
    report = run_json("recover", str(node), "--to", str(tmp_path / "recovered"))
    assert (report["index"], report["term"], report["keys"], report["cut_bytes"]) == (24, 2, 12, 0)


@pytest.mark.parametrize(
    ("sample", "servers"),
    [
        (THIRD / "etcd.toml", 3),
        (FOURTH / "servers.toml", 2),
        (SIXTH / "consul.toml", 3),
        (SIXTH / "pair.toml", 2),
    ],
    ids=sample_id,
)
def test_server_file_has_its_servers(sample, servers):
    assert len(load_server_file(str(sample), WORKLOADS).servers) == servers


@pytest.mark.parametrize(
    ("sample", "server_file", "params", "commands"),
    [
        (FOURTH / "servers-script.txt", "servers.toml", {}, 5),
        (SIXTH / "servers-script.txt", "pair.toml", {}, 7),
        (SEVENTH / "actions-script.txt", "store.toml", {"servers": "3"}, 3),
        (SEVENTH / "chop-script.txt", "store.toml", {"servers": "3"}, 1),
        (EIGHTH / "every-script.txt", "ledger.toml", {}, 2),
    ],
    ids=sample_id,
)
def test_server_script_has_its_commands(sample, server_file, params, commands):
    servers = load_server_file(str(sample.with_name(server_file)), WORKLOADS, params)
    dialect = kind_of(servers).build_dialect()
    assert len(parse_script_lines(sample.read_text(), dialect=dialect)) == commands


@pytest.mark.parametrize(
    ("sample", "cause"),
    [(SIXTH / "pair.causes.toml", "firewall"), (NINTH / "team.causes.toml", "no_writes")],
    ids=sample_id,
)
def test_causes_file_has_its_cause(sample, cause):
    assert cause in read_causes_file(str(sample), 7).cause


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("sample", "counts"),
    [
        (SECOND / "lab-script.txt", [{"done": 1}] * 3 + [{"met": 1}, {"done": 2}]),
        (THIRD / "tune-script.txt", [{"done": 1}] * 3),
        (TENTH / "exported-script.txt", [{"done": 1}] * 4),
    ],
    ids=sample_id,
)
def test_lab_script_runs_in_the_simulator(sample, counts, tmp_path, run_json):
    options = ("-n", "3", "--calm", "--seeds", "0", "--jobs", "1", "--out", str(tmp_path))
    report = run_json("sim", *options, "--script", copied(sample, tmp_path))
    assert [line["counts"] for line in report["script"]] == counts


def test_script_has_its_commands():
    script = parse_script((FIRST / "drill.txt").read_text())
    expected = [model.Pause, model.Put, model.Partition, model.Rumour, model.RandomLinkFault]
    assert [type(command) for _, command in script] == expected
