"""Applies the recipe in `cluster.faults` to a copy of the source, and runs the new fault in every runtime.

The toy node and the toy server measure their round trips, and call themselves the leader after a slow one. So `expect
leader` shows that the program itself saw the delay. The built-in cluster instead loses its leader.
"""

import ast
import json
import re
import shutil
import textwrap
from pathlib import Path

import pytest

import cluster.faults
from tests.e2e.cli_process import ROOT, faultline
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

STEP = re.compile(r"^\d\. In `(\S+)`, append to `(\w+)`[^:]*:\n\n((?: {7}.*\n)+)", re.MULTILINE)
SPIKE_RULE = "tuple(each + 700 * MS for each in delays_us)"
# Further toy faults, each as its changes to the recipe's code.
VARIANTS = {
    "spike": {},
    "vanish": {SPIKE_RULE: "()", '"delay"': '"drop"'},
    "triple": {SPIKE_RULE: "delays_us * 3", '"delay"': '"copy"'},
    "ruleless": {'"spike": lambda': "# lambda"},
    "nowhere": {"random_in=EVERY_LAB": "simulated_in=()"},
}
NODE = """#!/usr/bin/env python3
import json, sys, time
def send(dest, **body):
    print(json.dumps({"src": message["dest"], "dest": dest, "body": body}), flush=True)
for message in map(json.loads, sys.stdin):
    body = message["body"]
    if body["type"] == "ping":
        send("n1", type="pong", sent=body["sent"])
    elif body["type"] == "pong":
        role = "leader" if time.monotonic() - body["sent"] >= DELAY_S else "follower"
        print("faultline-state", json.dumps({"role": role}), file=sys.stderr, flush=True)
    else:
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], echo=body.get("echo"))
        if body["type"] == "echo" and message["dest"] == "n1":
            send("n0", type="ping", sent=time.monotonic())
"""
SERVER = """
import socketserver, sys, time
role = b"follower"
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        global role
        for line in self.rfile:
            if line.startswith(b"status"):
                return self.wfile.write(role + b"\\n")
            if line.strip() and time.monotonic() - float(line) >= DELAY_S:
                role = b"leader"
            self.wfile.write(b"%f\\n" % time.monotonic())
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
ADAPTER = """
import json, socket, sys, threading, time
def return_timestamps():
    stream = socket.create_connection(("127.0.0.1", int(sys.argv[1]))).makefile("rwb", 0)
    stream.write(b"\\n")
    for line in stream:
        time.sleep(0.05)
        stream.write(line)
threading.Thread(target=return_timestamps, daemon=True).start()
for request in map(json.loads, sys.stdin):
    body = request["body"]
    body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""
SERVER_FILE = """
workload = "echo"

[server.toy]
count = 2
ports = ["main"]
proxied = ["main"]
command = ["{python}", "-S", "{dir}/server.py", "{main}"]
client = ["{python}", "-S", "{dir}/adapter.py", "{main.proxy}"]
ready = { tcp = "127.0.0.1:{main}" }
role = { tcp = "127.0.0.1:{main}", send = "status\\n", leader = "leader" }
"""
NODES = ("./node.py", "-w", "echo", "-n", "2")
SIM = ("sim", "--seeds", "0..0")
LIVE = pytest.param(("live", "--headless", "-n", "3"), id="live", marks=[pytest.mark.processes, pytest.mark.slow])
OWN_NODES = pytest.param(("own", "--headless", *NODES), id="own-nodes", marks=[pytest.mark.processes, pytest.mark.slow])
OWN_SERVERS = pytest.param(("own", "--headless", "toy.toml"), id="own-servers", marks=pytest.mark.processes)
SLOW_OWN_SERVERS = pytest.param(*OWN_SERVERS.values, id="own-servers", marks=[pytest.mark.processes, pytest.mark.slow])
SIM_BUILT_IN = pytest.param((*SIM, "-n", "3", "--calm", "--steps", "5000"), id="sim")
SIM_NODES = pytest.param((*SIM, *NODES), id="sim-nodes")
SIM_SERVERS = pytest.param((*SIM, "toy.toml"), id="sim-servers", marks=needs("native"))


def append_to(path, name, code):
    """Append code to a class's fields, or to the items of a constant."""
    lines = path.read_text().splitlines(keepends=True)
    [node] = [
        each for each in ast.parse("".join(lines)).body if re.match(rf"(class )?{name}\b", lines[each.lineno - 1])
    ]
    if isinstance(node, ast.ClassDef):
        position = max(each.end_lineno for each in node.body if isinstance(each, ast.AnnAssign))
    else:
        position = node.end_lineno - 1
    lines.insert(position, textwrap.indent(textwrap.dedent(code), "    "))
    path.write_text("".join(lines))


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    copy = tmp_path_factory.mktemp("source")
    for package in ("cluster", "scenarios", "tui"):
        shutil.copytree(ROOT / package, copy / package)
    shutil.copy(ROOT / "faultline_start.py", copy)
    steps = STEP.findall(cluster.faults.__doc__)
    assert len({path for path, _, _ in steps}) == 2
    for verb, changes in VARIANTS.items():
        for path, name, original in steps:
            code = original
            for old, new in (*changes.items(), ("spike", verb)):
                code = code.replace(old, new)
            append_to(copy / path, name, code)
    return copy


@pytest.fixture
def run(source, runtime, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run_copy(command, *script, delay_s=0.7):
        files = {"node.py": NODE, "server.py": SERVER, "adapter.py": ADAPTER, "toy.toml": SERVER_FILE}
        for name, text in files.items():
            Path(name).write_text(text.replace("DELAY_S", str(delay_s)))
        Path("node.py").chmod(0o755)
        Path("script.txt").write_text("\n".join(script))
        options = ("--script", "script.txt") if script else ()
        return faultline(runtime, *command, *options, "--json", within_s=120, PYTHONPATH=str(source))

    return run_copy


def assert_effect(run, command, fault, *, before, after, **options):
    script = [f"at 2 {fault}", f"at 2 expect {after} within 8s"]
    if command[0] == "sim":  # in real time, a busy machine can be as slow as the fault
        script.insert(0, f"at 0.5 expect {before} for 1s")
    done = run(command, *script, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [line["outcome"] for line in report["script"][-2:]] == ["done", "met"]
    assert not [warning for warning in report["warnings"] if fault.split()[0] in warning["text"]]


@pytest.mark.parametrize("command", [LIVE, SIM_BUILT_IN])
def test_new_fault_deposes_the_built_in_leader(run, command):
    assert_effect(run, command, "spike all 100% for 8s", before="leader", after="no leader")


@pytest.mark.parametrize("command", [OWN_NODES, SIM_NODES])
def test_new_fault_delays_messages(run, command):
    assert_effect(run, command, "spike n0>n1 100% for 8s", before="no leader", after="leader")


@pytest.mark.parametrize("command", [OWN_SERVERS, SIM_SERVERS])
def test_new_fault_delays_tcp(run, command):
    # A fault on clients makes the run VACUOUS unless its effect is counted.
    assert_effect(run, command, "spike client>n1 100% for 8s", before="no leader", after="leader")


@pytest.mark.parametrize("command", [SLOW_OWN_SERVERS, SIM_SERVERS])
def test_new_fault_that_drops_messages_delays_tcp(run, command):
    assert_effect(run, command, "vanish client>n1 100% for 8s", before="no leader", after="leader", delay_s=0.2)


@pytest.mark.parametrize("command", [SIM_BUILT_IN, SIM_NODES, SIM_SERVERS])
def test_new_fault_can_be_random(run, command):
    length = () if "--steps" in command else ("--for", "3s")
    report = json.loads(run((*command, *length, "--faults", "spike"), delay_s=100).stdout)
    assert report["exit_code"] == 0
    assert "fault_not_injected" not in [warning["code"] for warning in report["warnings"]]


@pytest.mark.parametrize(
    ("command", "verb", "error"),
    [
        pytest.param((*SIM, "toy.toml"), "triple", "TCP hides", marks=needs("native")),
        ((*SIM, *NODES, "--ordered"), "triple", "contradicts --ordered"),
        ((*SIM, *NODES), "ruleless", "needs a probability and a message rule"),
        (SIM, "nowhere", "cannot be simulated"),
    ],
)
def test_fault_that_cannot_work_is_rejected_in_one_line(run, command, verb, error):
    done = run(command, f"at 1 {verb} all 50%")
    assert done.returncode == 2
    [line] = done.stderr.splitlines()
    assert error in line
