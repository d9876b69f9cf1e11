"""The data that the talk screen shows."""

from cluster.telemetry.tracing.turns import SentMessage
from scenarios.talks.scenes import Scene
from scenarios.talks.talk import Step, Talk
from tui.modes.picture.view import PictureView
from tui.modes.talk.state import TalkState
from tui.state import ModeView

STOPPED = "stopped"  # the `failure` of a step that the speaker interrupted


class TalkView(ModeView, frozen=True, eq=False, kw_only=True):
    """The position in a talk.

    Attributes:
        index: The current step. While it is running or its question is shown, `scene` is that of the previous step.
        question: The question on screen, or "".
        withholds_answer: Whether the scene's question stays in place of its caption, because its film has not ended.
        improvised: What the speaker has done since leaving a simulated script. `scene` then shows the result.
        failure: Why the step did not go as scripted, or "".
        progress: For how long the step has been running and what it is doing, or "" at first.
        agenda_cursor: The selected part, or -1 if the list of parts is closed.
    """

    talk: Talk = Talk(title="", steps=(Step(caption=""),))
    index: int = 0
    scene: Scene | None = None
    picture: PictureView = PictureView()
    question: str = ""
    withholds_answer: bool = False
    improvised: tuple[str, ...] = ()
    selected_message: SentMessage | None = None
    selected_node: str = ""
    failure: str = ""
    is_running: bool = False
    progress: str = ""
    is_recorded: bool = False
    quit_pending: bool = False
    agenda_cursor: int = -1
    elapsed_s: int = 0

    @property
    def part_number(self) -> int:
        """The index of the current part."""
        return self.talk.part_starts.index(self.talk.start_of_part(self.index))

    def urgent_parts(self) -> tuple[object, ...]:
        text = self.question, self.withholds_answer, self.improvised, self.selected_message, self.selected_node
        return self.index, self.is_running, self.agenda_cursor, *text

    def to_state(self) -> TalkState:
        shows_scene = self.scene is not None and self.agenda_cursor < 0
        return TalkState(
            has_selected_message=self.selected_message is not None,
            has_selected_node=bool(self.selected_node),
            is_off_script=bool(self.improvised),
            shows_scene=shows_scene,
            playback=self.picture.playback if shows_scene else None,
        )
