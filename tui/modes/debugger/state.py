"""The UI state of the debugger mode."""

from __future__ import annotations

from tui.state import ModeState

# Values of `DebuggerState.source` when the debugger screen is a tab of a lab or a replay.
TIMELINE_TABS = ("lab", "replay")


class DebuggerState(ModeState, frozen=True):
    """The selection and display options of the debugger screen.

    Attributes:
        row: Index among the visible rows.
        message: Number of the selected message in that row; 0 selects the most significant one.
        opened: The expanded folds (rows of collapsed routine messages), each identified by its first step.
        reason: Selected line of the WHY pane.
        hit: Position among the `hits` search results, from 1; 0 if the selection is not a search result.
        compares: Whether two branches are shown side by side.
        step: The selected step if it has no row of its own; 0 if the row determines the step.
        notice: Why the last key had no effect.
        by_side: Whether columns are sorted by partition side.
        voters: Whether only voters are shown; None decides by cluster size.
    """

    row: int = 0
    message: int = 0
    opened: tuple[int, ...] = ()
    reason: int = 0
    hit: int = 0
    hits: int = 0
    compares: bool = False
    step: int = 0
    notice: str = ""
    by_side: bool = False
    voters: bool | None = None
    source: str = ""  # "living" | "recorded" | one of TIMELINE_TABS; "" for a simulated run

    @property
    def is_timeline_tab(self) -> bool:
        """Whether the debugger screen is a tab of a lab or a replay."""
        return self.source in TIMELINE_TABS

    @property
    def found(self) -> str:
        """Describe the position among the search results: "2 of 17"."""
        return f"{self.hit} of {self.hits}" if self.hit else ""
