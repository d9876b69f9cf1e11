"""Servers that loop without waiting, in several languages."""

import os
import subprocess

import pytest

from cluster.external.sim.runtimes.turns import NodeHung
from tests.cluster.external.sim.servers import test_fleet
from tests.cluster.external.sim.servers.rig import python_table, run_alone
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

run = test_fleet.run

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
    monkeypatch.setattr("cluster.external.sim.servers.programs._BUSY_LIMIT_S", 1.5)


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
