"""The state of an instant replay on which its footer depends."""

from typing import Literal

from tui.state import ModeState

Playback = Literal["playing", "paused", "ended"] | None  # None without a moving picture


class PictureState(ModeState, frozen=True):
    """Derived from `PictureView`."""

    playback: Playback = None
