"""The state of a talk on which its footer depends."""

from typing import Final

from cluster.core.types import MS, Micros
from tui.modes.picture.state import Playback
from tui.state import ModeState

DELAY_US: Final[Micros] = 50 * MS  # by which the speaker delays a message


class TalkState(ModeState, frozen=True):
    """Derived from `TalkView`."""

    has_selected_message: bool = False
    has_selected_node: bool = False
    is_off_script: bool = False
    shows_scene: bool = False
    playback: Playback = None

    @property
    def can_return_to_script(self) -> bool:
        return self.has_selected_message or self.has_selected_node or self.is_off_script
