"""The UI state of the debugger screen: the selected row of its sequence diagram, and the display options.

The diagram shows a run whose events are numbered as *steps*. Routine messages are collapsed into rows called *folds*.
The screen appears on its own in `faultline debug`, and as the *timeline tab* in the dashboard.
"""

from __future__ import annotations

from tui.state import ModeState

# The values of `DebuggerState.source` for which the screen is the dashboard's timeline tab, not `faultline debug`.
TIMELINE_TAB_SOURCES = ("lab", "replay")


class DebuggerState(ModeState, frozen=True):
    """The selection and display options of the debugger screen.

    Attributes:
        row: Index of the selected row among the visible rows.
        message: ID of the selected message in that row. 0 selects the message that affected its receiver most.
        expanded_folds: The first step of each fold that the user has expanded.
        reason: Index of the selected entry in the WHY pane, which lists causes or command output.
        match_number: Position of the selected search match, from 1; 0 if the selection is not a match.
        match_count: Total number of search matches.
        is_comparing: Whether two branches (alternative continuations of the run) are shown side by side.
        step: Normally 0. If the user jumped to a step that no row shows, the number of that step.
        notice: A line of feedback, such as why the last key had no effect.
        sort_by_side: Whether the node columns are grouped by side of a network partition, instead of sorted by number.
        voters_only: Whether only Raft voters have a column. If None, this depends on the cluster size.
        source: The kind of run that is shown:
            - "": a simulated run in `faultline debug`.
            - "living": a live cluster in `faultline debug --live`.
            - "recorded": a recording in `faultline debug`.
            - "lab": the running lab, in the dashboard's timeline tab.
            - "replay": a recording that the dashboard replays, in the timeline tab.
    """

    row: int = 0
    message: int = 0
    expanded_folds: tuple[int, ...] = ()
    reason: int = 0
    match_number: int = 0
    match_count: int = 0
    is_comparing: bool = False
    step: int = 0
    notice: str = ""
    sort_by_side: bool = False
    voters_only: bool | None = None
    source: str = ""

    @property
    def is_timeline_tab(self) -> bool:
        """Whether the screen is the dashboard's timeline tab, and not the standalone debugger."""
        return self.source in TIMELINE_TAB_SOURCES

    @property
    def match_text(self) -> str:
        """The position among the search matches as text, such as "2 of 17", or "" if no match is selected."""
        return f"{self.match_number} of {self.match_count}" if self.match_number else ""
