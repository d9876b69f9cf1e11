"""The debugger's account of a simulated program's state, checked against the raw events of the run."""

import json
import sys

import msgspec
import pytest

from cluster.core.types import MS, SECOND
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.debugger.program import ProgramBranch
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from tests.cluster.debugger.user_systems.test_violation import explain
from tests.cluster.debugger.user_systems.verifier import RawRun
from tui.cli.lab.export import _event_to_dict

pytestmark = pytest.mark.exhaustive

# Each node campaigns for term 1 on a timer, and leads as soon as any peer responds.
NODE = """
import json, sys, threading
def report(**fields):
    print("faultline-state", json.dumps(fields), file=sys.stderr)
def send(dest, **fields):
    print(json.dumps({"src": me, "dest": dest, "body": fields}), flush=True)
def campaign():
    report(role="candidate", term=1)
    send("n1" if me == "n0" else "n0", type="request_vote")
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    if body["type"] == "request_vote":
        send(message["src"], type="grant")
    elif body["type"] == "grant":
        report(role="leader")
    else:
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], echo=body.get("echo"))
    if body["type"] == "init":
        report(role="follower", term=0)
        threading.Timer(0.2 if me == "n0" else 0.4, campaign).start()
"""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    path = tmp_path_factory.mktemp("program") / "node.py"
    path.write_text(NODE)
    options = UserNodeOptions(command=(), workload="echo", latency_us=10 * MS)
    plan = build_plan(options, ("n0", "n1"), 2, rate=40, varies_latency=False, duration_us=SECOND, faults="none")
    yield ProgramBranch(Launcher(resolve_runtime([sys.executable, str(path)])), choose_setup(plan, 0))
    stop_fork_servers()


def verify(run, line):
    events = [_event_to_dict(event) for event in run.recorded if not isinstance(event, HistoryLine)]
    claims = explain(run, line)
    return claims, RawRun(json.loads(msgspec.json.encode(events)), run.at_us).verify(claims)


def test_violation_opens_at_the_message_that_made_the_second_leader(run):
    (violation, turn, *_), checked = verify(run, "why violation")
    assert violation["invariant"] == "election safety"
    assert (turn["step"], turn["node"], turn["input"]["message"]["kind"]) == (run.violation_step, "n1", "grant")
    assert turn["effects"]["fields"] == [["role", "candidate", "leader"]]
    assert checked["state_cited"] == 2
    assert checked["handled"]


def test_campaign_is_traced_to_a_timer(run):
    claims, _ = verify(run, "why role leader of n0")
    assert [claim["input"]["type"] for claim in claims] == ["message_input", "message_input", "timer_input"]
