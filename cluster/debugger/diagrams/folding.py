"""Shortens the debugger's sequence diagram by replacing consecutive rows with one summary row, a *fold*.

For example, 40 heartbeats between two elections become one row that shows only their count. Only rows that are marked
as collapsible are folded. They are of two kinds:
- *Foreground* rows, such as Raft heartbeats, are drawn individually if there are too few for a fold.
- *Background* rows, such as gossip, are never drawn individually. They are included in the next fold.
"""

from collections import Counter
from collections.abc import Iterable
from copy import copy

from cluster.core.types import Micros
from cluster.debugger.diagrams.diagram_rows import FOLD, LOCAL_EVENT, LOSS, ROW_SPAN_MAX_US, DiagramRow

FOLD_MESSAGES_MIN = 3  # the minimum number of foreground messages for a fold


def rows_between(rows: Iterable[DiagramRow], first_step: int, last_step: int) -> list[DiagramRow]:
    """Return the rows for steps `first_step` to `last_step`. A fold that crosses a boundary is trimmed to the range."""
    found: list[DiagramRow] = []
    for row in rows:
        contained = row.folded_rows or (row,)
        inside = [inner for inner in contained if inner.last_step >= first_step and inner.step <= last_step]
        if len(inside) == len(contained):
            found.append(row)
            continue
        folds = FoldBuilder()
        for inner in inside:
            folds.add(inner)
        found += folds.preview()
    return found


class FoldBuilder:
    """Receives rows in order, and replaces consecutive collapsible rows with a fold."""

    def __init__(self) -> None:
        self._output: list[DiagramRow] = []
        self._pending = _PendingFold()
        self._previous_row_us: Micros = 0

    def add(self, row: DiagramRow) -> None:
        """Add the next row, which must not change any more."""
        if row.is_collapsible:
            self._pending.add(row)
            return
        self._flush(may_fold_background_only=row.at_us - self._previous_row_us > ROW_SPAN_MAX_US)
        self._output.append(row)
        self._previous_row_us = row.at_us

    def preview(self, last_rows: Iterable[DiagramRow] = ()) -> tuple[DiagramRow, ...]:
        """Return the diagram as if it ended with `last_rows`, without adding them."""
        folds = FoldBuilder()
        folds._output = self._output.copy()
        folds._pending = self._pending.copy()
        folds._previous_row_us = self._previous_row_us
        for row in last_rows:
            folds.add(row)
        folds._flush(may_fold_background_only=True)
        if folds._pending.rows:  # background rows that accompanied too few other messages for a fold
            folds._previous_row_us = folds._output[-1].at_us
            folds._flush(may_fold_background_only=True)
        return tuple(folds._output)

    def _flush(self, *, may_fold_background_only: bool) -> None:
        """Output the pending rows as one fold or, if there are too few, output only the foreground rows.

        `may_fold_background_only` permits a fold without foreground rows. It is true at the end of the diagram, and
        when two non-collapsible rows are more than `ROW_SPAN_MAX_US` apart.
        """
        pending = self._pending
        is_all_background = bool(pending.rows) and not pending.foreground_rows
        if pending.foreground_count >= FOLD_MESSAGES_MIN or (may_fold_background_only and is_all_background):
            self._output.append(pending.to_row(previous_row_us=self._previous_row_us))
            self._pending = _PendingFold()
        elif pending.foreground_rows:
            self._output += pending.foreground_rows
            # Background rows are never output individually, so they wait for the next fold.
            self._pending = _PendingFold()
            for row in pending.rows:
                if row.is_background:
                    self._pending.add(row)


class _PendingFold:
    """The collapsible rows that are not output yet, with running totals."""

    def __init__(self) -> None:
        self.rows: list[DiagramRow] = []
        self.foreground_rows: list[DiagramRow] = []
        self.foreground_count = 0  # messages
        self._foreground_last_step = 0
        self._count_by_kind: Counter[str] = Counter()
        self._lost_count = 0

    def add(self, row: DiagramRow) -> None:
        self.rows.append(row)
        count = len(row.messages) or 1  # an operation on a server has no message
        if not row.is_background:
            self.foreground_rows.append(row)
            is_log_line = (row.kind, row.message_kind) == (LOCAL_EVENT, "log")  # even a single one is folded
            self.foreground_count += FOLD_MESSAGES_MIN if is_log_line else count
            self._foreground_last_step = max(self._foreground_last_step, row.last_step)
        self._count_by_kind[row.message_kind] += count
        if row.kind == LOSS:
            self._lost_count += len(row.messages)

    def copy(self) -> _PendingFold:
        pending = copy(self)
        pending.rows = self.rows.copy()
        pending.foreground_rows = self.foreground_rows.copy()
        pending._count_by_kind = self._count_by_kind.copy()
        return pending

    def to_row(self, previous_row_us: Micros) -> DiagramRow:
        """Build the fold. Its time is at least `previous_row_us`, so that row times never decrease."""
        # The fold's steps and time are those of the foreground rows, if there are any.
        first = (self.foreground_rows or self.rows)[0]
        return DiagramRow(
            FOLD,
            first.step,
            self._foreground_last_step or max([row.last_step for row in self.rows]),
            max(first.at_us, previous_row_us),
            folded_rows=tuple(self.rows),
            count_by_kind=tuple([(kind, count) for kind, count in self._count_by_kind.items() if count]),
            lost_count=self._lost_count,
        )
