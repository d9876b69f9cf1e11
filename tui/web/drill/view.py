"""The data that is specific to a team drill, such as who is connected and who did what."""

from typing import Literal

import msgspec

from scenarios.drill.model.team import Member, Role
from tui.modes.drill.view import NO_DRILL, DrillView
from tui.state import ModeState, ModeView

# The open overlay, or "" for none:
# - "guide" introduces the user's role, and is shown until the drill starts.
# - "help" lists the keys.
# - "team" lists the members and their activity.
# - "overview" (instructor only) shows the ground truth.
# - "watch" (instructor only) shows a responder's screen.
Overlay = Literal["", "guide", "help", "team", "overview", "watch"]
OBSERVER = Member("observer", Role.OBSERVER)


class Participant(msgspec.Struct, frozen=True):
    """A named member of the team, and whether the member has at least one browser tab connected."""

    member: Member
    is_connected: bool


class Activity(msgspec.Struct, frozen=True):
    """An event, `at_s` seconds into the drill. `actor` is "" if no member caused it, as with an alert."""

    at_s: float
    actor: str
    text: str
    style: str = "text"


class Fact(msgspec.Struct, frozen=True):
    """One labelled line of the ground truth."""

    label: str
    text: str
    style: str = "text"


class TeamView(ModeView, frozen=True):
    """The team and drill state that one member is allowed to see.

    Attributes:
        member: The member for whom the view was built.
        participants: The named members, each with its connection status. Observers are anonymous and not listed.
        observers: The number of connected observers.
        activity: The events, oldest first.
        ground_truth: The facts about the incident. Empty unless `member` is the instructor.
    """

    member: Member = OBSERVER
    drill: DrillView = NO_DRILL
    has_started: bool = False
    participants: tuple[Participant, ...] = ()
    observers: int = 0
    activity: tuple[Activity, ...] = ()
    ground_truth: tuple[Fact, ...] = ()

    @property
    def responders(self) -> tuple[Participant, ...]:
        """The commander and the other responders."""
        return tuple(participant for participant in self.participants if participant.member.is_responder)

    @property
    def commander_name(self) -> str:
        return next((each.member.name for each in self.participants if each.member.role == Role.COMMANDER), "")


class TeamState(ModeState, frozen=True):
    """The UI state that a team drill adds to a console, mainly the open overlay.

    Attributes:
        overlay: The open overlay, or "" for none.
        previous_overlay: The overlay that closing the help or the team overlay returns to.
        top: The first visible line of the overlay's text.
        watched: On the "watch" overlay, the name of the responder whose screen is shown.
        has_started: Whether the drill has started, which decides which keys are active.
        is_paused: Whether the instructor has paused the drill, which decides the label of the pause key.
    """

    overlay: Overlay = "guide"
    previous_overlay: Overlay = ""
    top: int = 0
    watched: str = ""
    has_started: bool = False
    is_paused: bool = False
