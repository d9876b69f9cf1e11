"""Clusters start from the data of released versions, and reject data of a newer version."""

import json
import re
import shutil
import socket
from pathlib import Path

import pytest

from cluster.server_file.loading import load_server_file
from cluster.telemetry.event_types.traffic import StderrLogged
from scenarios.verdict.verdicts import last_runs
from tests.cluster.lab.node.lab import free_ports
from tests.e2e.cli_process import faultline
from tests.e2e.operated_run import run_own, until_successes
from tests.e2e.test_real_server_files import copy_without_failover
from tests.namespaces import needs_namespaces
from tests.programs import needs
from tests.released.json_keys import assert_keeps_types
from tests.released.samples import (
    EIGHTH,
    FIFTH,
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
from tests.released.test_newer import later_log

pytestmark = [pytest.mark.processes]


@pytest.fixture(autouse=True)
def direct_python(monkeypatch):
    monkeypatch.setenv("PATH", build_direct_path())


@pytest.mark.parametrize(("archive", "folder"), [("data-wal2.tar.gz", "d"), ("data-recovered-snap1.tar.gz", "r")])
@pytest.mark.slow
def test_cluster_starts_from_released_data(archive: str, folder: str, runtime: Path) -> None:
    data = unpacked(archive, runtime) / folder
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "2s", "--json", "--data", str(data))
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert min(leader["term"] for leader in report["leaders"]) > 1  # a new cluster's first term is 1
    assert report["ops"]["ok"] > 0


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("archive", "folder"),
    [("data-wal2.tar.gz", "d"), ("data-recovered-snap1.tar.gz", "r")],
)
def test_value_stored_by_release_is_read(archive, folder, runtime):
    data = unpacked(archive, runtime, SECOND) / folder
    done = faultline(runtime, "live", "--lines", "--data", str(data), "--for", "1s", stdin=b"at 0.2 get colour\n")
    assert done.returncode == 0, done.stderr
    assert re.search(r"\bcolour\b.*\bblue\b", done.stdout), done.stdout


@pytest.mark.slow
def test_released_lab_script_runs(runtime):
    """The outcomes depend on windows as short as 200 ms, so they are checked only in the simulator."""
    options = ("-n", "3", "--script", copied(SECOND / "lab-script.txt", runtime), "--json")
    report = json.loads(faultline(runtime, "live", "--headless", "--for", "3s", *options).stdout)
    assert len(report["script"]) == 5
    assert "every" in [fault["what"].split()[0] for fault in report["faults"]]
    assert (len(report["expectations"]), report["linearizable"]) == (1, True)


@pytest.mark.slow
def test_released_tuning_script_runs(runtime):
    script = copied(THIRD / "tune-script.txt", runtime)
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "3s", "--script", script, "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [line["outcome"] for line in report["script"]] == ["done"] * 3
    assert [period["cause"] for period in report["tunings"]] == ["start", "tune", "undo"]
    assert report["linearizable"] is True


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("file", "servers"),
    [
        pytest.param(THIRD / "etcd.toml", 3, marks=[pytest.mark.slow, needs("etcd")], id="etcd.toml-3"),
        pytest.param(THIRD / "redis.toml", 5, marks=needs("redis-server"), id="redis.toml-5"),
        pytest.param(
            SIXTH / "consul.toml", 3, marks=[pytest.mark.slow, needs("consul"), needs_namespaces], id="consul.toml-3"
        ),
    ],
)
def test_released_server_file_passes(file, servers, runtime):
    arguments = (str(copy_without_failover(file, runtime)), "--headless", "--json")
    done = run_own(runtime, until_successes(100), *arguments, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert (len(report["servers"]), report["verdict"]) == (servers, "pass")


@pytest.mark.slow
@needs("redis-server")
def test_released_server_file_with_parameters_passes(runtime):
    arguments = (copied(FOURTH / "servers.toml", runtime), "--param", "fsync=everysec", "--headless", "--json")
    done = run_own(runtime, until_successes(100), *arguments, XDG_STATE_HOME=str(runtime / "state"))
    assert json.loads(done.stdout)["verdict"] == "pass", done.stdout


@pytest.mark.slow  # its faults last as little as 500 ms, so it needs an idle machine
@needs("redis-server")
def test_released_server_script_runs(runtime):
    script = copied(FOURTH / "servers-script.txt", runtime)
    options = ("--param", "fsync=everysec", "--headless", "--for", "8s", "--script", script, "--json")
    done = faultline(runtime, "own", copied(FOURTH / "servers.toml", runtime), *options, XDG_STATE_HOME=str(runtime))
    report = json.loads(done.stdout)
    assert (len(report["servers"]), [line["outcome"] for line in report["script"]]) == (2, ["done"] * 5)
    assert report["verdict"] == "pass"


@pytest.mark.exhaustive
def test_released_file_attaches_to_a_running_server(runtime):
    file = copied(FOURTH / "attached.toml", runtime)
    assert load_server_file(file, ["lin-kv"]).servers[0].proxy_port == 26392
    with socket.create_server(("127.0.0.1", 0)) as server:
        (port,) = free_ports(1)
        params = ("--param", f"address=127.0.0.1:{server.getsockname()[1]}", "--param", f"port={port}")
        done = faultline(
            runtime, "own", file, *params, "--headless", "--for", "1s", "--json", XDG_STATE_HOME=str(runtime)
        )
    report = json.loads(done.stdout)
    assert (len(report["servers"]), report["verdict"]) == (1, "pass")
    assert str(port) in json.dumps(report["servers"])


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("release", "name"), [(THIRD, "incident-pack"), pytest.param(FOURTH, "cause-pack", marks=pytest.mark.slow)]
)
def test_released_pack_fails_when_broken_and_passes_when_fixed(release, name, runtime):
    pack = unpacked(f"{name}.tar.gz", runtime, release) / name
    done = faultline(runtime, "pair", str(pack), "--json", XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert (report["broken"]["verdict"], report["canonical"]["verdict"]) == ("FAIL", "PASS")


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_released_drill_script_is_scored_by_the_current_rules(runtime):
    script = copied(THIRD / "drill-script.txt", runtime)
    arguments = ("stale-lock-holder", "--seed", "7", "--level", "3", "--script", script, "--json")
    done = faultline(runtime, "drill", *arguments, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stderr
    drill = json.loads(done.stdout)
    verbs = [action["deed"]["verb"] for action in drill["log"]["deeds"]]
    assert " ".join(verbs) == "take severity update pin pin diagnose detail set note over"
    assert (drill["score"]["recovered"], drill["log"]["rules"]) == (True, 3)
    assert {deduction["code"] for deduction in drill["score"]["deductions"]} == {"wrong_severity", "no_answer"}


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_released_drill_script_with_rollback_keeps_its_score(runtime):
    pack = str(unpacked("cause-pack.tar.gz", runtime, FOURTH) / "cause-pack")
    script = copied(FOURTH / "drill-script.txt", runtime)
    arguments = (pack, "--cause", "short_timeout", "--seed", "7", "--level", "3", "--script", script, "--json")
    done = faultline(runtime, "drill", *arguments, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 1, done.stderr  # the diagnosis has no detail
    drill = json.loads(done.stdout)
    assert (len(drill["log"]["deeds"]), drill["score"]["total"]) == (9, 83)


@pytest.fixture
def store(runtime):
    """Copy the released server drill, and return the path of its server file."""
    copied(FIFTH / "store.causes.toml", runtime)
    return copied(FIFTH / "store.toml", runtime)


@pytest.mark.slow
@needs("redis-server", "redis-cli")
@pytest.mark.parametrize("options", [(), ("--wrong-repairs",)], ids=["repair", "wrong repair"])
def test_released_causes_file_is_valid(options, store, runtime):
    arguments = (str(Path(store).with_suffix(".causes.toml")), *options, "--json")
    done = faultline(runtime, "validate", *arguments, within_s=200, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stdout + done.stderr
    (cause,) = json.loads(done.stdout)["causes"]
    assert ("the audit missed" in cause["result"]) == bool(options), cause


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
def test_released_drill_script_with_shell_commands_keeps_its_score(store, runtime):
    script = copied(FIFTH / "drill-script.txt", runtime)
    arguments = ("--servers", store, "--seed", "7", "--level", "3", "--script", script)
    done = faultline(runtime, "drill", *arguments, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 1, done.stderr
    assert "store-drill: 40 of 100" in done.stdout
    assert " 2 acknowledged writes lost" in done.stdout


@pytest.mark.slow  # its faults last as little as 500 ms, so it needs an idle machine
@needs("redis-server")
def test_released_script_with_connection_faults_runs(store, runtime):
    options = ("--headless", "--for", "6s", "--script", copied(FIFTH / "servers-script.txt", runtime), "--json")
    report = json.loads(faultline(runtime, "own", store, *options, XDG_STATE_HOME=str(runtime)).stdout)
    assert ([line["outcome"] for line in report["script"]], report["verdict"]) == (["done"] * 3, "pass")


@pytest.fixture
def pair(runtime):
    """Copy the released drill on a primary and its replica, and return the path of its server file."""
    copied(SIXTH / "pair.causes.toml", runtime)
    return copied(SIXTH / "pair.toml", runtime)


@pytest.mark.slow
@needs("redis-server")
@needs_namespaces
def test_released_script_with_disk_faults_and_suspicions_runs(pair, runtime):
    options = ("--headless", "--for", "21s", "--script", copied(SIXTH / "servers-script.txt", runtime), "--json")
    done = faultline(runtime, "own", pair, *options, within_s=100, XDG_STATE_HOME=str(runtime))
    report = json.loads(done.stdout)
    assert sorted(line["outcome"] for line in report["script"]) == ["done"] * 5 + ["met"] * 2
    assert (done.returncode, report["verdict"]) == (0, "pass")


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@needs_namespaces
def test_released_causes_file_with_health_checks_is_valid(pair, runtime):
    file = str(Path(pair).with_suffix(".causes.toml"))
    done = faultline(runtime, "validate", file, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stdout + done.stderr
    assert "ReplicaDown" in done.stdout


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@needs_namespaces
def test_released_drill_script_that_leaves_damage_keeps_its_score(pair, runtime):
    arguments = (
        "--servers",
        pair,
        "--seed",
        "7",
        "--level",
        "3",
        "--script",
        copied(SIXTH / "drill-script.txt", runtime),
    )
    done = faultline(runtime, "drill", *arguments, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 1, done.stderr
    assert "pair-drill: 70 of 100" in done.stdout
    assert "Redis may evict orders" in done.stdout


@pytest.fixture
def in_seventh_release(runtime, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SEVENTH, runtime / "samples"))
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))


@pytest.mark.slow  # its faults last as little as 500 ms, so it needs an idle machine
@pytest.mark.usefixtures("in_seventh_release")
def test_released_script_with_actions_runs(runtime):
    options = ("--param", "servers=3", "--for", "7s", "--rate", "5", "--seed", "7", "--script", "actions-script.txt")
    report = json.loads(faultline(runtime, "own", "store.toml", *options, "--headless", "--json").stdout)
    assert [line["outcome"] for line in report["script"]] == ["done"] * 3
    assert (len(report["servers"]), len(report["faults"]), report["verdict"]) == (3, 6, "pass")


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_seventh_release")
def test_released_restore_drill_is_valid_and_keeps_its_score(runtime):
    done = faultline(runtime, "validate", "vault.causes.toml", within_s=300)
    assert done.returncode == 0, done.stdout + done.stderr
    options = ("--servers", "vault.toml", "--seed", "7", "--level", "3", "--script", "drill-script.txt", "--json")
    drill = json.loads(faultline(runtime, "drill", *options, within_s=500).stdout)
    assert 80 <= drill["score"]["total"] <= 90
    assert drill["log"]["servers"]["losses"] == []


@pytest.fixture
def in_eighth_release(runtime, monkeypatch):
    monkeypatch.chdir(shutil.copytree(EIGHTH, runtime / "samples"))
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_eighth_release")
@pytest.mark.parametrize(
    ("options", "expected"),
    [((), "HighErrorRate .* both repairs"), (("--wrong-repairs",), "not recover")],
    ids=["repairs", "wrong repair"],
)
def test_released_causes_file_with_releases_is_valid(options, expected, runtime):
    done = faultline(runtime, "validate", "shop.causes.toml", *options, "--json", within_s=500)
    assert done.returncode == 0, done.stdout + done.stderr
    (cause,) = json.loads(done.stdout)["causes"]
    assert re.search(expected, cause["result"])


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_eighth_release")
@pytest.mark.parametrize("cause", [(), ("--cause", "1-826268")], ids=["family", "cause code"])
def test_released_application_drill_keeps_its_cause_and_score(cause, runtime):
    options = ("--family", "application", "--seed", "7", "--level", "3", "--script", "drill-script.txt", "--json")
    done = faultline(runtime, "drill", "--servers", "shop.toml", *cause, *options, within_s=500)
    assert done.returncode == 0, done.stdout + done.stderr
    drill = json.loads(done.stdout)
    assert (drill["log"]["plan"]["cause"], drill["score"]["total"]) == ("short_timeout", 91)
    servers = drill["log"]["servers"]
    assert (servers["losses"], servers["inspection"]["damage"], len(servers["inspection"]["checks"])) == ([], [], 1)


@pytest.fixture
def in_ninth_release(runtime, monkeypatch):
    monkeypatch.chdir(shutil.copytree(NINTH, runtime / "samples"))
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))


def list_sold_tickets(events):
    tickets = set()
    for event in events:
        if isinstance(event, StderrLogged):
            for line in event.lines:
                tickets.update(re.findall(r"sold (T\d+)", line.text))
    return tickets


async def wait_for_sales(lab):
    """Wait for five more tickets. The buyer repeats each request until it succeeds, so earlier retries are over."""
    start = len(lab.heard)
    await lab.until(lambda _: len(list_sold_tickets(lab.heard[start:])) >= 5)
    await lab.until(lambda view: view.nodes["n4"].process == "down")  # the check `opened` needs the opener's write


async def wait_for_sales_after_the_crash(lab):
    await lab.until(lambda view: view.nodes["n2"].epoch > 1)
    await wait_for_sales(lab)


@pytest.mark.slow
@needs("redis-server")
@pytest.mark.usefixtures("in_ninth_release")
def test_released_application_passes_when_fixed(runtime):
    done = run_own(runtime, wait_for_sales, "till.toml", "--param", "mode=set", "--headless", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert report["verdict"] == "pass"
    assert [report["checks"][name]["state"] for name in ("sold-once", "opened")] == ["ok", "ok"]


@pytest.mark.exhaustive
@needs("redis-server")
@pytest.mark.usefixtures("in_ninth_release")
def test_released_aimed_script_fails_the_application_and_keeps_its_report(runtime):
    options = ("--headless", "--script", "aimed-script.txt", "--seed", "7", "--json")
    # The failing check is repeated for the time to recover, which is over 90 s.
    done = run_own(runtime, wait_for_sales_after_the_crash, "till.toml", *options, within_s=240)
    assert done.returncode == 1, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert sorted(fault["what"].split()[0] for fault in report["faults"]) == ["crash", "lose-response", "pause"]
    # On a busy machine, several faults can strike the requests for one ticket.
    assert re.match(r"ticket T\d+ was sold [2-9] times", report["checks"]["sold-once"]["evidence"])
    assert isinstance(report["stall"], dict | None)  # an object if the host stalled
    # The sample lists a finished driver as an unexpected exit, which is wrong.
    assert_keeps_types(NINTH / "report-own.json", report, ignored=("stall", "unexpected_exits.*"))


@pytest.mark.slow  # a run of a few seconds needs an idle machine
@needs("redis-server")
@pytest.mark.usefixtures("in_ninth_release")
@pytest.mark.parametrize(
    ("options", "exit_code", "expected"),
    [("--param mode=set --for 4s", 0, "PASS"), ("--script aimed-script.txt --for 5s --seed 7", 1, "was sold 2 times")],
    ids=["fixed", "aimed"],
)
def test_released_application_keeps_its_verdict_in_a_short_run(options, exit_code, expected, runtime):
    done = faultline(runtime, "own", "till.toml", "--headless", *options.split())
    assert done.returncode == exit_code, done.stdout + done.stderr
    assert expected in done.stdout


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_ninth_release")
@pytest.mark.parametrize(("file", "name"), [("kiosk.causes.toml", "no_replica"), ("team.causes.toml", "no_writes")])
def test_released_causes_file_with_a_runbook_is_valid(file, name, runtime):
    done = faultline(runtime, "validate", file, "--json", within_s=800)
    assert done.returncode == 0, done.stdout + done.stderr
    (cause,) = json.loads(done.stdout)["causes"]
    assert cause["name"] == name
    assert re.search("HighErrorRate .* repair works", cause["result"])


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_ninth_release")
def test_released_drill_script_with_a_needless_change_keeps_its_score(runtime):
    options = ("--seed", "7", "--level", "3", "--script", "drill-script.txt")
    done = faultline(runtime, "drill", "--servers", "kiosk.causes.toml", *options, within_s=800)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "kiosk-drill: 83 of 100" in done.stdout
    assert re.search("−8 +needless change: app still has retries 2", done.stdout)
    assert "no loss" in done.stdout


@pytest.fixture
def in_tenth_release(runtime, monkeypatch):
    monkeypatch.chdir(shutil.copytree(TENTH, runtime / "samples"))
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))


@pytest.mark.slow
@pytest.mark.usefixtures("in_tenth_release")
def test_released_exported_script_runs(runtime):
    options = ("--nodes", "3", "--seed", "7", "--rate", "5", "--script", "exported-script.txt")
    done = faultline(runtime, "live", *options, "--headless", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [line["outcome"] for line in report["script"]] == ["done"] * 4
    assert (len(report["faults"]), report["linearizable"]) == (3, True)


@pytest.mark.slow  # a run of a few seconds needs an idle machine
@needs("redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_released_application_fails_its_cell_in_real_time(runtime):
    options = ("--real-time", "--for", "4s", "--only", "printer to db: LPOP queue: crash", "--json")
    done = faultline(runtime, "app", "booth.toml", *options)
    assert done.returncode == 1, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [cell["failed_checks"] for cell in report["cells"]] == [["every-ticket-prints"]]
    (failure,) = report["failures"]
    recording = Path(failure["repro"])
    assert (recording.suffix, recording.is_file()) == (".flt", True)


@pytest.mark.slow  # a run of a few seconds needs an idle machine
@needs("redis-server")
@pytest.mark.usefixtures("in_tenth_release")
def test_released_script_aimed_at_a_response_loses_a_ticket(runtime):
    options = ("--headless", "--script", "aimed-script.txt", "--for", "5s", "--seed", "7")
    done = faultline(runtime, "own", "booth.toml", *options)
    assert done.returncode == 1, done.stdout + done.stderr
    assert re.search(r"ticket T\d+ was never printed", done.stdout)


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_tenth_release")
def test_released_causes_file_with_listings_is_valid(runtime):
    done = faultline(runtime, "validate", "kiosk.causes.toml", "--json", within_s=800)
    assert done.returncode == 0, done.stdout + done.stderr
    causes = json.loads(done.stdout)["causes"]
    assert [cause["name"] for cause in causes] == ["no_replica", "no_writes"]
    for cause in causes:
        assert re.search("HighErrorRate .* repair works", cause["result"])


@pytest.mark.slow
@pytest.mark.timeout(900)
@needs("redis-server", "redis-cli")
@pytest.mark.usefixtures("in_tenth_release")
def test_released_drill_script_that_deletes_a_customer_lists_its_changes_and_is_capped(runtime):
    """Its release scored it 91, because it compared only the orders."""
    options = ("--cause", "no_replica", "--seed", "7", "--level", "3", "--script", "drill-script.txt")
    done = faultline(runtime, "drill", "--servers", "kiosk.causes.toml", *options, within_s=800)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "kiosk-drill: 40 of 100, data lost, 6 changes not scored" in done.stdout
    assert "keys customer:* in keys: 1 key deleted" in done.stdout
    assert "slowlog-max-len: now 64 (was 128)" in done.stdout


@pytest.mark.slow
@pytest.mark.usefixtures("in_tenth_release")
def test_released_pack_with_wrong_fixes_is_rehearsed(runtime):
    unpacked("figure-pack.tar.gz", Path.cwd(), TENTH)
    done = faultline(runtime, "demo", "./figure-pack", "--rehearse", "--runs", "runs")
    assert done.returncode == 0, done.stdout + done.stderr
    runs = last_runs(Path("runs"), "figure-pack")
    assert (runs["broken"].verdict, runs["canonical"].verdict) == ("FAIL", "PASS")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sample", "summary"),
    [
        (FIFTH / "talk.toml", "3 steps ran and 3 expectations held"),
        (SIXTH / "talk-live.toml", "1 step ran and 1 expectation held"),
        (SEVENTH / "talk.toml", "1 step ran and 1 expectation held"),
    ],
    ids=[FIFTH.name, SIXTH.name, SEVENTH.name],
)
def test_released_talk_is_rehearsed(sample, summary, runtime):
    talk = copied(sample, runtime)
    done = faultline(runtime, "demo", "--talk", talk, "--rehearse", "--runs", str(runtime / "runs"))
    assert done.returncode == 0, done.stdout + done.stderr
    assert summary in done.stdout


@pytest.mark.exhaustive
def test_data_of_newer_version_is_rejected(runtime: Path) -> None:
    data = unpacked("data-wal2.tar.gz", runtime) / "d"
    for node in data.glob("n?"):
        version = later_log(node)
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "2s", "--data", str(data))
    assert done.returncode == 4
    assert f"log version {version + 1} (this faultline reads up to {version})" in done.stderr
