"""What `faultline app` says about a failing suite and an unseen route, and what it keeps out of its outputs."""

import json
import os
import shutil
from pathlib import Path

import pytest

from tests.e2e.test_app_command import COURIER, DEPOT, NO_FINDING, describe_customer
from tests.e2e.test_secrets import read_decoded
from tests.programs import needs
from tests.released.samples import TENTH
from tui.cli import run as run_in_process

pytestmark = pytest.mark.exhaustive

QUICK = ("--for", "1s", "--jobs", "1")


@pytest.fixture
def run(runtime, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    monkeypatch.setenv("PATH", "/usr/bin", prepend=os.pathsep)  # a launcher such as pyenv's is slow to simulate

    def run_command(*words, exit_code):
        code = run_in_process(list(words))
        output = "".join(capsys.readouterr())
        assert code == exit_code, output
        return output

    return run_command


@needs("native")
def test_suite_that_fails_without_faults_shows_its_failed_test_and_its_log(run):
    script = "seq 30; echo '--- FAIL: TestRefund (0.01s)'; echo '    got 404 for madeup42'; seq 30; echo FAIL; exit 1"
    suite = f'[server.tests]\nsuite = true\nenv.API_TOKEN = "madeup42"\ncommand = ["sh", "-c", "{script}"]\n'
    Path("shop.toml").write_text(DEPOT + suite + NO_FINDING)
    output = run("app", "shop.toml", *QUICK, exit_code=1)
    assert "| --- FAIL: TestRefund (0.01s)\n    |     got 404 for ***\n" in output
    assert "log        app-shop-tests.log\n" in output
    lines = Path("app-shop-tests.log").read_text().splitlines()
    assert (len(lines), lines[32]) == (65, "    got 404 for ***")


@pytest.mark.processes
def test_real_time_names_the_routes_that_avoid_a_proxy(run):
    # The watcher is not given the port, so only its open connection shows the route.
    keep_open = "import socket, sys, time; s = socket.create_connection(('127.0.0.1', int(input()))); time.sleep(999)"
    others = f"""
    [server.stray]
    driver = true
    command = [{COURIER}, "customer", "{{depot.http}}", "fragile"]
    [server.archive]
    ports = ["http"]
    file.port = "{{http}}"
    command = [{COURIER}, "depot", "{{http}}", "{{data}}"]
    [server.watcher]
    depends_on = ["archive"]
    command = ["sh", "-c", '"$0" -S -c "$1" < {{archive.data}}/port', "{{python}}", "{keep_open}"]
    """
    Path("shop.toml").write_text(describe_customer("fragile") + others + NO_FINDING)
    output = run("app", "shop.toml", "--real-time", "--only", "request lost", *QUICK, exit_code=3)
    first_lines = output.splitlines()[:4]
    for label, lines in (("Not seen: ", first_lines), ("not tried  ", output.splitlines())):
        routes = [line.removeprefix(label) for line in lines if line.startswith(label) and "proxy" in line]
        stray, watcher = sorted(routes)
        assert watcher.startswith("watcher to archive, ")
        assert stray.startswith("stray to depot, ")
        assert "give it {depot.http.proxy} instead" in stray


@needs("native")
@pytest.mark.parametrize("is_released", [False, True], ids=["new repro", "repro of 0.10.0"])
def test_token_is_in_no_output_but_a_replay_notices_its_change(run, is_released):
    shutil.copy(TENTH / "gate.toml", ".")
    token = ("--param", "api_token=madeupParam")
    outputs = []
    if is_released:
        repro = str(TENTH / "repro-13-token.json")
    else:
        cell = "POST /madeupParam/pay/?: response lost"  # its name in 0.10.0
        outputs.append(run("app", "gate.toml", "--only", cell, *token, *QUICK, exit_code=1))
        assert "POST /***/pay/V102?from=***" in outputs[0]
        repro = "repro-gate-paid-once.json"
    shutil.copy(repro, "saved.json")
    replay = ("sim", "--repro", "saved.json", "gate.toml", "--jobs", "1")
    outputs.append(run(*replay, exit_code=2))
    assert "found with --param 'api_token=***'" in outputs[-1]
    outputs.append(run(*replay, *token, "--json", "--log-dir", "logs", "--page", "replay.html", exit_code=1))
    assert json.loads(outputs[-1].splitlines()[0])["replay"]["reproduced"]
    # Only a repro that has the old value can show that a parameter has changed.
    exit_code, reason = (0, "--param api_token has changed") if is_released else (3, "found no change to the program")
    outputs.append(run(*replay, "--param", "api_token=madeupValid", "--seeds", "0..0", exit_code=exit_code))
    assert reason in outputs[-1]
    Path("saved.json").unlink()
    files = [path for path in Path().rglob("*") if path.suffix in (".json", ".html", ".log")]
    assert len(files) == (3 if is_released else 6)
    outputs += (read_decoded(path).decode(errors="replace") for path in files)
    assert [word for output in outputs for word in output.split() if "madeup" in word] == []
