"""Row and column priorities in a run's table."""

import pytest
from msgspec.structs import replace

from scenarios.records.outcome import Violation
from scenarios.spec.view import Column, View
from scenarios.watch.run_view import Cell, RunView
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.panes.drawings import run_panel
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

OVER = incidents_at()
COLUMNS = tuple(
    Column(
        title=f"{title} in all",
        of="ledger:x",
        bad="> 1" if title == "paid" else "",
        good="> 0" if title == "sold" else "",
    )
    for title in ("asked", "held", "paid", "tried", "sold")
)


def pair(rows: int, sold: dict[str, set[int]]) -> IncidentView:
    """Build runs with these columns. `sold` maps each side to its sold rows."""
    runs = {}
    for side in VARIANTS:
        run: RunView = OVER.runs[side]
        assert run.description is not None
        cells = {f"u{row}": {i: Cell(1, i) for i in range(5) if i < 4 or row in sold[side]} for row in range(rows)}
        runs[side] = replace(
            run,
            description=replace(run.description, view_spec=View(title="units", rows="unit", column=COLUMNS)),
            rows=cells,
            counters=(),
        )
    return replace(OVER, runs=runs)


def table(view: IncidentView, side: str, width: int, height: int) -> list[str]:
    return [
        "".join(text for text, _ in row).rstrip()
        for row in run_panel.render_panel(view, side, UiState(screen="run"), width, height)
    ][1:]


@pytest.mark.parametrize(
    ("width", "shown"),
    [(80, ["asked", "held", "paid", "tried", "sold"]), (58, ["asked", "paid", "sold"]), (36, ["paid", "sold"])],
)
def test_decisive_columns_are_kept_untruncated(width: int, shown: list[str]) -> None:
    view = pair(3, {side: {0, 1, 2} for side in VARIANTS})
    for side in VARIANTS:
        heading = table(view, side, width, 9)[0]
        assert [title for title in ("asked", "held", "paid", "tried", "sold") if f"{title} in all" in heading] == shown
        assert heading.endswith(f"+{5 - len(shown)}") == (len(shown) < 5)


def test_differing_rows_take_priority() -> None:
    view = pair(40, {"broken": set(range(40)) - {17, 23}, "canonical": set(range(40))})
    for side in VARIANTS:
        assert {"u17", "u23"} <= {line.split()[0] for line in table(view, side, 80, 6)}


def test_rows_of_an_earlier_seed_do_not_displace_current_rows() -> None:
    view = pair(3, {side: {0, 1, 2} for side in VARIANTS})
    run, earlier = (view.runs[side] for side in VARIANTS)
    assert run.description is not None
    opened = replace(run.description, initial_row_ids=())  # they are named by what happens
    named = {f"of-1-{name}": cells for name, cells in earlier.rows.items()}
    other = replace(earlier, rows=named, description=replace(opened, seed=opened.seed + 1))
    shown = table(replace(view, runs={"broken": replace(run, description=opened), "canonical": other}), "broken", 80, 9)
    assert [line.split()[0] for line in shown if line] == ["units", "u0", "u1", "u2"]


def test_row_named_by_a_violation_is_marked_without_a_bad_value() -> None:
    """A unit that is held forever has no sale record to mark."""
    view = pair(40, {side: set(range(40)) - {17} for side in VARIANTS})
    broken = view.runs["broken"]
    assert broken.outcome is not None
    found = replace(
        broken.outcome.violations,
        evidence=(Violation("stranded", ("ledger/x:1",), "hold:u17: held by u3, who is dead"),),
    )
    judged = replace(broken, outcome=replace(broken.outcome, violations=found))
    shown = table(replace(view, runs={"broken": judged}), "broken", 80, 6)
    assert any(line.startswith("✖u17 ") for line in shown)
    assert sum("✖" in line for line in shown) == 1
    going = table(replace(view, runs={"broken": replace(judged, outcome=None)}), "broken", 80, 6)
    assert not any("✖" in line for line in going)


def test_violation_marks_its_slot_and_not_a_matching_customer_number() -> None:
    view = pair(3, {side: {0, 1, 2} for side in VARIANTS})
    broken = view.runs["broken"]
    assert broken.outcome is not None
    found = replace(
        broken.outcome.violations, evidence=(Violation("never_mailed", ("truth.json",), "tick@4 to 1: never sent"),)
    )
    rows = {str(slot): broken.rows["u0"] for slot in range(1, 6)}
    judged = replace(broken, rows=rows, outcome=replace(broken.outcome, violations=found))
    shown = table(replace(view, runs={"broken": judged}), "broken", 80, 9)
    assert [line.split()[0] for line in shown if "✖" in line] == ["✖4"]


def test_good_rows_stay_visible_after_the_run() -> None:
    view = pair(40, {side: {3} for side in VARIANTS})
    for side in VARIANTS:
        rows = {name: {i: Cell(1, int(name[1:])) for i in cells} for name, cells in view.runs[side].rows.items()}
        view = replace(view, runs={**view.runs, side: replace(view.runs[side], rows=rows)})
    for side in VARIANTS:
        assert "u3" in {line.split()[0] for line in table(view, side, 80, 6)}


def test_counters_that_exactly_fit_are_not_truncated() -> None:
    view = pair(3, {side: {0, 1, 2} for side in VARIANTS})
    counters = tuple(
        Column(title=title, of="ledger:x", bad="> 20")
        for title in ("newest version", "started", "started with version 1")
    )
    for side in VARIANTS:
        run = view.runs[side]
        assert run.description is not None
        counted = replace(
            run,
            description=replace(run.description, view_spec=replace(run.view_spec, counter=counters)),
            counters=(Cell(2, 0), Cell(9, 0), Cell(22, 0)),
        )
        view = replace(view, runs={**view.runs, side: replace(counted, bad_in_both=frozenset())})
    needed = len(" newest version 2  started 9  started with version 1 22 ✖")
    assert table(view, "broken", needed, 9)[0] == " newest version 2  started 9  started with version 1 22 ✖"
