"""The picture pane of the run screen, and the bars that name its selections."""

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import ObservedProcess
from tests.tui.builders import ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.row_text import lines
from tui.modes.incidents.panes import run_picture, summary_bar


@pytest.mark.parametrize(
    ("sides", "width", "expected"),
    [
        (("broken", "canonical"), 120, ["BROKEN", "FIXED"]),
        (("broken", "canonical"), 80, ["FIXED"]),
        (("canonical",), 120, ["FIXED"]),
    ],
)
def test_both_runs_are_shown_only_if_they_exist_and_fit(
    sides: tuple[str, ...], width: int, expected: list[str]
) -> None:
    heading = lines(run_picture.rows(incidents_at(0, sides), ui_state(variant="canonical"), width, 18))[0]
    assert [word for word in heading.split() if word in ("BROKEN", "FIXED")] == expected


def test_variant_without_a_run_shows_its_preview() -> None:
    shown = lines(run_picture.rows(incidents_at(0, ("broken",)), ui_state(variant="canonical"), 120, 18))
    assert "FIXED   not run yet" in shown[0]
    assert any(line.startswith(" fencing=on: ") for line in shown[1:])


def test_target_is_named_above_the_picture_among_many_processes() -> None:
    view = incidents_at(1.6, ("broken",))
    processes = {f"node{i}": ObservedProcess(f"node{i}") for i in range(60)}
    view = replace(view, runs={"broken": replace(view.runs["broken"], processes=processes)})
    (bar,) = lines(summary_bar.rows(view, ui_state(screen="run", process="node47"), 80, 1))
    assert "▸node47" in bar
    assert "↑↓ target" in bar


def test_run_from_an_earlier_session_is_marked() -> None:
    view = incidents_at(0, ("broken",))
    bars = [
        summary_bar.rows(each, ui_state(screen="run"), 80, 1)
        for each in (view, replace(view, session_run_dirs=frozenset()))
    ]
    assert ["earlier run" in lines(bar)[0] for bar in bars] == [False, True]
