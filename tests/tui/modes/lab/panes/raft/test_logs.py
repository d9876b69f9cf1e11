"""The RAFT LOGS pane: which nodes it shows, in which order, and how it treats reports of different ages."""

import re

import pytest
from msgspec.structs import replace

from cluster.telemetry.fold import fold
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines
from tui.modes.lab.panes.node_logs import REPLACED_SHOWN_FOR_US, describe_logs
from tui.modes.lab.panes.raft import logs
from tui.state import UiState


def list_nodes(rows):
    return [found[1] for line in lines(rows) if (found := re.match(r".\S (n\d+) ", line))]


def report(view, node, after_us=1, **fields):
    return fold(view, replace(view.nodes[node].state, at_us=view.now_us + after_us, **fields))


def test_sides_have_their_quorum_status():
    text = joined_text(logs.rows(sample.split_brain(), UiState(), 118, 20))
    assert re.search(r"✓ QUORUM 7 of 9 voters.* n3 LEADER .* PARTITION .*✗ NO QUORUM 2 of 9 voters.* n4 STALE", text)


@pytest.mark.parametrize(("order", "last"), [("id", ["n8", "n9"]), ("side", ["n4", "n9"]), ("commit", ["n4", "n9"])])
def test_rows_follow_the_sort_order(order, last):
    assert list_nodes(logs.rows(sample.split_brain(), ui_state(order=order), 118, 20))[-2:] == last


def test_scrolling_unfolds_older_entries():
    def read_indexes(scroll):
        return lines(logs.rows(sample.healthy(), UiState(scroll=scroll), 118, 20))[0].split()

    assert read_indexes(0)[-1] == "1204"
    assert "1004" in read_indexes(200)
    assert read_indexes(10**6)[1] == "1"


def test_newer_report_does_not_put_a_follower_ahead_of_its_leader():
    view = report(sample.healthy(), "n1", last_index=1_210, commit=1_209)
    described = describe_logs(view)
    assert (described["n1"].log.last_index, described["n1"].commit) == (1_204, described["n3"].commit)


def test_older_report_does_not_make_a_follower_lag():
    progress = sample.progress(dict.fromkeys(("n1", "n2", "n4", "n5"), 1_300), 1_300)
    view = report(sample.healthy(), "n3", last_index=1_300, commit=1_300, progress=progress)
    assert "behind" not in joined_text(logs.rows(view, UiState(), 118, 20))


def test_paused_leader_has_the_entries_that_it_sent_after_its_last_report():
    view = sample.healthy()
    view = fold(view, sample.e.ProcessChanged(view.now_us, "n3", "paused", 1, 1, "SIGSTOP"))
    assert describe_logs(report(view, "n1", last_index=1_210))["n3"].log.last_index == 1_210


def test_overwritten_entries_stay_visible_for_a_while():
    view = report(sample.split_brain(), "n9", last_entries=("x=1", "x=2", "x=3"))
    old = view.nodes["n9"].state
    view = fold(view, sample.e.LogTruncated("n9", view.now_us + 1, 1_162, old.last_index, 8))
    assert "└ had" not in joined_text(logs.rows(view, UiState(), 118, 20)), "the report still has them"
    view = report(view, "n9", log=view.nodes["n3"].state.log, last_entries=())
    assert re.search(r"x=1 +✗.* overwritten just now", line_with(logs.rows(view, UiState(), 160, 20), "└ had"))
    assert "└ had" not in joined_text(logs.rows(report(view, "n9", REPLACED_SHOWN_FOR_US), UiState(), 118, 20))
