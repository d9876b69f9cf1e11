"""Reads a running app's screen as styled lines, for mirroring it to browsers.

Invariants:
- A screen that shows secrets (a `PrivateScreen`) is never captured. Screens stacked above it are not captured either,
  because they may be translucent.
- Capturing does not change what the app writes to its terminal.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from rich.segment import Segment
from textual._context import visible_screen_stack
from textual.app import App
from textual.color import Color
from textual.screen import Screen

from tui.terminal.complete_frames import CompleteFrames


class PrivateScreen(Screen[Any]):
    """A screen that shows secrets. It should be translucent, so that the screen below it keeps updating."""


class Capture(NamedTuple):
    """The lines of a screen, and the default colours of the app's theme."""

    columns: int
    lines: list[list[Segment]]
    foreground: Color
    background: Color


def set_frame_callback(app: App[Any], callback: Callable[[], None]) -> None:
    """Call `callback` after each frame that the app displays, even if it is headless. An app has one such callback."""
    app.post_display_hook = callback  # type: ignore[method-assign]


def capture_screen(app: App[Any]) -> Capture | None:
    """Capture the topmost screen that is below every `PrivateScreen`.

    Return None if the app is not running or is between two layouts.
    """
    stack = list(app.screen_stack) if app.is_running else []
    private = next((index for index, screen in enumerate(stack) if isinstance(screen, PrivateScreen)), len(stack))
    if private == 0:
        return None
    *below, screen = stack[:private]
    compositor = screen._compositor
    if not compositor.size.area or (isinstance(screen, CompleteFrames) and screen.is_frame_delayed):
        return None
    token = visible_screen_stack.set(below)  # a translucent screen takes its background from this stack
    try:
        with app._context():
            # Unlike `render_update`, this keeps the dirty regions that the terminal has yet to receive.
            chops = compositor._render_chops(compositor.size.region, lambda y: True)
    finally:
        visible_screen_stack.reset(token)
    lines = [[segment for strip in filter(None, chop.values()) for segment in strip] for chop in chops]
    colours = app.theme_variables
    return Capture(compositor.size.width, lines, Color.parse(colours["foreground"]), Color.parse(colours["background"]))
