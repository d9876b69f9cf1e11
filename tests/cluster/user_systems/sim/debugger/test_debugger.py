"""`faultline debug` on a repro of a user's program: its recording, stderr beside each step, and branches."""

import subprocess
import sys

import pytest

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.debugger.program import ProgramDebugger
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro, identify_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Finding
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from tui import cli

pytestmark = pytest.mark.exhaustive

# Forwards each value once, so that any lost `forward` loses the value.
NODE = """
import json, sys
values = []
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    def send(dest, **fields):
        print(json.dumps({"src": me, "dest": dest, "body": fields}), flush=True)
    if "message" in body:
        values.append(body["message"])
        print("stored", body["message"], file=sys.stderr)
    if body["type"] == "broadcast":
        send("n1" if me == "n0" else "n0", type="forward", message=body["message"])
    if body["type"] != "forward":
        result = {"messages": values} if body["type"] == "read" else {}
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **result)
"""


@pytest.fixture(scope="module")
def argv(tmp_path_factory):
    path = tmp_path_factory.mktemp("program") / "node.py"
    path.write_text(NODE)
    yield [sys.executable, str(path)]
    stop_fork_servers()


@pytest.fixture
def debugger(argv, tmp_path):
    """A debugger for a run without faults, just before the first `forward` is delivered."""
    runtime = resolve_runtime(argv)
    program = Program(Launcher(runtime), identify_program(argv, runtime))
    options = UserNodeOptions(command=(), workload="broadcast", latency_us=10 * MS)
    plan = build_plan(options, ("n0", "n1"), 2, rate=40, varies_latency=False, duration_us=SECOND, faults="none")
    repro = ProgramRepro(
        program=program.identity,
        finding=Finding("", "", ""),
        trace_hash="",
        plan=plan,
        seeds=(0, 0),
        setup=choose_setup(plan, 0),
    )
    debugger = ProgramDebugger(program, repro, lambda name, data: (tmp_path / name).write_bytes(data))
    debugger.execute("to forward")
    return debugger


@pytest.fixture
def faultline(capsys):
    """Provide a function that runs a command in this process."""

    def run(*arguments):
        code = cli.run(list(arguments))
        return subprocess.CompletedProcess(arguments, code, *capsys.readouterr())

    return run


def forwards(debugger):
    sent = (sent for turn in debugger.run.trace.turns for sent in turn.sent if sent.kind == "forward")
    return [debugger.run.find_message(each.number) for each in sent]


def test_step_shows_only_the_stderr_of_its_turn(debugger):
    first = forwards(debugger)[0]
    lines = debugger.execute("step").text
    assert debugger.step == first.received.step
    assert [line.split() for line in lines if "stderr" in line] == [[first.sent.receiver, "stderr", "stored", "0"]]


def test_command_without_effect_says_why(debugger):
    answer = debugger.execute("heal")
    assert (answer.branch, answer.text[1:]) == ("b", ("no effect: no active faults",))
    with pytest.raises(UsageError, match="no effect: n1 is not down"):
        debugger.execute("restart n1")


def test_dropped_message_is_lost_only_in_its_branch(debugger):
    original = debugger.run
    number = forwards(debugger)[0].sent.number
    assert f"drop m{number}" in debugger.execute("drop").text[0]
    assert [message.lost is not None for message in forwards(debugger)][:2] == [True, False]
    assert debugger.run.violation.evidence.endswith("[0]")
    assert any(f"lost      m{number} " in line for line in debugger.execute("why violation").text)
    comparison = debugger.execute("compare").text
    assert "no violation" in comparison[-2]
    assert "violated" in comparison[-1]
    assert "next leader" not in comparison
    debugger.execute("undo")
    assert debugger.run is original
    assert original.violation is None


def test_delays_add_up_and_survive_a_later_branch(debugger):
    first = forwards(debugger)[0]
    debugger.execute(f"delay m{first.sent.number} 30ms")
    debugger.execute(f"delay m{first.sent.number} 50ms")
    second = forwards(debugger)[1].sent.number
    debugger.execute(f"to m{second}")
    debugger.execute("drop")
    assert forwards(debugger)[0].received.at_us == first.received.at_us + 80 * MS
    assert debugger.run.violation.evidence.endswith("[1]")


def test_delay_outlasts_the_workload(debugger):
    first = forwards(debugger)[0]
    debugger.execute(f"delay m{first.sent.number} 15s")
    assert forwards(debugger)[0].received.at_us == first.received.at_us + 15 * SECOND
    assert debugger.run.violation is None


def test_fault_begins_just_after_the_current_step(debugger):
    debugger.execute("partition n0 | n1 for 11ms")
    assert forwards(debugger)[0].lost.cause == "cut"
    fault = debugger.run.trace.events_at(debugger.step + 1)[0].event
    assert fault.at_us == debugger.branches["a"].at_us(debugger.step) + 1


def test_impossible_command_creates_no_branch(debugger):
    for command, message in [
        ("crash n7", "n7"),
        ("skew n0 1s", "cannot be simulated|not supported|only"),
        ("expect leader within 1s", "works only in a script"),
        ("blame", "use 'why violation'"),
        ("save none.json", "has no violation"),
    ]:
        with pytest.raises(UsageError, match=message):
            debugger.execute(command)
    debugger.execute("to end")
    with pytest.raises(UsageError, match="the workload ended at"):
        debugger.execute("crash n0")
    assert list(debugger.branches) == ["a"]


def test_saved_branch_opens_with_and_without_its_program(debugger, argv, tmp_path, faultline):
    debugger.execute("drop")
    debugger.execute("save branch.json")
    expected = "\n".join(debugger.execute("why violation").text) + "\n"
    path = str(tmp_path / "branch.json")
    for program in ([], argv):
        done = faultline("debug", path, *program, "--do", "why violation")
        assert (done.returncode, done.stdout, done.stderr) == (1, expected, "")
    done = faultline("debug", path, "--do", "crash n0")
    assert (done.returncode, "branches need the program" in done.stderr) == (2, True)
    done = faultline("debug", path, path, *argv, "--do", "why violation")
    assert (done.returncode, "only one repro" in done.stderr) == (2, True)
    (tmp_path / "history.jsonl").write_text(faultline("export", path, "--to", "history").stdout)
    assert faultline("check", str(tmp_path / "history.jsonl")).returncode == 1
    done = faultline("export", path, "--to", "stdin", "--node", "n0")
    assert (done.returncode, "not recorded by `faultline own`" in done.stderr) == (2, True)
    (tmp_path / "edited.py").write_text(NODE.replace("forward", "gossip"))
    done = faultline("debug", path, sys.executable, str(tmp_path / "edited.py"), "--do", "to end")
    assert (done.returncode, "because the program has changed" in done.stderr) == (3, True)
    done = faultline("debug", path, sys.executable, str(tmp_path / "edited.py"), "--do", "crash n99")
    assert (done.returncode, "because the program has changed" in done.stderr) == (2, True)
