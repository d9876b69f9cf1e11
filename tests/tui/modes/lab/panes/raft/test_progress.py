"""The REPLICATION pane: follower lag and its causes."""

from msgspec.structs import replace

from cluster.faults.plan import FaultPlan, LinkFault, NodeFault
from cluster.telemetry.fold import fold, fold_all
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.lab.panes.raft import progress
from tui.state import UiState


def test_lag_is_counted_from_the_leaders_last_entry() -> None:
    rows = progress.rows(sample.split_brain(), ui_state(selected_node="n7"), 118, 20)
    line = line_with(rows, "▸n7")
    assert line.split()[2:5] == ["1198", "1199", "8"]
    assert "✓" not in line
    assert "✓" in line_with(rows, " n1 ")


def test_unknown_match_index_is_not_lag() -> None:
    view = sample.healthy()
    leader = view.nodes["n3"]
    assert leader.state is not None
    silent = replace(leader.state, progress=tuple(replace(peer, match_index=0) for peer in leader.state.progress))
    rows = progress.rows(replace(view, nodes={**view.nodes, "n3": replace(leader, state=silent)}), UiState(), 58, 12)
    assert line_with(rows, " n2 ").split()[2:5] == ["?", "1205", "?"]


def test_stale_leaders_table_is_below_and_warns() -> None:
    text = lines(progress.rows(sample.split_brain(), UiState(), 118, 24))
    assert text[0].startswith("n3 is the leader in term 8: 9 voters, quorum 5")
    below = next(line for line in text if line.startswith("n4 is the leader in term 7"))
    assert "cannot commit" in below


def test_most_direct_cause_is_shown() -> None:
    view = sample.healthy()
    plan = FaultPlan(
        links=(
            LinkFault("n3", "n1", cut=True, fault_id=1),
            LinkFault("n1", "n3", cut=True, fault_id=1),
            LinkFault("n3", "n2", cut=True, fault_id=2),
            LinkFault("n4", "n3", delay_us=80_000, fault_id=3),
        ),
        nodes=(NodeFault("n5", disk="hang"),),
    )
    view = fold(view, sample.e.FaultPlanChanged(view.now_us, plan, (sample.names(5),)))
    rows = progress.rows(view, UiState(), 118, 12)
    assert line_with(rows, "n1 ").endswith("partitioned (#1)")
    assert line_with(rows, " n2 ").endswith("cannot receive from n3 (partition #2)")
    assert line_with(rows, " n4 ").endswith("link n4→n3 delayed by 80 ms (#3)")
    assert line_with(rows, " n5 ").endswith("disk hangs")


def test_process_cause_precedes_link_cause() -> None:
    view = sample.healthy()
    later = view.now_us + 3 * sample.SECOND
    events = [
        *sample.cut(view.now_us, 1, ("n1",), ("n2", "n3", "n4", "n5")),
        sample.e.ProcessChanged(view.now_us, "n1", "down", 1, 1, "SIGKILL"),
        sample.e.SupervisorTick(later, 1),
    ]
    assert line_with(progress.rows(fold_all(view, events), UiState(), 118, 12), "n1 ").endswith("down for 3.0 s")


def test_old_ack_is_styled_bad() -> None:
    view = sample.healthy()
    state = view.nodes["n3"].state
    assert state is not None
    old = sample.replace(state, progress=sample.progress({"n1": 1204, "n2": 1204}, 1204, ack_age_us=2 * sample.SECOND))
    assert style_of(progress.rows(fold(view, old), UiState(), 118, 12), "2.0 s") == "bad"


def test_no_replication_without_leader() -> None:
    assert joined_text(progress.rows(sample.no_leader(), UiState(), 80, 9)) == "No leader: replication stopped."
