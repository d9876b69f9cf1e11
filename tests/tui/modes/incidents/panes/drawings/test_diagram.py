"""Pictures of the form "diagram": the latest steps, above the view's layout."""

import pytest

from cluster.telemetry.display.sequence import Sequence, Step
from scenarios.watch.run_view import RunView
from tests.tui.incident_views import run_of, three_texts
from tests.tui.row_text import lines, style_of
from tui.modes.incidents.panes.drawings.diagram import render_with_steps
from tui.state import Row, UiState
from tui.widgets.drawing.spans import width_of

STEPS = (
    Step(0, "PAUSED", receiver="bob", tone="paused"),
    Step(1, "cause", receiver="bob", record="trace/bob.jsonl:1"),
    Step(2, "effect", tone="harm", record="trace/bob.jsonl:2"),
)


def draw(run: RunView, width: int, height: int, happened_count: int = len(STEPS)) -> list[Row]:
    return render_with_steps(run, [run], Sequence((), STEPS, happened_count), UiState(), width, height)


def documents() -> RunView:
    before = " ".join(f"word{number}" for number in range(60))
    return three_texts(f"{before} HERE {before}", f"{before} {before}")


def shards() -> RunView:
    names = ["merged", *(f"shard {number}" for number in range(1, 11))]
    fields = {"ms": 100, "event": "hll.row", "users": 6_000, "precision": 14, "cells": {"levels": "3" * 128}}
    return run_of("hll-bad-merge", [("trace/merger", {**fields, "row": name}) for name in names], 200)


def test_steps_name_a_faulted_process_and_mark_the_harm() -> None:
    rows = draw(documents(), 80, 17)
    assert [line.strip() for line in lines(rows)[:3]] == ["bob: PAUSED", "cause", "✖ effect"]
    assert style_of(rows, "effect") == "bad+inverse"


def test_later_steps_keep_their_rows() -> None:
    early, late = (lines(draw(documents(), 80, 17, count)) for count in (1, 3))
    assert early == [late[0], "", "", *late[3:]]


def test_short_stage_has_one_line_of_each_text_at_the_divergence() -> None:
    excerpts = lines(draw(documents(), 80, 6))[3:]
    assert [line.split()[0] for line in excerpts] == ["●alice", "●bob", "●docs"]
    assert ["HERE" in line for line in excerpts] == [True, False, False]


def test_short_stage_keeps_the_last_step_and_counts_the_strips() -> None:
    shown = [line[:9].strip() for line in lines(draw(shards(), 80, 6))]
    assert shown == ["✖ effect", "4 of 11", "merged", "shard 1", "shard 2", "shard 3"]


def test_counters_with_a_gauge_are_bars() -> None:
    level = {"ms": 100, "event": "filter.level", "entries": 7_500, "fill": 0.75, "error": 0.25}
    rows = draw(run_of("bloom-skips-urls", [("trace/filter", level)], 200), 69, 17)
    bars = {line.split("%")[0].split()[-1]: line.count("█") for line in lines(rows) if "%" in line}
    assert bars == {"75.0": 30, "25.0": 10}


@pytest.mark.parametrize(("width", "height"), [(80, 17), (80, 6), (59, 21), (60, 25)])
def test_diagrams_fit_the_stage(width: int, height: int) -> None:
    for run in (documents(), shards()):
        rows = draw(run, width, height)
        assert len(rows) <= height
        assert max(map(width_of, rows)) <= width
