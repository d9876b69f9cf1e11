"""Drawing two runs on the same lifelines."""

import re

from rich.cells import cell_len

from cluster.telemetry.display.sequence import Actor, Sequence, Step
from tests.tui.row_text import lines
from tui.widgets.sequence_pair import render_pair, should_pair

HEADINGS = [(("broken", ""),), (("fixed", ""),)]
HARM = Step(9, "harm", "a", "b", tone="harm")
GOOD = Step(9, "good", "a", "b", tone="good")


def arrow(text, sender="a", at_s=1, **fields):
    return Step(at_s, text, sender, "b", record="x", **fields)


def build_run(steps, ids="abc"):
    return Sequence(tuple(Actor(name, "") for name in ids), tuple(steps), len(steps))


def draw(first, second, height):
    return lines(render_pair([build_run(first), build_run(second)], HEADINGS, 60, height))


def read_words(rows):
    return " ".join(re.findall(r"[A-Za-z]{3,}", " ".join(rows)))


def test_common_beginning_is_drawn_once_only_if_rows_are_short():
    runs = [arrow("ask"), HARM], [arrow("ask"), GOOD]
    assert read_words(draw(*runs, 7)) == "broken ask harm fixed ask good"
    assert read_words(draw(*runs, 6)) == "BOTH ask broken harm fixed good"


def test_like_steps_are_common_in_either_order_but_not_from_other_actors():
    votes = [arrow("vote", "a"), arrow("vote", "c")]
    assert read_words(draw([*votes, HARM], [*votes[::-1], GOOD], 7)) == "BOTH vote vote broken harm fixed good"
    assert "BOTH" not in draw([votes[0], HARM], [votes[1], GOOD], 6)[0]


def test_harm_of_both_runs_stays_below_each_heading():
    steps = [arrow("ask"), HARM]
    assert read_words(draw(steps, steps, 6)) == "BOTH ask broken harm fixed harm"


def test_common_step_has_the_earlier_of_its_times():
    assert "2.0 s" in draw([arrow("ask", at_s=5), HARM], [arrow("ask", at_s=2), GOOD], 6)[1]


def test_step_of_both_runs_is_omitted_from_both():
    first = [arrow("old", is_essential=True), arrow("wait"), HARM]
    second = [arrow("new", is_essential=True), arrow("wait"), GOOD]
    assert read_words(draw(first, second, 8)) == "steps hidden broken old harm fixed new good"
    assert draw(first, second, 8)[0].split() == ["2", "steps", "hidden", "a", "b", "c"]


def test_restart_is_omitted_first_and_not_counted_because_its_lifeline_shows_it():
    ends = [Step(2, "heals"), Step(3, "restarts", receiver="a")]
    rows = draw([arrow("old"), *ends, HARM], [arrow("new"), *ends, GOOD], 9)
    assert read_words(rows) == "broken old heals harm fixed new heals good"


def test_lane_widens_for_a_long_label():
    label = "a label that needs most of the width"
    assert f"│─ {label} ▶│" in draw([arrow(label)], [], 4)[2]


def test_actor_of_one_run_keeps_its_place():
    rows = lines(render_pair([build_run([HARM], "abd"), build_run([GOOD], "abcd")], HEADINGS, 60, 5))
    assert rows[0].split() == list("abcd")


def test_runs_stay_apart_on_a_tall_screen_or_if_their_names_do_not_fit():
    runs = [build_run([HARM]), build_run([GOOD])]
    assert [should_pair(runs, *size) for size in ((60, 8), (60, 40), (12, 8))] == [True, False, False]


def test_any_text_stays_inside_at_any_height():
    name = "\x1b[2J田\n"
    run = build_run([Step(0, name * 30, receiver=name), Step(1, name * 30)], [name])
    for height in range(8):
        rows = lines(render_pair([run, run], HEADINGS, 30, height))
        assert len(rows) == height
        assert all(cell_len(row) <= 30 and row.isprintable() for row in rows)
