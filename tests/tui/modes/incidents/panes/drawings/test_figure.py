"""The rows of a figure: their validation, their values and how they are drawn."""

import pytest

from scenarios.spec.figure import RowRule
from scenarios.spec.picture import PictureSpec, StepRule, picture_errors
from scenarios.watch.picture.figure import build_figure
from scenarios.watch.picture.warnings import list_picture_warnings
from tests.tui.incident_views import run_of
from tests.tui.row_text import lines, style_of
from tui.modes.incidents.panes.drawings.figure import render_figure
from tui.widgets.drawing.spans import width_of


def count_visitor(*others):
    counters = [{"count": 10 + each, "others": each} for each in others]
    record = {"ms": 100, "event": "visitor.counted", "own": 10, "counters": counters, "clients": 9, "width": 256}
    return run_of("cms-collateral", [("picture/edge", record)], 200)


def draw(run, width=80, height=6):
    return render_figure(build_figure(run), run.view_spec.picture, width, height)


def test_only_a_bar_above_the_limit_crosses_its_line():
    _, at_limit, above, overflowing = lines(draw(count_visitor(90, 91, 9_000)))
    assert "□┃·" in at_limit
    assert "□┃□·" in above
    assert "□▶ 9010 = 10 own" in overflowing


def test_narrow_and_tall_figure_has_its_labels_above_whole_texts():
    shown = lines(draw(count_visitor(90, 91), width=60, height=24))
    assert (shown[0], shown[2], len(shown)) == ("Sketch", "Visitor's counters", 5)
    assert "…" not in "".join(shown)


def test_low_figure_keeps_the_rows_with_a_tone_and_fits_any_width():
    record = {"ms": 100, "event": "page.looked_up", "is_seen": True, "entries": 7_000, "values": ["界"] * 99}
    run = run_of("bloom-skips-urls", [("picture/filter", record)], 200)
    assert [line[:17].strip() for line in lines(draw(run, height=3))] == [
        "Filter bits set",
        "Their values",
        "Filter says",
    ]
    for width in (1, 20, 40, 200):
        assert max(map(width_of, draw(run, width))) <= width


def test_record_stays_plain_text_and_a_missing_field_is_reported():
    record = {"ms": 100, "event": "deletion.applied", "before_intended": "[red]\x1b", "intended": "word"}
    run = run_of("ot-divergence", [("picture/alice", record)], 200)
    rows = draw(run)
    assert (style_of(rows, "[red]"), style_of(rows, "[word]")) == ("text", "accent+inverse")
    assert lines(rows)[0].isprintable()
    assert "picture/alice.jsonl:1 lacks a field that the row 'Slow network' names" in next(list_picture_warnings(run))


@pytest.mark.parametrize(
    ("form", "keys", "error"),
    [
        ("sequence", {}, "requires `form`"),
        ("chart", {"source": "picture:other"}, "no step has the source 'picture:other'"),
        ("chart", {"cells": ("a",)}, "set either `cells`"),
        ("chart", {"bar": ("1",)}, "full: a bar needs a positive number"),
        ("chart", {"bar": ("1", "2", "3"), "full": 5}, "at most 2 values"),
        ("chart", {"bar": ("1",), "full": 5, "limit": 6}, "limit: expected a number between"),
        ("chart", {"text": "{setting.size}"}, "unknown setting"),
        ("chart", {"where": {"n": "=> 1"}}, "invalid comparison"),
    ],
)
def test_mistake_in_a_row_is_named(form, keys, error):
    row = RowRule(**{"label": "Served", "source": "picture:served", "text": "all", **keys})
    picture = PictureSpec(form=form, step=(StepRule(source="picture:served", text="served"),), row=(row,))
    (message,) = picture_errors(picture, (), ())
    assert error in message
