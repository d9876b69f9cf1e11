"""The part of a title row that shows whether a film is playing, and how much of it has been shown."""

from tui.modes.picture.view import PictureView
from tui.state import Line, Span

_WORDS_WIDTH_MIN = 22  # a shorter row needs its cells for the bar


def render_progress(view: PictureView, width: int) -> Line:
    if view.frame is None:
        return [Span(" " * width)]
    state = "‖ paused" if view.is_paused else "▶ real time" if view.frame.began_us is None else "▶ slow motion"
    state = "‖ end" if view.progress >= 1 else state
    speed = "" if view.speed == 1 else f" {view.speed:g}×"
    label = f" {state}{speed} ".ljust(15 + len(speed)) if width >= _WORDS_WIDTH_MIN else f" {state[0]}{speed} "
    length = max(0, width - len(label) - 1)
    done = round(view.progress * length)
    return [Span(label, "dim"), Span("━" * done, "accent"), Span("─" * (length - done), "line"), Span(" ")]
