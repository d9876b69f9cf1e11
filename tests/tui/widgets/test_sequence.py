"""Drawing a sequence."""

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.telemetry.display.sequence import Actor, Sequence, Step
from tests.tui.row_text import lines
from tui.widgets.sequence import render_sequence

ACTORS = tuple(Actor(name, f"role {name}") for name in "abc")


def draw(steps, size=(60, 16), actors=ACTORS, happened_count=None):
    sequence = Sequence(actors, tuple(steps), len(steps) if happened_count is None else happened_count)
    return lines(render_sequence(sequence, *size))


def find_row(rows, text):
    return next(row for row in rows if text in row)


def test_arrow_points_at_its_receiver_and_a_refusal_does_not():
    rows = draw([Step(0, "ask", "a", "c"), Step(1, "tell", "c", "b"), Step(2, "late", "a", "b", is_blocked=True)])
    a, b, c = (index for index, glyph in enumerate(find_row(rows, "┬")) if glyph == "┬")
    assert find_row(rows, "ask").index("▶") == c - 1
    assert find_row(rows, "tell").index("◀") == b + 1
    assert (find_row(rows, "late")[a + 1], find_row(rows, "late")[b - 1]) == ("─", "╳")


def test_label_beside_an_arrow_is_at_its_sender_or_names_it():
    rows = draw([Step(0, "a rather long one", "b", "a"), Step(1, "another long label", "a", "b")], (60, 3))
    assert "─│ a rather long one" in rows[1]
    assert "▶│ a: another long label" in rows[2]


def test_long_note_leaves_the_mark_on_its_lifeline_visible():
    rows = draw([Step(0, "a long note " * 3, receiver="b")], (60, 6))
    assert rows.index(find_row(rows, "●")) == rows.index(find_row(rows, "long note")) + 1


def test_wall_stands_between_the_sides_while_the_partition_lasts():
    rows = draw([Step(0, "cut", sides=(frozenset("a"), frozenset("bc"))), Step(1, "healed")])
    a, b, _ = (index for index, glyph in enumerate(find_row(rows, "┬")) if glyph == "┬")
    [wall] = [row for row in rows if "┃" in row and "cut" not in row]
    assert a < wall.index("┃") < b
    assert rows.index(wall) < rows.index(find_row(rows, "healed"))


def test_short_picture_keeps_the_harm_its_fault_and_the_current_step_and_counts_the_rest():
    steps = [Step(number, f"step {number}.", "a", "c", record="x") for number in range(30)]
    steps[2] = Step(2, "PAUSED", receiver="a", tone="paused")
    steps[20] = replace(steps[20], tone="harm")
    text = "\n".join(draw(steps, (60, 6)))
    assert all(part in text for part in ("PAUSED", "✖ step 20.", "26 steps hidden"))
    assert "step 9." in "\n".join(draw(steps, (60, 6), happened_count=10))


def test_hidden_steps_are_counted_beside_the_cards():
    steps = [Step(number, f"step {number}.", "a", "c", record="x") for number in range(12)]
    rows = draw(steps, (60, 14))
    assert [row[:7].strip() for row in rows[1:4]] == ["2", "steps", "hidden"]


def test_no_wall_stands_on_an_actor_that_both_sides_reach():
    rows = draw([Step(0, "cut", sides=(frozenset("a"), frozenset("c")))])
    assert rows[-1].split() == ["│"] * 3


def test_essential_step_outlasts_those_nearer_to_the_harm():
    steps = [Step(number, f"step {number}.", "a", "c", record="x", is_essential=number == 1) for number in range(9)]
    rows = draw([*steps, Step(9, "harm", "a", "c", tone="harm")], (60, 3))
    assert "step 1." in rows[1]
    assert "harm" in rows[2]


def test_steps_keep_their_rows_while_more_happen():
    steps = [Step(number, f"step {number}", "a", "b") for number in range(4)]
    assert draw(steps, happened_count=2)[:8] == draw(steps)[:8]
    assert "step 2" not in "".join(draw(steps, happened_count=2))


@pytest.mark.parametrize("size", [(0, 0), (8, 3), (30, 5), (80, 17)])
def test_any_text_and_any_number_of_actors_stay_inside(size):
    hostile = "\x1b[2J田[/x]\n" * 20
    actors = tuple(Actor(f"n{number}", hostile, hostile, hostile) for number in range(40))
    rows = draw([Step(0, hostile, "n0", "n39"), Step(1, hostile, receiver="n20"), Step(2, hostile)], size, actors)
    assert len(rows) <= size[1]
    assert all(cell_len(row) <= size[0] and row.isprintable() for row in rows)
