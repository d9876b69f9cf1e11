"""The LEADERS pane: leader terms and gaps."""

from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.view import EMPTY, ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.row_text import line_with, lines
from tui.modes.lab.panes import leader_timeline
from tui.state import UiState

MS, SECOND, ZERO = sample.MS, sample.SECOND, sample.ZERO


def reigned(*spans: tuple[str, int, int]) -> ClusterView:
    """Build a one-minute view from terms given as (node, start ms, end ms). An end of 0 means ongoing."""
    events: list[sample.e.Event] = [sample.lab(5, 5), *sample.up(5)]
    for term, (node, began, ended) in enumerate(spans, 1):
        events.append(sample.became_leader(ZERO + began * MS, node, term))
        if ended:
            events.append(sample.e.RoleReported(node, ZERO + ended * MS, "follower", term, None, "higher term"))
    return fold_all(EMPTY, [*events, sample.e.SupervisorTick(ZERO + 60 * SECOND, 1)])


def test_gaps_are_found_before_between_and_after_terms() -> None:
    view = reigned(("n1", 400, 10_000), ("n2", 11_500, 30_000))
    gaps = leader_timeline.find_leaderless_periods(view)
    spans = [(gap.began_us - ZERO, gap.ended_us and gap.ended_us - ZERO, gap.next_term) for gap in gaps]
    assert spans == [(0, 400 * MS, 1), (10 * SECOND, 11_500 * MS, 2), (30 * SECOND, 0, 0)]


def test_summary_totals_the_gaps() -> None:
    rows = leader_timeline.rows(reigned(("n1", 400, 10_000), ("n2", 11_500, 0)), UiState(), 100, 10)
    assert "2 leader terms, 2 gaps: 1.9 s without a leader, longest 1.5 s" in lines(rows)[2]
    open_gap = leader_timeline.rows(reigned(("n1", 400, 58_000)), UiState(), 100, 10)
    assert lines(open_gap)[2].startswith(" No leader for 2.0 s")


def test_the_shortest_gap_takes_a_cell() -> None:
    rows = lines(leader_timeline.rows(reigned(("n1", 0, 30_000), ("n2", 30_010, 0)), UiState(), 80, 4))
    assert rows[0].count("▒") == 1
    never = lines(leader_timeline.rows(reigned(("n1", 0, 30_000), ("n2", 30_000, 0)), UiState(), 80, 4))
    assert "▒" not in never[0]
    assert "no leaderless periods" in never[2]


def test_terms_are_labelled_and_drawn_to_scale() -> None:
    row = lines(leader_timeline.rows(reigned(("n1", 0, 30_000), ("n2", 30_000, 0)), UiState(), 80, 4))[0]
    assert "n1 term 1 ━" in row
    bar = row[1 : -len("▶ now")]
    assert abs(bar.index("n2 term 2") - len(bar) // 2) <= 1


def test_paused_leader_is_drawn_as_paused() -> None:
    view = reigned(("n1", 0, 0))
    frozen = fold(view, sample.e.ProcessChanged(ZERO + 45 * SECOND, "n1", "paused", 1, 1, "SIGSTOP"))
    rows = leader_timeline.rows(frozen, UiState(), 80, 10)
    bar = lines(rows)[0][1 : -len("▶ now")]
    assert abs(bar.count("╍") - len(bar) // 4) <= 1
    assert "paused for 15.0 s" in line_with(rows[2:], "term 1")


def test_term_row_shows_duration_and_preceding_gap() -> None:
    rows = leader_timeline.rows(reigned(("n1", 400, 10_000), ("n2", 11_500, 0)), UiState(), 100, 10)
    assert "first election took 400 ms" in line_with(rows[2:], "term 1")
    assert "leader for 48.5 s · after 1.5 s without a leader" in line_with(rows[2:], "term 2")


def test_no_leader_yet_is_reported() -> None:
    assert lines(leader_timeline.rows(reigned(), UiState(), 80, 6))[2] == " No leader yet, 60.0 s after start"


def test_fault_is_marked_below_the_time_of_its_start() -> None:
    view = reigned(("n1", 0, 30_000), ("n2", 30_000, 0))
    view = fold_all(view, sample.cut(ZERO + 30 * SECOND, 1, ("n1",), ("n2", "n3", "n4", "n5")))
    timeline, faults = lines(leader_timeline.rows(view, UiState(), 80, 2))
    assert faults.index("↑ partition") == timeline.index("n2 term 2")


def test_newest_fault_is_named_left_of_its_arrow() -> None:
    view = reigned(("n1", 0, 0))
    view = fold_all(view, sample.cut(view.now_us, 1, ("n1",), ("n2", "n3", "n4", "n5")))
    timeline, faults = lines(leader_timeline.rows(view, UiState(), 80, 2))
    assert faults.endswith("partition ↑")
    assert faults.index("↑") == timeline.index("▶")
