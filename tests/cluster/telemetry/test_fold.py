"""`fold` handles every event, keeps ground truth apart from node reports, and bounds the view."""

from typing import get_args

import pytest

from cluster.core.raft.membership import Membership
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.fold import HANDLERS, fold, fold_all
from cluster.telemetry.reducers.log_lines import LOG_LINES_MAX
from cluster.telemetry.view import (
    CHECKS_MAX,
    CLIENTS_MAX,
    EMPTY,
    FAULTS_MAX,
    LEADER_TERMS_MAX,
    SAMPLES_MAX,
    ClusterView,
)
from tests.tui import sample_raft_gossip

NODES = ("n1", "n2", "n3")


def opened(at_us: int = 0) -> e.LabOpened:
    return e.LabOpened(
        at_us=at_us,
        run="run-1",
        seed=7,
        nodes=NODES,
        voters=NODES,
        profile="demo",
        quorum=2,
        threshold=8.0,
        detector="akka",
        heartbeat_us=50_000,
        election_min_us=150_000,
        gossip_interval_us=100_000,
        fanout=3,
        started_wall_s=0.0,
        version="0",
        injected_bugs=(),
    )


def leads(node: str, term: int, at_us: int) -> e.RoleReported:
    return e.RoleReported(node=node, at_us=at_us, role="leader", term=term, leader=node, reason="2 of 3 votes")


def process(node: str, state: str, at_us: int, epoch: int = 1) -> e.ProcessChanged:
    return e.ProcessChanged(at_us=at_us, node=node, state=state, pid=100, epoch=epoch, reason=state)


def verdict(observer: str, subject: str, at_us: int) -> e.SuspicionChanged:
    return e.SuspicionChanged(observer, at_us, subject, True, 81, "akka", 400_000)


def cut(at_us: int) -> list[e.Event]:
    links = tuple(
        LinkFault(a, b, cut=True, fault_id=4) for a, b in (("n1", "n2"), ("n1", "n3"), ("n2", "n1"), ("n3", "n1"))
    )
    return [
        e.FaultBegan(at_us, 4, "cut", "cut n1 | n2,n3", "cut leader | rest", ("n1",), 0, "you"),
        e.FaultPlanChanged(at_us, FaultPlan(1, links), (("n1",), ("n2", "n3"))),
    ]


def folded(*events: e.Event) -> ClusterView:
    return fold_all(EMPTY, [opened(), *events])


def test_repeated_fault_event_updates_the_deadline_without_a_log_line() -> None:
    began = e.FaultBegan(10, 4, "pause", "pause n1", "pause n1", ("n1",), 500, "you")
    view = folded(began, e.FaultBegan(10, 4, "pause", "pause n1", "pause n1", ("n1",), 900, "you"))
    assert view.faults[4].fault.until_us == 900
    assert [line.kind for line in view.log] == ["LAB", "FAULT"]


@pytest.mark.preflight
def test_every_event_has_exactly_one_rule() -> None:
    assert set(HANDLERS) == set(get_args(e.Event))


def test_new_leader_ends_the_previous_leader_term() -> None:
    view = folded(leads("n1", 1, 10), leads("n2", 2, 90))
    assert [(r.node, r.began_us, r.ended_us) for r in view.leader_terms] == [("n1", 10, 90), ("n2", 90, 0)]


def test_new_leader_is_shown_immediately_and_stale_events_are_ignored() -> None:
    state = sample_raft_gossip.state("n1", 100, 3, term=1, role="follower")
    view = folded(process("n1", "up", 5), state, leads("n1", 2, 150))
    known = view.nodes["n1"].state
    assert known is not None
    assert (known.role, known.term, known.leader, known.quorum_age_us) == ("leader", 2, "n1", 0)
    view = fold_all(view, [e.RoleReported("n1", 170, "follower", 3, "n2", "heard term 3")])
    known = view.nodes["n1"].state
    assert known is not None
    assert (known.role, known.term, known.leader, known.quorum_age_us, known.progress) == ("follower", 3, "n2", -1, ())
    late = fold_all(view, [sample_raft_gossip.state("n1", 300, 3, term=4, role="follower"), leads("n1", 2, 250)])
    assert late.nodes["n1"].state is not None
    assert (late.nodes["n1"].state.role, late.nodes["n1"].state.term) == ("follower", 4)


def test_crash_ends_a_leader_term_but_pause_does_not() -> None:
    assert folded(leads("n1", 1, 10), process("n1", "down", 50)).leader_terms[0].ended_us == 50
    assert folded(leads("n1", 1, 10), process("n1", "paused", 50)).leader_terms[0].ended_us == 0


def test_stepping_down_ends_only_the_nodes_own_term() -> None:
    resigned = e.RoleReported("n3", 60, "follower", 1, None, "heard term 2")
    assert folded(leads("n1", 1, 10), resigned).leader_terms[0].ended_us == 0


def test_long_durations_are_shown_in_seconds() -> None:
    resigned = e.RoleReported("n1", 60, "follower", 1, None, "no majority answered for 10117 ms")
    view = folded(leads("n1", 1, 10), resigned)
    assert view.log[-1].text == "term 1: no majority answered for 10.1 s"
    assert view.leader_terms[0].reason == "no majority answered for 10.1 s"


@pytest.mark.parametrize(
    ("before", "observer", "subject", "truth", "late_us"),
    [
        ([process("n2", "up", 10)], "n1", "n2", "false", 0),
        ([process("n2", "paused", 100_000)], "n1", "n2", "true", 300_000),
        ([process("n2", "down", 150_000)], "n1", "n2", "true", 250_000),
        ([process("n1", "up", 5), process("n2", "up", 5), *cut(200_000)], "n2", "n1", "true", 200_000),
        ([process("n2", "up", 5), process("n3", "up", 5), *cut(200_000)], "n2", "n3", "false", 0),
    ],
)
def test_suspicion_is_classified_by_ground_truth_at_the_time(
    before: list[e.Event], observer: str, subject: str, truth: str, late_us: int
) -> None:
    seen = folded(*before, verdict(observer, subject, 400_000)).verdicts[-1]
    assert (seen.outcome, seen.detection_us) == (truth, late_us)


def test_outbound_partition_makes_a_suspicion_true() -> None:
    plan = FaultPlan(1, (LinkFault("n1", "n2", cut=True, fault_id=1), LinkFault("n1", "n3", cut=True, fault_id=1)))
    began = e.FaultBegan(50, 1, "cut", "cut n1 > n2,n3", "", ("n1",), 0, "you")
    view = folded(process("n1", "up", 5), began, e.FaultPlanChanged(50, plan, (NODES,)), verdict("n2", "n1", 90))
    assert (view.verdicts[-1].outcome, view.verdicts[-1].detection_us) == ("true", 40)


def test_partial_partition_with_a_relay_makes_a_suspicion_false() -> None:
    plan = FaultPlan(1, (LinkFault("n1", "n2", cut=True, fault_id=1),))
    view = folded(process("n1", "up", 5), e.FaultPlanChanged(50, plan, (NODES,)), verdict("n2", "n1", 90))
    assert view.verdicts[-1].outcome == "false"


def test_ended_fault_leaves_the_active_list_with_its_residue() -> None:
    view = folded(*cut(100), e.FaultEnded(900, 4, "healed", "nothing"))
    assert view.faults == {}
    assert [(p.fault.id, p.ended_us, p.residue) for p in view.past_faults] == [(4, 900, "nothing")]


def test_restart_clears_the_last_reported_state() -> None:
    view = folded(process("n1", "down", 5), process("n1", "starting", 9, epoch=2))
    assert (view.nodes["n1"].state, view.nodes["n1"].epoch) == (None, 2)


def test_rumour_counts_each_node_once() -> None:
    heard = [e.RumourLearned(n, at, "rumour/1", "n1", 3, "n1", "hi") for n, at in (("n1", 1), ("n2", 5), ("n2", 9))]
    assert [x.node for x in folded(*heard).rumours[0].learned] == ["n1", "n2"]


def test_failing_check_is_logged_and_passing_check_is_not() -> None:
    green, red = (e.CheckStatusChanged(at, "linearizable", s, "why", 3) for at, s in ((1, "ok"), (2, "violated")))
    assert [line.text for line in folded(green, green, red).log if line.kind == "LIGHT"] == [
        "linearizability violated: why"
    ]


def test_failed_expectation_is_not_a_rejection() -> None:
    missed = e.CommandDone(
        5, "ada", 1, "Expect leader within 2s", False, "after 2.0 s nobody leads", CommandOutcome.MISSED
    )
    refused = e.CommandDone(6, "ada", 2, "crash n9", False, "there is no n9 here")
    assert [(line.kind, line.text) for line in folded(missed, refused).log[-2:]] == [
        ("MISSED", "Expect leader within 2s: after 2.0 s nobody leads"),
        ("REFUSED", "crash n9: there is no n9 here"),
    ]


def test_rates_are_differences_of_totals() -> None:
    counted = [e.OpsCounted(at, ok, ok, 0, 0, 0, 0, 40) for at, ok in ((500_000, 10), (1_000_000, 40))]
    assert [round(sample.ops_per_s) for sample in folded(*counted).series] == [20, 60]


def test_view_is_bounded() -> None:
    reigns = [leads("n1", term, term) for term in range(1, 1_500)]
    beats = [e.SupervisorTick(at * 500_000, 0) for at in range(1, 1_000)]
    view = folded(*reigns, *beats)
    assert (len(view.log), len(view.leader_terms), len(view.series)) == (LOG_LINES_MAX, LEADER_TERMS_MAX, SAMPLES_MAX)
    assert view.log_total == 1_500


def test_active_faults_checks_and_clients_are_bounded() -> None:
    """A damaged recording may have more faults, checks and clients than a real lab can."""
    flood: list[e.Event] = []
    for number in range(400):
        flood += [
            e.FaultBegan(1, number, "pause", "pause n1", "pause n1", ("n1",), 0, "you"),
            e.AttachmentChanged(1, f"s{number}", True, False),
        ]
        flood += [e.CheckStatusChanged(1, f"light {number}", "ok", "", 1)]
    view = folded(*flood)
    assert (len(view.faults), len(view.checks), len(view.clients)) == (FAULTS_MAX, CHECKS_MAX, CLIENTS_MAX)
    assert view.clients[-1] == "s399"


def test_landmark_events_survive_a_log_flood() -> None:
    cut = e.FaultBegan(5, 1, "isolate", "isolate n1", "isolate n1", ("n1",), 0, "me")
    flood = [e.NodeWarning("n1", at, f"garbage {at}") for at in range(6, 6 + 2 * LOG_LINES_MAX)]
    view = folded(cut, *flood)
    assert len(view.log) == LOG_LINES_MAX
    assert [line.kind for line in view.log[:2]] == ["LAB", "FAULT"]
    assert view.log[-1].text == flood[-1].message
    assert view.log[2].text == flood[-(LOG_LINES_MAX - 2)].message


def test_landmarks_take_at_most_half_of_the_log() -> None:
    reigns = [leads("n1", term, term) for term in range(1, LOG_LINES_MAX)]
    flood = [e.NodeWarning("n1", LOG_LINES_MAX + at, "garbage") for at in range(LOG_LINES_MAX)]
    kinds = [line.kind for line in folded(*reigns, *flood).log]
    assert kinds.count("WARN") >= LOG_LINES_MAX // 2
    assert kinds.count("LEADER") >= LOG_LINES_MAX // 2 - 1


def test_event_of_an_unknown_node_changes_no_node() -> None:
    assert set(folded(process("n9", "up", 5)).nodes) == set(NODES)


GROUP = Membership(("n1", "n2", "n3"))
LAB = fold(EMPTY, opened())


def told(term: int, index: int, membership: Membership, *, committed: bool = True) -> e.MembershipReported:
    return e.MembershipReported("n1", 5_000_000, index, term, membership, committed)


def test_membership_comes_from_the_newest_leader() -> None:
    view = fold(LAB, told(1, 0, GROUP))
    assert (view.lab and view.lab.voters, view.log_total) == (GROUP.voters, LAB.log_total)
    joint = Membership(("n1", "n2", "n4"), outgoing=GROUP.voters)
    view = fold(view, told(2, 9, joint, committed=False))
    assert view.lab is not None
    assert (view.lab.voters, view.lab.quorum, view.group and view.group.membership) == (("n1", "n2", "n4"), 2, joint)
    assert view.log[-1].text == "voters n1 n2 n4, outgoing n1 n2 n3 (not yet committed)"
    assert fold(view, told(1, 12, GROUP)) == view  # an old leader
    assert fold(view, told(1, 0, GROUP)).lab == LAB.lab  # the lab was reset


def test_added_node_appears_in_the_view() -> None:
    view = fold(LAB, e.NodeAdded(6_000_000, "n9"))
    assert view.lab is not None
    assert view.lab.nodes[-1] == "n9"
    assert view.nodes["n9"].process == "starting"
    assert "n9" in view.sides[-1]
    assert fold(view, e.NodeAdded(7_000_000, "n9")).nodes == view.nodes
