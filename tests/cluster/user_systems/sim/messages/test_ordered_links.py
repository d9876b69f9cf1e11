"""With `--ordered`, a real program receives each link's messages in order, under strikes and in the debugger."""

import sys

import pytest
from msgspec.structs import replace

import faultline
from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.search.changes import RunChanges, list_records
from cluster.user_systems.sim.search.sweep import open_program
from cluster.user_systems.sim.setup import MessageOverride

pytestmark = pytest.mark.exhaustive

# Numbers its messages, and crashes if one arrives twice or out of order.
NODE = """
import json, sys
sent, latest = 0, {}
for line in sys.stdin:
    message = json.loads(line)
    body, src, me = message["body"], message["src"], message["dest"]
    def send(dest, **fields):
        print(json.dumps({"src": me, "dest": dest, "body": fields}), flush=True)
    if body["type"] == "ping":
        assert body["number"] > latest.get(src, 0)
        latest[src] = body["number"]
        continue
    for sent in (sent + 1, sent + 2):
        send("n1" if me == "n0" else "n0", type="ping", number=sent)
    send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], echo=body.get("echo"))
"""


@pytest.fixture
def argv(tmp_path):
    (tmp_path / "node.py").write_text(NODE)
    return [sys.executable, str(tmp_path / "node.py")]


@pytest.mark.parametrize(("ordered", "verdict"), [(True, "pass"), (False, "violation")])
def test_program_that_assumes_order_passes_only_with_the_option(argv, ordered, verdict):
    options = {"workload": "echo", "nodes": 2, "seeds": range(3), "duration": 10, "rate": 5, "faults": "latency,loss"}
    assert faultline.simulate(program=argv, ordered=ordered, **options).verdict == verdict


def test_delayed_message_and_experiments_keep_the_order(argv):
    options = UserNodeOptions(command=(), workload="echo", latency_us=MS, is_ordered=True)
    plan = build_plan(options, ("n0", "n1"), 2, rate=20, varies_latency=False, duration_us=SECOND, faults="none")
    setup = choose_setup(plan, 0)
    with open_program(argv) as program:
        recorded = []
        run_program(program.launcher, setup, recorded.append)
        ping = [record for record in list_records(recorded).values() if record.type == "ping"][4]
        recorded = []
        delayed = replace(setup, overrides=(MessageOverride(ping.id, 100 * MS),))
        outcome = run_program(program.launcher, delayed, recorded.append)
        assert outcome.findings == ()
        changes = RunChanges(outcome, recorded)
        late = [change for family in changes.list_families() for change in family]
        assert len(late) > 1
        for change in late:
            assert change.cause.kind == "late"
            assert run_program(program.launcher, change.undo(changes.setup)).findings == ()
