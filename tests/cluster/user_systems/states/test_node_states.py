"""The checks of reported state: each catches a planted bug, and none fails what correct nodes do.

A transcript has one step per line: `NODE FIELD=JSON ...`, `NODE > RECEIVER TYPE`, `NODE restart` or `NODE wipe`. A step
had input, unless it has the word `timer`. `stalled` ends a step in the middle of a change.
"""

import json
import textwrap

import pytest

from cluster.check.states.custom import CONFIRM_US
from cluster.check.states.raft import NEEDS_BY_MONITOR
from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported, StateViolated
from cluster.telemetry.events import FaultBegan, RoleReported
from cluster.user_systems.router.invariant_files import load_invariants
from tests.cluster.user_systems.maelstrom.harness import Harness

pytestmark = pytest.mark.exhaustive

# n0 leads term 1 with the vote of n1. Both hold two entries, of which the first is committed.
ELECTED = """
n0 role="follower" term=0 voted_for=null commit=0 log=[]
n1 role="follower" term=0 voted_for=null commit=0 log=[]
n2 role="follower" term=0 voted_for=null commit=0 log=[]
n0 timer role="candidate" term=1 voted_for="n0"
n1 role="follower" term=1 voted_for="n0"
n1 > n0 request_vote_res
n0 role="leader" log=[1,1]
n1 log=[1,1]
n0 commit=1
n1 commit=1
"""
# Then n1 leads term 2, with the vote of n0.
SECOND_TERM = """
n1 timer role="candidate" term=2 voted_for="n1"
n0 role="follower" term=2 voted_for="n1"
n1 role="leader"
"""
# Or n0 campaigns again, with a log that is behind that of n1.
SECOND_CAMPAIGN = """
n0 restart
n0 > n1 hello
n0 timer role="candidate" term=2 voted_for="n0" commit=0 log=[1]
"""


class Cluster(Harness):
    def __init__(self, *, is_simulated=True, **options):
        super().__init__(**options)
        self.states = self.engine.states
        self.is_simulated = is_simulated
        self.times = []

    def play(self, transcript, gap_us=10 * MS):
        for line in filter(None, map(str.strip, transcript.splitlines())):
            self.clock.lab_us = self.clock.machine_us = self.clock.lab_us + gap_us
            self.times.append(self.clock.lab_us)
            node, *words = line.split()
            if words[0] == ">":
                self.write(node, words[1], {"type": words[2]})
            elif words == ["restart"]:
                self.engine.disconnect(node)
                self.engine.forget_process(node)
                self.engine.connect(node, len(self.times) + 1, 0)
            elif words == ["wipe"]:
                self.states.raft.forget_disks(FaultBegan(0, 1, "wipe", "", "", (node,), 0, ""))
            else:
                self._report(node, words)
            self.settle()
        if not self.is_simulated:
            self.run(150 * MS, 50 * MS)
        return self

    def _report(self, node, words):
        fields = {name: json.loads(value) for name, _, value in (word.partition("=") for word in words) if value}
        line = f"faultline-state {json.dumps(fields)}"
        if self.is_simulated:
            self.states.read_line(node, line)
            self.states.end_step(node, had_input="timer" not in words, is_settled="stalled" not in words)
        else:
            self.states.receive_line(node, line)

    @property
    def violations(self):
        """The check, the node and the step of each violation. The last step is -1."""
        return [
            (display_check(each.check_name), each.node, self.times.index(each.at_us) - len(self.times))
            for each in self.of_type(StateViolated)
        ]


BROKEN = {
    "election safety": ("n2", -1, 'n2 role="leader" term=1'),
    "monotonic term": ("n1", -1, "n1 term=0"),
    "one vote per term": ("n1", -1, 'n1 voted_for="n2"'),
    "leader append-only": ("n0", -1, "n0 log=[1]"),
    "commit durability": ("n1", -1, "n1 term=2 log=[2]"),
    "log matching": ("n2", -1, "n0 term=2 log=[1,1,2] \n n2 term=2 log=[1,2]"),
    "state-machine safety": ("n2", -1, 'n2 term=1 commit=1 log=[{"term":1,"op":"other"}]'),
    "leader completeness": ("n2", -1, 'n2 role="leader" term=2'),
    "election quorum": ("n1", -1, 'n1 role="leader" term=2 voted_for="n1"'),
    "election restriction": ("n1", -1, 'n2 role="candidate" term=2 voted_for="n2" \n n1 term=2 voted_for="n2"'),
    "commit quorum": ("n0", -1, "n0 log=[1,1,1] commit=3"),
    "current-term commit": ("n1", -1, SECOND_TERM + "n1 commit=2"),
    "monotonic commit index": ("n1", -1, "n1 commit=0"),
    "applied ≤ commit ≤ last": ("n2", -1, "n2 commit=1"),
}
NEED_VIRTUAL_TIME = ("election quorum", "election restriction", "commit quorum", "current-term commit")


@pytest.mark.preflight
def test_every_check_has_a_planted_bug():
    assert set(BROKEN) == {display_check(kind.name) for kind in NEEDS_BY_MONITOR}


@pytest.mark.parametrize("is_simulated", [True, False])
@pytest.mark.parametrize("check", BROKEN)
def test_planted_bug_is_reported_at_its_step(check, is_simulated):
    node, step, transcript = BROKEN[check]
    expected = [(check, node, step)] if is_simulated or check not in NEED_VIRTUAL_TIME else []
    assert Cluster(is_simulated=is_simulated).play(ELECTED + transcript).violations == expected


@pytest.mark.parametrize(
    ("transcript", "expected"),
    [
        (
            "n1 restart \n n1 term=1 voted_for=null commit=0 log=[1,1] \n n1 > n0 append_res \n n1 commit=1",
            [("one vote per term", "n1", -3)],
        ),
        ("n0 restart \n n0 term=0 \n n0 > n1 hello \n n0 commit=0", [("monotonic term", "n0", -3)]),
        ("n1 log=[1] \n n0 commit=2", [("commit quorum", "n1", -2)]),
        ("n1 commit=0 \n n1 term=0 \n n0 log=[]", [("monotonic commit index", "n1", -3), ("monotonic term", "n1", -2)]),
    ],
    ids=["forgotten vote", "forgotten term", "deleted copy", "only a minor violation lets the checks continue"],
)
def test_violation_is_dated_at_the_step_that_went_wrong(transcript, expected):
    assert Cluster().play(ELECTED + transcript).violations == expected


CORRECT = {
    "snapshot": 'n0 commit=2 log={"first":3} \n n2 term=1 commit=2 log={"first":3,"entries":[]}',
    "commit restarts at zero": 'n1 restart \n n1 > n0 x \n n1 term=1 voted_for="n0" commit=0 log=[1,1]',
    "defaults before recovery": 'n0 restart \n n0 term=0 \n n0 term=1 voted_for=null \n n0 voted_for="n0" \n n0 > n1 x',
    "unsent vote is lost": """
        n2 term=1 voted_for="n0"
        n2 > n0 forwarded_write
        n2 > n0 pre_vote_res
        n2 restart
        n2 > n0 x
        n2 term=1 voted_for=null
        n2 voted_for="n1"
    """,
    "wiped node": "n0 wipe \n n0 restart \n n0 > n1 x \n n0 term=0 voted_for=null",
    "term before role and vote": """
        n1 role="candidate" term=2 voted_for="n1"
        n2 term=2 voted_for="n1"
        n1 role="leader"
        n0 term=2
        n0 voted_for=null
        n0 role="follower"
        n0 voted_for="n1"
    """,
    "uncommitted entry is overwritten": 'n1 term=2 log={"from":2,"entries":[2]}',
    "entry gains a field": 'n0 log={"from":2,"entries":[{"term":1,"acks":2}]}',
    "learners": 'n1 role="learner" \n n2 role="learner" \n n0 log=[1,1,1] commit=3',
    "smaller configuration": 'n0 voters=["n0"] log=[1,1,1] commit=3',
    "follower reports on a timer": "n0 log=[1,1,1,1] \n n1 timer log=[1,1,1] \n n0 commit=4",
    "follower is stalled": "n0 log=[1,1,1] \n n1 stalled \n n0 commit=3",
    "follower crashed before its report": "n0 log=[1,1,1] \n n1 restart \n n0 commit=3",
    "message overtakes the role's line": 'n0 term=2 stalled \n n0 > n1 x \n n0 role="follower" voted_for=null',
    "leader fails its requests before it steps down": 'n0 term=2 \n n0 > c1 error \n n0 role="follower"',
    "vote is not cleared in a new term": 'n1 term=2 \n n1 > n2 vote_res \n n1 > n0 x \n n1 voted_for="n2"',
    "uncleared vote is for the old leader": 'n1 term=2 \n n1 > n0 append_res \n n1 voted_for="n2"',
    "own vote is not cleared": 'n0 role="follower" term=2 \n n0 > n2 vote_res \n n0 voted_for="n1"',
    "uncleared vote is for a later candidate": SECOND_CAMPAIGN.replace("term=2", "term=3")
    + "n1 term=2 \n n1 > n2 x \n n1 term=3 \n n1 > n0 vote_res",
    "loser records the leader as its vote": 'n2 timer term=1 voted_for="n2" \n n2 voted_for="n0" \n n2 > n0 ack',
    "vote is lost after an unrelated message": """
        n1 timer role="candidate" term=2 voted_for="n1"
        n2 term=2 voted_for="n1"
        n2 > n1 ping
        n2 restart
        n2 > n1 ping
        n2 term=2 voted_for=null
    """,
    "node rejects requests while it recovers": "n0 restart \n n0 term=0 \n n0 > c1 error \n n0 term=1 \n n0 > n1 x",
    "node recovers from a service": "n0 restart \n n0 term=0 \n n0 > lin-kv read \n n0 term=1 \n n0 > n1 x",
    "entries have notes": """
        n0 log=[1,1,{"term":1,"op":{"key":1,"client":"c1"},"done":false,"result":null}]
        n1 log=[1,1,{"term":1,"op":{"key":1},"done":true,"result":7}]
    """,
    "old entry is on every node": SECOND_TERM + "n2 log=[1,1] \n n1 commit=2",
    "old entry precedes a replicated one": SECOND_TERM + "n1 log=[1,1,2,2] \n n0 log=[1,1,2] \n n1 commit=2",
    "old entry was committed in its term": "n0 commit=2" + SECOND_TERM + "n1 commit=2",
    "only voter has moved on": 'n0 role="follower" term=3 voted_for=null \n n1 role="leader" term=2 voted_for="n1"',
    "voter has moved on": 'n1 role="candidate" term=2 voted_for="n1" \n n2 term=3 \n n1 role="leader"',
}


@pytest.mark.parametrize("is_simulated", [True, False])
@pytest.mark.parametrize("name", CORRECT)
def test_correct_behavior_is_no_violation(name, is_simulated):
    cluster = Cluster(is_simulated=is_simulated).play(ELECTED + CORRECT[name])
    assert cluster.violations == []
    assert {problem.code for problem in cluster.problems} <= {"no request"}  # a transcript has no client requests


LATE_CANDIDATE = 'n2 timer role="candidate" term=2 voted_for="n2" \n'
OPS = 'n0 log=[1,1,{"term":1,"op":"a"}] \n n1 log=[1,1,{"term":1,"op":"a"}] \n'
REWRITE = 'log={"from":3,"entries":[{"term":1,"op":"b"}]}'
MORE_BUGS = {
    "leader keeps its role": (
        "election safety",
        "n0",
        -2,
        'n2 term=2 voted_for="n1" \n n1 role="leader" term=2 \n n0 term=2 \n n0 > c1 ok',
    ),
    "same candidate, then another": (
        "one vote per term",
        "n1",
        -1,
        'n0 role="candidate" term=2 \n n1 term=2 \n n1 > n0 aye \n n1 commit=1 \n n1 voted_for="n2"',
    ),
    "same candidate, with a stale log": (
        "election restriction",
        "n1",
        -2,
        SECOND_CAMPAIGN + "n1 term=2 \n n1 > n0 aye",
    ),
    "second vote reaches the leader": (
        "one vote per term",
        "n2",
        -2,
        'n2 term=1 voted_for="n2" \n n2 voted_for="n0" \n n2 > n0 vote_res',
    ),
    "commands differ": ("log matching", "n2", -1, OPS + 'n2 log=[1,1,{"term":1,"op":"b"}]'),
    "follower rewrites an entry": ("log matching", "n1", -1, f"{OPS} n1 {REWRITE}"),
    "leader rewrites an entry": ("leader append-only", "n0", -1, f"{OPS} n0 {REWRITE}"),
    "committed entry is rewritten": (
        "commit durability",
        "n1",
        -1,
        f"{OPS} n0 commit=3 \n n1 commit=3 \n n1 {REWRITE}",
    ),
    "half of the votes": ("election quorum", "n1", -1, 'n1 voters=["n1","n2"] role="leader" term=2 voted_for="n1"'),
    "uncleared vote is counted": (
        "election quorum",
        "n2",
        -1,
        'n1 term=2 \n n1 > n2 no \n n2 role="leader" term=2 commit=1 log=[1,1]',
    ),
    "half of the copies": ("commit quorum", "n0", -1, 'n0 voters=["n0","n2"] commit=2'),
    "votes went elsewhere": (
        "election quorum",
        "n1",
        -1,
        'n2 term=2 voted_for="n2" \n n1 role="leader" term=2 voted_for="n1"',
    ),
    "copy has another term": ("commit quorum", "n1", -1, "n2 log=[1,1,1]" + SECOND_TERM + "n1 log=[1,1,2] commit=3"),
    "commit is compacted at once": ("commit quorum", "n0", -1, 'n0 log=[1,1,1] \n n0 commit=3 log={"first":4}'),
    "own entry is not replicated": ("current-term commit", "n1", -1, SECOND_TERM + "n1 log=[1,1,2] commit=2"),
    "voter has only a snapshot": (
        "election restriction",
        "n0",
        -1,
        'n0 commit=2 log={"first":3} \n n2 role="candidate" term=2 \n n0 role="follower" term=2 voted_for="n2"',
    ),
}


@pytest.mark.parametrize("is_simulated", [True, False])
@pytest.mark.parametrize("name", MORE_BUGS)
def test_variant_of_a_bug_is_reported_at_its_step(name, is_simulated):
    check, node, step, transcript = MORE_BUGS[name]
    expected = [(check, node, step)] if is_simulated or check not in NEED_VIRTUAL_TIME else []
    assert Cluster(is_simulated=is_simulated).play(ELECTED + transcript).violations == expected


INDEXED = """
n0 role="leader" term=1 commit=0 log=[{"term":1,"index":1,"op":"a"},{"term":1,"index":2,"op":"b"}]
n1 role="follower" term=1 commit=0 log=[]
n0 commit=2
"""


@pytest.mark.parametrize(
    ("transcript", "expected"),
    [
        ('n0 log=[] \n n0 log=[{"term":1,"index":3}]', []),
        ("n0 log=[] \n n1 commit=1 \n n1 commit=2", []),
        ('n0 log=[] \n n0 restart \n n0 > n1 x \n n0 role="leader" term=2 commit=0 log=[]', []),
        ('n0 log=[{"term":1,"index":2,"op":""}] \n n1 commit=2 log=[{"term":1,"index":2,"op":""}]', []),
        ('n0 log={"from":3,"entries":[{"term":1,"index":3}]} \n n0 log=[]', [("leader append-only", "n0", -1)]),
        ('n1 role="leader" term=2', [("leader completeness", "n1", -1)]),
        ('n0 log=[] \n n1 role="leader" term=2 commit=1', [("leader completeness", "n1", -1)]),
        ("n1 commit=2", [("applied ≤ commit ≤ last", "n1", -1)]),
        ('n0 log=[null,{"term":1,"index":2,"op":"b"}] \n n1 commit=1 \n n0 log=[null]', []),
        ('n0 log=[] \n n1 stalled \n n1 restart \n n1 > n0 x \n n1 role="leader" term=2 commit=0 log=[]', []),
        ('n1 commit=2 log=[{"term":2,"index":2}]', [("state-machine safety", "n1", -1)]),
    ],
    ids=[
        "taken",
        "installed",
        "restart",
        "stub",
        "uncommitted entry",
        "none",
        "too short",
        "nobody compacts",
        "placeholder",
        "interrupted",
        "stub of another term",
    ],
)
def test_snapshot_of_a_log_with_indexes_ends_at_the_commit_index(transcript, expected):
    assert Cluster().play(INDEXED + transcript).violations == expected


@pytest.mark.parametrize(
    ("transcript", "remedy"),
    [
        ('n0 commit=0 log=[{"term":0}] \n n0 commit=1 log=[{"term":0},1]', "report log[1:]"),
        ("n0 commit=-1 log=[] \n n0 commit=1 log=[1,1]", "add 1 to it"),
        ("n0 commit=1 log=[0,1] \n n0 commit=2 \n n0 commit=3 log=[0,1,1,1]", ""),
        ("n0 commit=1 log=[1,1]", ""),
        ("n0 commit=0 log=[0,1]", ""),
    ],
)
def test_shifted_indexes_leave_the_state_unchecked(transcript, remedy):
    cluster = Cluster().play(transcript)
    cluster.states.finish()
    cluster.settle()
    assert [problem.text.endswith(remedy) for problem in cluster.problems] == [True] * bool(remedy)
    assert ("applied ≤ commit ≤ last" in cluster.engine.count_traffic().state_gaps) == bool(remedy)


@pytest.mark.parametrize(
    ("transcript", "check", "gap"),
    [
        ('n0 role="follower" term=1', "election safety", 'no node had the role "leader"'),
        ("n0 term=1", "committed entries stay", "no log field"),
        ("n0 commit=1 log=[1]", "log matching", "no entry was in two logs"),
        ("n0 commit=1 log=[1]", "state-machine safety", "no entry was committed in two logs"),
        ("n0 commit=1 log=[1]", "commit quorum", "no message changed a follower's log"),
        (ELECTED, "leader completeness", "no election followed a commit"),
        (ELECTED + "n1 term=0", "leader completeness", "no case before the violation"),
        (ELECTED + 'n1 term="1"', "election safety", "a report was invalid"),
        (ELECTED + CORRECT["unsent vote is lost"], "one vote per term", "n2 lost a vote in a restart"),
    ],
    ids=range(9),
)
def test_check_without_a_case_says_what_it_lacked(transcript, check, gap):
    counts = Cluster().play(transcript).engine.count_traffic()
    assert check not in counts.state_checks
    assert counts.state_gaps[check].startswith(gap)


@pytest.mark.parametrize("is_simulated", [True, False])
def test_two_terms_give_every_check_a_case(is_simulated):
    transcript = ELECTED + SECOND_TERM + "n1 log=[1,1,2] \n n0 log=[1,1,2] \n n1 commit=3"
    counts = Cluster(is_simulated=is_simulated).play(transcript).engine.count_traffic()
    assert counts.state_gaps == ({} if is_simulated else dict.fromkeys(NEED_VIRTUAL_TIME, "only in sim"))
    assert {
        display_check(name) for name, count in counts.state_checks.items() if count > 0
    } == BROKEN.keys() - counts.state_gaps
    assert counts.state_notes == ()


@pytest.mark.parametrize(
    ("transcript", "note"),
    [
        ("n1 term=1", "did not cover n0 and n2"),
        (ELECTED + "n1 log=[1] \n n1 log=[]", 'after a snapshot, report {"first"'),
        (ELECTED + CORRECT["old entry is on every node"], "entry 2 of term 1 as leader of term 2, which is safe only"),
    ],
    ids=range(3),
)
def test_doubtful_report_gets_a_note(transcript, note):
    assert [note in each for each in Cluster().play(transcript).engine.count_traffic().state_notes] == [True]


def test_program_that_is_not_raft_has_no_gaps():
    assert Cluster().play("n0 size=1 suspects=[]").states.summarize() == ({}, {})


@pytest.mark.parametrize(("cause", "expected"), [("", [("commit quorum", "n0", -2)]), ("timer", [])])
def test_first_commit_is_judged_once_the_lines_prove_prompt(cause, expected):
    cluster = Cluster().play(f"n1 commit=0 log=[] \n n2 commit=0 log=[] \n n0 commit=1 log=[1] \n n1 {cause} log=[1]")
    assert cluster.violations == expected
    assert ("commit quorum" in cluster.engine.count_traffic().state_checks) == bool(expected)


def test_burst_that_spans_two_terms_causes_no_violation():
    burst = 'n2 voted_for="n0" \n n2 term=2 \n n2 voted_for=null \n n2 voted_for="n1"'
    assert Cluster(is_simulated=False).play(ELECTED + "n2 term=1").play(burst, gap_us=MS).violations == []


@pytest.mark.parametrize(
    "transcript",
    [
        LATE_CANDIDATE + 'n2 role="follower" \n n1 term=2 voted_for="n2"',
        LATE_CANDIDATE + 'n1 term=2 voted_for="n2" log=[1,1,2]',
        LATE_CANDIDATE + 'n1 restart \n n1 > n0 x \n n1 role="follower" term=2 voted_for="n2" commit=0 log=[1,1]',
        LATE_CANDIDATE + 'n1 term=2 voted_for="n2" commit=2 log={"first":3}',
        SECOND_TERM + "n0 commit=2",
    ],
    ids=["candidate gave up", "another node has won", "recovered vote", "unknown snapshot", "commit of a follower"],
)
def test_quorum_checks_skip_a_step_that_proves_nothing(transcript):
    assert Cluster().play(ELECTED + transcript).violations == []


@pytest.mark.parametrize(
    ("transcript", "step"),
    [
        ('n1 term=2 \n n1 > c1 ok \n n1 voted_for="n2"', -1),
        ('n1 term=2 stalled \n n1 > c1 ok \n n1 timer \n n1 voted_for="n2"', -1),
        ('n0 role="follower" term=2 voted_for=null \n n1 term=2 \n n1 > n2 x \n n1 voted_for="n2"', -1),
        ('n0 role="candidate" term=2 \n n0 voted_for="n2"', -1),
        ("n1 restart \n n1 term=1 voted_for=null \n n1 > n0 x", -2),
    ],
    ids=["serves a client", "while stalled", "program clears votes", "campaigns again", "restarts"],
)
def test_vote_counts_once_the_node_acts_on_it(transcript, step):
    assert [(check, at) for check, _, at in Cluster().play(ELECTED + transcript).violations] == [
        ("one vote per term", step)
    ]


def test_periodic_report_may_replace_the_defaults_after_a_restart():
    cluster = Cluster(is_simulated=False).play(ELECTED + "n0 restart \n n0 term=0 \n n0 > n1 x")
    assert cluster.play("n0 term=1").violations == []
    cluster.play("n0 restart \n n0 term=0 \n n0 > n1 x").play("n0 > n1 x", gap_us=500 * MS)
    assert cluster.violations == [("monotonic term", "n0", -3)]


def test_message_beside_a_line_does_not_confirm_a_role_in_real_time():
    cluster = Cluster(is_simulated=False).play(ELECTED + 'n1 role="leader" term=2 voted_for="n1"')
    assert cluster.play("n0 term=2 \n n0 > n2 x", gap_us=MS).play('n0 role="follower"').violations == []


@pytest.mark.parametrize(
    ("name", "evidence", "facts"),
    [
        (
            "votes went elsewhere",
            "n1 becomes leader of term 2 with at most 1 of 3 votes",
            ["votes for n0 in term 1", "votes for n2 in term 2", "is leader in term 2"],
        ),
        (
            "copy has another term",
            "n1 commits entry 3 of term 2, which is on only 1 of 3 nodes",
            ["commits entry 3 of term 2", "log ends at 2", "entry 3 is of term 1"],
        ),
        (
            "half of the copies",
            "n0 commits entry 2 of term 1, which is on only 1 of 2 nodes",
            ["commits entry 2 of term 1", "reports the voters n0, n2", "log ends at 0"],
        ),
        (
            "commands differ",
            "entry 3 of term 1 differs between n0 and n2",
            ['has entry 3: {"term":1,"op":"a"}', 'has entry 3: {"term":1,"op":"b"}'],
        ),
    ],
)
def test_witness_quotes_the_reported_state(name, evidence, facts):
    (event,) = Cluster().play(ELECTED + MORE_BUGS[name][3]).of_type(StateViolated)
    assert (event.evidence, [fact.text for fact in event.facts]) == (evidence, facts)


def test_stale_follower_may_lose_an_entry_that_a_later_term_committed():
    """Figure 8 of the Raft paper, in which n1 has not heard of term 4 when the deposed n4 reaches it."""
    transcript = """
        n1 term=2 commit=0 log=[1,2]
        n0 role="leader" term=4 commit=3 log=[1,2,4]
        n1 term=3 log=[1,3]
    """
    assert Cluster(nodes=5, is_simulated=False).play(transcript).violations == []
    late = transcript.replace("n1 term=3 log=[1,3]", "n1 term=4 log=[1,3]")
    assert Cluster(nodes=5, is_simulated=False).play(late).violations == [("commit durability", "n1", -1)]


def test_reports_may_arrive_in_any_order_of_nodes_in_real_time():
    lines = [line for line in (ELECTED + CORRECT["term before role and vote"]).splitlines() if line.strip()]
    for order in ("012", "021", "102", "120", "201", "210"):
        delayed = sorted(lines, key=lambda line: order.index(line.strip()[1]))
        assert Cluster(is_simulated=False).play("\n".join(delayed)).violations == []


def test_burst_of_single_fields_is_checked_together_in_real_time():
    burst = "n2 term=1 \n n2 commit=1 \n n2 log=[1,1]"
    assert Cluster(is_simulated=False).play(ELECTED).play(burst, gap_us=MS).violations == []
    assert Cluster(is_simulated=False).play(ELECTED).play(burst).violations == [("applied ≤ commit ≤ last", "n2", -2)]


def test_vote_that_was_sent_must_be_remembered_in_real_time():
    transcript = "n1 restart \n n1 > n0 append_res \n n1 term=1 voted_for=null"
    assert Cluster(is_simulated=False).play(ELECTED + transcript).violations == [("one vote per term", "n1", -1)]


def test_checks_that_cannot_run_are_explained_and_not_listed():
    cluster = Cluster().play('n0 state="State.LEADER" currentTerm=1 commit_index=2 commit=0 log=[] \n n0 log=[[1,2]]')
    counts = cluster.engine.count_traffic()
    assert list(counts.state_checks) == ["commit never falls"]
    assert counts.state_notes[0].endswith("rename state to role, currentTerm to term")
    late = Cluster().play(ELECTED + CORRECT["follower reports on a timer"]).engine.count_traffic()
    assert late.state_gaps["commit quorum"] == "log changed in a step without a message"
    assert "commit quorum" not in late.state_checks


def test_state_of_a_stalled_node_is_checked_once_it_has_settled():
    assert Cluster().play(ELECTED + "n1 stalled log=[] \n n1 log=[1,1]").violations == []
    assert Cluster().play(ELECTED + "n1 stalled log=[] \n n1 timer").violations == [("commit durability", "n1", -1)]


def test_only_the_checks_with_enough_fields_are_listed():
    cluster = Cluster().play('n0 role="leader" term=1 \n n1 role="primary" size=3')
    assert set(map(display_check, cluster.engine.count_traffic().state_checks)) == {"election safety", "monotonic term"}


def test_malformed_line_is_a_warning_and_causes_no_violation():
    cluster = Cluster().play(ELECTED + "n0 log=[1,1,1]")
    assert not cluster.states.read_line("n1", "faultline-state {'log': [1, 1, 1]}")
    cluster.play('n1 term="1" \n n0 commit=3')
    assert [(problem.kind, problem.text[:50]) for problem in cluster.problems] == [
        ("warning", "n1: ignored a malformed faultline-state line: JSON"),
        ("warning", "n1: ignored 'term' in a faultline-state line: expe"),
    ]
    assert cluster.violations == []


def list_doubts(cluster):
    cluster.states.finish()
    cluster.settle()
    return [problem.text for problem in cluster.problems if problem.kind == "unchecked-state"]


@pytest.mark.parametrize(
    ("rest", "is_unchecked"), [("", True), ("n1 commit=1 \n n1 restart", True), ("n1 restart \n n1 term=1", False)]
)
def test_torn_line_leaves_the_state_unchecked_unless_a_crash_has_cut_it(rest, is_unchecked):
    cluster = Cluster().play(ELECTED)
    cluster.states.read_line("n1", 'faultline-state {"log": [1, ')
    assert ("a line of n1 is a torn" in str(list_doubts(cluster.play(rest)))) is is_unchecked


@pytest.mark.parametrize(("key", "is_unchecked"), [("term", False), ("trem", True)])
def test_invariant_that_reads_an_unreported_key_leaves_the_state_unchecked(tmp_path, key, is_unchecked):
    (tmp_path / "rules.py").write_text(f"def rule(states):\n    assert len(states) < 2 or states['n0']['{key}']")
    invariants = load_invariants([str(tmp_path / "rules.py")], ("n0", "n1", "n2"))
    cluster = Cluster(is_simulated=False, invariants=invariants).play("n0 term=1").play("n1 term=1")
    assert ("'trem', which no node ever reported" in str(list_doubts(cluster))) is is_unchecked


def test_invalid_field_leaves_the_state_unchecked():
    [text] = list_doubts(Cluster().play(ELECTED + 'n1 term="1"'))
    assert text.startswith("a line of n1 has an invalid 'term'")


def test_reported_role_replaces_the_inferred_one():
    cluster = Cluster().play(ELECTED + 'n0 role="follower" \n n0 > n1 append_entries \n n0 > n2 append_entries')
    roles = [(each.node, each.role, each.term) for each in cluster.of_type(RoleReported)]
    assert roles == [("n0", "candidate", 1), ("n0", "leader", 1), ("n0", "follower", 1)]


def test_flood_of_lines_is_checked_whole_and_shown_in_few_events():
    cluster = Cluster(is_simulated=False)
    cluster.play("".join(f"n0 term={term}\n" for term in (*range(500), 7, 600)))
    cluster.run(10 * MS)
    events = cluster.of_type(StateReported)
    assert len(events) < 30
    assert ReportedState().updated(events[-1]).value("term") == 600
    assert cluster.violations == [("monotonic term", "n0", -2)]


# ---- the user's own invariants ---------------------------------------------------------------------------------------


def load(tmp_path, source):
    path = tmp_path / "rules.py"
    path.write_text(textwrap.dedent(source))
    return load_invariants([str(path)])


@pytest.mark.parametrize(
    ("body", "evidence"),
    [
        ("assert total <= 3, f'total is {total}'", "total is 4"),
        ("assert total <= 3", "rules.py:3: assert total <= 3"),
        ("return total <= 3", "it returned False"),
        ("return 'too much' if total > 3 else None", "too much"),
    ],
)
def test_invariant_fails_at_the_step_that_breaks_it(tmp_path, body, evidence):
    source = f"def bounded(states):\n    total = sum(each['x'] for each in states.values())\n    {body}"
    cluster = Cluster(invariants=load(tmp_path, source)).play("n0 y=1 \n n0 x=2 \n n1 x=2 \n n1 x=1")
    assert cluster.violations == [("invariant bounded", "n1", -2)]
    assert cluster.of_type(StateViolated)[0].evidence == evidence


def test_invariant_without_states_names_the_malformed_line(tmp_path):
    states = Cluster(invariants=load(tmp_path, "def rule(states): return True")).states
    states.read_line("n0", "faultline-state {'x': 1}")
    assert "no node reported any state; ignored a malformed" in states.describe_unusable_code()
    assert states.summarize()[1]["invariant rule"] == "no node reported any state"


def test_key_of_a_log_entry_is_no_typo(tmp_path):
    invariants = load(tmp_path, "def rule(states): return states['n0']['log'][-1]['op'] > 0")
    cluster = Cluster(invariants=invariants).play('n0 log=[{"term":1}] \n n0 log=[{"term":1},{"term":1,"op":1}]')
    assert cluster.states.describe_unusable_code() == ""


def test_broken_invariant_is_one_early_warning_in_real_time(tmp_path):
    cluster = Cluster(is_simulated=False, invariants=load(tmp_path, "def rule(states): return 1 / 0")).play("n0 x=1")
    assert ["ZeroDivisionError" in problem.text for problem in cluster.problems] == [True]


def test_invariant_must_stay_violated_in_real_time(tmp_path):
    source = "def one_primary(states): return sum(each['primary'] for each in states.values()) <= 1"
    cluster = Cluster(is_simulated=False, invariants=load(tmp_path, source))
    cluster.play("n0 primary=true \n n1 primary=true").run(CONFIRM_US // 2)
    cluster.play("n0 primary=false").run(CONFIRM_US)
    assert not cluster.of_type(StateViolated)
    cluster.play("n0 primary=true").run(2 * CONFIRM_US)
    assert [each.check_name for each in cluster.of_type(StateViolated)] == ["invariant one_primary"]


@pytest.mark.parametrize(
    ("body", "transcript", "cause"),
    [
        ("return states['n0']['typo']", "n0 x=1", "an error in 1 of 1 calls: {path}:1: KeyError: 'typo'"),
        ("return 1 / states['n0']['x'] > 0", "n0 x=1 \n n0 x=2 \n n0 x=0", "ZeroDivisionError"),
        ("return list(states)", "n0 x=1", "it returned a value of type list"),
        ("return True", "", "never ran, because no node reported any state"),
    ],
)
def test_invariant_that_did_not_work_is_reported(tmp_path, body, transcript, cause):
    cluster = Cluster(invariants=load(tmp_path, f"def rule(states): {body}")).play(transcript)
    assert cause.format(path=tmp_path / "rules.py") in cluster.states.describe_unusable_code()


@pytest.mark.parametrize(
    ("source", "cause"),
    [
        ("def rule(states:", "rules.py:1: "),
        ("import missing_module", "rules.py:1: ModuleNotFoundError"),
        ("raise SystemExit", "rules.py:1: SystemExit"),
        ("from json import dumps", "has no invariant"),
        ("def helper(a, b): pass", "start a helper's name with an underscore"),
        ("def rule(states): yield False", "a plain function"),
    ],
)
def test_invalid_invariant_file_is_a_usage_error(tmp_path, source, cause):
    with pytest.raises(UsageError, match=cause):
        load(tmp_path, source)
