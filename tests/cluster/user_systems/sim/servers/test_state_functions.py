"""The shipped functions that print a state line, each with its language's usual types, and from several threads."""

import subprocess
import sys

import pytest

from cluster.check.invariants.log_order import LogOrder
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.programs import needs
from tui.cli.own.examples import copy_examples

pytestmark = [needs("native"), pytest.mark.exhaustive]

GO = """
package main
import "time"
type Role int
func (Role) String() string { return "StateLeader" }
func main() {
    var nobody *int
    self := 0
    for _, vote := range []interface{}{nobody, nil, -1, &self, []byte("b")} {
        go faultlineState(self, Role(2), uint64(3), vote)
        faultlineState(self, 0, uint64(3), vote, faultlineOptions{Roles: []string{"leader"}, Log: []int{3}, Commit: 1})
        time.Sleep(300 * time.Millisecond)
    }
    time.Sleep(time.Hour)
}
"""
RUST = """
mod faultline_state;
use std::{thread, time::Duration};
#[derive(Debug)]
enum Role { Leader { next: Vec<f64> } }
fn main() {
    for vote in [None, Some("a"), Some("b")] {
        let report = move || faultline_state::faultline_state("a", &Role::Leader { next: vec![0.5] }, 3u64, vote);
        thread::spawn(report);
        report();
        thread::sleep(Duration::from_millis(300));
        faultline_state::faultline_state_with_log("a", "Leader", 3, vote, Some((&[3], 1)));
    }
    thread::sleep(Duration::from_secs(99));
}
"""
JAVA = """
import java.util.Optional;
public class Main {
    enum Role { STATE_LEADER }
    public static void main(String[] arguments) throws Exception {
        for (Object vote : new Object[] {null, Optional.empty(), Optional.of(7), "b"}) {
            Runnable report = () -> FaultlineState.faultlineState(7, Role.STATE_LEADER, 3L, vote);
            new Thread(report).start();
            FaultlineState.faultlineState(7, Role.STATE_LEADER, 3L, vote, java.util.List.of(3), 1);
            Thread.sleep(300);
        }
        Thread.sleep(99000);
    }
}
"""
PYTHON = """
import enum, threading, time
from faultline_state import faultline_state
Role = enum.IntEnum("Role", "LEADER")
for vote in None, ("localhost", 80), b"b":
    state = (("localhost", 80), Role.LEADER, 3, vote)
    threading.Thread(target=faultline_state, args=state).start()
    faultline_state(*state, log=[3], commit=1, instance="first")
    time.sleep(0.3)
time.sleep(99)
"""


@pytest.mark.parametrize(
    ("name", "source", "build", "command"),
    [
        pytest.param("main.go", GO, "go build main.go faultline_state.go", ["./main"], marks=needs("go")),
        pytest.param("main.rs", RUST, "rustc --edition=2024 main.rs", ["./main"], marks=needs("rustc")),
        pytest.param("Main.java", JAVA, "javac Main.java", ["java", "Main"], marks=needs("javac")),
        pytest.param("main.py", PYTHON, "true", [sys.executable, "main.py"]),
    ],
    ids=["go", "rust", "java", "python"],
)
def test_function_reports_a_double_vote(tmp_path, name, source, build, command):
    copy_examples(tmp_path)
    (tmp_path / name).write_text(source)
    subprocess.run(build.split(), cwd=tmp_path, check=True)
    (tmp_path / "lab.toml").write_text(f"[server.peer]\ncommand = {command}\ncwd = '{{dir}}'")
    with open_sweep(tmp_path / "lab.toml", for_s=4, faults="none") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    assert [each.evidence for each in outcome.findings] == ["n1 voted for both n1 and ID b in term 3"]
    assert {"election safety", LogOrder.name} <= set(outcome.state_checks)
    assert outcome.warnings == {}
