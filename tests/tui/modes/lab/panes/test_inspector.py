"""The inspector: a node's details, peers and events."""

from msgspec.structs import replace

from cluster.faults.plan import FaultPlan, NodeFault
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.lab.panes import inspector


def told(view: ClusterView, node: str, width: int = 100, height: int = 400) -> str:
    return joined_text(inspector.rows(view, ui_state(selected_node=node), width, height))


def test_stale_leader_is_flagged() -> None:
    text = told(sample.split_brain(), "n4")
    assert text.startswith("◆ n4 stale leader side B")
    assert "process running for 2:41, pid 4004" in text
    assert "reaches n4 and n9: 2 of 9 voters, 5 needed" in text
    assert "role leader in term 7. Stale: n3 is the leader in term 8" in text
    assert "5 entries from index 1162 will be overwritten" in text
    assert "fault #17 partition" in text


def test_healthy_leader_is_not_flagged() -> None:
    rows = inspector.rows(sample.split_brain(), ui_state(selected_node="n3"), 100, 400)
    assert "leader in term 8, voted for itself" in joined_text(rows)
    assert style_of(rows, "leader in term 8") == "good"
    assert "2 entries not committed" in joined_text(rows)
    assert "quorum contact 12 ms ago" in joined_text(rows)


def test_old_report_is_marked() -> None:
    view = sample.no_leader()
    text = told(view, "n5")
    assert "process paused for 2.4 s, pid 4005: SIGSTOP (pause #4)" in text
    assert "(last report 2.4 s ago)" in text
    assert "timer stopped" in text
    dead = told(view, "n3")
    assert "process down for 2.4 s: SIGKILL (crash #3)" in dead
    assert "pid" not in dead.split("role")[0]


def test_peers_show_both_directions_of_suspicion() -> None:
    view = sample.split_brain()
    state = view.nodes["n4"].state
    assert state is not None
    about = tuple(sample.replace(b, phi_tenths=15) if b.node == "n9" else b for b in state.peer_statuses)
    rows = inspector.rows(
        fold(view, sample.replace(state, peer_statuses=about)), ui_state(selected_node="n4"), 100, 400
    )
    assert line_with(rows, "peer ").split() == [
        "peer",
        "φ",
        "of",
        "n4",
        "φ",
        "by",
        "n4",
        "suspects",
        "in",
        "rtt",
        "dropped",
    ]
    assert line_with(rows, "● n9").split()[2:] == ["0.3", "1.5", "420", "ms", "0.4ms", "–"]
    assert line_with(rows, "● n1").split()[2:] == ["9.2", "9.2", "suspected", "0.4ms", "870"]
    assert line_with(rows, "✖ n12").split()[2] == "–"  # the dead have no opinion


def test_disk_clock_and_warnings_are_shown() -> None:
    view = sample.healthy()
    state = view.nodes["n2"].state
    assert state is not None
    plan = FaultPlan(nodes=(NodeFault("n2", disk="hang", skew_us=-500_000),))
    events = [
        sample.replace(state, disk_busy_us=900_000, fsync_us=12_000, skew_us=-500_000, proposals_waiting=1),
        sample.e.FaultPlanChanged(view.now_us, plan, (sample.names(5),)),
        sample.e.NodeWarning("n2", view.now_us, "a wrong secret"),
        sample.e.ClockGap("n2", view.now_us, 3_000_000),
    ]
    text = told(fold_all(view, events), "n2")
    assert "disk write pending for 900 ms, fsync 12 ms (median) · disk hangs" in text
    assert "clock skew −500 ms, last stall 3.0 s" in text
    assert "warnings 1, latest: a wrong secret" in text
    assert "1 write and 0 reads pending" in text


def test_related_events_are_listed_newest_first() -> None:
    rows = inspector.rows(sample.split_brain(), ui_state(selected_node="n4"), 200, 400)
    text = lines(rows)
    start = next(place for place, line in enumerate(text) if line.startswith("events, newest first"))
    times, kinds = zip(*(line.split()[:2] for line in text[start + 1 :] if line[0] != " "), strict=True)
    assert list(times) == sorted(times, reverse=True)
    assert {"VOTE", "LEADER", "FAULT", "UP"} <= set(kinds)


def event_rows(view: ClusterView, node: str, kind: str) -> list[str]:
    return [
        line
        for line in lines(inspector.rows(view, ui_state(selected_node=node), 100, 400))
        if line.split()[1:2] == [kind]
    ]


def test_suspicions_by_other_nodes_are_listed_in_one_row() -> None:
    view = sample.fifty()
    observers = [node for node in view.nodes if node != "n1"]
    view = fold_all(
        view, [sample.e.SuspicionChanged(node, view.now_us, "n1", True, 81, "akka", 450_000) for node in observers]
    )
    (row,) = event_rows(view, "n1", "SUSPECT")
    assert "n2, n3, n4 and 46 more: " in row


def test_suspicion_between_other_nodes_is_not_listed() -> None:
    view = sample.fifty()
    view = fold(view, sample.e.SuspicionChanged("n2", view.now_us, "n10", True, 81, "akka", 450_000))
    assert [len(event_rows(view, node, "SUSPECT")) for node in ("n1", "n2", "n10")] == [0, 1, 1]


def test_fault_that_names_the_node_inside_a_list_is_listed() -> None:
    view = sample.fifty()
    began = sample.e.FaultBegan(view.now_us, 7, "cut", "cut n10,n2 | n3,n4", "", ("n10", "n2", "n3", "n4"), 0, "you")
    view = fold_all(view, [began, sample.e.FaultEnded(view.now_us + 1, 7, "healed", "")])
    for kind in ("FAULT", "HEAL"):
        assert [len(event_rows(view, node, kind)) for node in ("n10", "n2", "n3", "n4", "n1")] == [1, 1, 1, 1, 0]


def test_events_use_full_width_below_short_peer_table() -> None:
    vote = "grants n1 its term 9 vote: its log ends at 1204 (term 8), mine at 1204 (term 8)"
    view = replace(sample.healthy(), log=(LogLine(sample.healthy().now_us, "n2", "VOTE", vote),))
    assert vote in told(view, "n2", 116)


def test_what_does_not_fit_can_be_scrolled_to() -> None:
    view = sample.split_brain()
    rows = lines(inspector.rows(view, ui_state(selected_node="n4"), 80, 12))
    assert rows[-1].startswith("… ")
    below = lines(inspector.rows(view, ui_state(selected_node="n4", scroll=10**6), 80, 12))
    assert below[-1].endswith("started")
    assert below[0] == rows[0]


def test_unknown_node_is_reported() -> None:
    assert told(sample.healthy(), "n77") == "Unknown node n77."
    assert "no report since" in told(sample.fresh(), "n1")
    assert "non-voting" in told(sample.split_brain(), "n10")
