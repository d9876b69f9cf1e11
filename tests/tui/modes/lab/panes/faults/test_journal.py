"""The JOURNAL pane: wrapping, filtering and scrolling."""

from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.reducers.log_lines import LOG_LINES_MAX
from tests.tui import sample_raft_gossip as sample
from tests.tui.modes.lab.panes.test_log_lines import chosen
from tests.tui.row_text import joined_text, lines, style_of
from tui.modes.lab.copy_text import format_selected_row
from tui.modes.lab.panes import log_lines
from tui.modes.lab.panes.faults import journal
from tui.state import UiState
from tui.widgets.drawing.spans import format_number


def test_the_newest_line_is_at_the_bottom() -> None:
    text = lines(journal.rows(sample.split_brain(), UiState(), 118, 12))
    assert text[0] == " 26 events, similar events grouped"
    assert text[-1] == " 02:41.0 n12      DOWN    SIGKILL (crash #19)"
    assert len(text) == 12


def test_long_lines_are_wrapped_not_cut() -> None:
    view = sample.split_brain()
    longest = max((line.text for line in view.log if line.kind == "VOTE"), key=len)
    assert len(longest) > 60
    assert longest in joined_text(journal.rows(view, UiState(), 60, 30))


def test_top_entry_keeps_its_first_row() -> None:
    for height in range(5, 30):
        uppermost = lines(journal.rows(sample.split_brain(), UiState(), 60, height))[1]
        assert uppermost[1].isdigit(), f"{height} rows begin with {uppermost!r}"


def test_all_words_of_the_filter_must_occur_in_any_order_and_case() -> None:
    view = sample.split_brain()
    text = lines(journal.rows(view, UiState(filter="VOTE n7"), 118, 12))
    assert text[0] == " 26 events · filter “VOTE n7”"
    assert [line.split()[1:3] for line in text[1:]] == [["n7", "VOTE"]]
    assert "No events match “no such thing”." in joined_text(
        journal.rows(view, UiState(filter="no such thing"), 118, 12)
    )
    assert len(journal.rows(view, UiState(filter="#18"), 118, 12)) == 3  # heading, the fault, the pause it caused


def test_selected_entry_is_centred_and_newer_entries_are_counted() -> None:
    view = sample.split_brain()
    for back in range(1, len(log_lines.filtered_groups(view, UiState())) + 1):
        ui = chosen(view, -back)
        for width, height in ((60, 6), (118, 12)):
            rows = journal.rows(view, ui, width, height)
            marked = joined_text([row for row in rows if any(style.endswith("selected") for _, style in row)])
            clock, _, kind, *_ = format_selected_row("journal", view, ui).split()
            assert marked.startswith(f"▸{clock[:-1]}"), "it has no hundredths"
            assert kind in marked
            assert len(rows) == height
    assert "newer entries below" in lines(journal.rows(view, chosen(view, 0), 118, 12))[0]


def test_heading_reports_dropped_events() -> None:
    view = sample.healthy()
    many = [sample.e.NodeWarning("n1", view.now_us, f"garbage {number}") for number in range(LOG_LINES_MAX)]
    text = lines(journal.rows(fold_all(view, many), UiState(), 80, 5))
    assert text[0] == f" {format_number(view.log_total + LOG_LINES_MAX)} events, 1,000 retained (recent and key events)"


def test_on_a_small_terminal_the_heading_is_shorter_not_cut() -> None:
    view = sample.healthy()
    view = fold_all(view, [sample.e.NodeWarning("n1", view.now_us, "garbage") for _ in range(2 * LOG_LINES_MAX)])
    kept = f" {format_number(view.log_total)} events, 1,000 retained"
    assert lines(journal.rows(view, UiState(), 118, 12))[0] == f"{kept} (recent and key events), similar events grouped"
    assert lines(journal.rows(view, UiState(), 70, 12))[0] == f"{kept} (recent and key events)"
    heading = lines(journal.rows(view, chosen(view, 0), 78, 5))[0]
    assert heading.startswith(kept)
    assert heading.endswith(" below: end")


def test_last_command_and_response_are_shown() -> None:
    rows = journal.rows(sample.healed_faults(), UiState(), 80, 12)
    assert lines(rows)[-1] == " : heal 2 → crash n1 is over"
    refused = fold(
        sample.healed_faults(), sample.e.CommandDone(sample.ZERO, "ann", 8, "crash n9", False, "there is no n9")
    )
    rows = journal.rows(refused, UiState(), 80, 12)
    assert lines(rows)[-1] == " : crash n9 → there is no n9"
    assert style_of(rows, "there is no n9") == "bad"


def test_grouped_entry_shows_nodes_count_and_duration() -> None:
    view = sample.healthy()
    asked = [
        sample.e.VoteReported(node, view.now_us + place * 150_000, "n9", 7, granted=True, pre=True, reason="")
        for place, node in enumerate(("n1", "n2", "n3") * 4)
    ]
    text = lines(journal.rows(fold_all(view, asked), UiState(), 118, 12))
    assert text[0].endswith("events, similar events grouped")
    assert text[-1].endswith(f"3 nodes VOTE    {fold(view, asked[0]).log[-1].text} ×12, for 1.7 s (n1, n2 and n3)")


def test_kinds_have_styles() -> None:
    rows = journal.rows(sample.split_brain(), UiState(), 118, 12)
    assert style_of(rows, "LEADER") == "leader"
    assert style_of(rows, "DOWN") == "dead"
