"""The data that the talk screen shows."""

from __future__ import annotations

from cluster.talks.scenes import Scene
from cluster.talks.talk import Step, Talk
from tui.modes.picture.view import PictureView
from tui.state import ModeView


class TalkView(ModeView, frozen=True, eq=False, kw_only=True):
    """The position in a talk.

    Attributes:
        index: The current step. While it is running or its question is shown, `scene` is that of the previous step.
        question: The question on screen, or "".
        failure: Why the step did not go as scripted, or "".
        agenda_cursor: The selected part, or -1 if the list of parts is closed.
    """

    talk: Talk = Talk(title="", steps=(Step(caption=""),))
    index: int = 0
    scene: Scene | None = None
    picture: PictureView = PictureView()
    question: str = ""
    failure: str = ""
    is_running: bool = False
    is_recorded: bool = False
    quit_pending: bool = False
    agenda_cursor: int = -1
    elapsed_s: int = 0

    @property
    def part_number(self) -> int:
        """The index of the current part."""
        return self.talk.part_starts.index(self.talk.start_of_part(self.index))

    def urgent_parts(self) -> tuple[object, ...]:
        return self.index, self.question, self.is_running, self.agenda_cursor
