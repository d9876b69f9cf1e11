"""The narrator reports elections that no fault explains, and blames an overloaded machine instead of the disk."""

import pytest
from msgspec.structs import replace

from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, SECOND
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.quorum import has_working_disk
from tests.tui import sample_views as views
from tests.tui.row_text import lines
from tests.tui.sample_views import NOW
from tui.modes.lab.panes import narrator, why
from tui.modes.lab.panes.causes import explain_disk_problem
from tui.modes.lab.panes.situations.lab import narrate_unstable_leadership
from tui.state import UiState

LATE_TICKS = [e.SupervisorTick(NOW, 0, 90 * MS), e.SupervisorTick(NOW, 0, 410 * MS)]


def elections(count, code=RoleEvent.PRE_VOTE_WON):
    return [
        event
        for term in range(9, 9 + count)
        for event in (
            e.RoleReported("n3", NOW + term, "candidate", term, None, "", RoleReason(code)),
            e.RoleReported("n3", NOW + term, "leader", term, "n3", ""),
        )
    ]


def sentence(*events, view=None):
    return narrator.current_sentence(fold_all(view or views.healthy(), events))[0]


def test_elections_without_a_fault_are_not_healthy():
    assert sentence(*elections(3)).startswith("Leadership is unstable: 3 elections without a fault")
    assert sentence(*elections(3), e.SupervisorTick(NOW + 21 * SECOND, 0)).startswith("Healthy")


def test_elections_that_the_user_caused_are_not_churn():
    assert sentence(*elections(3, RoleEvent.LEADERSHIP_TRANSFER)).startswith("Healthy")
    loss = views.fault(1, "loss", "loss all 70%", ())
    assert sentence(loss, *elections(2), e.FaultEnded(NOW, 1, "healed", ""), *elections(4)).startswith("Healthy")


@pytest.mark.parametrize(
    ("symptom", "effect", "remedy"),
    [
        (elections(1), "elections", "--profile lan"),
        ([e.SuspicionChanged("n1", NOW, "n2", True, 80, "akka", 450 * MS)], "false suspicions", "fewer nodes"),
    ],
)
def test_overload_is_named_with_its_remedy_in_80_columns(symptom, effect, remedy):
    view = fold_all(views.healthy(), [*LATE_TICKS, *symptom])
    assert "".join(lines(narrator.rows(view, UiState(), 80, 2))) == (
        f" This machine is overloaded: CPU waits of 410 ms cause {effect}. "
        f"Stop other programs, or use {remedy}. Press - to slow the lab."
    )
    assert "overloaded" in why.explain_problems(view)[0][0][0]


def test_overload_is_named_although_long_election_timeouts_hide_it():
    view = views.healthy()
    view = replace(view, lab=replace(view.lab, profile="lan", election_min_us=SECOND))
    waiting = replace(view.nodes["n3"].state, disk_busy_us=400 * MS)
    assert "CPU waits of 90 ms cause stalled writes" in sentence(LATE_TICKS[0], LATE_TICKS[0], waiting, view=view)


def test_overload_needs_both_evidence_and_a_symptom():
    assert sentence(*LATE_TICKS).startswith("Healthy")
    assert sentence(LATE_TICKS[0], *elections(2)).startswith("Leadership is unstable")


@pytest.mark.parametrize("is_overloaded", [False, True])
def test_late_write_is_blamed_on_the_disk_only_without_overload(is_overloaded):
    view = views.healthy()
    waiting = replace(view.nodes["n3"].state, disk_busy_us=1_500 * MS)
    view = fold_all(view, [*(LATE_TICKS if is_overloaded else ()), waiting, e.DiskStalled("n3", NOW, 600 * MS)])
    for text in (narrator.current_sentence(view)[0], view.log[-1].text, explain_disk_problem(view, "n3")):
        assert ("disk" in text) != is_overloaded
    assert has_working_disk(view, "n3") == is_overloaded
    resigned = e.RoleReported("n3", NOW, "follower", 8, None, "disk stalled", RoleReason(RoleEvent.STORAGE_STALLED))
    assert ("disk" in fold_all(view, [resigned]).log[-1].text) != is_overloaded


def test_injected_disk_fault_is_reported_despite_overload():
    assert "n3 has a stalled disk" in sentence(*LATE_TICKS, view=views.gray_disk())


def late_write(view, *nodes, wait_us=400 * MS):
    return [replace(view.nodes[node].state, at_us=NOW, disk_busy_us=wait_us) for node in nodes]


def test_late_write_without_a_disk_fault_is_blamed_on_the_machine():
    view = views.healthy()
    assert sentence(*late_write(view, "n3")) == (
        "This machine's disk is slow, and delays the writes of leader n3. No fault causes that."
    )
    assert sentence(*late_write(view, "n1", "n2", "n3", wait_us=SECOND)).startswith(
        "Writes are stalled under leader n3: this machine's disk is slow."
    )


@pytest.mark.parametrize(("ended_ms_ago", "start"), [(300, "Healthy"), (500, "This machine's disk")])
def test_machine_is_not_blamed_for_a_write_that_began_during_a_disk_fault(ended_ms_ago, start):
    fault = views.fault(1, "disk", "disk n3 slow 400ms", ("n3",))
    text = sentence(fault, e.FaultEnded(NOW - ended_ms_ago * MS, 1, "healed", ""), *late_write(views.healthy(), "n3"))
    assert text.startswith(start)
    assert "will step down" not in text


@pytest.mark.parametrize(("skewed", "ending"), [("n3", "for 5.0 s by its clock"), ("n1", "for 5.0 s")])
def test_resignation_after_a_clock_jump_does_not_quote_the_clock_as_true_time(skewed, ending):
    plan = FaultPlan(nodes=(NodeFault(skewed, skew_us=5 * SECOND),))
    view = fold_all(views.healthy(), [e.FaultPlanChanged(NOW, plan, views.healthy().sides)])
    cause = RoleReason(RoleEvent.QUORUM_LOST, duration_ms=5_020)
    view = fold_all(view, [e.RoleReported("n3", NOW + 1, "follower", 8, None, "no quorum for 5020 ms", cause)])
    assert view.leader_terms[-1].reason == f"no quorum {ending}"


def test_elections_after_a_restart_of_all_nodes_are_not_churn():
    nodes = views.names(5)
    outage = [
        views.fault(1, "crash", "crash all", nodes),
        *(e.ProcessChanged(NOW, node, "down", 0, 1, "SIGKILL") for node in nodes),
        e.FaultEnded(NOW, 1, "healed", ""),
        *(e.ProcessChanged(NOW + 3 * SECOND, node, "up", 1, 2, "") for node in nodes),
        *(e.RoleReported("n3", NOW + term * SECOND, "candidate", term, None, "") for term in (9, 10)),
        e.RoleReported("n3", NOW + 10 * SECOND, "leader", 10, "n3", ""),
    ]
    view = fold_all(views.healthy(), outage)
    assert narrate_unstable_leadership(view) is None
    later = [e.RoleReported("n2", NOW + term * SECOND, "candidate", term, None, "") for term in (11, 12)]
    assert "2 elections without a fault" in narrate_unstable_leadership(fold_all(view, later))[0]
