"""`TableProgress`: shows a table on standard error while it fills in."""

import os
import sys
import time
from contextlib import suppress

from cluster.text.phrases import format_count
from cluster.user_systems.app_cells.sweep import TableSweep
from tui.cli.app import wording
from tui.cli.app.report import format_explanation, format_live_table
from tui.cli.debug.sweep_progress import Progress
from tui.cli.report_style import ReportStyle

_RESERVED_ROWS = 2  # for the command above the table, and the progress line below it
_COLUMNS_MIN = 70  # in a narrower terminal, a row can wrap, and redrawing would then leave lines behind
_MINUTES_FROM_S = 100


class TableProgress:
    """A terminal gets the table itself. A log gets the number of cells. Both get each new failure, with its story."""

    def __init__(self, workers: int) -> None:
        self.display = Progress(0)
        self._workers = workers
        self._began_s = time.monotonic()
        self._line = "running without faults"
        self._is_plan_announced = False
        self._announced_count = 0

    def describe(self) -> str:
        return f"{time.monotonic() - self._began_s:.0f} s, {self._line}"

    def update(self, sweep: TableSweep) -> None:
        table = sweep.table
        remaining_s = sweep.estimate_remaining_s(self._workers)
        # A check that fails is repeated for its whole `within`, which the estimate has not seen yet.
        has_waiting_check = any(check.within_us for check in table.file.checks)
        caveat = ", or more if a check fails" if has_waiting_check and not table.failures else ""
        counts = f"{len(table.results)}/{len(table.cells)} faults, {len(table.list_cells('fail'))} failing"
        self._line = sweep.activity or counts
        if remaining_s and not sweep.activity:  # the estimate covers only the cells
            self._line += f", about {_format_estimate(remaining_s)} left{caveat}"
        style = ReportStyle(sys.stderr)
        if height := _measure_terminal_height():
            self.display.preview(format_live_table(table, style, height - _RESERVED_ROWS))
            return
        if not self._is_plan_announced:
            self._is_plan_announced = True
            self.display.notify(f"trying {format_count(len(table.cells), 'fault')}")
        for failure in table.failures[self._announced_count :]:
            headline = f"{failure.example.describe()}: {wording.describe_failure(failure)}"
            self.display.notify(headline, format_explanation(table, failure, style))
        self._announced_count = len(table.failures)


def _measure_terminal_height() -> int:
    """Return 0 unless standard error is a terminal in which lines can be redrawn."""
    with suppress(OSError, ValueError):
        size = os.get_terminal_size(sys.stderr.fileno())
        if os.environ.get("TERM") != "dumb" and size.columns >= _COLUMNS_MIN:
            return size.lines if size.lines > _RESERVED_ROWS else 0
    return 0


def _format_estimate(seconds: float) -> str:
    return f"{seconds / 60:.0f} min" if seconds >= _MINUTES_FROM_S else f"{max(1, seconds):.0f} s"
