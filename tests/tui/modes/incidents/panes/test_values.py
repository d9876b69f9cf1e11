"""Glyphs and styles that distinguish violations from expected effects of the fault."""

from msgspec.structs import replace

from scenarios.spec.view import Column, View
from scenarios.watch.run_view import Cell, RunView
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.panes.values import cell_mark, counter_mark, is_fault_handled

BROKEN, CANONICAL = (incidents_at().runs[side] for side in ("broken", "canonical"))


def _with(run: RunView, *cells: int, **more: object) -> RunView:
    """Build a run with one row that was published too often and dropped."""
    assert run.description is not None
    columns = (
        Column(title="published", of="ledger:published", bad="> 1"),
        Column(title="dropped", of="ledger:dropped", good="> 0"),
    )
    view = View(title="events", column=columns, counter=columns[:1])
    rows = {"event": {i: Cell(value, 0) for i, value in enumerate(cells)}}
    return replace(run, description=replace(run.description, view_spec=view), rows=rows, counters=(Cell(2, 0),), **more)


def test_bad_value_on_one_side_is_red() -> None:
    assert cell_mark(_with(BROKEN, 2), "event", 0) == ("✖", "bad")


def test_bad_value_on_both_sides_is_a_fault_effect() -> None:
    struck = _with(BROKEN, 2, bad_in_both=frozenset({("event", 0), ("", 0)}))
    assert cell_mark(struck, "event", 0) == counter_mark(struck, 0) == ("▒", "warn")


def test_passing_run_has_no_red_values() -> None:
    assert cell_mark(_with(CANONICAL, 2), "event", 0) == ("▒", "warn")
    dealt_with = _with(CANONICAL, 2, 1)
    assert cell_mark(dealt_with, "event", 0) == ("✓", "good")
    assert is_fault_handled(dealt_with, "event", 0)
    assert not is_fault_handled(dealt_with, "event", 1)


def test_low_count_is_not_bad_during_the_run() -> None:
    charged = Column(title="charges", of="ledger:charged", bad="< 45")
    over = _with(BROKEN, 2)
    assert over.description is not None
    over = replace(over, description=replace(over.description, view_spec=View(title="users", counter=(charged,))))
    assert counter_mark(over, 0) == ("✖", "bad")
    assert counter_mark(replace(over, outcome=None), 0) == ("", "")
