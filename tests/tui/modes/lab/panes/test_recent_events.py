"""Brief leader gaps and overlaps are shown for five seconds."""

from cluster.core.types import MS, SECOND
from cluster.faults.plan import FaultPlan
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tests.tui import sample_views as views
from tui.modes.lab.panes.recent_events import describe_recent_leader_change


def later(view: ClusterView, by_us: int, *events: e.Event) -> ClusterView:
    return fold_all(view, [*events, e.SupervisorTick(view.now_us + by_us, 0)])


def deposed(view: ClusterView, after_us: int = 160 * MS) -> ClusterView:
    """Return a view in which n2 is elected and the old leader n3 steps down after a delay."""
    at_us = view.now_us
    return fold_all(
        view,
        [
            e.RoleReported("n2", at_us, "leader", 9, "n2", "votes of n1 n2 n5"),
            e.RoleReported("n3", at_us + after_us, "follower", 8, None, "no majority answered for 300 ms"),
        ],
    )


def test_overlap_is_reported_after_old_leader_steps_down() -> None:
    view = deposed(views.healthy())
    assert (
        describe_recent_leader_change(view)
        == "n2 and n3 were both leader for 160 ms; n3 stepped down: no majority answered for 300 ms"
    )
    assert describe_recent_leader_change(later(view, 4 * SECOND)) == describe_recent_leader_change(view)
    assert describe_recent_leader_change(later(view, 5 * SECOND)) == ""
    assert [line.kind for line in view.log[-2:]] == ["LEADER", "RESIGN"]


def test_duration_is_independent_of_pace() -> None:
    slow = fold_all(views.healthy(), [e.FaultPlanChanged(views.NOW, FaultPlan(4, pace=0.1), (views.names(5),))])
    assert "were both leader for 160 ms of lab time" in describe_recent_leader_change(deposed(slow, 1_600 * MS))


def test_gap_is_reported_after_election() -> None:
    view = fold_all(views.healthy(), [e.ProcessChanged(views.NOW, "n3", "down", 0, 1, "SIGKILL")])
    assert describe_recent_leader_change(view) == ""
    view = fold_all(view, [e.RoleReported("n5", views.NOW + 210 * MS, "leader", 9, "n5", "votes")])
    assert describe_recent_leader_change(view) == "no leader for 210 ms; n5 becomes leader of term 9"


def test_healthy_or_new_cluster_reports_nothing() -> None:
    assert [describe_recent_leader_change(view()) for view in (views.healthy, views.fresh, views.fifty)] == ["", "", ""]


def test_paused_leader_is_not_an_overlap() -> None:
    paused = fold_all(views.healthy(), [e.ProcessChanged(views.NOW, "n3", "paused", 103, 1, "SIGSTOP")])
    awake = fold_all(deposed(paused), [])
    assert (
        describe_recent_leader_change(awake)
        == "n3 was paused while n2 took over; n3 resumed and stepped down: no majority answered for 300 ms"
    )


def test_vote_waiting_for_disk_is_labelled() -> None:
    """Raft sends a vote only once it is durable. Showing it as sent at once would look like a violation."""
    vote = e.VoteReported("n4", views.NOW, "n2", 9, False, True, "")
    hung = fold_all(
        views.healthy(), [e.FaultBegan(views.NOW, 7, "disk", "disk n4 hang", "disk n4 hang", ("n4",), 0, "you"), vote]
    )
    assert "fsync" in hung.log[-1].text
    assert "fsync" not in fold_all(views.healthy(), [vote]).log[-1].text


def test_exit_that_is_noticed_after_the_election_is_not_an_overlap() -> None:
    elected = e.RoleReported("n2", views.NOW, "leader", 9, "n2", "")
    exited = e.ProcessChanged(views.NOW + 6 * MS, "n3", "down", 0, 1, "SIGKILL")
    assert describe_recent_leader_change(fold_all(views.healthy(), [elected, exited])) == ""


def test_short_lived_leader_does_not_end_an_outage() -> None:
    events = [
        e.ProcessChanged(views.NOW, "n3", "down", 0, 1, "SIGKILL"),
        e.RoleReported("n5", views.NOW + 7 * SECOND, "leader", 9, "n5", ""),
        e.RoleReported("n5", views.NOW + 7_021 * MS, "follower", 10, None, ""),
        e.RoleReported("n1", views.NOW + 7_100 * MS, "leader", 10, "n1", ""),
    ]
    assert describe_recent_leader_change(fold_all(views.healthy(), events), brief=True) == "no stable leader for 7.1 s"
