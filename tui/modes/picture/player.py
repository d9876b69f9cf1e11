"""`Player`: plays, pauses and steps through a film."""

from collections.abc import Callable

from cluster.debugger.picture.frames import Film
from tui.modes.picture.view import PictureView

_SPEED_RANGE = (0.25, 8.0)
_STEP_MIN_S = 0.1  # stops that are closer together look the same


class Player:
    """The position in a film.

    Args:
        screen: The screen that shows the film. It plays only while that screen is shown.
        show: Receives the view after every change.
        explain: Answers the `W` key.
    """

    def __init__(
        self, film: Film, caption: str, screen: str, show: Callable[[PictureView], None], explain: Callable[[], None]
    ) -> None:
        self.film = film
        self._caption = caption
        self._show = show
        self.screen = screen
        self.explain = explain
        self._start_s = self._screen_s = film.clip.screen_time(0)
        self._speed = 1.0
        self._is_paused = False
        self._seek(self._start_s)

    @property
    def is_playing(self) -> bool:
        return not self._is_paused and self._screen_s < self.film.clip.end_s

    def pause(self) -> None:
        self._is_paused = True
        self._seek(self._screen_s)

    def advance(self, elapsed_s: float) -> None:
        self._seek(self._screen_s + elapsed_s * self._speed)

    def run_action(self, name: str) -> None:
        """Run an action of the scope "clip"."""
        screen_s = self._screen_s
        end_s = self.film.clip.end_s
        match name:
            case "play-clip":
                self._is_paused = self.is_playing
                screen_s = self._start_s if screen_s >= end_s else screen_s
            case "clip-on":
                self._is_paused = True
                screen_s = min((s for s in self.film.list_stops() if s > screen_s + _STEP_MIN_S), default=end_s)
            case "clip-back":
                self._is_paused = True
                screen_s = max((s for s in self.film.list_stops() if s < screen_s - _STEP_MIN_S), default=0.0)
            case "clip-slower":
                self._speed = max(self._speed / 2, _SPEED_RANGE[0])
            case "clip-faster":
                self._speed = min(self._speed * 2, _SPEED_RANGE[1])
            case "clip-start":
                screen_s = self._start_s
            case "clip-end":
                screen_s = end_s
            case "why-clip":
                self.explain()
        self._seek(screen_s)

    def _seek(self, screen_s: float) -> None:
        end_s = self.film.clip.end_s
        self._screen_s = max(self._start_s, min(screen_s, end_s))
        self._show(
            PictureView(
                frame=self.film.frame_at(self._screen_s),
                caption=self._caption,
                progress=(self._screen_s - self._start_s) / (end_s - self._start_s),
                speed=self._speed,
                is_paused=self._is_paused,
            )
        )
