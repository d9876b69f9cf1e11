"""`faultline app`, with real programs."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from cluster.user_systems.sim.search import lateness
from tests.cluster.sim.sweep.test_dask_engine import farm
from tests.e2e.cli_process import ROOT, environment, faultline
from tests.programs import needs
from tui.cli import run as run_in_process
from tui.cli.app import app as app_module
from tui.cli.launcher_name import LAUNCHER_PATH_VARIABLE

pytestmark = pytest.mark.exhaustive

SHOP = ROOT / "cluster" / "examples" / "shop.toml"
LOST_RESPONSE = "checkout to payments: POST /charges: response lost"
LOST_REQUEST = "checkout to payments: POST /charges: request lost"
LATE_RESPONSE = "checkout to payments: POST /charges: response late"
COURIER = f'"{{python}}", "-S", "{Path(__file__).with_name("courier.py")}"'
DEPOT = f"""
[server.depot]
command = [{COURIER}, "depot", "{{http}}", "{{data}}"]
ports = ["http"]
proxied = ["http"]
"""
SUITE = f"""{DEPOT}
[server.desk]
command = [{COURIER}, "desk", "{{http}}", "{{depot.http.proxy}}"]
ports = ["http"]
proxied = ["http"]
[server.tests]
suite = true
command = [{COURIER}, "suite", "{{desk.http.proxy}}"]
"""
QUICK_RECOVERY = 'time_to_recover = "20s"\n'
NO_FINDING = '[check.nothing]\ncommand = ["true"]\n'
SIMULATED = pytest.param([], marks=needs("native"), id="simulated")
REAL = pytest.param(["--real-time"], marks=pytest.mark.processes, id="real")
REAL_AND_SLOW = pytest.param(["--real-time"], marks=[pytest.mark.processes, pytest.mark.slow], id="real")


def describe_customer(manner):
    command = f'[{COURIER}, "customer", "{{depot.http.proxy}}", "{manner}"]'
    return f"{DEPOT}[server.customer]\ndriver = true\ncommand = {command}\n"


def describe_audit(name):
    return f'[check.{name}]\ncommand = [{COURIER}, "audit", "{{depot.data}}", "{name}"]\nwithin = "0s"\n'


@pytest.fixture
def app(runtime, tmp_path, monkeypatch, capsys):
    """Run the command on a file or its text, and return the JSON report."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))

    def run(file, *words):
        if isinstance(file, str):
            Path("courier.toml").write_text(file)
            file = "courier.toml"
        exit_code = run_in_process(["app", str(file), "--json", "--for", "1s", "--jobs", "1", *words])
        captured = capsys.readouterr()
        assert captured.out, captured.err
        report = json.loads(captured.out)
        assert exit_code == report["exit_code"]
        return report

    return run


def list_results(report):
    return {cell["name"]: cell["result"] for cell in report.get("cells", ())}


def assert_story_of_a_double_charge(report):
    failure = report["failures"][0]
    first, fault, retry = failure["story"]["lines"]
    assert [first["mark"], fault["mark"], retry["mark"]] == ["same", "fault", "added"]
    order = failure["story"]["headline"].split()[1]
    assert f'"{order}"' in first["text"] == retry["text"]
    assert Path(failure["page"]).name in Path(report["page"]).read_text()


@pytest.mark.parametrize("way", [SIMULATED, REAL_AND_SLOW])
def test_shop_charges_twice_only_if_a_response_is_lost_or_late(app, runtime, way):
    report = app(SHOP, "--only", "POST /charges", *way)
    assert report["exit_code"] == 1
    assert list_results(report) == {LOST_REQUEST: "pass", LOST_RESPONSE: "fail", LATE_RESPONSE: "fail"}
    assert_story_of_a_double_charge(report)
    failure = report["failures"][0]
    if way:
        assert "lose-response" in faultline(runtime, "export", failure["repro"]).stdout
    else:
        replay = json.loads(faultline(runtime, "sim", "--json", "--repro", failure["repro"], str(SHOP)).stdout)
        assert replay["trace_hash"] == json.loads(Path(failure["repro"]).read_text())["trace_hash"]
        assert replay["exit_code"] == 1


@needs("native")
def test_cell_of_a_late_response_ends_soon_after_the_timeout_and_its_repro_replays(app, runtime):
    report = app(SHOP, "--only", LATE_RESPONSE, "--pause", "20min")
    assert_story_of_a_double_charge(report)
    [failure] = report["failures"]
    assert failure["story"]["lines"][1]["text"] == "the response is late, and checkout stops waiting after 2.0 s"
    repro = json.loads(Path(failure["repro"]).read_text())
    replay = json.loads(faultline(runtime, "sim", "--json", "--repro", failure["repro"], str(SHOP)).stdout)
    assert (repro["format"], replay["trace_hash"]) == ("faultline repro 15", repro["trace_hash"])
    assert sum(kind["succeeded"] for kind in replay["requests"]) < 100  # those of a few seconds


@needs("native")
def test_commands_in_the_pages_of_a_clone_name_the_start_script_and_the_repro(app, monkeypatch):
    monkeypatch.setenv(LAUNCHER_PATH_VARIABLE, "./faultline")
    monkeypatch.setattr("tui.cli.launcher_name.shutil", SimpleNamespace(which=lambda name: None))
    report = app(SHOP, "--only", LOST_RESPONSE, "--out", "out")
    [failure] = report["failures"]
    table_page = Path(report["page"]).read_text()
    assert re.findall(r"([./]*)faultline (debug|app|sim)", table_page) == [
        ("./", verb) for verb in ("debug", "app", "sim", "app")
    ]
    run_page = Path(failure["page"]).read_text()
    assert f"\n./faultline sim --repro {failure['repro']} " in run_page
    assert "\n./faultline app " in run_page


@needs("native")
def test_manual_shows_the_real_table_of_the_shop(runtime, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    printed = faultline(runtime, "app", str(SHOP)).stdout
    for page in ("README.md", "docs/tutorials/application.md"):
        shown = re.search(r"^VIOLATION .*?(?=```)", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)[0]
        assert printed.startswith(shown), page


@pytest.mark.processes
def test_server_is_restarted_in_real_time(app):
    report = app(describe_customer("fragile") + NO_FINDING, "--real-time", "--only", "restart")
    assert list_results(report) == {"restart of depot": "pass"}


@needs("native")
def test_workers_give_the_same_table(app, tmp_path):
    with farm(tmp_path, "worker") as dask:
        reports = [app(SHOP, *engine) for engine in (("--jobs", "2"), ("--engine", dask.address))]
    assert reports[0] == reports[1]
    assert list_results(reports[0])[LOST_RESPONSE] == "fail"


@pytest.mark.parametrize("way", [SIMULATED, REAL_AND_SLOW])
def test_suite_is_stopped_before_it_deletes_the_evidence(app, way):
    report = app(SUITE + describe_audit("labels"), "--only", "/add/ … request lost", *way)
    assert list_results(report) == {
        "desk to depot: POST /add/parcels/?: request lost": "pass",
        "desk to depot: POST /add/labels/?: request lost": "fail",
    }
    assert report["failures"][0]["story"]["headline"] == "parcel P102 is not among the labels"


@needs("native")
def test_check_that_fails_whenever_the_suite_stops_halfway_blames_no_cell(app):
    report = app(SUITE + describe_audit("deliveries"), "--only", "/add/labels … response lost")
    [cell] = report["cells"]
    assert (report["verdict"], cell["result"]) == ("unknown", "unknown")
    assert cell["reason"].startswith("deliveries also fails if the suite is stopped")


@needs("native")
@pytest.mark.parametrize(
    ("manner", "check", "result", "exited"),
    [
        ("fragile", NO_FINDING, "pass", ["customer"]),
        ("fragile", "", "unknown", ["customer"]),
        ("quitting", NO_FINDING, "unknown", []),
    ],
    ids=["restarted", "restarted without a check", "idle afterwards"],
)
def test_driver_that_exits_because_of_the_fault_is_no_failure(app, manner, check, result, exited):
    [cell] = app(describe_customer(manner) + check, "--only", "response lost")["cells"]
    assert (cell["result"], cell["exited_drivers"]) == (result, exited)


@needs("native")
def test_application_that_breaks_late_in_the_baseline_does_not_pass(app):
    # Without its folder, the depot fails every request. Each cell would have ended by then.
    breaker = '[server.breaker]\ndriver = true\ncommand = ["sh", "-c", "sleep 8; rm -r {depot.data}/store"]\n'
    text = describe_customer("patient").replace('"{data}"]', '"{data}/store"]\ninit = ["mkdir", "{data}/store"]')
    report = app(QUICK_RECOVERY + text + breaker + NO_FINDING, "--for", "10s")
    assert (report["verdict"], report["cells"]) == ("unknown", [])
    assert report["reason"].startswith("without any fault, ")
    assert "add `expect_status = " in report["reason"]


@needs("native")
def test_undecoded_traffic_is_not_a_pass(app):
    report = app(describe_customer("patient") + NO_FINDING)
    assert set(list_results(report).values()) == {"pass"}
    assert (report["verdict"], report["not_tried"][0].partition(":")[0]) == ("vacuous", "customer to depot")


@needs("native")
@pytest.mark.parametrize(
    ("script", "verdict", "reason"),
    [
        ("echo wrong", "violation", "`books` fails without any fault"),
        ("test ! -e {dir}/left && touch {dir}/left", "unknown", "state may lie outside {data}"),
    ],
)
def test_no_cell_runs_unless_the_baseline_passes_twice(app, script, verdict, reason):
    check = f'[check.books]\nprecheck = false\ncommand = ["sh", "-c", "{script}"]\n'
    report = app(describe_customer("fragile") + check)
    assert (report["verdict"], set(list_results(report).values()) - {"not run"}) == (verdict, set())
    assert reason in report["reason"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ('[server.db]\naddress = "127.0.0.1:1"\n' + NO_FINDING, "every cell would run against that live server"),
        (DEPOT, "is not an application"),
        (SUITE, "add a [check.NAME]"),
    ],
    ids=["address", "no application", "suite without a check"],
)
def test_unsuitable_file_is_refused_in_one_line(tmp_path, capsys, text, error):
    (tmp_path / "app.toml").write_text(text)
    assert run_in_process(["app", str(tmp_path / "app.toml")]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert error in line


@pytest.mark.parametrize("words", [("--page", "app.toml"), ("--out", "app.toml/repros")])
def test_path_that_cannot_take_the_results_is_refused_before_any_run(tmp_path, monkeypatch, capsys, words):
    monkeypatch.chdir(tmp_path)
    Path("app.toml").write_text(DEPOT + NO_FINDING)
    assert run_in_process(["app", "app.toml", "--real-time", *words]) == 2
    assert capsys.readouterr().err.startswith(f"faultline: {words[0]}: ")
    assert Path("app.toml").read_text() == DEPOT + NO_FINDING


@needs("native")
def test_story_of_a_server_that_exits_has_its_status_and_a_hint(app):
    server = describe_customer("quitting").replace("driver = true", 'depends_on = ["depot"]')
    [failure] = app(server + NO_FINDING, "--only", "response lost")["failures"]
    assert failure["story"]["lines"][-1] == {"mark": "added", "text": "customer exits with 0"}
    assert 'on_exit = "restart"' in failure["story"]["advice"][0]


@pytest.mark.processes
def test_real_time_is_the_default_without_the_simulator(runtime, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(app_module, "explain_unavailable", lambda: "it needs x86-64 Linux")
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    words = ["app", str(SHOP), "--for", "1s", "--only", "response lost", "--json", "--out", str(tmp_path)]
    assert run_in_process(words) == 1
    captured = capsys.readouterr()
    report = json.loads(captured.out)
    assert report["real_time"]
    assert "running in real time, because the simulator cannot run here" in captured.err
    assert_story_of_a_double_charge(report)
    assert "lose-response" in faultline(runtime, "export", report["failures"][0]["repro"]).stdout


def start_until_failure(runtime, folder, *words):
    """Start a table whose pauses would take very long, and return once it has reported its first failure."""
    (folder / "app.toml").write_text(SUITE + describe_audit("labels"))
    (runtime / "tmp").mkdir()
    command = [sys.executable, "-P", "-m", "tui", "app", "app.toml", "--json", "--for=1s", "--pause=20min", *words]
    variables = environment(runtime, TMPDIR=str(runtime / "tmp"))
    pipe = subprocess.PIPE
    table = subprocess.Popen(
        command, cwd=folder, env=variables, stdout=pipe, stderr=pipe, text=True, start_new_session=True
    )
    assert any("is not among the labels" in line for line in table.stderr)
    return table


@needs("native")
@pytest.mark.processes
def test_interrupt_keeps_the_finished_cells(runtime, tmp_path):
    with start_until_failure(runtime, tmp_path, "--jobs=1") as table:
        os.killpg(table.pid, signal.SIGINT)
        report = json.loads(table.communicate()[0])
    assert (table.returncode, report["verdict"]) == (130, "violation")
    first, *_, last = list_results(report).values()
    assert (first, last) == ("fail", "not run")
    assert (tmp_path / report["failures"][0]["repro"]).is_file()


@needs("native")
def test_story_precedes_the_test_of_lateness_and_an_interrupt_skips_only_that_test(app, monkeypatch, capsys):
    logs = []

    def interrupt(*_):
        logs.append(capsys.readouterr().err)
        raise KeyboardInterrupt

    monkeypatch.setattr(lateness, "continue_run", interrupt)
    report = app(SUITE + describe_audit("labels").replace('"0s"', '"1s"'), "--only=/add/labels", "--stop=1")
    [log] = logs
    [failure] = report["failures"]
    for line in failure["story"]["lines"]:
        assert line["text"] in log
    assert f"saved as {failure['repro']}" in log
    assert "not run" in list_results(report).values()
    assert (report["exit_code"], report["reason"].partition("; ")[2]) == (1, "--stop has left out the others")


@pytest.mark.parametrize("way", [SIMULATED, REAL])
@pytest.mark.processes
def test_kill_leaves_no_process_or_file(runtime, tmp_path, way):
    with start_until_failure(runtime, tmp_path, "--jobs=2", "--only=/add/parcels", *way) as table:
        family = []
        while not any("courier.py" in word for each in family for word in read_command(each)):
            assert table.poll() is None
            family = psutil.Process(table.pid).children(recursive=True)
        table.kill()
    _, alive = psutil.wait_procs(family, timeout=60)
    assert [each for each in alive if each.status() != psutil.STATUS_ZOMBIE] == []
    assert list((runtime / "tmp").iterdir()) == []
    assert list(runtime.glob("faultline/*")) == []


def read_command(process):
    try:
        return process.cmdline()
    except psutil.Error:
        return []
