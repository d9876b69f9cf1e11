"""`faultline own` with real node processes: faults, recordings, node errors, and cleanup after `kill -9`."""

import asyncio
import json
import os
import shlex
import signal
import subprocess
import sys
import time
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import psutil
import pytest

from cluster.lab.session.live import LiveSession
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import NodeWarning
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener, ProcessWatcher
from tests.cluster.user_systems.router import tiny_node
from tests.e2e import cli_process
from tests.e2e.operated_run import run_own, until_successes, wait_for_successes
from tests.macos.conftest import emulated, macos_python, scratch  # noqa: F401 - fixtures

pytestmark = pytest.mark.processes
exhaustive = pytest.mark.exhaustive

KILL_ROUNDS = int(os.environ.get("FAULTLINE_KILL_ROUNDS", "1"))
VICTIMS = ("ui", "supervisor", "zygote", "router")
NODE = (sys.executable, tiny_node.__file__)


def own(runtime, *arguments, script="", defect="", operate=None):
    """Run a short headless lab, until `operate` returns if it is given, and return its report."""
    options = ["--json", "--rate", "100", *(["--script", "-"] if script else []), *arguments]
    run = partial(run_own, runtime, operate) if operate else partial(cli_process.faultline, runtime, "own")
    done = run(*NODE, defect, *options, stdin=script.encode(), XDG_STATE_HOME=str(runtime / "state"))
    report = json.loads(done.stdout)
    assert report["exit_code"] == done.returncode
    assert len(done.stderr.splitlines()) == (done.returncode != 0), done.stderr
    assert not os.listdir(runtime / "faultline")
    return report


@pytest.mark.smoke
def test_scripted_run_is_recorded_and_a_node_can_be_replayed_alone(runtime):
    async def operate(lab):
        await lab.until(lambda view: view.traffic.counts.dropped)
        await lab.order("heal")
        await lab.order("put color blue")
        await lab.order("crash n1 for 100ms")
        await lab.until(lambda view: (view.nodes["n1"].process, view.nodes["n1"].epoch) == ("up", 2))
        await wait_for_successes(lab, 50)
        await lab.order("get color")

    recording = str(runtime / "run.flt")
    script = "at 0 partition n0 | rest"
    report = own(runtime, "-n", "2", "--concurrency", "8n", "--record", recording, script=script, operate=operate)
    assert (report["verdict"], report["node_ids"]) == ("pass", ["n0", "n1"])
    assert report["messages"]["dropped"] > 0
    assert Path(report["log_dir"], "n1.log").read_text() == "n1 started\n" * 2
    assert cli_process.faultline(runtime, "check", recording).returncode == 0
    exported = cli_process.faultline(runtime, "export", recording, "--to", "stdin", "--node", "n0").stdout
    alone = subprocess.run(NODE, input=exported, capture_output=True, text=True, check=True, timeout=DEADLINE_S)
    events = map(json.loads, cli_process.faultline(runtime, "export", recording).stdout.splitlines())
    records = {record["id"]: record for event in events for record in event.get("records", ())}
    recorded = [json.loads(record["body"]) for record in records.values() if record["sender"] == "n0"]
    assert len(recorded) > 50
    assert [json.loads(line)["body"] for line in alone.stdout.splitlines()] == recorded


@exhaustive
def test_passing_run_is_repeated_with_the_next_seed(runtime):
    report = own(runtime, "-n", "1", "-w", "unique-ids", "--for", "1s", "--seed", "7", "--test-count", "2")
    assert (report["verdict"], report["runs"], report["seed"]) == ("pass", 2, 8)


@exhaustive
def test_nemesis_run_ends_at_the_first_violation(runtime):
    report = own(runtime, "-n", "3", "--nemesis", "partition", "--for", "1h", defect="local")
    assert (report["verdict"], report["checks"]["linearizable"]["state"]) == ("violation", "violated")
    assert report["witness"]


@exhaustive
@pytest.mark.parametrize(
    ("arguments", "script"),
    [
        pytest.param(("--rate", "1"), "", marks=pytest.mark.slow),
        ((), "at 1 workload off\nat 1.5 partition n0 | rest for 200ms"),
    ],
)
def test_run_that_exercises_nothing_is_vacuous(runtime, arguments, script):
    report = own(runtime, "-n", "2", "--for", "2s", *arguments, script=script)
    assert (report["verdict"], report["exit_code"]) == ("vacuous", 3)


@exhaustive
def test_failed_operations_violate_total_availability(runtime):
    async def operate(lab):
        await wait_for_successes(lab, 10)
        await lab.order("crash n1")
        await lab.until(lambda view: view.ops.failed)
        # If the last few operations happened to fail, the run would wait for recovery, and say so on stderr.
        await lab.order("heal")
        await lab.until(lambda view: (view.nodes["n1"].process, view.nodes["n1"].epoch) == ("up", 2))
        await wait_for_successes(lab, 1)  # the next count can still include operations from before the restart
        await wait_for_successes(lab, 1)

    report = own(runtime, "-n", "2", "-w", "echo", "--availability", "total", operate=operate)
    assert (report["checks"]["availability"]["state"], report["checks"]["echo"]["state"]) == ("violated", "ok")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("defect", "exit_code", "cause"),
    [
        pytest.param("import", 4, "n0 exited with status 1 during init: ModuleNotFoundError", marks=pytest.mark.slow),
        ("deaf", 4, "n0 did not read init"),
        ("mute", 4, "flush stdout"),
        pytest.param("crash", 1, "n0 exited with status 1: IndexError", marks=pytest.mark.slow),
        ("panic", 1, "n0 exited with status 1: panic: nil map"),
        ("garbage", 1, '"got vote"; log to stderr'),
    ],
)
def test_node_error_names_the_node_and_the_cause(runtime, defect, exit_code, cause):
    timeout = "4s" if defect in ("deaf", "mute") else "60s"
    report = own(runtime, "-n", "1", "--for", "1s", "--init-timeout", timeout, defect=defect)
    assert report["exit_code"] == exit_code
    assert cause in report["reason"]
    assert report["clean_exit"]


@exhaustive
@pytest.mark.parametrize(
    ("text", "exit_code", "cause"),
    [(f"exec {shlex.join(NODE)}\n", 0, ""), ("\x7fELF\0\0", 4, "unrecognized executable format")],
    ids=["script", "binary"],
)
def test_text_file_without_a_shebang_runs_in_the_shell(runtime, text, exit_code, cause):
    program = runtime / "node"
    program.write_text(text)
    program.chmod(0o700)
    arguments = (str(program), "-w", "echo", "-n", "1", "--rate", "100", "--strict")
    run = (
        partial(cli_process.faultline, runtime, "own") if exit_code else partial(run_own, runtime, until_successes(10))
    )
    done = run(*arguments, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == exit_code
    assert cause in done.stderr


@exhaustive
def test_run_shorter_than_the_nemesis_interval_has_a_fault(runtime):
    report = own(runtime, "-n", "2", "-w", "unique-ids", "--nemesis", "pause", "--nemesis-interval", "10", "--for", "2")
    assert (report["verdict"], len(report["faults"])) == ("pass", 1)


@exhaustive
def test_init_is_in_the_pipe_when_a_node_starts(runtime):
    command = ("bash", "-c", f"read -t 0 && exec {shlex.join(NODE)}")
    options = ("-w", "echo", "-n", "20", "--rate", "100", "--init-timeout", "60s")
    done = run_own(runtime, until_successes(10), *options, "--", *command, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stderr


@exhaustive
def test_link_fault_without_traffic_is_vacuous_even_in_a_strict_run(runtime):
    def count_forwarded(view):
        return sum(link.sent for link in view.traffic.counts.links if (link.source, link.target) == ("n1", "n0"))

    async def operate(lab):
        await lab.order("latency n1>n2 5ms")
        await lab.order("latency n1>n0 5ms")
        before = count_forwarded(lab.view)
        await lab.until(lambda view: count_forwarded(view) > before)

    report = own(runtime, "-n", "3", "--strict", operate=operate)
    assert [warning["text"][:8] for warning in report["warnings"]] == ["fault #1"]
    assert (report["verdict"], report["checks"]["strict"]["state"]) == ("vacuous", "ok")


@exhaustive
def test_hung_node_is_named_and_an_unread_set_does_not_pass(runtime):
    async def operate(lab):
        await lab.until(lambda _: lab.all_of(NodeWarning))
        # If the node's last read took both clients' requests, its pipe is empty until they time out.
        await lab.until(lambda view: view.traffic.counts.nodes[0].unread_age_us)
        await lab.order("freeze")
        count = len(lab.all_of(TrafficCounted))
        await lab.until(lambda _: len(lab.all_of(TrafficCounted)) >= count + 3)
        earlier, later = (counts.nodes[0].unread_age_us for counts in lab.all_of(TrafficCounted)[-2:])
        assert earlier == later > 0, "unread input does not age during a freeze"
        await lab.order("resume")

    report = own(runtime, "-n", "1", "-w", "broadcast", defect="hang", operate=operate)
    assert report["exit_code"] == 3
    assert [warning["node"] for warning in report["warnings"]] == ["n0"]


@pytest.fixture(params=["linux", "macos"])
def system(request):
    if request.param == "macos":
        request.getfixturevalue("emulated")


@exhaustive
@pytest.mark.usefixtures("system")
def test_step_runs_the_receiver_of_each_message(runtime):
    async def operate(lab):
        await wait_for_successes(lab, 10)
        for command in ("workload off", "freeze", 'send n1 {"type": "read", "key": 0}'):
            await lab.order(command)
        # The node forwards the request, the primary responds, and the client receives the response.
        for _ in range(3):
            await lab.order("step")

    report = own(runtime, "-n", "2", operate=operate)
    assert len(report["interventions"]) == 1


@exhaustive
@pytest.mark.usefixtures("system")
@pytest.mark.parametrize(
    ("system", "victim"),
    [
        pytest.param("linux", "ui", marks=pytest.mark.slow),
        ("linux", "supervisor"),
        pytest.param("linux", "zygote", marks=pytest.mark.slow),
        ("linux", "router"),
        ("macos", "ui"),
        pytest.param("macos", "supervisor", marks=pytest.mark.slow),
        ("macos", "zygote"),
        pytest.param("macos", "router", marks=pytest.mark.slow),
    ],
    indirect=["system"],
)
async def test_kill_leaves_no_process_or_run_directory(runtime, victim):
    await kill_and_check(runtime, victim, (*NODE, "stubborn"))


@pytest.mark.slow
@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("number", range(KILL_ROUNDS))
async def test_repeated_kills_of_a_raft_lab_leave_nothing(runtime, victim, number):
    """Set FAULTLINE_KILL_ROUNDS for more rounds, and pass -s to see the cleanup times."""
    took_s = await kill_and_check(runtime, victim, (sys.executable, str(cli_process.ROOT / "cluster/examples/raft.py")))
    sys.stdout.write(f"\n{victim} #{number}: all processes exited within {took_s:.2f} s\n")


async def kill_and_check(runtime, victim, command):
    """SIGKILL one process of a lab whose nodes run behind a shell script. Return the seconds until all have exited."""
    wrapper = runtime / "node wrapper.sh"
    wrapper.write_text(f"#!/bin/sh\n{shlex.join(command)}\nexit 1\n")
    wrapper.chmod(0o700)
    ui = await asyncio.create_subprocess_exec(
        *(sys.executable, "-P", "-m", "tui", "own", str(wrapper), "-n", "2", "--headless", "--for", "1h"),
        env={**os.environ, "XDG_RUNTIME_DIR": str(runtime), "XDG_STATE_HOME": str(runtime / "state")},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    family = []
    try:
        run_dir = await cli_process.wait_for_run_dir(runtime / "faultline")
        operator = Listener(await LiveSession.attach(run_dir, "operator"))
        await operator.until(lambda view: view.traffic.started_us)
        await operator.ask("pause n1 for 10min")
        view = await operator.until(lambda view: view.nodes["n1"].process == "paused")
        await operator.session.close()
        node_pids = {node.pid for node in view.nodes.values()}
        (supervisor,) = psutil.Process(ui.pid).children()
        (zygote,) = supervisor.children()
        (router,) = (child for child in zygote.children() if child.pid not in node_pids)
        family = [supervisor, *supervisor.children(recursive=True)]
        assert len(family) == 7  # including two shells and their children
        pids = {"ui": ui.pid, "supervisor": supervisor.pid, "zygote": zygote.pid, "router": router.pid}
        with closing(ProcessWatcher([process.pid for process in family])) as watcher:
            began_s = time.monotonic()
            os.kill(pids[victim], signal.SIGKILL)
            await watcher.all_gone(DEADLINE_S)
            took_s = time.monotonic() - began_s
        assert await asyncio.wait_for(ui.wait(), DEADLINE_S) == (-signal.SIGKILL if victim == "ui" else 4)
        assert not os.listdir(runtime / "faultline")
        assert not cli_process.sockets_of(run_dir)
        return took_s
    finally:
        for process in family:
            with suppress(psutil.NoSuchProcess):
                process.kill()
        with suppress(ProcessLookupError):
            ui.kill()
        await ui.wait()
