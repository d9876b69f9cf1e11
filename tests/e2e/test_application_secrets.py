"""No output of an application's run has its secrets. All of them are made up."""

import base64
import json
import zlib
from contextlib import closing

import pytest

from cluster.lab.session.recording import Recording
from tests.e2e import cli_process
from tests.marks import slow_except
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.exhaustive,
    needs("native"),
    needs("redis-server"),
    needs("redis-cli"),
    needs("postgres"),
]

SECRETS = ("madeup", "4111111111111111")
FILE = """
[server.db]
preset = "postgres"
[server.redis]
preset = "redis"
[server.user]
driver = true
command = ["sh", "{dir}/user.sh", "{redis.url}", "{db.url}", "--token=madeupArgument"]
env.API_TOKEN = "madeupVariable"
[check.paid]
within = "0s"
precheck = false
command = ["cat", "{dir}/finding.txt"]
"""
DRIVER = """
redis-cli -u "$1" SETEX token:U7001 60 madeupToken
redis-cli -u "$1" HSET passwords U7001 madeupField
redis-cli -u "$1" SET payment:U7001 4111111111111111
redis-cli -u "$1" -r 12 INCR n
psql -X "$2" -c "CREATE TABLE users (name text NOT NULL, password text)" -c "INSERT INTO users (name, password)
VALUES (NULL, 'madeupRow')"
echo 'login of U7001 with api_key=madeupLog'
"""


@pytest.fixture
def run(runtime, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run_command(*words, status=1):
        result = cli_process.faultline(runtime, *words)
        assert result.returncode == status, result.stdout + result.stderr
        return result.stdout + result.stderr

    return run_command


def collect_outputs(run, folder, text, driver, *, has_text_reports=True):
    """Return the outputs of `own` and `sim` by name. The text reports need a second run of each."""
    (folder / "app.toml").write_text(text)
    (folder / "user.sh").write_text(driver)
    (folder / "finding.txt").write_text("U7001 paid twice with 4111111111111111\ntoken=madeupCheck\n")
    own = ("own", "app.toml", "--headless", "--for", "3s", "--record", "run.rec", "--log-stderr")
    sim = ("sim", "app.toml", "--seeds", "0..0", "--for", "3s", "--faults", "none", "--jobs", "1", "--no-shrink")
    outputs = {}
    if has_text_reports:
        outputs["own"] = run(*own, "--details")
        outputs["sim"] = run(*sim, "--details")
        (folder / "run.rec").unlink()
    outputs["own's JSON"] = run(*own, "--json", "--page", "own.html")
    outputs["sim's JSON"] = run(*sim, "--json", "--page", "sim.html")
    for page in ("own.html", "sim.html"):
        outputs[page] = (folder / page).read_text()
    outputs["repro"] = min(folder.glob("repro-*.json")).read_text()
    frames = zlib.decompress(base64.b64decode(json.loads(outputs["repro"])["recording"]))
    outputs["repro's recording"] = frames.decode(errors="replace")
    with closing(Recording(str(folder / "run.rec"))) as recording:
        outputs["recording"] = repr(list(recording.events(0, recording.event_count)))
    return outputs


def list_leaks(outputs):
    return [(name, word[-80:]) for name, text in outputs.items() for word in text.split() if has_secret(word)]


def has_secret(word):
    return any(secret in word for secret in SECRETS)


def test_requests_logs_and_checks_are_masked_in_every_output(run, tmp_path):
    outputs = collect_outputs(run, tmp_path, FILE, DRIVER)
    assert list_leaks(outputs) == []
    assert [name for name, text in outputs.items() if "U7001 paid twice with ***" not in text] == []
    for kept in ("SETEX token:U7001 60 ***", "STATEMENT:", "Failing row contains (***)", "api_key=***"):
        assert kept in outputs["recording"]
        assert kept in outputs["repro's recording"]
    assert "failed: U7001 paid twice with ***" in run("check", "run.rec", status=1)
    recorded = json.loads(run("check", "run.rec", "--json", status=1))["recorded_checks"]
    assert (recorded[0]["name"], recorded[0]["state"]) == ("paid", "violated")


@pytest.mark.parametrize("has_text_reports", slow_except([False, True], [False]))
def test_crash_is_masked_and_preset_logs_no_statement_without_values(run, tmp_path, has_text_reports):
    driver = DRIVER + "echo 'error: bad token=madeupCrash'; kill -SEGV $$"
    outputs = collect_outputs(run, tmp_path, "request_values = false" + FILE, driver, has_text_reports=has_text_reports)
    assert list_leaks(outputs) == []
    for name in ("recording", "repro's recording"):
        assert "] ERROR:" in outputs[name]
        assert "Failing row" not in outputs[name]
        assert "STATEMENT:  INSERT" not in outputs[name]
    assert "STATEMENT:" not in outputs["recording"]
    assert "log_error_verbosity" not in outputs["repro's recording"]  # it would change the trace hash
