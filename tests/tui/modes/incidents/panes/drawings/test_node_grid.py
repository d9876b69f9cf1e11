"""The cell grid: layout, alignment and labels."""

import re

import pytest

from tests.tui.builders import ui_state
from tests.tui.incident_views import storm, view_of
from tests.tui.row_text import lines, style_of
from tui.modes.incidents.panes import broken
from tui.modes.incidents.panes.drawings import node_grid

NAMES = [f"n{number}" for number in range(1, 51)]
UI = ui_state(screen="run", slug="gossip-storm")


@pytest.mark.parametrize(("width", "room"), [(98, 20), (78, 8), (58, 9), (58, 6), (40, 9)])
def test_cells_use_the_largest_size_that_fits(width: int, room: int) -> None:
    shown = lines(node_grid.render_grid(storm(), [storm()], UI, width, room))
    assert len(shown) <= room
    assert all(len(line.rstrip()) <= width for line in shown)
    assert re.findall(r"n\d+", " ".join(shown[1:])) == NAMES
    plan = node_grid.find_grid_layout(NAMES, width, room)
    assert plan is not None
    assert -(-len(NAMES) // plan.boxes_per_line) * plan.box_height == len(shown) - 1


def test_no_layout_if_cells_do_not_fit() -> None:
    assert node_grid.find_grid_layout(NAMES, 58, 4) is None
    assert node_grid.find_grid_layout(NAMES, 3, 40) is None
    assert lines(broken.rows(view_of("gossip-storm", storm()), UI, 20, 6)), "a table stands there"


@pytest.mark.parametrize(("width", "height"), [(98, 16), (78, 9), (58, 11)])
def test_note_is_shown_below_the_cells(width: int, height: int) -> None:
    shown = lines(broken.rows(view_of("gossip-storm", storm()), UI, width, height))
    assert storm().view_spec.note
    assert any(storm().view_spec.note in line for line in shown)


def test_cell_text_matches_its_colour() -> None:
    shown = node_grid.render_grid(storm(right=17), [storm()], UI, 98, 20)
    assert lines(shown)[0].split(":")[1].strip() == "17 of 50"
    assert style_of(shown, "17 of 50") == "title", "some that are right are no good news"
    assert style_of(shown, "n17 ✓") == "good+caret"
    assert style_of(shown, "n18 47") == "text"
    assert style_of(shown, "n20 39") == "bad+caret"
    assert style_of(shown, "n50 ✖") == "dead", "a process that is down has no map to speak of"


def test_cells_are_aligned_on_both_sides() -> None:
    """This also holds if one side has no records for a row yet."""
    few, all_of_them = storm(), storm(50)
    few = type(few)(
        **{**{name: getattr(few, name) for name in few.__struct_fields__}, "rows": {"n30": few.rows["n30"]}}
    )
    one, other = (lines(node_grid.render_grid(run, [few, all_of_them], UI, 58, 9)) for run in (few, all_of_them))
    assert [line.find("n30") for line in one] == [line.find("n30") for line in other]
    assert "n29 ·" in " ".join(one)
