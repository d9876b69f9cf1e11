"""`Attempt`, and the table of attempts that the debrief shows. Panes import this module, so it performs no I/O."""

import textwrap
from collections.abc import Sequence

import msgspec

from cluster.text.columns import align_columns
from scenarios.drill.report.lasting_changes import ChangeCount


class Attempt(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of one drill, and how it differs from the drill that it is compared with.

    Attributes:
        recover_s: The time from the page to the recovery; None if the service did not recover.
        caveats: The other reasons why the figures are not directly comparable, such as "level 1".
        lasting_changes: None for a drill without servers.
    """

    date: str
    recover_s: float | None
    impact: int
    impact_unit: str
    same_cause: bool
    caveats: tuple[str, ...]
    lasting_changes: ChangeCount | None = None

    @property
    def recovery_text(self) -> str:
        return "never" if self.recover_s is None else f"{self.recover_s:.0f} s"


def format_attempts(attempts: Sequence[Attempt], width: int) -> list[str]:
    """Format the result of `list_attempts` as a table. A note that does not fit beside its row goes below it."""
    cells = [("attempt", "recovery", attempts[0].impact_unit)]
    notes = [""]
    for index, attempt in enumerate(attempts):
        when = attempt.date if index else "this drill"
        cells.append((when, attempt.recovery_text, f"{attempt.impact:,}"))
        remarks = list(attempt.caveats)
        if index:
            remarks.insert(0, "same cause" if attempt.same_cause else "other cause")
        if attempt.lasting_changes is not None and attempt.lasting_changes.needs_review:
            remarks.append(attempt.lasting_changes.reservation)
        notes.append(", ".join(remarks))
    lines = []
    for row, note in zip(align_columns(cells, "<>"), notes, strict=True):
        joined = f"{row}  {note}".rstrip()
        lines += [joined] if len(joined) <= width else [row, *textwrap.wrap(f"  {note}", width, subsequent_indent="  ")]
    return lines
