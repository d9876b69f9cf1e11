"""Experiments on a failing run: which events count as causes, and how the debugger shows and repeats them."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.failure_story.diagnosis import summarize_experiments
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.debugger.program import ProgramBranch, ProgramDebugger
from cluster.user_systems.sim.repros.repro import ProgramRepro
from cluster.user_systems.sim.search import experiments
from cluster.user_systems.sim.search.changes import RunChanges, list_records
from cluster.user_systems.sim.search.experiments import diagnose
from cluster.user_systems.sim.search.sweep import open_program
from cluster.user_systems.sim.setup import ProgramSetup
from tests.cluster.user_systems.sim.programs import PYTHON

pytestmark = pytest.mark.exhaustive

# A register. On a write, n0 sends two updates to n1, which keeps whichever arrives last and serves all reads.
NODE = """
import json, sys, time
mode = sys.argv[1]
value = None
def send(dest, src=None, **body):
    print(json.dumps({"src": src or me, "dest": dest, "body": body}), flush=True)
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    kind = body["type"]
    def reply(**fields):
        send(message["src"], **{"type": kind + "_ok", "in_reply_to": body["msg_id"], **fields})
    if kind == "init":
        reply()
    elif kind == "update":
        value = body["value"]
        print("stored", value, file=sys.stderr)
        if mode == "fragile" and value == "old" and time.time_ns() // 1000 % 10 != body["digit"]:
            value = 7
    elif kind == "hop" and body["left"]:
        send("n1" if me == "n0" else "n0", type="hop", left=body["left"] - 1)
    elif kind in ("read", "write") and me != (server := "n1" if kind == "read" else "n0"):
        send(server, message["src"], **body)
    elif kind == "write":
        time.sleep(0.01)
        digit = (time.time_ns() // 1000 + 1) % 10
        send("n1", type="update", value="old", digit=digit, padding="x" * 600 + "end")
        time.sleep(0.01)
        send("n1", type="hop", left=0)  # also overtakes the old update, but harmlessly
        time.sleep(0.01)
        send("n1", type="update", value=body["value"])
        reply()
    elif kind == "read" and (body["key"] != "k" or value is None):
        reply(type="error", code=20)
    elif kind == "read" and not (mode == "silent" and value == 7):
        reply(value=value)
"""
SETUP = ProgramSetup(
    seed=0,
    nodes=("n0", "n1"),
    clients=2,
    options=UserNodeOptions(command=(), workload="lin-kv"),
    duration_us=400 * MS,
    faults=("at 0.015 latency n0 > n1 100ms for 10ms", "at 0.2 pause n0 for 10ms"),
    script=("at 0.01 put k 7", "at 0.3 get k"),
)


@pytest.fixture
def open_node(tmp_path):
    (tmp_path / "node.py").write_text(NODE)
    return lambda mode="": open_program([PYTHON, str(tmp_path / "node.py"), mode])


def diagnose_setup(program, setup=SETUP):
    run = ProgramBranch(program.launcher, setup)
    (finding,) = run.outcome.findings
    return run, diagnose(program.launcher, run.outcome, run.recorded, finding)


def test_overtaken_message_is_named_shown_and_repeated(open_node):
    with open_node() as program:
        run, diagnosis = diagnose_setup(program)
        old, new = (each.id for each in list_records(run.recorded).values() if each.type == "update")
        assert [(each.kind, each.messages) for each in diagnosis.causes] == [
            ("overtaken", (old, new)),
            ("fault", (old,)),
        ]
        repro = ProgramRepro(
            program=program.identity,
            finding=run.outcome.findings[0],
            diagnosis=diagnosis,
            trace_hash=run.outcome.trace_hash,
            plan=None,
            seeds=(0, 0),
            setup=SETUP,
        )
        debugger = ProgramDebugger(program, repro, None)

        def execute(command):
            return "\n".join(debugger.execute(command).text)

        assert "n1 stderr stored old" in execute("find containing stored")
        assert "x" * 600 + "end" in execute(f"show m{old}")
        answer = execute("why violation")
        assert f"cause 1: m{old} (update n0 → n1) was overtaken by m{new}" in answer
        assert "n1 stderr stored old" in answer
        assert "pause n0" in answer
        assert execute("experiment 1").endswith("no violation")
        with pytest.raises(UsageError, match="there is no cause 3"):
            execute("experiment 3")


def test_message_that_a_partition_dropped_is_a_cause(open_node):
    with open_node() as program:
        run, diagnosis = diagnose_setup(program, replace(SETUP, faults=("at 0.015 partition n0 | n1 for 100ms",)))
    lost, fault = diagnosis.causes
    assert (lost.kind, fault.kind) == ("lost", "fault")
    assert list_records(run.recorded)[lost.number].body == '{"type":"update","value":7}'


def test_change_after_which_the_witness_times_out_is_no_cause(open_node):
    with open_node("silent") as program:
        _, diagnosis = diagnose_setup(program)
    assert summarize_experiments(diagnosis).startswith("no single change is decisive")


def test_order_is_no_cause_if_any_shift_hides_the_failure(open_node):
    with open_node("fragile") as program:
        _, diagnosis = diagnose_setup(program)
    assert "overtaken" not in [cause.kind for cause in diagnosis.causes]


def test_events_beyond_the_budget_are_counted(open_node, monkeypatch):
    monkeypatch.setattr(experiments, "RUNS_MAX", 3)
    with open_node() as program:
        _, diagnosis = diagnose_setup(program)
    assert (diagnosis.runs, diagnosis.untested) == (3, 1)


def test_messages_keep_their_latency_when_a_change_shifts_them(open_node):
    options = replace(SETUP.options, latency_us=20 * MS, latency_distribution="uniform")
    script = ('at 0.01 send n0 {"type":"hop","left":8}',)
    setup = replace(SETUP, options=options, faults=("at 0.009 pause n0 for 3ms",), script=script)

    def list_delays(run):
        hops = (each for each in list_records(run.recorded).values() if each.type == "hop")
        return [each.changed_us - each.sent_us for each in hops]

    with open_node() as program:
        run = ProgramBranch(program.launcher, setup)
        pinned = replace(RunChanges(run.outcome, run.recorded).setup, faults=())
        assert list_delays(ProgramBranch(program.launcher, pinned)) == list_delays(run)
        assert list_delays(ProgramBranch(program.launcher, replace(pinned, pins=()))) != list_delays(run)
