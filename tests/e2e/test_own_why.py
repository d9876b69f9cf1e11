"""The command that `faultline own` prints for a violation, checked against `faultline export` of the same recording."""

import json
import shlex
import sys
from contextlib import closing
from pathlib import Path

import pytest

from cluster.lab.session.recorded_trace import load_observed_run
from cluster.lab.session.recording import Recording
from tests.cluster.debugger.user_systems.verifier import RawRun
from tests.cluster.user_systems.router import tiny_node
from tests.e2e import cli_process
from tests.e2e.operated_run import run_own, wait_for_successes

pytestmark = pytest.mark.exhaustive

ROOT = Path(__file__).parents[2]
GOSSIP = str(ROOT / "cluster/examples/gossip.py")
RELEASED = ROOT / "tests/released/8989f0a1/recording-1-own.flt"


def explain_recording(runtime, recording, arguments):
    """Run the debugger, check its claims against the exported events, and return how many of each type it has."""
    done = cli_process.faultline(runtime, *arguments, "--json")
    assert done.returncode == 1, done.stderr
    claims = [reason["claim"] for reason in json.loads(done.stdout)["answers"][0]["reasons"]]
    events = list(map(json.loads, cli_process.faultline(runtime, "export", recording).stdout.splitlines()))
    with closing(Recording(recording)) as opened:
        return claims, RawRun(events, load_observed_run(opened).at_us).verify(claims)


def explain_run(runtime, operate, *arguments):
    recording = str(runtime / "my run.flt")
    options = ["--headless", "-n", "2", "--rate", "100", "--record", recording]
    done = run_own(runtime, operate, *options, *arguments, within_s=90, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 1, done.stderr
    (command,) = [shlex.split(line) for line in done.stdout.splitlines() if line.startswith("explain")]
    return explain_recording(runtime, recording, command[2:])


@pytest.mark.processes
def test_stale_read_is_explained_by_its_requests_and_responses(runtime):
    async def operate(lab):
        await lab.until(lambda view: any(check.state == "violated" for check in view.checks.values()))

    claims, checked = explain_run(runtime, operate, "--", sys.executable, tiny_node.__file__, "local")
    operations = [claim for claim in claims if "client" in claim]
    assert checked["message_cited"] == 2 * len(operations) > 0


@pytest.mark.processes
def test_lost_value_is_explained_by_the_dropped_message_that_carried_it(runtime):
    async def operate(lab):
        await lab.order("partition n0 | n1")
        await lab.until(lambda view: view.traffic.counts.dropped)
        await wait_for_successes(lab, 50)  # the first dropped message may be only an acknowledgement

    claims, checked = explain_run(runtime, operate, "-w", "broadcast", "--", sys.executable, GOSSIP, "--no-retry")
    assert [claim["fault"] for claim in claims if claim.get("cause") == "cut"][:1] == [1]
    assert checked["fault_dropped"] == 1


def test_released_recording_is_explained_although_its_witness_has_no_message_ids(runtime):
    recording = str(RELEASED)
    claims, _ = explain_recording(runtime, recording, ["debug", recording, "--do", "why violation"])
    cited = [(claim["step"], claim["message"]["id"]) for claim in claims if claim["type"] == "message_cited"]
    assert cited == [(68, 33), (70, 34), (72, 35), (649, 325), (651, 326)]
