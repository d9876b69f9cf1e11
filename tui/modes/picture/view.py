"""The data that the instant replay screen shows."""

from cluster.debugger.picture.frames import Frame
from tui.modes.picture.state import Playback
from tui.state import ModeView


class PictureView(ModeView, frozen=True, eq=False, kw_only=True):
    """A frame and the state of its playback. `progress` goes from 0 to 1."""

    frame: Frame | None = None
    caption: str = ""
    progress: float = 0.0
    speed: float = 1.0
    is_paused: bool = False

    @property
    def playback(self) -> Playback:
        if self.frame is None:
            return None
        if self.progress >= 1:
            return "ended"
        return "paused" if self.is_paused else "playing"

    def urgent_parts(self) -> tuple[object, ...]:
        return self.caption, self.is_paused
