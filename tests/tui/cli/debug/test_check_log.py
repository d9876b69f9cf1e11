"""`faultline check` and `faultline debug` on the log of a Raft whose nodes share one process."""

import gzip
import io
import json
import subprocess
import sys
import tracemalloc

import pytest

from cluster.user_systems.logs import journal
from tests.cluster.user_systems.logs.lines import election, frame, state
from tests.cluster.user_systems.logs.timed import build_starved_election, build_stuck_follower
from tests.programs import needs
from tui.cli import run
from tui.cli.own.examples import copy_examples

pytestmark = pytest.mark.exhaustive

DOUBLE_VOTE = [
    "=== RUN   TestElection",
    *election(),
    "\x1b[31m10:00:00.5 S1 <- S0 heartbeat\x1b[0m",
    state(1, "follower", 1, -1, prefix="\x1b[32mDEBUG raft.go:7 ", faultline_source="AppendEntries, raft.go:7"),
    state(2, "candidate", 1, 2),
    state(1, "follower", 1, 2),
    "--- PASS: TestElection (0.50s)",
]


@pytest.fixture
def check(tmp_path, capsys):
    def check(lines, *options, command="check"):
        (tmp_path / "out.log").write_text("".join(f"{line}\n" for line in lines))
        code = run([command, str(tmp_path / "out.log"), *options])
        return code, "".join(capsys.readouterr())

    return check


def test_violation_in_a_passed_test_cites_lines_and_code(check):
    code, out = check(DOUBLE_VOTE)
    assert code == 1
    assert [line.strip() for line in out.splitlines()[:5]] == [
        "VIOLATION  one vote per term: S1 voted for both S0 and S2 in term 1",
        "line 6  S1: votes for S0 in term 1",
        "line 7  S0 becomes leader of term 1",
        "line 9  S1: clears its vote, still in term 1 (AppendEntries, raft.go:7)",
        "line 11  S1: votes for S2 in term 1",
    ]
    assert "TestElection, from line 1, reported no failure" in out


@pytest.mark.parametrize("encode", [bytes, gzip.compress])
def test_log_is_read_from_a_pipe(monkeypatch, capsys, encode):
    data = encode(b"\xff\n" + "\n".join(DOUBLE_VOTE).encode())
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))
    assert run(["check", "-", "--json"]) == 1
    assert [each["line"] for each in json.loads(capsys.readouterr().out)["violations"]] == [10]


@pytest.mark.parametrize(
    "boundary",
    ["=== RUN   TestNext", "  ... Passed --  3.0", "--- FAIL: TestA/b", 'faultline-state {"faultline_test": "next"}'],
)
@pytest.mark.parametrize("lives", [(1, 2), (0, 0)])
def test_each_test_starts_afresh(check, boundary, lives):
    code, out = check([*election(life=lives[0]), boundary, *election(life=lives[1]), "ok  \traft\t3.0s"])
    assert (code, "in 2 tests" in out) == (0, True)


def test_next_process_can_reuse_instances(check):
    code, out = check([*election(), "ok  \traft\t3.0s", *DOUBLE_VOTE])
    assert (code, "VIOLATION: in 1 of 2 tests" in out) == (1, True)


def test_log_that_was_cut_between_tests_ignores_the_earlier_nodes(check):
    leftover = state(1, "leader", 1, 1, life=9, faultline_killed=True)
    assert check(["=== RUN   TestNext", *election(), leftover, "--- PASS: TestNext"], "--strict")[0] == 0


def test_log_that_was_cut_within_a_test_gets_a_warning(check):
    assert "begins in the middle of a test" in check([state(0, "leader", 5, 0, life=0)])[1]


def test_run_that_was_cut_within_a_line_does_not_hide_the_next(check):
    code, out = check([*election(), election()[0][:30] + "=== RUN   TestNext", *election(life=2)])
    assert (code, "in 2 tests" in out) == (3, True)


def test_each_violating_test_is_named(check):
    second = [line.replace("TestElection", "TestNext\x1b[0m") for line in DOUBLE_VOTE]
    assert "TestNext, from line 14: one vote per term" in check([*DOUBLE_VOTE, "ok  \traft\t3.0s", *second])[1]


@pytest.mark.parametrize(("first", "second"), [("utf-8", "utf-16"), ("utf-8", "utf-16-le"), ("utf-16", "utf-8")])
def test_log_that_changes_its_encoding_before_the_violation_does_not_pass(tmp_path, capsys, first, second):
    lines = [f"{line}\n" for line in DOUBLE_VOTE]
    (tmp_path / "out.log").write_bytes("".join(lines[:8]).encode(first) + "".join(lines[8:]).encode(second))
    assert run(["check", str(tmp_path / "out.log")]) == 2
    assert "out.log:9: the encoding changes" in capsys.readouterr().err


def test_unmarked_test_gets_advice(check):
    code, out = check([*election(), *election(life=2)])
    assert (code, '"faultline_test"' in out) == (1, True)


def test_lines_of_a_replaced_instance_are_ignored(check):
    restart = [state(2, "candidate", 2, 2, faultline_killed=True), state(2, life=2)]
    zombie = state(2, "leader", 1, 2)
    assert check([*election(), *restart, zombie], "--strict")[0] == 0
    next_test = ["=== RUN   TestNext", zombie, *election(life=3), "--- PASS: TestNext"]
    assert check([*election(), *restart, *next_test], "--strict")[0] == 0
    assert "tests" not in check([*election(), "PASS", election()[-1]])[1]
    assert check([*election(), zombie])[0] == 1


def test_restart_that_loses_an_entry_is_a_warning_and_explains_a_violation(check):
    lines = [
        *election(log=[], commit=0),
        state(0, "leader", 1, 0, log=[1]),
        state(1, "follower", 1, 0, log=[1], faultline_source="AppendEntries"),
        state(0, "leader", 1, 0, commit=1),
        state(1, "follower", 1, 0, life=2, log=[], commit=0),
    ]
    code, out = check(lines)
    assert code == 0
    assert [line.strip() for line in out.splitlines()[:3]] == [
        "WARNING  A restart lost state, so a persist may be missing.",
        "line 8  S1 appends entry 1 (AppendEntries)",
        "line 10  S1 restarts without entry 1",
    ]
    assert check(lines, "--strict")[0] == 1
    code, out = check(
        [*lines, state(2, "candidate", 2, 2), state(1, "follower", 2, 2, life=2), state(2, "leader", 2, 2)]
    )
    assert code == 1
    assert "line 8  S1 appends entry 1 (AppendEntries)" in out
    assert "line 10  S1 restarts without entry 1" in out


@pytest.mark.parametrize(
    ("logs", "expected"),
    [([[1, 1, 1]], "entries 1–3"), ([[1], [1, 1], [1, 1, 1]], "entry 1, and later entries 2–3")],
)
def test_every_entry_that_a_restart_loses_is_shown_being_appended(check, logs, expected):
    appends = [state(node, role, 1, 0, log=log) for log in logs for node, role in enumerate(("leader", "follower"))]
    _, out = check([*election(log=[], commit=0), *appends, state(1, "follower", 1, 0, life=2, log=[], commit=0)])
    append, restart = (line.strip() for line in out.splitlines()[1:3])
    assert append == f"line 8  S1 appends {expected}"
    assert restart.endswith("S1 restarts without entries 1–3")


@pytest.mark.parametrize(("life", "expected"), [(1, 1), (0, 0)])
def test_copies_are_counted_only_if_lines_name_instances(check, life, expected):
    lines = [*election(life=life, log=[], commit=0), state(0, "leader", 1, 0, life=life, log=[1], commit=1)]
    assert check(lines)[0] == expected


def test_malformed_line_cannot_cause_a_violation(check):
    code, out = check([*election()[:4], election()[4][:40], election()[5]])
    assert (code, "line 5: ignored a malformed" in out) == (3, True)


def test_failed_test_without_a_violation_describes_its_end(check):
    lines = [
        *election(prefix="23:59:59.0 ", log=[1], commit=0),
        state(0, "leader", 1, 0, prefix="00:00:01.0 ", log=[1], commit=1),
        state(1, "follower", 1, 0, prefix="00:00:01.0 ", log=[1], commit=1),
        state(2, "follower", 1, 0, prefix="00:00:01.0 ", log=[1], commit=1),
        "--- FAIL: TestAgree (12.00s)",
        "    config.go:594: one(106) failed to reach agreement",
    ]
    code, out = check(lines)
    assert code == 3
    assert out.startswith("FAILED  The state lines do not show why the test failed. At its end")
    assert "S0 led term 1, and had for 12.0 s. The last commit was entry 1, 10.0 s before the end." in out
    assert "S0 ends as leader in term 1, last entry 1 of term 1, commit 1" in out
    assert "TestAgree, from line 1, failed: one(106) failed to reach agreement" in out


@pytest.mark.parametrize(("killed_s", "expected"), [(1, "There was no current leader"), (9, "S0 led term 1")])
def test_killed_node_does_not_lead_unless_the_test_was_ending(check, killed_s, expected):
    kill = state(0, "leader", 1, 0, prefix=f"10:00:0{killed_s} ", faultline_killed=True)
    assert expected in check([*election(prefix="10:00:00 "), kill, "--- FAIL: TestA (9.00s)"])[1]


def list_two_failures():
    return [*build_stuck_follower().fail("TestAgree"), *build_starved_election(life=2).fail("TestElect")]


def test_each_failed_test_has_a_row(check):
    lines = [*list_two_failures(), "=== RUN   TestBare", "    a_test.go:9: no port", "--- FAIL: TestBare (0.00s)"]
    line = lines.index("=== RUN   TestElect") + 1
    code, out = check(lines)
    assert (code, out.startswith("FAILED  S0 kept a conflicting entry 2")) == (3, True)
    assert f"failed     TestElect, from line {line}: Terms 2 to 7 had no winner" in out
    assert f"failed     TestBare, from line {len(lines) - 2}, failed: no port" in out
    assert f"--test {line}" in out
    report = json.loads(check(lines, "--json")[1])
    assert report["liveness"]["kind"] == "conflicting_entry"
    kinds = [(each["test"], each["liveness"] and each["liveness"]["kind"]) for each in report["failures"]]
    assert kinds == [("TestAgree", "conflicting_entry"), ("TestElect", "starved_election"), ("TestBare", None)]


@pytest.mark.parametrize("by_name", [True, False])
def test_check_and_debugger_open_the_selected_test(check, by_name):
    lines = list_two_failures()
    selector = "TestElect" if by_name else str(lines.index("=== RUN   TestElect") + 1)
    code, out = check(lines, "--test", selector)
    headline = out.splitlines()[0].removeprefix("FAILED  ")
    assert (code, headline.startswith("Terms 2 to 7 had no winner")) == (3, True)
    assert "failed     TestAgree, from line 1: S0 kept" in out
    assert f"out.log --test {selector}" in out
    assert headline in check(lines, "--test", selector, "--do", "why violation", command="debug")[1]
    report = json.loads(check(lines, "--test", selector, "--do", "to end", "--json", command="debug")[1])
    assert report["liveness"]["summary"] == headline


def test_debugger_starts_the_clock_at_the_selected_test(check):
    lines = ["=== RUN   TestA", *election(prefix="10:00:00 "), "=== RUN   TestB", *election(life=2, prefix="10:01:00 ")]
    report = json.loads(check(lines, "--test", "TestB", "--do", "to end", "--json", command="debug")[1])
    assert report["answers"][0]["at_us"] < 1_000_000


def test_selecting_a_passed_test_keeps_the_verdict_of_the_log(check):
    code, out = check(["=== RUN   TestGood", *election(life=2), *DOUBLE_VOTE], "--test", "TestGood")
    assert code == 1
    assert "TestGood, from line 1, reported no failure" in out
    assert "also in    TestElection, from line 8: one vote per term" in out


@pytest.mark.parametrize("command", ["check", "debug"])
@pytest.mark.parametrize("selector", ["TestOther", "999", pytest.param("9" * 5_000, id="long")])
def test_unknown_test_is_rejected(check, command, selector):
    code, out = check(DOUBLE_VOTE, "--test", selector, command=command)
    assert (code, "no test with checked state lines" in out) == (2, True)


def test_history_has_no_tests_to_select(check):
    code, out = check([f"INFO  jepsen.util - 0\t:{kind}\t:write\t4" for kind in ("invoke", "ok")], "--test", "TestA")
    assert (code, "--test needs a log" in out) == (2, True)


def test_numeric_roles_are_vacuous(check):
    code, out = check([state(0, "2", 1, 0), state(1, "2", 1, 1)])
    assert (code, "the option Roles" in out) == (3, True)


@pytest.mark.parametrize("line", ["Test (3A): initial election ...", "[S0] term 1", 'faultline-state {"term": 1}'])
def test_other_input_gets_the_instructions(check, line):
    code, out = check([line])
    assert (code, "have each node print" in out) == (2, True)


def test_history_with_state_lines_stays_a_history(check):
    history = [f"INFO  jepsen.util - 0\t:{kind}\t:write\t4" for kind in ("invoke", "ok")]
    code, out = check([*DOUBLE_VOTE, *history])
    assert (code, "LINEARIZABLE" in out) == (0, True)
    assert "its state lines were not checked" in out


@pytest.mark.parametrize(
    "history",
    [
        [f"INFO  jepsen.util - 0\t:{kind}\t:write\t4" for kind in ("invoke", "ok", "ok")],
        ['{"process": 0, "type": "invoke", "f": "read"}'],
        ["{:process 0, :type :invoke, :f :read}"],
    ],
)
def test_state_lines_do_not_make_an_unreadable_history_pass(check, history):
    assert check([*election(), *history])[0] == 2
    code, out = check([*DOUBLE_VOTE, *history])
    assert (code, "the client operations were not checked" in out) == (1, True)


@pytest.mark.parametrize("wrap", [list, frame])
def test_log_with_other_json_stays_a_log(check, wrap):
    code, out = check(wrap(['{"type": "invoke", "method": "RequestVote"}', *election()]))
    assert (code, "checked 6 state lines" in out) == (0, True)


def test_failed_test_with_a_violation_also_describes_its_end(check):
    _, out = check([*DOUBLE_VOTE[:-1], "    config.go:9: failed to reach agreement", "--- FAIL: TestElection (9.00s)"])
    assert out.startswith("VIOLATION  one vote per term")
    assert "failed: failed to reach agreement\nending     At its end, S0 led term 1" in out


def test_last_of_several_messages_is_not_called_the_reason(check):
    ending = ["    a_test.go:9: no agreement", "    a_test.go:3: cleanup done", "--- FAIL: TestA (1.00s)"]
    assert "failed; its last message: cleanup done" in check(["=== RUN   TestA", *election(), *ending])[1]


def test_failed_test_without_state_lines_is_named_first(check):
    code, out = check(["=== RUN   TestA", *election(), "=== RUN   TestB", "--- FAIL: TestB (0.00s)"])
    assert (code, out.startswith("FAILED  TestB failed")) == (3, True)


def test_mistake_in_the_reports_comes_before_the_story(check):
    code, out = check([*election(prefix="10:00:02 "), state(0, prefix="10:00:01 ")])
    assert (code, out.startswith("CAUTION")) == (3, True)
    assert "line 7 has an earlier time than line 6" in out.splitlines()[0]


@pytest.mark.parametrize("word", ["leader", "l"])
def test_debugger_reads_letters_as_roles(check, word):
    lines = [line.replace("leader", "L").replace("follower", "F").replace("candidate", "C") for line in election()]
    assert check(lines, "--do", "to 1", "--do", f"to role {word}", "--do", "show leader", command="debug")[0] == 0


def test_debugger_opens_one_of_several_framed_clusters(check):
    lines = frame(DOUBLE_VOTE, width=60)
    lines[5:5] = frame([*election(2), state(7)], "other")
    code, out = check(lines, "--do", "why violation", command="debug")
    assert (code, "S1: clears its vote" in out) == (1, True)


def test_debugger_shows_the_violation_and_the_users_lines(check):
    code, out = check(DOUBLE_VOTE, "--do", "why violation", command="debug")
    assert code == 1
    assert "line 9  S1: clears its vote" in out
    code, out = check(DOUBLE_VOTE, "--do", "to 1", "--do", "find containing heartbeat", command="debug")
    assert "“S1 <- S0 heartbeat”" in out


def test_memory_does_not_grow_with_the_log(check, tmp_path, monkeypatch):
    monkeypatch.setattr(journal, "_LINES_KEPT_MAX", 50)
    check(DOUBLE_VOTE)  # imports the modules
    peaks = []
    for count in (1_000, 3_000):
        lines = (f"{state(0, 'leader', 1, 0, round=number)}\n{'x' * 3_000}\n" for number in range(count))
        (tmp_path / "long.log").write_text("".join(lines))
        tracemalloc.start()
        assert run(["check", str(tmp_path / "long.log")]) == 0
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert peaks[1] < peaks[0] + 100_000


GO = """
package main
import "sync"
type Entry struct { Term int; Command interface{} }
type Raft struct { mu stateLock; me, role, term, vote, first, commit int; log []Entry }
type stateLock struct { sync.Mutex; rf *Raft }
func (l *stateLock) Unlock() { l.rf.report(); l.Mutex.Unlock() }
func (rf *Raft) report() {
    faultlineState(rf.me, rf.role, rf.term, rf.vote, faultlineOptions{
        Instance: rf, Log: rf.log, First: rf.first, Commit: rf.commit, Test: "pair",
        Roles: []string{"follower", "leader"}})
}
func (rf *Raft) Change(change func()) { rf.mu.Lock(); defer rf.mu.Unlock(); change() }
func main() {
    a, b := &Raft{me: 0, term: 1}, &Raft{me: 1, term: 1}
    a.mu.rf, b.mu.rf = a, b
    b.Change(func() { b.log = []Entry{{1, "x"}, {1, "y"}} })
    a.Change(func() { a.role, a.commit, a.log = 1, 2, []Entry{{1, "x"}, {1, "y"}} })
    a.Change(func() {})
    b.Change(func() { b.first, b.commit, b.log = 2, 2, b.log[1:] })
    b.Change(func() { b.log[0] = Entry{2, "z"} })
}
"""


@needs("go")
def test_go_function_reports_only_changes_with_their_function(check, tmp_path):
    copy_examples(tmp_path)
    (tmp_path / "main.go").write_text(GO)
    go = ["go", "run", "main.go", "faultline_state.go"]
    lines = subprocess.run(go, cwd=tmp_path, check=True, capture_output=True, text=True).stderr.splitlines()
    assert len(lines) == 4
    code, out = check(lines)
    assert code == 1
    assert "S1 overwrites entry 2" in out
    assert '"role":"leader"' in lines[1]
    assert "(Change, main.go:13)" in out
    assert "pair, from line 1" in out


GO_TESTS = """
package main
import ("log"; "sync"; "testing")
type node struct { id int }
func (n *node) report(role string, term, vote int) {
    entries := make([]int, 600)  // longer than a line of -json
    for i := range entries { entries[i] = 1 }
    faultlineState(n.id, role, term, vote, faultlineOptions{Instance: n, Log: entries})
}
func start(id int) *node { n := &node{id}; n.report("follower", 0, -1); return n }
func elect(n, voter *node) {
    n.report("candidate", 2, n.id); voter.report("follower", 2, n.id); n.report("leader", 2, n.id)
}
func TestGood(t *testing.T) { elect(start(0), start(1)) }
func TestRestart(t *testing.T) {
    a, b, c := start(0), start(1), start(2)
    elect(a, b)
    t.Run("again", func(t *testing.T) { elect(c, start(1)) })
}
func TestSubs(t *testing.T) {
    t.Run("a", func(t *testing.T) { TestGood(t); t.Error("no agreement") })
    t.Run("b", func(t *testing.T) { TestGood(t); t.Log("fine") })
}
func TestFatal(t *testing.T) { TestGood(t); log.Fatalf("apply error") }
func TestParallel(t *testing.T) {
    var started sync.WaitGroup
    started.Add(2)
    for _, name := range []string{"a", "b"} {
        t.Run(name, func(t *testing.T) {
            t.Parallel()
            a, b := start(0), start(1)
            started.Done()
            started.Wait()
            elect(a, b)
        })
    }
}
"""


@needs("go")
@pytest.mark.parametrize("options", [pytest.param("-v", marks=pytest.mark.slow), "-json", "-v -count 3"])
def test_go_test_gives_the_same_results_in_each_mode(check, tmp_path, options):
    copy_examples(tmp_path)
    (tmp_path / "raft_test.go").write_text(GO_TESTS)

    def run_test(name):
        go = ["go", "test", *options.split(), "-parallel=2", "-run", name, "raft_test.go", "faultline_state.go"]
        output = subprocess.run(go, cwd=tmp_path, check=False, capture_output=True, text=True).stdout
        code, out = check(output.splitlines(), "--json")
        report = json.loads(out)
        assert report["state_lines"] + sum(report["ignored_lines"].values()) == output.count("faultline-state")
        return code, report

    for name, expected in {
        "Good": (0, "TestGood", None),
        "Restart": (1, "TestRestart", None),
        "Subs": (3, "TestSubs/a", {"test": "TestSubs/a", "message": "no agreement"}),
        "Fatal": (3, "TestFatal", {"test": "TestFatal", "message": "apply error"}),
    }.items():
        code, report = run_test(name)
        assert (code, report["test"], report["failure"]) == expected
    code, report = run_test("Parallel")
    assert (code, "-parallel 1" in report["doubt"]) == (3, True)
