"""A sweep passes only if it has tested the faults that the user named, and has seen the nodes recover."""

import json
from pathlib import Path

import pytest

import cluster
from cluster.user_systems.sim import plan
from tests.cluster.user_systems.sim.programs import PYTHON
from tui.cli import run

pytestmark = pytest.mark.exhaustive

ECHO = (str(Path(cluster.__file__).parent / "examples" / "echo.py"), "-w", "echo")
# After its 20th request, it refuses all requests for argv[1] seconds.
TIRING_IDS = """
import json, sys, time
until_s = 0
for count, line in enumerate(sys.stdin):
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", **({"id": count} if count else {})}
    if time.monotonic() < until_s:
        body = {"type": "error", "code": 11}
    if count == 20:
        until_s = time.monotonic() + float(sys.argv[1])
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def sweep(*arguments):
        run(["sim", *arguments, "-n", "1", "--rate", "10", "--for", "8s", "--seeds", "0", "--no-shrink", "--json"])
        return json.loads(capsys.readouterr().out)

    return sweep


def test_only_a_named_kind_must_be_injected(sim):
    assert sim(*ECHO, "--faults", "all")["verdict"] == "good"
    report = sim(*ECHO, "--faults", "pause,partition")  # one node cannot be partitioned
    assert (report["verdict"], report["exit_code"]) == ("vacuous", 3)
    assert report["reason"].startswith("no seed injected partition")


@pytest.mark.parametrize(("refusal_s", "checks"), [("40", []), ("9999", ["recovery"])])
def test_operations_must_work_again_within_the_time_to_recover(sim, monkeypatch, refusal_s, checks):
    monkeypatch.setattr(plan, "SIMULATED_RECOVERY_US", 0)  # a minute is enough here
    Path("node.py").write_text(TIRING_IDS, encoding="utf-8")
    report = sim(PYTHON, "node.py", refusal_s, "-w", "unique-ids", "--faults", "none")
    assert [each["monitor"] for each in report["violations"]] == checks
    assert report["exit_code"] == (1 if checks else 0)
