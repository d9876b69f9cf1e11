"""Which cluster and which test each line of a log belongs to, and what that means for the verdict."""

from itertools import chain

import pytest

from cluster.telemetry.verdict import Verdict
from cluster.user_systems.logs.checking import check_log
from tests.cluster.user_systems.logs.lines import election, frame, state

PASS, VIOLATION, UNKNOWN = Verdict.PASS, Verdict.VIOLATION, Verdict.UNKNOWN
PAUSES = ["=== RUN   TestA", "=== PAUSE TestA", "=== RUN   TestB", "=== PAUSE TestB"]
PARALLEL = [*PAUSES, "=== CONT  TestA", "=== CONT  TestB"]
SECOND_LEADER = state(2, "leader", 1, 2)
KILLS = [state(node, term=2, faultline_killed=True) for node in range(3)]
# S1 restarts without its vote, and elects S2 in the same term.
AMNESIA = [state(1, life=2), state(2, "candidate", 1, 2), state(1, "follower", 1, 2, life=2), SECOND_LEADER]


def read(*parts):
    lines = chain.from_iterable([part] if isinstance(part, str) else part for part in parts)
    return check_log("log", (f"{line}\n" for line in lines))


def decide(report):
    return report.decide(is_strict=False)[0]


def run(*names):
    return [f"=== RUN   {name}" for name in names]


def alternate(one, other):
    return list(chain.from_iterable(zip(one, other, strict=True)))


def labelled(life, other_life):
    return alternate(election(life=life, faultline_test="A"), election(2, life=other_life, faultline_test="B"))


CLUSTERS = {
    "restart in a subtest": (VIOLATION, 1, [run("T"), election(), run("T/a"), AMNESIA]),
    "restart in the next subtest": (VIOLATION, 1, [run("T", "T/a"), election(), run("T/b"), AMNESIA]),
    "restart in the next test": (VIOLATION, 1, [run("T"), election(), run("U"), AMNESIA]),
    "nodes outlive their test": (VIOLATION, 1, [run("T"), election(), run("U"), SECOND_LEADER]),
    "line without a term in a subtest": (
        VIOLATION,
        1,
        [run("T"), election(life=0), run("T/a"), 'faultline-state {"faultline_id": 1, "role": "leader"}'],
    ),
    "restart from disk": (PASS, 1, [run("T", "T/a"), election(), run("T/b"), state(1, "follower", 1, 0, life=2)]),
    "all restart blank, or a new cluster": (UNKNOWN, 2, [run("T"), election(), run("T/a"), election(2, life=2)]),
    "nodes start in two subtests": (
        PASS,
        1,
        [run("T"), election()[:1], run("T/a"), election()[1], run("T/b"), election()[2:]],
    ),
    "a doubtful part has no quorum": (
        UNKNOWN,
        2,
        [
            run("T"),
            election(),
            run("T/a"),
            state(1, life=2),
            state(2, life=2),
            state(0, "follower", 2, 2),
            state(2, "leader", 2, 2, life=2),
        ],
    ),
    "label of a finished subtest": (
        VIOLATION,
        1,
        [run("T", "T/a"), election(faultline_test="T/a"), run("T/b"), election(life=2, faultline_test="T/a")],
    ),
    "one label for two clusters": (
        UNKNOWN,
        2,
        [run("T"), election(faultline_test="T"), run("T/a"), election(life=2, faultline_test="T")],
    ),
    "restart from disk in the next test": (
        PASS,
        1,
        [run("T"), election(), run("U"), state(2, term=1), state(1, "follower", 1, 0, life=2)],
    ),
    "killed before a subtest": (PASS, 2, [run("T"), election(), KILLS, run("T/a"), election(life=2)]),
    "killed in a subtest": (UNKNOWN, 2, [run("T"), election(), run("T/a"), KILLS, election(life=2)]),
    "output like a summary": (PASS, 1, [run("T"), election(), "ok  took 0.5s", "FAIL  after 1.5s", state(2, term=1)]),
    "cluster in each subtest": (PASS, 2, [run("T", "T/a"), election(), run("T/b"), election(2, life=2)]),
    "the same without instances": (PASS, 2, [run("T", "T/a"), election(life=0), run("T/b"), election(2, life=0)]),
    "instances repeat": (PASS, 2, [run("T"), election(), run("U"), election(2)]),
    "instances repeat, two leaders": (VIOLATION, 2, [run("T"), election(), run("U"), election(), SECOND_LEADER]),
    "nodes are left running": (
        PASS,
        2,
        [run("T"), election(), state(3), run("U"), alternate(election(2, life=2), [state(3, "candidate", 9, 3)] * 6)],
    ),
    "killed node after its test": (
        PASS,
        1,
        [run("T"), election(), run("U"), state(2, "leader", 1, 2, faultline_killed=True)],
    ),
    "cut off while nodes start": (PASS, 2, [run("T"), election(), run("U"), state(0, life=2), state(2, term=1)]),
    "parallel": (UNKNOWN, 0, [PARALLEL, alternate(election(), election(2, life=2))]),
    "parallel without instances": (UNKNOWN, 0, [PARALLEL, alternate(election(life=0), election(life=0))]),
    "parallel without -v": (UNKNOWN, 0, [alternate(election(), election(2, life=2))]),
    "parallel with other IDs": (UNKNOWN, 0, [PARALLEL, election(), state("x", "leader", 1, "x")]),
    "parallel, one has nodes": (PASS, 1, [PARALLEL, election(), state(1, "follower", 1, 0, life=2)]),
    "parallel, one at a time": (
        PASS,
        2,
        [PAUSES, "=== CONT  TestA", election(), "--- PASS: TestA (1.00s)", "=== CONT  TestB", election(2, life=2)],
    ),
    "parallel, labelled": (PASS, 2, [PARALLEL, labelled(1, 2)]),
    "labelled, instances repeat": (PASS, 2, [labelled(1, 1)]),
    "labelled, no instances": (PASS, 2, [labelled(0, 0)]),
    "labelled, two leaders": (VIOLATION, 2, [PARALLEL, labelled(1, 2), state(2, "leader", 1, 2, faultline_test="A")]),
    "labels repeat": (PASS, 3, [election(life=life, faultline_test=name) for life, name in enumerate("ABA", 1)]),
    "too many IDs": (UNKNOWN, 1, [election(), map(state, range(3, 51))]),
    "two threads share a line": (VIOLATION, 1, [election()[:-1], election()[-1] + SECOND_LEADER]),
    "framed and split": (VIOLATION, 1, [frame([*election(), SECOND_LEADER], width=40)]),
    "two framed packages": (PASS, 2, [alternate(frame(election()), frame(election(2), "kv"))]),
    "framed and cut off": (PASS, 1, [frame([*election(), SECOND_LEADER], width=40)[:-1]]),
}


@pytest.mark.parametrize(("verdict", "count", "parts"), CLUSTERS.values(), ids=CLUSTERS)
def test_lines_are_sorted_into_clusters(verdict, count, parts):
    report = read(*parts)
    report.damage = None  # these logs omit the tests' results
    assert (decide(report), report.test_count) == (verdict, count)


def test_every_ignored_line_is_counted_with_its_reason():
    report = read(
        election(),
        state(2, life=2),
        SECOND_LEADER,
        state(2, faultline_killed=True),
        SECOND_LEADER[:40],
        'faultline-state {"term": 3}',
        f"    print('{SECOND_LEADER}')",
    )
    assert report.state_line_count == 7
    assert report.ignored == {"replaced": 1, "killed": 1, "malformed": 1, "no_id": 1, "quoted": 1}


@pytest.mark.parametrize("prefix", ["", "2026-01-05T10:00:00.1Z "])
@pytest.mark.parametrize(
    ("ending", "message"),
    [
        (["2026/01/05 10:00:00 apply error", "exit status 1", "FAIL\traft\t3.201s", "FAIL"], "apply error"),
        (["apply error", "FAIL    raft    3.201s"], "apply error"),
        (["fatal error: concurrent map writes", "goroutine 7 [running]:"], "fatal error: concurrent map writes"),
        (["panic: test timed out", "goroutine 7:", "exit status 2", "FAIL\traft\t3.2s"], "panic: test timed out"),
        (["signal: killed", "FAIL\traft\t3.2s"], "signal: killed"),
        (["    a_test.go:9: no leader", "--- FAIL: T (1.00s)", "FAIL", "FAIL\traft\t3.2s"], "no leader"),
    ],
)
def test_failure_is_counted_once_with_its_message(prefix, ending, message):
    report = read(prefix + line for line in [*run("T"), *election(), *ending])
    assert (decide(report), report.failed_count) == (UNKNOWN, 1)
    assert (report.shown.failure.name, report.shown.failure.message) == ("T", message)


@pytest.mark.parametrize(
    "summary",
    [
        "FAILED (failures=1)",
        "FAILED test_raft.py::test_a - AssertionError",
        "error: test failed, to rerun pass `--lib`",
        "=== 1 failed, 2 passed in 0.12s ===",
        "test result: FAILED. 0 passed; 1 failed; 0 ignored",
        "==== 1 passed, 1 error in 0.50s ====",
        "[ERROR] Tests run: 1, Failures: 1, Errors: 0, Skipped: 0",
        "[ERROR] Tests run: 2, Failures: 0, Errors: 1, Skipped: 0, Time elapsed: 0.1 s <<< FAILURE! -- in RaftTest",
        "[INFO] BUILD FAILURE",
        "Tests run: 2,  Failures: 1",
        "RaftTest > electsOneLeader() FAILED",
        "BUILD FAILED in 2s",
        "[         1 tests failed          ]",
        "ℹ fail 1",
        "# cancelled 1",
        "not ok 2 - elects",
        "Tests:       1 failed, 2 passed, 3 total",
        "      Tests  1 failed | 2 passed (3)",
        "  1 failing",
        "[  FAILED  ] Raft.Elects (3 ms)",
        "50% tests passed, 1 tests failed out of 2",
        "Failed!  - Failed:     1, Passed:     2, Skipped:     0, Total:     3",
        "3 examples, 1 failure",
    ],
)
def test_failed_run_of_another_runner_does_not_pass(summary):
    report = read(election(), summary)
    assert (decide(report), report.shown.failure) == (UNKNOWN, None)
    assert decide(read(run("T"), election(), summary, "--- PASS: T (1.00s)")) == PASS


@pytest.mark.parametrize(
    "summary",
    [
        ["--- PASS: T (1.00s)"],
        ["==== 1 passed, 1 xfailed in 0.50s ===="],
        ["[INFO] Tests run: 2, Failures: 0, Errors: 0, Skipped: 1"],
        ["BUILD SUCCESSFUL in 2s"],
        ["[         2 tests successful      ]", "[         0 tests failed          ]"],
        ["not ok 12 - later # TODO", "# pass 1", "# fail 0", "ℹ cancelled 0"],
        ["Tests:       1 skipped, 2 passed, 3 total"],
        ["  2 passing (8ms)"],
        ["100% tests passed, 0 tests failed out of 2"],
        ["3 examples, 0 failures"],
    ],
)
def test_pass_says_whether_it_covers_a_test_result(summary):
    assert read(election(), *summary).decide(is_strict=False) == (PASS, "no invariant was violated")
    assert read(election()).decide(is_strict=False)[1].endswith("no test result was found in the log")


@pytest.mark.parametrize(
    ("start", "end"),
    [
        ("=== RUN   T", "--- PASS: T (1.00s)"),
        ("=== RUN   T", "ok  \traft\t1.2s"),
        ("====== test session starts ======", "====== 1 passed, 1 skipped in 0.12s ======"),
        ("[INFO]  T E S T S", "[INFO] BUILD SUCCESS"),
        ("running 2 tests", "test result: ok. 2 passed; 0 failed; 0 ignored"),
    ],
)
def test_log_needs_a_result_if_a_runner_began_a_test(start, end):
    assert decide(read(election())) == decide(read(start, election(), end)) == PASS
    report = read(start, election())
    assert decide(report) == UNKNOWN
    assert "from line 1" in report.doubt.problem
    assert decide(read(start, election(), SECOND_LEADER)) == VIOLATION


@pytest.mark.parametrize("line", [SECOND_LEADER[:40], 'faultline-state {"term": 3}', state(2, term="soon")])
def test_unreadable_state_line_is_unknown_even_if_strict(line):
    report = read(election(), line)
    assert decide(report) == report.decide(is_strict=True)[0] == UNKNOWN
    assert report.doubt.problem.startswith("line 7 ")
    assert decide(read(election(), SECOND_LEADER, line)) == VIOLATION


def test_crash_of_a_child_process_is_overruled_by_a_pass():
    assert decide(read(run("T"), election(), "fatal error: x", "exit status 2", "--- PASS: T (1.00s)", "PASS")) == PASS


@pytest.mark.parametrize("prefix", ["", "2026-01-05T10:00:00.1Z "])
@pytest.mark.parametrize(
    ("summary", "verdict"),
    [
        (["==== 1 passed in 0.50s ===="], PASS),
        (["2 passed, 1 skipped, 1 xfailed, 3 warnings in 61.02s (0:01:01)"], PASS),
        (["test result: ok. 3 passed; 0 failed; 0 ignored"], PASS),
        (["Ran 1 test in 0.502s", "OK"], PASS),
        (["Ran 1 test in 0.502s", "FAILED (failures=1)"], UNKNOWN),
        (["==== 1 failed, 1 passed in 0.50s ===="], UNKNOWN),
        (["==== 1 passed, 1 error in 0.50s ===="], UNKNOWN),
        (["==== 1 skipped in 0.50s ===="], UNKNOWN),
        (["test result: ok. 0 passed; 0 failed; 0 ignored"], UNKNOWN),
        (["test result: ok. 3 passed; 0 failed; 0 ignored", "signal: killed"], UNKNOWN),
    ],
)
def test_killed_node_is_overruled_only_by_a_later_pass_of_another_runner(prefix, summary, verdict):
    assert decide(read(prefix + line for line in [*election(), "n2 | signal: killed", *summary])) == verdict


def test_pass_of_another_runner_inside_a_go_test_does_not_overrule_its_crash():
    assert decide(read(run("T"), election(), "fatal error: x", "1 passed in 0.50s")) == UNKNOWN


def test_failed_test_without_state_lines_does_not_pass_or_borrow_other_nodes():
    report = read(run("T"), election(), "--- PASS: T (1.00s)", run("U"), "--- FAIL: U (0.00s)")
    assert (decide(report), report.first_failure.name, report.shown.failure) == (UNKNOWN, "U", None)


# S2 leads term 2 and commits entry 1. S0 still has its own entry 1 of term 1.
def list_divergence(**fields):
    return [
        *election(log=[], commit=0, **fields),
        state(0, "leader", 1, 0, log=[1], **fields),
        state(2, "candidate", 2, 2, **fields),
        state(1, "follower", 2, 2, **fields),
        state(2, "leader", 2, 2, log=[2], **fields),
        state(1, "follower", 2, 2, log=[2], **fields),
        state(2, "leader", 2, 2, commit=1, **fields),
    ]


def list_story(report):
    return [line.text for line in report.shown.story.lines]


def test_vote_for_a_stale_candidate_that_stands_twice_is_blamed():
    candidacies = [state(0, "candidate", term, 0) for term in (2, 3)]
    report = read(list_divergence(), candidacies, state(1, "follower", 3, 0), state(0, "leader", 3, 0))
    assert list_story(report)[-3:] == [
        "S1: votes for S0; its log ends at entry 1 of term 2",
        "S0: log ends at entry 1 of term 1",
        "S0 becomes leader of term 3, without committed entry 1",
    ]


def test_vote_that_is_printed_before_its_candidacy_is_blamed():
    report = read(list_divergence(), state(1, "follower", 3, 0), state(0, "candidate", 3, 0), state(0, "leader", 3, 0))
    (violation,) = report.shown.violations
    assert (violation.check_name, violation.at_us, report.mistake) == ("election restriction", 13, None)


@pytest.mark.parametrize(("other_vote", "expected"), [(-1, VIOLATION), (0, PASS)])
def test_repeated_vote_is_blamed_only_if_the_winner_needed_it(other_vote, expected):
    lines = [
        state(1, "follower", 1, 0, log=[1]),
        state(0, "candidate", 2, 0),
        state(1, "follower", 2, 0),
        state(2, "follower", 2, other_vote),
        state(0, "leader", 2, 0),
    ]
    assert decide(read(election(log=[]), lines)) == expected


def test_repeated_vote_is_not_blamed_after_a_restart_with_a_shorter_log():
    lines = [
        state(1, "follower", 1, 0, log=[1]),
        state(0, "candidate", 2, 0),
        state(1, "follower", 2, 0),
        state(1, "follower", 2, life=2, log=[]),
        state(1, "follower", 2, 0, life=2),
        state(0, "leader", 2, 0),
    ]
    assert read(election(log=[]), lines).violated_count == 0


def test_leader_with_an_older_entry_at_a_committed_index_is_found_without_instances():
    report = read(
        list_divergence(life=0),
        state(0, "candidate", 3, 0, life=0),
        state(1, "follower", 3, 0, life=0),
        state(0, "leader", 3, 0, life=0),
    )
    assert report.shown.violations[0].check_name == "leader completeness"
    assert "S1 votes for S0 in term 3, although it has entry 1" in list_story(report)


@pytest.mark.parametrize(("log", "expected"), [([1, 2], VIOLATION), ([2], PASS)], ids=["written", "received"])
def test_leader_that_keeps_its_role_in_a_new_term_counts_once_it_writes(log, expected):
    assert decide(read(list_divergence(), state(0, "leader", 2, 0), state(0, "leader", 2, 0, log=log))) == expected


@pytest.mark.parametrize(("log", "verb"), [([], "deletes"), ([1], "overwrites")])
def test_truncation_is_named_by_its_effect(log, verb):
    assert f"S1 {verb} entry 1" in read(list_divergence(), state(1, "follower", 2, 2, log=log)).shown.story.headline


@pytest.mark.parametrize(("commit", "expected"), [(1, UNKNOWN), (2, PASS)])
@pytest.mark.parametrize(
    ("first", "start"), [(1, [{"Term": 0}]), (1, [{"Term": 0, "Index": 0}]), (2, [])], ids=["bare", "indexed", "First"]
)
def test_shifted_log_does_not_pass_unless_commit_is_shifted_too(first, start, commit, expected):
    log = {"first": first, "entries": [*start, {"Term": 1}]}
    lines = [state(1, "follower", 1, 0, log=log), state(0, "leader", 1, 0, log=log, commit=commit)]
    assert decide(read(election(log={"first": first, "entries": start}, commit=0), lines)) == expected


@pytest.mark.parametrize(("first", "evidence"), [(2, "from index 4 to 3"), (4, "from index 4 to 5")])
def test_snapshot_that_moves_entries_is_a_mistake(first, evidence):
    entries = [{"Term": 1, "Command": name} for name in "abcd"]
    snapshot = state(0, "leader", 1, 0, log={"first": first, "entries": entries[2:]})
    assert evidence in read(election(log=entries, commit=2), snapshot).mistake.evidence


@pytest.mark.parametrize(("has_two_leaders", "expected"), [(False, UNKNOWN), (True, VIOLATION)])
def test_mistake_in_a_log_casts_no_doubt_on_the_election_of_another_test(has_two_leaders, expected):
    entries = [{"Term": 1, "Command": name} for name in "abcd"]
    snapshot = state(0, "leader", 1, 0, log={"first": 2, "entries": entries[2:]})
    second = ["=== RUN   TestB", *election(), state(2, "leader" if has_two_leaders else "follower", 1, 0)]
    report = read(["=== RUN   TestA"], election(log=entries, commit=2), snapshot, ["--- PASS: TestA (1.00s)"], second)
    assert (decide(report), report.violated_count) == (expected, 1 + has_two_leaders)


@pytest.mark.parametrize(("time", "is_mistake"), [("10:00:00.1 ", True), ("10:00:00.3 ", False), ("09:00:00 ", False)])
def test_lines_of_one_node_out_of_order_are_a_mistake(time, is_mistake):
    report = read(election(prefix="10:00:00.2 ", commit=1), state(0, "leader", 1, 0, prefix=time, commit=0))
    assert (decide(report), bool(report.mistake)) == (UNKNOWN if is_mistake else VIOLATION, is_mistake)
