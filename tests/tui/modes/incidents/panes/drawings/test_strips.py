"""Shaded strips: levels, marks, pooling and wrapping."""

from typing import Any

import pytest

from scenarios.watch.run_view import RunView
from tests.tui.incident_views import run_of, view_of
from tests.tui.row_text import joined_text, lines, style_of
from tui.modes.incidents.panes import broken
from tui.modes.incidents.panes.drawings import strips
from tui.state import UiState

LEFT = 18  # cells for the names of rows, and for their counts


def sketch(*told: dict[str, Any]) -> RunView:
    rows = [
        ("trace/edge", {"ms": 100, "event": "sketch.row", "row": f"row {number}", "stands_at": 7, "cells": cells})
        for number, cells in enumerate(told, 1)
    ]
    return run_of("cms-collateral", rows, 200)


def drawn(run: RunView, width: int, room: int) -> list[str]:
    """Render only the strips, with `width` cells available to them."""
    return [line[LEFT:] for line in lines(strips.render_strips(run, LEFT + width + 1, room))[1:]]


def test_entries_are_shades_and_marks_are_glyphs() -> None:
    run = sketch({"levels": "0159" * 4, "marked": [2]})
    assert drawn(run, 60, 2) == ["·░◆█" + "·░▒█" * 3]


def test_pooled_entries_show_the_maximum_and_a_heading_note() -> None:
    run = sketch({"levels": "0000" * 9 + "0900", "marked": [0]}, {"levels": "0" * 20})
    shown = strips.render_strips(run, LEFT + 21, 3)
    assert "max of 2" in lines(shown)[0]
    assert drawn(run, 20, 3) == ["◆" + "·" * 17 + "█·", "·" * 10]
    assert style_of(shown, "█") == "bad"


def test_strip_wraps_if_there_is_room() -> None:
    run = sketch({"levels": "1" * 30})
    assert drawn(run, 20, 2) == ["░" * 15]
    assert drawn(run, 20, 9) == ["░" * 15] * 2


def test_invalid_strip_is_blank() -> None:
    assert drawn(sketch({"levels": 7}), 60, 2) == [""]


def test_incident_shows_the_owner_of_marked_entries() -> None:
    view = view_of(
        "cms-collateral", sketch({"levels": "9" * 256, "marked": [3]}, {"levels": "9" * 256, "marked": [77]})
    )
    shown = joined_text(broken.rows(view, UiState(), 78, 8))
    assert shown.count("◆") == 3  # the note, and one in each row
    assert "198.18.0.28" in shown


def test_unmerged_entries_are_faint_and_lengths_are_proportional() -> None:
    short, long = {"levels": "3" * 64, "used": 64}, {"levels": "3" * 128, "used": 64}
    told = [("merged", short), ("shard 1", short), ("shard 3", long)]
    rows = [
        ("trace/merger", {"ms": 100, "event": "hll.row", "row": row, "precision": 14, "cells": cells})
        for row, cells in told
    ]
    shown = lines(broken.rows(view_of("hll-bad-merge", run_of("hll-bad-merge", rows, 200)), UiState(), 178, 7))
    strip = {line[:9].strip(): line.split()[-1] for line in shown if line}
    assert strip["merged"] == strip["shard 1"] == "░" * 64
    assert strip["shard 3"] == "░" * 64 + "·" * 64


@pytest.mark.parametrize(
    ("width", "room"), [(78, 15), (118, 26), (98, 17)], ids=["80x24, zoomed", "120x36, zoomed", "200x50"]
)
def test_ten_shards_and_their_merge_have_a_strip_each(width: int, room: int) -> None:
    names = ["merged", *(f"shard {number}" for number in range(1, 11))]
    cells = {"levels": "3" * 128}
    rows = [
        ("trace/merger", {"ms": 100, "event": "hll.row", "row": name, "precision": 14, "cells": cells})
        for name in names
    ]
    shown = lines(broken.rows(view_of("hll-bad-merge", run_of("hll-bad-merge", rows, 200)), UiState(), width, room))
    assert [line[:9].strip() for line in shown if "░" in line and line[:9].strip()] == names


def test_rows_that_do_not_fit_are_counted() -> None:
    run = sketch(*[{"levels": "11"}] * 5)
    assert [line.strip() for line in lines(strips.render_strips(run, 60, 4))][2:] == ["row 2   7        ░░", "… 3 more"]
    assert len(strips.render_strips(run, 60, 6)) == 6
