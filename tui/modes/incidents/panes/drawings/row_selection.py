"""Chooses which rows of an incident's table to show when they do not all fit. A row is, for example, one order.

The choice considers the broken and the fixed run (`all_runs`), so that their panels show the same rows.
"""

from scenarios.watch.ratings import rate_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.values import (
    cell_mark,
)


def select_rows(all_names: list[str], all_runs: list[RunView], height: int) -> list[str]:
    """Choose the most relevant rows that fit in `height`, and return them in their original order.

    One line is left for the count of hidden rows, which the user can scroll to in a zoomed panel.
    """
    if len(all_names) <= height:
        return all_names
    # Ignore a finished run while another is in progress.
    active = [each_run for each_run in all_runs if not each_run.is_over] or all_runs
    cells = {
        name: [(each_run, cell) for each_run in active for cell in each_run.rows.get(name, {}).values()]
        for name in all_names
    }
    newest = {
        name: max((cell.at_ns - each_run.workload_start_ns for each_run, cell in cells[name]), default=0)
        for name in all_names
    }
    bad = {name for name in all_names for each_run in all_runs if _has_marked_cell(each_run, name, "bad")}
    named = {name for each_run in all_runs for name in rows_named_by_violations(each_run)}
    differing = {name for name in all_names if _differs_between_variants(all_runs, name)}
    pending = {name for name in all_names for each_run in all_runs if _has_pending_value(each_run, name)}
    good = {
        name
        for name in all_names
        for each_run in all_runs
        if active == all_runs and _has_marked_cell(each_run, name, "good")
    }
    # Prefer, in this order, rows with a red value in either run, rows that a violation names, rows that differ between
    # the runs, rows with a pending value, and rows with a green value. The last group is empty while only one run has
    # finished. Among equals, the most recently changed rows win.
    priority_groups = (bad, named, differing, pending, good)
    by_priority = sorted(all_names, key=lambda name: (*(name not in group for group in priority_groups), -newest[name]))
    kept = frozenset(by_priority[: max(0, height - 1)])
    return [name for name in all_names if name in kept]


def rows_named_by_violations(run: RunView) -> frozenset[str]:
    """Return the rows that the run's violations concern."""
    if run.outcome is None or run.outcome.verdict != "FAIL":
        return frozenset()
    rows = (
        next((name for name in violation.subjects or () if name in run.rows), "")
        for violation in run.outcome.violations.evidence
    )
    return frozenset(filter(None, rows))


def _has_pending_value(run: RunView, row_name: str) -> bool:
    """Return whether a row shows a temporary state that has not ended yet, such as a lock that is still held."""
    cells = run.rows.get(row_name, {})
    return any(
        column.until and (cell := cells.get(i)) is not None and cell.value is not None
        for i, column in enumerate(run.view_spec.column)
    )


def _differs_between_variants(all_runs: list[RunView], row_name: str) -> bool:
    """Return whether both runs have verdicts, and a value in the row is rated differently (bad, neutral or good)."""
    if len(all_runs) < 2 or any(run.outcome is None for run in all_runs):
        return False
    return any(
        len({rate_cell(run, row_name, i) for run in all_runs}) > 1 for i in range(len(all_runs[0].view_spec.column))
    )


def _has_marked_cell(run: RunView, row_name: str, style: str) -> bool:
    """Return whether any cell in a row has a mark in this style: "bad" for ✖, or "good" for ✓."""
    return any(cell_mark(run, row_name, i)[1] == style for i in run.rows.get(row_name, {}))
