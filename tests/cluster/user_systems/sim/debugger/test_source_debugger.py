"""The `pdb` command and `breakpoint()`, with real nodes."""

import re
import subprocess
import sys
import threading
from contextlib import nullcontext

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.debugger.program import ProgramDebugger
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro, identify_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Finding
from cluster.user_systems.sim.run.state_options import StateOptions
from cluster.user_systems.sim.runtimes import process
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

HANDLERS = """
import asyncio, json, select, sys, threading, time
count = 0
def send(message, **fields):
    body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"], **fields}
    sys.stdout.write(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}) + "\\n")
    sys.stdout.flush()
def answer(message):
    global count
    count += 1
    pass  # hook
    send(message, echo=message["body"]["echo"])
def term():
    return count % 3
def dispatch(message):
    {"init": send, "echo": answer}[message["body"]["type"]](message)
"""
LOOPS = {
    "blocking": "for line in sys.stdin:\n    dispatch(json.loads(line))",
    "select": """
raw = open(0, "rb", buffering=0)
while True:
    if select.select([raw], [], [], 0.05)[0]:
        dispatch(json.loads(raw.readline()))
""",
    "threads": "for line in sys.stdin:\n    threading.Thread(target=dispatch, args=[json.loads(line)]).start()",
    "asyncio": """
async def handle(message):
    await asyncio.sleep(0)
    dispatch(message)
async def main():
    while line := await asyncio.to_thread(sys.stdin.readline):
        await asyncio.create_task(handle(json.loads(line)))
asyncio.run(main())
""",
}
JAVASCRIPT = """
require('readline').createInterface({ input: process.stdin }).on('line', (line) => {
  const { src, dest, body } = JSON.parse(line);
  const response = { type: `${body.type}_ok`, in_reply_to: body.msg_id, echo: body.echo };
  if (body.echo) debugger;
  console.log(JSON.stringify({ src: dest, dest: src, body: response }));
});
"""


class ScriptedConsole:
    open = nullcontext

    def __init__(self, commands):
        self.commands = iter(commands)
        self.lines = []

    def show(self, line):
        self.lines.append(line)

    def read(self, prompt):
        return next(self.commands, "quit")


@pytest.fixture(autouse=True)
def _stop_fork_servers():
    yield
    stop_fork_servers()


def write_node(tmp_path, loop="blocking", hook="pass"):
    path = tmp_path / "node.py"
    path.write_text(HANDLERS.replace("pass  # hook", hook) + LOOPS[loop])
    return [sys.executable, str(path)]


def open_debugger(argv, script=(), watches=()):
    runtime = resolve_runtime(argv)
    program = Program(Launcher(runtime, state_options=StateOptions(watches=watches)), identify_program(argv, runtime))
    options = UserNodeOptions(command=(), workload="echo", latency_us=10 * MS)
    plan = build_plan(options, ("n0",), 2, rate=40, varies_latency=False, duration_us=SECOND, faults="none")
    setup = replace(choose_setup(plan, 0), stalls_threads=True, script=script)
    finding = Finding("", "", "")
    repro = ProgramRepro(program=program.identity, finding=finding, trace_hash="", plan=plan, seeds=(0, 0), setup=setup)
    return ProgramDebugger(program, repro, None)


def go_to_third_echo(debugger):
    turn = [turn for turn in debugger.run.trace.turns if turn.input_kind == "echo"][2]
    debugger.execute(f"to m{turn.trigger}")
    return turn


def run_pdb(debugger, *commands):
    debugger.console = console = ScriptedConsole(commands)
    return debugger.execute("pdb").text[0], console.lines


@pytest.mark.parametrize("loop", LOOPS)
def test_pdb_opens_in_the_handler_of_the_step(tmp_path, loop):
    debugger = open_debugger(write_node(tmp_path, loop))
    turn = go_to_third_echo(debugger)
    result, lines = run_pdb(debugger, 'p message["id"], count', "next", "p count", "next", "step", "where")
    assert re.match(rf"step {turn.step}, .* s: n0 handles echo m{turn.trigger} from c\d", lines[0])
    assert lines[2].endswith("node.py(10)answer()")
    assert lines[4] == f"({turn.trigger}, 2)"
    assert "3" in lines
    assert lines[-2].endswith("node.py(4)send()")
    assert all("node.py" in line for line in lines if re.search(r"\.py\(\d+\)", line))
    assert result.endswith("the rerun was stopped")


def test_pdb_opens_at_the_line_that_sends(tmp_path):
    debugger = open_debugger(write_node(tmp_path))
    turn = go_to_third_echo(debugger)
    debugger.execute(f"to {turn.step + 1}")
    _, lines = run_pdb(debugger, "p count")
    assert "n0 sends echo_ok" in lines[0]
    assert lines[2].endswith("node.py(6)send()")
    assert lines[4] == "3"


def test_next_stays_in_its_coroutine_and_stops_at_its_end(tmp_path):
    debugger = open_debugger(write_node(tmp_path, "asyncio"))
    go_to_third_echo(debugger)
    _, lines = run_pdb(debugger, "break handle", "continue", "clear 1", "next", "next")
    assert [line for line in lines if line.startswith("-")][1:] == [
        "-> await asyncio.sleep(0)",
        "-> dispatch(message)",
        "--Return--",
        "-> dispatch(message)",
    ]


def test_time_stands_still_at_the_prompt(tmp_path):
    debugger = open_debugger(write_node(tmp_path))
    go_to_third_echo(debugger)
    _, lines = run_pdb(debugger, "p time.time()", "time.sleep(1)", "next", "p time.time()")
    assert lines[5] == "*** RuntimeError: cannot wait while virtual time stands still"
    assert lines[4] == lines[-1]


def test_time_at_the_prompt_is_not_a_hang(tmp_path, monkeypatch):
    class SlowClock:
        """Reports the node as blocked for a minute at each prompt."""

        prompts = 0

        def __init__(self, _pid):
            self.began = SlowClock.prompts

        def measure_s(self, **_options):
            return 60 * (SlowClock.prompts - self.began)

    def think():
        for command in ("next", "next", "continue"):
            SlowClock.prompts += 1
            yield command

    debugger = open_debugger(write_node(tmp_path))
    go_to_third_echo(debugger)
    monkeypatch.setattr(process, "BusyTime", SlowClock)
    debugger.console = ScriptedConsole(think())
    assert debugger.execute("pdb").text[0].endswith("without reaching another breakpoint")


@pytest.mark.parametrize("hook", ["breakpoint()", "import pdb; pdb.set_trace()"])
def test_breakpoint_keeps_the_trace_and_stops_from_the_step_on(tmp_path, hook):
    plain = open_debugger(write_node(tmp_path, "threads")).run.outcome
    debugger = open_debugger(write_node(tmp_path, "threads", hook))
    assert plain.stalls
    assert debugger.run.outcome.trace_hash == plain.trace_hash
    assert "node.py, line 11" in debugger.run.outcome.notes["breakpoint"]
    go_to_third_echo(debugger)
    _, lines = run_pdb(debugger, "continue", "p count", "continue", "p count")
    assert [line for line in lines if line.isdigit()] == ["3", "4"]


def test_step_without_a_node_names_an_alternative(tmp_path):
    debugger = open_debugger(write_node(tmp_path), script=("at 0.5 pause n0 for 100ms",))
    turn = go_to_third_echo(debugger)
    debugger.execute(f"to {debugger.run.find_message(turn.trigger).sent.step}")
    with pytest.raises(UsageError, match=f"belongs to a client or a service: use 'to {turn.step}'"):
        run_pdb(debugger)
    debugger.execute("to fault")
    with pytest.raises(UsageError, match="no node runs: go to a step"):
        run_pdb(debugger)


def test_edit_may_add_a_breakpoint_but_not_change_the_run(tmp_path):
    debugger = open_debugger(write_node(tmp_path))
    go_to_third_echo(debugger)
    write_node(tmp_path, hook="breakpoint()")
    assert run_pdb(debugger, "continue")[1][-2].endswith("node.py(12)answer()")
    write_node(tmp_path, hook="time.sleep(0.001)")
    with pytest.raises(UsageError, match="the rerun differs before this step"):
        run_pdb(debugger)


def test_exit_opens_in_the_handler_that_failed(tmp_path):
    debugger = open_debugger(write_node(tmp_path, hook="assert count < 3"))
    debugger.execute("to violation")
    _, lines = run_pdb(debugger, "p count")
    assert lines[2].endswith("answer()")
    assert lines[4] == "2"


def test_state_violation_opens_in_the_step_that_caused_it(tmp_path):
    debugger = open_debugger(write_node(tmp_path), watches=(("term", "term()"),))
    assert "term" in debugger.execute("to violation").text[0]
    result, lines = run_pdb(debugger, "p count", "break term", "continue")
    assert lines[2].endswith("answer()")
    assert lines[4] == "2"
    assert result.endswith("without reaching another breakpoint")  # only the expression calls `term`


@needs("node")
def test_inspector_pauses_in_the_step_and_at_debugger_statements(tmp_path):
    (tmp_path / "node.js").write_text(JAVASCRIPT)
    debugger = open_debugger(["node", str(tmp_path / "node.js")])
    turn = go_to_third_echo(debugger)
    seen = []

    def inspect(address):
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
        with subprocess.Popen(["node", "inspect", address], **options) as client:
            for awaited, command in (
                ("break in", "exec 'id' + JSON.parse(line).id"),
                ("'id", "cont"),
                ("break in", ""),
            ):
                seen.append(next(line for line in client.stdout if awaited in line))
                print(command or ".exit", file=client.stdin)

    class AttachingConsole(ScriptedConsole):
        def show(self, line):
            if address := re.search(r"node inspect (127\.0\.0\.1:\d+)", line):
                self.client = threading.Thread(target=inspect, args=[address[1]], daemon=True)
                self.client.start()

    debugger.console = console = AttachingConsole(())
    debugger.execute("pdb")
    console.client.join()
    assert re.search(r"node\.js:[34]$", seen[0])
    assert f"'id{turn.trigger}'" in seen[1]
    assert seen[2].endswith("node.js:5\n")
