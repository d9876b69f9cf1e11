"""Stalls: first with scripted states and faults, and then in the example Raft with a planted bug."""

import json
import sys

import pytest

from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.telemetry.events import FaultBegan, FaultPlanChanged, ProcessChanged
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.run.progress import ProgressWatch
from cluster.user_systems.sim.search.sweep import open_program
from cluster.user_systems.sim.setup import parse_commands
from cluster.user_systems.states.node_states import NodeStates
from tui.cli.own.examples import copy_examples

NODES = ("n1", "n2", "n3")
NO_REPAIR = 'self.next_index[append.peer] = min(response["commit_index"], append.prev_index) + 1'
N3_ISOLATED = [LinkFault(*ends, cut=True) for peer in NODES[:2] for ends in ((peer, "n3"), ("n3", peer))]


class Cluster:
    """Three followers, of which n1 begins an election at `election_s`."""

    def __init__(self, election_s=1):
        self.clock, self.events = Clock(), EventHub()
        self.states = NodeStates(NODES, (), None, self.clock, Outbox(self.clock))
        self.watch = ProgressWatch(NODES, self.events, self.states.tracker, self.clock, infers_leader=False)
        self.events.emit(build_opened_event(run="sim", seed=0, nodes=NODES, voters=NODES, policy=Policy()))
        self.events.listen(self.watch.handle_event)
        self.states.listeners.append(self.watch.handle_state)
        for node in NODES:
            self.states.start_process(node, 1)
            self.set_process(node, "up")
            self.report(node, role="follower", term=0, commit=0, log=[])
        self.wait(election_s)
        self.report("n1", role="candidate", term=1)

    def report(self, node, **fields):
        self.states.read_line(node, f"faultline-state {json.dumps(fields)}")
        self.states.end_step(node, had_input=True, is_settled=True)

    def set_process(self, node, state):
        self.events.emit(ProcessChanged(self.clock.lab_us, node, state, 0, 1, ""))

    def set_links(self, links):
        self.events.emit(FaultPlanChanged(self.clock.lab_us, FaultPlan(1, tuple(links)), ()))

    def write(self, kind):
        self.watch.handle_line(HistoryLine(0, kind, "write", "k", ("1",), self.clock.lab_us, "n1"))

    def wait(self, seconds):
        for _ in range(2 * seconds):
            self.clock.lab_us += 500 * MS
            self.watch.update()
        return list(self.watch.list_notes().values())


@pytest.mark.parametrize(("election_s", "limit_s"), [(0, 15), (3, 24)])
def test_limit_follows_the_time_of_the_first_election(election_s, limit_s):
    cluster = Cluster(election_s)
    assert cluster.wait(limit_s - election_s - 1) == []
    assert cluster.wait(1) == [
        f"no progress from 0.0 s to {limit_s}.0 s: n1, n2 and n3 were connected and had no fault, "
        "but elected no leader; the term rose from 0 to 1"
    ]


@pytest.mark.parametrize(("timeout_s", "elections", "count"), [(1, 9, 1), (2, 5, 0), (1, 2, 0)])
def test_limit_follows_the_waits_between_elections(timeout_s, elections, count):
    cluster = Cluster(0)
    for term in range(2, 2 + elections):
        cluster.wait(timeout_s)
        cluster.report("n1", term=term)
    assert len(cluster.wait(14 - timeout_s * elections)) == count


def test_late_election_shows_that_the_timeout_is_long():
    cluster = Cluster(0)
    cluster.wait(30)
    cluster.report("n2", role="candidate", term=2)
    assert cluster.wait(1) == []


def test_isolated_leader_does_not_lead_the_majority():
    cluster = Cluster()
    cluster.report("n3", role="leader", term=1)
    assert cluster.wait(20) == []
    cluster.set_links(N3_ISOLATED)
    assert cluster.wait(16) == [
        "no progress from 21.0 s to 37.0 s: n1 and n2 were connected and had no fault, "
        "but elected no leader; the term stayed at 1"
    ]


@pytest.mark.parametrize(
    "excuse",
    [
        lambda cluster: cluster.set_links(N3_ISOLATED[:2]),
        lambda cluster: cluster.set_links(N3_ISOLATED[::2]),
        lambda cluster: cluster.set_links([LinkFault("n1.peer", "n2", loss=0.5)]),
        lambda cluster: cluster.set_links([LinkFault("client", "n1", cut=True)]),
        lambda cluster: (cluster.set_links(N3_ISOLATED), cluster.set_process("n2", "paused")),
        lambda cluster: (cluster.set_links(N3_ISOLATED), cluster.report("n2", voters=["n2", "n3"])),
        lambda cluster: cluster.set_process("n2", "starting"),
        lambda cluster: cluster.events.emit(FaultBegan(SECOND, 1, "wipe", "wipe n1", "", ("n1",), 0, "")),
        lambda cluster: cluster.report("n1", role="chief"),
    ],
    ids=["bridge", "one-way", "loss", "client", "minority", "other voters", "starting", "wipe", "unknown role"],
)
def test_no_stall_where_raft_promises_no_progress(excuse):
    cluster = Cluster()
    excuse(cluster)
    assert cluster.wait(60) == []


def test_short_fault_or_leadership_restarts_the_wait():
    cluster = Cluster()
    cluster.wait(12)
    cluster.set_process("n2", "paused")
    cluster.set_process("n2", "up")
    cluster.wait(12)
    cluster.report("n1", role="leader")
    cluster.report("n1", role="follower", term=2)
    assert cluster.wait(12) == []


@pytest.mark.parametrize(
    ("states", "is_stalled"),
    [
        ([{"log": [2, 2, 2], "commit": 1}], True),
        ([{"log": [2], "commit": 1}, {"log": [2, 2]}], True),
        ([{"log": [2, 2], "commit": 1}], False),  # the commit index may count from 0
        ([{"log": [1, 1, 1], "commit": 1}], False),  # §5.4.2
        ([{"log": [2] * 9, "commit": commit} for commit in range(5)], False),
    ],
)
def test_leader_must_commit_the_entries_of_its_term(states, is_stalled):
    cluster = Cluster()
    for state in states:
        cluster.report("n1", role="leader", term=2, **state)
        notes = cluster.wait(9)
    notes += cluster.wait(0 if states[2:] else 9)
    assert any("committed nothing after entry 1; the leader, n1, had entries" in each for each in notes) == is_stalled
    assert bool(notes) == is_stalled


@pytest.mark.parametrize(("last", "count"), [("info", 1), ("ok", 0), ("fail", 0)])
def test_leader_must_respond_to_some_write(last, count):
    cluster = Cluster()
    cluster.report("n1", role="leader")
    for kind in ("invoke", "invoke", "invoke", last):
        cluster.write(kind)
    assert ["acknowledged no write" in note for note in cluster.wait(20)] == [True] * count


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("bug", "flags", "symptoms"),
    [("", [], []), (NO_REPAIR, [], ["committed nothing"]), (NO_REPAIR, ["--no-state"], ["acknowledged no write"])],
    ids=["correct", "state", "no state"],
)
def test_leader_that_never_repairs_a_log_gets_a_note(tmp_path, bug, flags, symptoms):
    copy_examples(tmp_path)
    path = tmp_path / "raft.py"
    source = path.read_text().replace("(1.0, 2.0)", "(0.4, 0.8)").replace("TICK_S = 0.025", "TICK_S = 0.1")
    path.write_text(source.replace(bug, "pass") if bug else source)
    # n1 falls behind, and is then needed for a majority.
    script = parse_commands("at 0 isolate n1 for 2s\nat 1.9 pause leader for 20s", "script", NODES, "lin-kv")
    options = UserNodeOptions(command=(), workload="lin-kv")
    plan = build_plan(options, NODES, 12, rate=10, varies_latency=False, duration_us=20 * SECOND, script=script)
    with open_program([sys.executable, str(path), *flags]) as program:
        outcome = run_program(program.launcher, choose_setup(plan, 0))
    assert outcome.verdict == "pass"
    stalls = [note for note in outcome.notes.values() if note.startswith("no progress")]
    assert len(stalls) == len(symptoms)
    assert all(symptom in stalls[0] for symptom in symptoms)
