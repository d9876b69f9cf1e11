"""The UI state of the debugger screen: the selection in its sequence diagram, and the display options."""

from enum import Enum, auto

from tui.modes.lab.state import LabState
from tui.state import ModeState

LOADING_NOTICE = "loading messages …"


class RunSource(Enum):
    """Where the events in the diagram come from."""

    SIMULATION = auto()
    LIVE = auto()
    RECORDING = auto()


class Picture(Enum):
    """A picture of the dashboard that the debugger can show at its selected step. The value is its title."""

    CLUSTER = "CLUSTER"
    LOGS = "RAFT LOGS"
    GOSSIP = "GOSSIP"
    PHI = "FAILURE DETECTION"


class DebuggerState(ModeState, frozen=True):
    """The selection and display options of the debugger screen.

    Attributes:
        is_timeline_tab: True in the dashboard's timeline tab, false in the standalone `faultline debug`.
        row: Index of the selected row among the visible rows.
        message_id: The selected message among those in that row. 0 selects the one that affected its receiver most.
        step_override: The selected step. 0 selects the step that the row shows.
        time_override_us: The time of a selected request, which can lie between two steps, or 0.
        expanded_folds: The first step of each fold that the user has expanded.
        why_index: Index of the selected entry in the WHY pane, which lists causes or command output.
        match_number: Position of the selected search match, from 1; 0 if the selection is not a match.
        is_comparing: Whether two branches are shown side by side.
        notice: A line of feedback, such as why the last key had no effect.
        sort_by_side: Whether the node columns are grouped by side of a network partition, instead of sorted by number.
        voters_only: Whether only Raft voters have a column. If None, this depends on the cluster size.
        has_pictures: Whether the run has all pictures. A run of user-supplied nodes has only the logs.
        picture: The picture that the user has opened, if any.
        picture_selection: The rumor, the observer and the peer that the pictures show.
        shows_story: Whether the story of their failure replaces the causes in the WHY pane.
        story_selection: The name of a branch, and the index of the selected line of its story.
    """

    source: RunSource = RunSource.SIMULATION
    is_timeline_tab: bool = False
    row: int = 0
    message_id: int = 0
    step_override: int = 0
    time_override_us: int = 0
    expanded_folds: tuple[int, ...] = ()
    why_index: int = 0
    match_number: int = 0
    match_count: int = 0
    is_comparing: bool = False
    notice: str = ""
    sort_by_side: bool = False
    voters_only: bool | None = None
    has_pictures: bool = False
    picture: Picture | None = None
    picture_selection: LabState = LabState(selected_node="")
    shows_story: bool = False
    story_selection: tuple[str, int] = ("", 0)

    @property
    def shown_picture(self) -> Picture | None:
        """The picture of the built-in cluster that takes the diagram's place. A comparison needs that place."""
        return self.picture if self.has_pictures and not self.is_comparing else None

    @property
    def shows_logs(self) -> bool:
        """Whether the logs of user-supplied nodes replace the MESSAGE pane."""
        return self.picture is Picture.LOGS and not self.has_pictures

    @property
    def match_text(self) -> str:
        """The position among the search matches as text, such as "2 of 17", or "" if no match is selected."""
        return f"{self.match_number} of {self.match_count}" if self.match_number else ""
