"""Servers that loop without waiting, in several languages."""

import io
import os
import subprocess
from contextlib import nullcontext

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.user_systems.sim.runtimes.turns import NodeHung
from cluster.user_systems.sim.search.totals import ProgramTotals
from tests.cluster.user_systems.sim.servers import test_fleet
from tests.cluster.user_systems.sim.servers.rig import python_table, run_alone
from tests.programs import needs
from tui import cli
from tui.cli.debug.sweep_progress import Progress

pytestmark = [needs("native"), pytest.mark.exhaustive]

run = test_fleet.run

C = r"""
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
volatile int received;
void receive(int signal) { received = signal; }
void give_up(int reason) { abort(); }
int main(void) {
    signal(SIGALRM, receive);
    alarm(1);
    fputs("waiting\n", stderr);
    while (!received);
    give_up(received);
}"""
GO = """package main
import "time"
func main() {
    done, other := make(chan int), make(chan int)
    go func() { for {} }()
    time.AfterFunc(100 * time.Millisecond, func() { close(done) })
    for {
        select {
        case <-done: println("done"); return
        case <-other:
        default:
        }
    }
}"""
JAVA = """public class Loops {
    static volatile boolean done;
    static volatile long rounds;
    static void spin() { while (!done); }
    static void count() { while (true) rounds++; }
    public static void main(String[] arguments) throws Exception {
        Thread thread = new Thread(Loops::spin);
        thread.start();
        Thread.sleep(100);
        done = true;
        thread.join();
        count();
    }
}"""


@pytest.fixture
def short_limit(monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.servers.programs._BUSY_LIMIT_S", 1.5)


@pytest.mark.parametrize("condition", ["not done", "time.time() and not done"])
def test_python_loop_is_preempted_and_noted(run, condition):
    code = f"""
        import threading
        done = []
        threading.Timer(2, done.append, [1]).start()
        while {condition}: pass
        print('done')
        time.sleep(1e6)
    """
    outcome, logs = run(python_table("server.a", code))
    assert logs == [(2, "done")]
    assert outcome.notes["spin"].startswith("n1's main thread ('python")


@pytest.mark.parametrize("loop", ["while True: time.time()", "while True: time.sleep(1e-5)"])
def test_progress_line_names_a_polling_server_during_the_first_seed(tmp_path, monkeypatch, capsys, loop):
    describers, lines = [], []
    add = ProgramTotals.add
    monkeypatch.setattr(Progress, "refresh", lambda _, describe: nullcontext(describers.append(describe)))
    monkeypatch.setattr(ProgramTotals, "add", lambda *arguments: (lines.append(describers[0]()), add(*arguments)))
    (tmp_path / "a.toml").write_text(python_table("server.idle", "time.sleep(99)") + python_table("server.hot", loop))
    assert cli.run(["sim", str(tmp_path / "a.toml"), "--faults", "none", "--for", "3s", "--seeds", "0..0"]) == 0
    assert lines[0].startswith("0/1 seeds, 0 failing, slowed by a busy loop in hot, ")
    assert "slows the simulation" in " ".join(capsys.readouterr().out.split())


def test_failed_start_names_a_spinning_thread(run):
    with pytest.raises(EnvironmentFailed, match=r"a not ready after 30 s.*its main thread .* looped without waiting"):
        run(python_table("server.a", "while True: pass", "ports = ['peer']"))


def test_counting_loop_shows_python_frames_and_is_rerun_only_for_its_recording(tmp_path, capsys, short_limit):
    code = f"""
        def count(rounds):
            while True: rounds += 1
        with open('{tmp_path}/runs', 'a') as runs: runs.write('x')
        time.sleep(1)
        count(0)
    """
    (tmp_path / "a.toml").write_text(python_table("server.a", code))
    assert cli.run(["sim", str(tmp_path / "a.toml"), "--faults", "none", "--jobs", "1", "--out", str(tmp_path)]) == 4
    assert 'File "<string>", line 4 in count' in capsys.readouterr().out
    assert (tmp_path / "runs").read_text() == "xx"
    assert list(tmp_path.glob("repro-*.json"))


@needs("gdb")
def test_spin_ends_under_gdb(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "db.c").write_text(C)
    subprocess.run(["cc", "-g", "db.c", "-o", "db"], check=True)
    (tmp_path / "db.toml").write_text('[server.db]\ncommand = ["{dir}/db"]\n')
    assert cli.run(["sim", "db.toml", "--faults", "none", "--for", "3s", "--out", "."]) == 1
    (repro,) = tmp_path.glob("repro-*.json")
    script = b"to 0\nto waiting\ngdb\nbreak give_up\ncontinue\nquit"
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(script)))
    assert cli.run(["debug", str(repro), "db.toml", "--do", "-"]) == 1
    assert "give_up (reason=14)" in capsys.readouterr().out


@needs("go")
def test_go_loops_are_preempted(tmp_path):
    (tmp_path / "loops.go").write_text(GO)
    subprocess.run(["go", "build", "loops.go"], cwd=tmp_path, env=os.environ | {"CGO_ENABLED": "0"}, check=True)
    assert run_alone(tmp_path, [str(tmp_path / "loops")]) == (0, ["done"])


@needs("javac")
def test_java_spin_is_preempted_and_a_counting_loop_shows_its_stack(tmp_path, short_limit):
    (tmp_path / "Loops.java").write_text(JAVA)
    subprocess.run(["javac", "Loops.java"], cwd=tmp_path, check=True)
    with pytest.raises(NodeHung) as hung:
        run_alone(tmp_path, ["java", "-cp", str(tmp_path), "Loops"])
    assert hung.value.stack[1:] == ("at Loops.count(Loops.java:5)", "at Loops.main(Loops.java:12)")
