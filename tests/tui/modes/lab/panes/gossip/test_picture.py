"""The Gossip screen's tree, curve and sentence, in states that a simulated run of five nodes does not reach."""

import re

import pytest
from msgspec.structs import replace

from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.lab.panes.gossip import curve, description, picture
from tui.modes.lab.panes.gossip.epidemic import expect_delays
from tui.state import UiState


def draw_tree(view, width=80, height=18, **selection):
    rows = lines(picture.rows(view, ui_state(**selection), width, height))
    return "\n".join(rows[1:]).partition("─ SPREAD")[0].partition("─ MEMBERSHIP")[0]


@pytest.mark.parametrize(("nodes", "rounds"), [(10, 0.8), (50, 1.5)])
def test_expected_spread_time_matches_the_published_model(nodes, rounds):
    view = sample.healthy(nodes)
    delays = expect_delays(view, view.now_us, "n1")
    assert (len(delays), delays[0], round(delays[-1] / sample.GOSSIP_US, 1)) == (nodes, 0, rounds)


@pytest.mark.parametrize("size", [(60, 12), (80, 18), (120, 24), (200, 44)])
@pytest.mark.parametrize("nodes", [50, 100])
def test_large_tree_draws_or_counts_every_holder_and_keeps_the_selected_one(nodes, size):
    tree = draw_tree(sample.full_wave(nodes), *size, selected_node=f"n{nodes}").partition("\n")[2]
    names = re.findall(r"n\d+", tree)
    assert len(set(names)) + sum(map(int, re.findall(r"\+(\d+)", tree))) == nodes
    assert f"n{nodes}" in names


def test_large_tree_names_the_selected_nodes_sender():
    assert "n6 told n27" in lines(picture.rows(sample.full_wave(), ui_state(selected_node="n27"), 80, 18))[0]


def test_running_node_behind_the_wall_does_not_look_dead():
    rows = picture.rows(sample.stopped_wave(), UiState(), 120, 24)
    styles = [style_of(rows, text) for text in ("n4 cut off", "n11 paused", "n12 down")]
    assert styles == ["follower", "paused", "dead"]


def test_many_missing_nodes_are_counted_by_reason():
    tree = draw_tree(sample.spread(sample.fifty(split=True), {1: [("n1", "n3")]}))
    assert re.search("28 not yet .* 20 cut off", tree)


def test_crashed_relay_stays_on_the_path_of_its_receivers():
    view = sample.spread(sample.healthy(3, 3), {1: [("n1", "n3"), ("n2", "n1")]})
    now = view.now_us
    restart = [e.ProcessChanged(now, "n1", "down", 1, 1, ""), e.ProcessChanged(now + 1, "n1", "up", 2, 2, "")]
    view = fold_all(view, [*restart, replace(view.rumours[0].learned[1], sender="n2", at_us=now + sample.SECOND)])
    assert re.search(r"◉ n3 .*▶│\(n1\).*▶│◉ n2 .*▶│◉ n1", draw_tree(view, 120, 24))


def test_curve_omits_the_time_in_which_nothing_changes():
    view = sample.spread(sample.healthy(3, 3), {1: [("n1", "n3")], 601: [("n2", "n1")]})
    rows = curve.rows(view, UiState(), 80, 6)
    assert re.search(r"0 +20 ms .*╱╱ 60.0 s +now", lines(rows)[-1])
    assert re.search(r"┄┏━+ 3 of 3", line_with(rows, "3 ┤"))


def test_rumors_are_selected_newest_first():
    view = sample.spread(sample.spread(sample.healthy(), {}, text="older"), {}, origin="n1", text="newer")
    titles = [lines(picture.rows(view, ui_state(rumour_index=index), 80, 18))[0] for index in (0, 1, 9)]
    found = [re.search(r"“(\w+)”.*─ (.*newest)", title).groups() for title in titles]
    assert found == [("newer", "newest"), ("older", "not the newest"), ("older", "not the newest")]


@pytest.mark.parametrize(("observer", "hint"), [(False, " Press n to start a rumor."), (True, "")])
def test_without_a_rumor_the_sentence_predicts_its_spread(observer, hint):
    text = joined_text(description.rows(sample.healthy(), UiState(observer=observer), 120, 2))
    assert text.strip() == f"Without faults, a rumor should reach 5 nodes in about 56 ms.{hint}"


def test_curve_of_a_withdrawn_rumor_ends_at_zero():
    rows = curve._draw(((0, 1), (20_000, 2), (30_000, 3)), (0, 20_000, 40_000), True, 80, 7)
    assert line_with(rows, "withdrawn").lstrip().startswith("0 ┤")
