"""`faultline sim PROGRAM`: sweeps, repros and their replay, errors, and the command that `own` suggests."""

import errno
import itertools
import json
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from cluster.runtime.platform.system import is_x86_64_linux
from cluster.sim.repros.failure_files import FailureFiles
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.user_systems.sim.messages import loops
from cluster.user_systems.sim.runtimes import pipes, process
from cluster.user_systems.sim.search import experiments, shrink
from tests.cluster.user_systems.sim import planted_node
from tests.cluster.user_systems.sim.programs import PYTHON
from tests.e2e.cli_process import environment
from tui.cli import run
from tui.cli.own.sim_command import format_sim_command

pytestmark = pytest.mark.exhaustive

NODE = (PYTHON, planted_node.__file__)
SMALL = ("-w", "g-counter", "-n", "2", "--rate", "10", "--for", "2s", "--calm", "--faults", "partition")
# Responds to its first echo request twice, and never to the second.
REPEATING_ECHO = """
import json, sys
for number, line in enumerate(sys.stdin):
    if number != 2:
        request = json.loads(line)
    body = request["body"]
    body = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""
# Serves a request only after a round trip to the other node, one at a time, and retries after argv[1] seconds.
CONFIRMING_IDS = """
import json, os, select, sys, time
waiting, count, sent_s = [], 0, 0
def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
def confirm():
    global sent_s
    sent_s = time.monotonic()
    send("n1", type="confirm", count=count)
while True:
    if not select.select([0], [], [], max(0, sent_s + float(sys.argv[1]) - time.monotonic()) if waiting else None)[0]:
        confirm()
        continue
    for message in map(json.loads, os.read(0, 1 << 20).splitlines()):
        me, body = message["dest"], message["body"]
        if body["type"] == "init":
            send(message["src"], type="init_ok", in_reply_to=body["msg_id"])
        elif body["type"] == "confirm":
            send("n0", type="confirmed", count=body["count"])
        elif body["type"] == "generate" and me == "n1":
            send(message["src"], type="error", code=11, in_reply_to=body["msg_id"])
        elif body["type"] == "generate":
            waiting.append(message)
            if len(waiting) == 1:
                confirm()
        elif body["count"] == count:
            count += 1
            request = waiting.pop(0)
            send(request["src"], type="generate_ok", id=count, in_reply_to=request["body"]["msg_id"])
            if waiting:
                confirm()
"""
# Its worker thread dies at its third request.
DYING_WORKER = """
import json, queue, sys, threading
inbox = queue.Queue()
def work():
    slots = [0, 1, 2]
    while True:
        request = inbox.get()
        slots.pop()
        body = {**request["body"], "type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
        print(json.dumps({"src": "n0", "dest": request["src"], "body": body}), flush=True)
threading.Thread(target=work, daemon=True).start()
for line in sys.stdin:
    inbox.put(json.loads(line))
"""
LOGGING_MAIN = """
import signal
from tui.cli import main
from tui.cli.debug import sweep_progress
signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores SIGINT
sweep_progress._LOG_INTERVAL_S = 0
main()
"""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def sim(capsys):
    def run_sim(*arguments):
        code = run(["sim", *arguments])
        return code, *capsys.readouterr()

    return run_sim


def test_failure_is_shrunk_replayed_and_swept_again_after_the_fix(sim, monkeypatch):
    code, out, err = sim(*NODE, "no retry", *SMALL, "--seeds", "0..2", "--json")
    (failure,) = json.loads(out)["violations"]
    assert (code, failure["monitor"], failure["seeds"]) == (1, "g-counter", [0, 1, 2])
    assert (failure["operations"], len(failure["faults"])) == (1, 1)
    repro = failure["repro"]
    assert set(os.listdir()) == {repro, failure["page"]}
    assert (f"saved {repro} " in err, failure["repro_outdated"]) == (True, False)
    assert [cause["kind"] for cause in failure["causes"]] == ["lost", "fault"]
    assert run(shlex.split(failure["causes"][0]["command"])[1:]) == 0

    code, out, _ = sim("--repro", repro, *NODE, "no retry")
    assert code == 1
    assert f"replay     the same run as {repro}\n" in out

    code, out, _ = sim("--repro", repro, *NODE)
    assert code == 0
    claim = "failure was not seen in the replay or in 3 seeds; the program's arguments have changed"
    assert out.startswith(f"PASS       The {claim}.\n")
    assert out.endswith(f"the {claim}\n")

    code, out, _ = sim("--repro", repro, *NODE, "--seeds", "0..1")
    assert (code, "3 of 3 seeds had failed, so a fix must pass 3 seeds, not 2" in " ".join(out.split())) == (0, True)

    # One failure in 3 seeds needs more than the original sweep, and more than a lower bound allows.
    rare = json.loads(Path(repro).read_text(encoding="utf-8")) | {"rate": {"failed": 1, "tried": 3}}
    Path("rare.json").write_text(json.dumps(rare), encoding="utf-8")
    monkeypatch.setattr("cluster.user_systems.sim.search.recheck._FIX_SEEDS_MAX", 4)
    code, _, err = sim("--repro", "rare.json", *NODE)
    assert (code, "must pass 57 seeds, not 4; use --seeds 0..56" in err) == (3, True)

    with monkeypatch.context() as patch:  # a run that was stopped does not show that the failure is gone
        patch.setattr("cluster.user_systems.sim.messages.run._MESSAGES_PER_NODE_S_MAX", 0)
        patch.setattr("cluster.user_systems.sim.messages.run._MESSAGES_PER_NODE_OPERATION_MAX", 0)
        code, out, _ = sim("--repro", repro, *NODE)
    assert (code, "message storm" in out, "does not show" in out) == (3, True, False)

    # With a setup that misses the bug, only the new sweep can find it.
    document = json.loads(Path(repro).read_text(encoding="utf-8"))
    document["setup"]["faults"] = []
    Path(repro).write_text(json.dumps(document), encoding="utf-8")
    code, out, _ = sim("--repro", repro, *NODE, "no retry", "--stop", "1", "--no-shrink", "--json")
    report = json.loads(out)
    assert (code, report["replay"]["reproduced"], report["replay"]["swept"]) == (1, False, True)
    assert report["violations"][0]["repro"].endswith("-found.json")

    code, _, err = sim("--repro", repro)
    assert (code, "is the repro of a program" in err) == (2, True)
    document["setup"]["operations"] = [[0, 99, 0]]
    Path(repro).write_text(json.dumps(document), encoding="utf-8")
    code, _, err = sim("--repro", repro, *NODE)
    assert (code, "a client that does not exist" in err) == (2, True)


def test_pass_names_the_faults_that_were_not_tried(sim):
    code, out, _ = sim(*NODE, *SMALL, "--seeds", "0..0")
    untried = next(line for line in out.splitlines() if line.startswith("not tried"))
    assert (code, "crash" in untried, "power" in untried, "partition" in untried) == (0, True, True, False)


def test_repro_that_a_changed_simulator_misses_is_searched_for_and_never_passes(sim):
    _, out, _ = sim(*NODE, "no retry", *SMALL, "--seeds", "0..0", "--no-shrink", "--json")
    (failure,) = json.loads(out)["violations"]
    path = Path(failure["repro"])
    document = json.loads(path.read_text(encoding="utf-8"))
    document["program"] |= {"shim_version": 1, "runtime_version": "3.9.0"}
    document["setup"]["faults"] = []
    path.write_text(json.dumps(document), encoding="utf-8")

    code, out, err = sim("--repro", str(path), *NODE, "no retry", "--stop", "1", "--no-shrink")
    assert (code, "searching seeds 0..49" in err, "-found.json" in out) == (1, True, True)

    document["program"]["command"] = shlex.join(NODE)
    path.write_text(json.dumps(document), encoding="utf-8")
    code, out, _ = sim("--repro", str(path), *NODE, "--seeds", "0..0")
    assert (code, "gone" in out) == (3, False)
    assert "and the simulator has changed" in out
    assert failure["evidence"] in out


def test_missed_repro_passes_only_after_a_change_to_the_program_or_its_imports(sim, monkeypatch):
    Path("node.py").write_text(f"import defect, runpy; runpy.run_path({NODE[1]!r}, run_name='__main__')")
    Path("defect.py").write_text("import os, sys; sys.argv += ['no retry'] * os.path.exists('broken')")
    Path("broken").touch()
    monkeypatch.setattr(shrink, "RUNS_MAX", 1)
    monkeypatch.setattr(experiments, "COST_MAX", 1)
    (failure,) = json.loads(sim(PYTHON, "node.py", *SMALL, "--seeds", "0..0", "--json")[1])["violations"]
    replay = ("--repro", failure["repro"], "--seeds", "0..0", "--", PYTHON, "-u", os.path.abspath("node.py"))

    Path("broken").unlink()
    code, out, _ = sim(*replay)
    assert (code, "gone" in out) == (3, False)

    Path("defect.py").write_text("")
    code, out, _ = sim(*replay)
    assert (code, "the imported file defect.py has changed" in out) == (0, True)


def test_report_does_not_depend_on_the_number_of_jobs(sim):
    alone, together = (json.loads(sim(*NODE, *SMALL, "--seeds", "0..3", "--json", "--jobs", jobs)[1]) for jobs in "12")
    assert alone["verdict"] == "good"
    assert alone | {"wall_s": 0} == together | {"wall_s": 0}


def test_message_loop_is_shrunk_saved_and_explained(sim, monkeypatch, capsys):
    monkeypatch.setattr(loops, "_LOOP_EXCESS_WITH_TIMERS", 500)
    code, out, _ = sim(*NODE, "storm", *SMALL, "--faults", "none", "--for", "9s", "--stop", "1", "--json")
    report = json.loads(out)
    (loop,) = report["unknowns"]
    assert (code, report["seeds"], report["violations"]) == (3, 1, [])
    assert (loop["code"], loop["operations"], report["messages"] < 1_000) == ("loop", 0, True)
    run(["debug", loop["repro"], "--do", "why violation"])
    assert capsys.readouterr().out.count('{"type":"update","total":0}') == 3


def test_unknown_seed_has_a_repro_and_a_warning_names_its_strict_command(sim):
    Path("node.py").write_text(REPEATING_ECHO, encoding="utf-8")
    node = (PYTHON, "node.py")
    options = ("-w", "echo", "-n", "1", "--rate", "40", "--for", "1s", "--faults", "none")
    report = json.loads(sim(*node, *options, "--seeds=4..5", "--json")[1])
    (unknown,) = report["unknowns"]
    assert (report["exit_code"], unknown["operations"]) == (3, 2)

    code, out, _ = sim("--repro", unknown["repro"], *node)
    assert (code, "the same run" in out, "verdict    UNKNOWN" in out) == (3, True, True)

    code, out, _ = sim(*shlex.split(report["strict_command"])[2:])
    (failure,) = json.loads(out)["violations"]
    assert (code, failure["monitor"], failure["seeds"]) == (1, "strict", [4])


def test_nondeterministic_program_exits_with_3_and_shows_both_messages(sim):
    code, out, err = sim(*NODE, "random leak", *SMALL)
    assert (code, err) == (3, "faultline: the program is not deterministic: two runs of seed 0 differ\n")
    assert out.count('"nonce"') == 2
    assert "/dev/urandom" in out
    assert "uses sys.getallocatedblocks (planted_node.py" in out


def test_sweep_in_which_no_write_succeeds_is_vacuous_and_saves_a_run(sim, capsys):
    code, out, _ = sim(*NODE, "unavailable", *SMALL, "--seeds", "0..1")
    assert code == 3
    assert "verdict    VACUOUS: 2 of 2 seeds proved nothing; seed 0: no add operation succeeded" in out
    repro = "repro-planted_node-vacuous-0.json"
    run(["debug", repro, "--do", "why violation"])
    explanation, warnings = capsys.readouterr()
    assert '"code":11' in explanation
    assert "no add operation succeeded" in explanation
    assert warnings == ""
    code, out, _ = sim(*NODE, "unavailable", "--repro", repro, "--json")
    replay = json.loads(out)["replay"]
    assert (code, replay["reproduced"], replay["swept"]) == (3, True, False)


def sweep_with_lost_confirmation(sim, retry_s):
    Path("node.py").write_text(CONFIRMING_IDS, encoding="utf-8")
    Path("faults.txt").write_text("at 0.5 isolate n1", encoding="utf-8")
    options = ("-w", "unique-ids", "-n", "2", "--rate", "10", "--for", "2s", "--calm", "--script", "faults.txt")
    code, out, _ = sim(PYTHON, "node.py", retry_s, *options, "--seeds", "0..0", "--json")
    (failure,) = json.loads(out)["unknowns"]
    return code, failure


@pytest.mark.smoke
def test_service_that_never_recovers_is_shrunk_and_blamed_on_the_lost_message(sim, capsys):
    code, failure = sweep_with_lost_confirmation(sim, "9999")
    assert (code, failure["code"], failure["operations"]) == (3, "unrecovered", 2)  # one succeeds, and one is stuck
    assert failure["evidence"].startswith("the service never recovered after the faults ended")
    assert [cause["kind"] for cause in failure["causes"]] == ["lost", "fault"]
    run(["debug", failure["repro"], "--do", "why violation"])
    assert "(confirm n0 → n1) was lost" in capsys.readouterr().out


def test_service_that_recovers_slowly_is_only_vacuous(sim):
    code, failure = sweep_with_lost_confirmation(sim, "45")
    assert (code, failure["code"]) == (3, "vacuous")


@pytest.mark.parametrize(
    "command",
    [("sim", "--seeds", "0..0", "--faults", "none"), pytest.param(("own", "--headless"), marks=pytest.mark.processes)],
)
def test_hang_warning_shows_the_exception_of_a_dead_thread(tmp_path, command):
    Path("node.py").write_text(DYING_WORKER, encoding="utf-8")
    arguments = [*command, PYTHON, "node.py", "-w", "echo", "-n", "1", "--rate", "40", "--for", "1s"]
    main = [sys.executable, "-P", "-c", "from tui.cli import main; main()"]
    result = subprocess.run([*main, *arguments], env=environment(tmp_path), capture_output=True, text=True, check=False)
    assert "its last error was IndexError: pop from empty list (node.py, line 8)" in result.stdout


def test_hung_node_ends_the_sweep_with_its_stack_and_a_shrunk_repro(sim, monkeypatch, capsys):
    monkeypatch.setattr(pipes, "_READ_BYTES", 8)  # as when the reader keeps up with the writer
    monkeypatch.setitem(process.NodeProcess.__init__.__kwdefaults__, "busy_limit_s", 2)
    monkeypatch.setattr(shrink, "RUNS_MAX", 1)
    code, out, err = sim(*NODE, "spin", *SMALL, "--seeds", "3..9", "--json")
    report = json.loads(out)
    (hang,) = report["unknowns"]
    assert (code, report["seeds"], hang["code"], hang["operations"], hang["faults"]) == (4, 1, "hang", 1, [])
    assert "faultline: seed 3, at " in err
    assert hang["witness"][0].endswith(" in add")
    run(["debug", hang["repro"], "--do", "why violation"])
    explanation = capsys.readouterr().out
    assert " in add" in explanation
    assert '"type":"add"' in explanation
    code, out, err = sim(*NODE, "spin", "--repro", hang["repro"])
    assert code == 4
    assert " ".join((out + err).split()).count(" in add") == 1
    assert "the same run" in out


def test_idle_node_does_not_look_hung_while_a_starved_simulator_reads_its_output(sim, monkeypatch):
    monkeypatch.setattr(pipes, "_READ_BYTES", 8)
    monkeypatch.setattr(pipes, "time", SimpleNamespace(monotonic=itertools.count().__next__))  # a second for each read
    options = ("-w", "g-counter", "-n", "1", "--rate", "20", "--for", "2s", "--faults", "none", "--seeds", "0..0")
    code, out, err = sim(*NODE, *options)
    assert code == 0, out + err


def test_single_node_gets_no_network_fault_by_default(sim):
    code, out, _ = sim(*NODE, "-w", "g-counter", "-n", "1", "--rate", "40", "--for", "3s", "--seeds", "0..0", "--json")
    assert (code, json.loads(out)["warnings"]) == (0, [])


def test_spent_budgets_are_reported_and_effort_raises_them(sim, monkeypatch):
    monkeypatch.setattr(shrink, "COST_MAX", 150)
    monkeypatch.setattr(experiments, "COST_MAX", 500)
    arguments = (*NODE, "no retry", *SMALL, "--seeds", "0..0")
    _, out, _ = sim(*arguments)
    assert "raise --effort" in out
    assert "no experiments" in out
    (failure,) = json.loads(sim(*arguments, "--effort", "100", "--json")[1])["violations"]
    assert (failure["shrink_budget_spent"], failure["operations"], len(failure["causes"])) == (False, 1, 2)


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        ((*NODE, "socket", *SMALL), 2, "faultline own"),
        ((PYTHON, "-w", "echo", "--", "-c", "raise SystemExit(7)"), 4, "a node failed during init: n0 exited with 7"),
        (("-w", "echo"), 2, "--workload applies only to a program"),
        (("--effort", "2"), 2, "--effort applies only to a program"),
        ((*NODE, "--steps", "5"), 2, "--steps applies only to the built-in cluster"),
        ((*NODE, "--faults", "disk"), 2, "'disk' is not a fault for a program"),
        ((*NODE, "--verbose"), 2, "Put the program's own options after --"),
        ((*NODE, "--rate", "100000"), 2, "at most 100,000 operations"),
        (("db=5432",), 2, "a running server cannot be simulated"),
    ],
)
def test_error_is_one_line(sim, arguments, code, text):
    actual_code, out, err = sim(*arguments)
    assert (actual_code, out, err.count("\n")) == (code, "", 1)
    assert text in err


@pytest.mark.parametrize("ending", [signal.SIGKILL, signal.SIGINT])
def test_ended_sweep_leaves_no_process_or_file(tmp_path, ending):
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    command = [sys.executable, "-P", "-c", LOGGING_MAIN, "sim", *NODE, *SMALL, "--seeds", "0..999999", "--jobs", "2"]
    variables = environment(tmp_path) | {"TMPDIR": str(temporary)}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=variables, stdout=pipe, stderr=pipe, text=True, start_new_session=True) as sweep:
        assert any("running seed" in line and not line.startswith("0/1000000") for line in sweep.stderr)
        descendants = psutil.Process(sweep.pid).children(recursive=True)
        assert list(temporary.glob("faultline-sim-*"))
        (os.kill if ending == signal.SIGKILL else os.killpg)(sweep.pid, ending)
        _, err = sweep.communicate()
    assert ending == signal.SIGKILL or "seeds, while running seed " in err
    assert sweep.returncode == (-ending if ending == signal.SIGKILL else 130)
    _, alive = psutil.wait_procs(descendants, timeout=120)
    assert not alive
    assert not list(temporary.glob("faultline-sim-*"))


@pytest.mark.processes
@pytest.mark.parametrize(
    ("ending", "jobs"), [pytest.param(signal.SIGTERM, "1", marks=pytest.mark.slow), (signal.SIGHUP, "2")]
)
def test_failure_is_saved_at_once_and_reported_in_full_after_a_signal(sim, tmp_path, ending, jobs):
    arguments = ["sim", *NODE, "no retry", *SMALL, "--seeds", "0..999999", "--stop", "0", "--jobs", jobs, "--json"]
    command = [sys.executable, "-P", "-c", "from tui.cli import main; main()", *arguments]
    pipe = subprocess.PIPE
    options = {"env": environment(tmp_path), "stdout": pipe, "stderr": pipe, "text": True, "start_new_session": True}
    with subprocess.Popen(command, **options) as sweep:
        try:
            found, saved = itertools.islice((line for line in sweep.stderr if line.startswith("faultline: ")), 2)
            replay = sim("--repro", saved.split()[2], *NODE, "no retry")
        finally:
            os.kill(sweep.pid, ending)
            os.killpg(sweep.pid, ending)  # as `timeout` does
        out, err = sweep.communicate()
    (failure,) = json.loads(out)["violations"]
    assert (sweep.returncode, "Traceback" in err) == (130, False)
    assert found == f"faultline: seed 0 failed: g-counter: {failure['evidence']}\n"
    assert (replay[0], f"the same run as {failure['repro']}\n" in replay[1]) == (1, True)


@pytest.mark.parametrize("successes", [0, 1])
def test_report_says_which_repro_could_not_be_written(sim, monkeypatch, successes):
    writes = itertools.count()
    save = FailureFiles.save

    def save_until_full(*arguments):
        if next(writes) >= successes:
            raise OSError(errno.ENOSPC, "No space left on device")
        return save(*arguments)

    monkeypatch.setattr(FailureFiles, "save", save_until_full)
    monkeypatch.setattr(shrink, "RUNS_MAX", 3)
    code, out, err = sim(*NODE, "no retry", *SMALL, "--seeds", "0..0", "--details")
    assert (code, err.count("faultline: saved "), "No space left" in err) == (1, successes, True)
    assert ("(an earlier version" if successes else "not written") in out
    assert "experiment 1" not in out


def test_own_suggests_simulating_with_the_same_checks():
    options = UserNodeOptions(
        command=(b"python3", b"txn.py", b"--fast"), workload="txn-rw-register", consistency=("read-committed",)
    )
    assert format_sim_command(LabSpec(nodes=2, user_nodes=options)).endswith(
        "faultline sim python3 txn.py -w txn-rw-register -n 2 --consistency read-committed -- --fast"
    )
    ruby = LabSpec(user_nodes=UserNodeOptions(command=(b"ruby", b"txn.rb")))
    assert bool(format_sim_command(ruby)) == is_x86_64_linux()
