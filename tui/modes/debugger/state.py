"""The UI state of the debugger mode."""

from __future__ import annotations

from tui.state import ModeState

# Values of `DebuggerState.source` when the debugger screen is a tab of a lab or a replay.
TIMELINE_TABS = ("lab", "replay")


class DebuggerState(ModeState, frozen=True):
    """What is chosen on the screen of the debugger.

    `row`: of those shown. `message`: of that row, by its number; 0: the one that mattered most. `opened`: folds that are open, by their
    first steps. `reason`: the chosen line of why. `hit`, `hits`: which search result this is (from 1; 0: none), and of how many.
    `compares`: two futures stand beside each other.
    `step`: where somebody went when no row is of that very step; 0: the row says where one stands. `notice`: why the last key
    did nothing. `by_side`: columns stand by the sides of a cut. `voters`: only nodes with a vote have one; None: as there is room.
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
