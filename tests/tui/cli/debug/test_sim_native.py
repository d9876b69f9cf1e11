"""`faultline sim` and `debug` with programs in Rust, Java, Ruby and other languages that need the native runtime."""

import io
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

import faultline
from cluster.user_systems.sim.runtimes.choice import resolve_native
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeHung
from tests.architecture.source import CHECKOUT
from tests.cluster.lab.supervisor.labs import ProcessWatcher, read_descendants
from tests.cluster.sim.sweep.test_dask_engine import farm
from tests.e2e.cli_process import environment
from tests.programs import needs, require
from tui.cli import run

pytestmark = [pytest.mark.exhaustive, needs("native")]
NODES = CHECKOUT / "tests/cluster/user_systems/sim/native_nodes"
COUNTER = ("-w", "g-counter", "-n", "2", "--rate", "10", "--for", "4s")
POWER = (*COUNTER, "--faults", "crash,power", "--seeds", "0..3")
IDS = ("-w", "unique-ids", "-n", "2", "--rate", "10", "--for", "3s", "--faults", "none", "--seeds", "0..1")


@pytest.fixture(scope="module")
def counter(tmp_path_factory):
    path = tmp_path_factory.mktemp("rust with a space") / "node"  # which is not Node.js
    source = shutil.copy(NODES / "counter.rs", path.parent)
    subprocess.run([require("rustc"), "--edition=2024", "-Dwarnings", "-g", source, "-o", path], check=True)
    return str(path)


@pytest.fixture
def sim(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("RUST_BACKTRACE", raising=False)

    def run_sim(*arguments):
        run(["sim", "--json", *arguments])
        out, err = capsys.readouterr()
        assert out, err
        return json.loads(out)

    return run_sim


@pytest.fixture
def debug(capsys, monkeypatch):
    def run_debugger(repro, argv, *lines):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO("\n".join(lines).encode())))
        run(["debug", repro, *argv, "--do", "-"])
        return "".join(capsys.readouterr())

    return run_debugger


def test_correct_node_passes_and_repeats_in_the_python_api(sim, counter):
    report = sim(counter, *POWER)
    assert (report["exit_code"], report["program"]["runtime"]) == (0, "native")
    options = {"workload": "g-counter", "nodes": 2, "rate": 10, "duration": 4, "faults": "crash,power"}
    again = faultline.simulate(program=counter, runtime="native", seeds=range(4), **options)
    assert again.trace_hash == report["trace_hash"]


@pytest.mark.slow
@pytest.mark.processes
def test_correct_node_repeats_on_dask(sim, counter, tmp_path):
    report = sim(counter, *POWER)
    with farm(tmp_path, "only") as workers:
        assert sim(counter, *POWER, "--engine", workers.address)["trace_hash"] == report["trace_hash"]


@needs("gdb")
def test_lost_write_is_shrunk_explained_debugged_and_fixed(sim, debug, counter):
    argv = (counter, "no-sync")
    (failure,) = sim(*argv, *POWER, "--stop", "1")["violations"]
    assert (failure["operations"], len(failure["faults"])) == (1, 1)
    repro = failure["repro"]
    assert "write log" in debug(repro, (), "why violation")

    message, delta = re.search(r'receives add (m\d+) .*"delta":(\d+)', debug(repro, (), "to 1", "find add")).groups()
    out = debug(repro, argv, f"to {message}", "gdb", "tbreak +1", "continue", "p delta", "quit", "drop", "compare")
    assert re.search(rf"handles add {message} .*\n.*\n#0 .*\n\d+ +let delta", out), out
    assert f"$1 = {delta}\n" in out
    assert "no violation" in out.partition("the rerun was stopped")[2]

    assert sim("--repro", repro, *argv)["exit_code"] == 1
    assert sim("--repro", repro, counter)["exit_code"] == 0


def test_state_lines_are_checked(sim, counter):
    (failure,) = sim(counter, "two-leaders", *COUNTER, "--seeds", "0..0", "--no-shrink")["violations"]
    assert failure["is_of_state"]


def test_panic_is_a_violation(sim, counter):
    report = sim(counter, "panic", *COUNTER, "--faults", "none", "--seeds", "0..0", "--no-shrink")
    assert report["exit_code"] == 1
    assert re.search("exited with 101.*planted", report["violations"][0]["evidence"])


@needs("gdb")
def test_counting_loop_is_a_hang_with_its_line(counter, tmp_path):
    runtime = resolve_native(["sh", "-c", 'cat | "$0" spin', counter])
    with NodeProcess(runtime, "n0", 0, data_dir=str(tmp_path), busy_limit_s=1) as process:
        process.start()
        with pytest.raises(NodeHung) as hung:
            process.tick(100_000, [b'{"type":"read"}'])
    thread, frame = hung.value.stack
    assert thread == "thread 'node' is computing or spinning"
    line = int(re.fullmatch(r"at counter::main \(.*counter.rs:(\d+)\)", frame)[1])
    assert "spin" in (NODES / "counter.rs").read_text().splitlines()[line - 1]


def test_java_runs_directly_and_behind_a_wrapper_script(sim):
    subprocess.run([require("javac"), "-Xlint", "-Werror", "-d", ".", NODES / "Ids.java"], check=True)
    Path("server").write_text('#!/bin/sh\ncat | java -cp "$(dirname "$0")" Ids\n')
    Path("server").chmod(0o700)
    report = sim("./server", *IDS)  # which also runs its first seed three times
    assert (report["exit_code"], report["program"]["runtime"]) == (0, "native")
    assert sim("java", "-Xmx64m", "-cp", ".", "Ids", *IDS, "--seeds", "1..1")["exit_code"] == 0


@pytest.mark.parametrize(
    ("path", "advice"),
    [("a.jar", "java -jar ./a.jar"), ("a.rb", "ruby ./a.rb"), ("a.rs", "compile it"), ("a/Cargo.toml", "cargo build")],
)
def test_file_that_is_not_a_command_gets_advice(tmp_path, monkeypatch, capsys, path, advice):
    monkeypatch.chdir(tmp_path)
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).touch()
    assert run(["sim", Path(path).parts[0]]) == 2
    assert advice in capsys.readouterr().err


def test_repro_notices_the_fix_of_a_ruby_library(sim):
    correct = (NODES / "ids.rb").read_text()
    Path("ids.rb").write_text(correct.replace("SecureRandom.uuid, Time.now.to_f, ", ""))
    Path("main.rb").write_text("require_relative 'ids'")
    argv = (require("ruby"), "-w", "--disable-gems", "main.rb")
    (failure,) = sim(*IDS, "--no-shrink", "--", *argv)["violations"]
    Path("ids.rb").write_text(correct)
    assert sim("--repro", failure["repro"], "--", *argv)["exit_code"] == 0


def test_refusal_of_a_shim_suggests_the_option_that_works(sim, capsys):
    for name in ("node.py", "unique_ids.py"):
        shutil.copy(CHECKOUT / "cluster/examples" / name, name)
    Path("main.py").write_text("import subprocess, sys; subprocess.run([sys.executable, 'unique_ids.py'])")
    assert run(["sim", sys.executable, "main.py", *IDS]) == 2
    assert "try --runtime native" in capsys.readouterr().err
    assert sim(sys.executable, "main.py", *IDS, "--runtime", "native")["exit_code"] == 0


@pytest.mark.processes
def test_nothing_outlives_sigkill(tmp_path, counter):
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    # The invariant announces that the nodes are running.
    (tmp_path / "rules.py").write_text("import os\ndef check_start(nodes): os.write(1, b'x')")
    script = """exec 3<&0; cat <&3 | setsid "$0" spin & sleep 0.01; echo 'faultline-state {"up": 1}' >&2; wait"""
    options = (*COUNTER, "--invariant", "rules.py", "--runtime", "native")
    command = [sys.executable, "-m", "tui", "sim", *options, "--", "sh", "-c", script, counter]
    variables = environment(tmp_path, TMPDIR=str(temporary))
    with subprocess.Popen(command, cwd=tmp_path, env=variables, stdout=subprocess.PIPE) as simulator:
        try:
            assert simulator.stdout.read(1) == b"x"
            names = read_descendants(simulator.pid, psutil.Process.name)
            assert list(names.values()).count("node") == 2
            watcher = ProcessWatcher(list(names))
        finally:
            simulator.kill()
    assert watcher.still_there() == []
    watcher.close()
    assert not list(temporary.glob("faultline-sim*"))
