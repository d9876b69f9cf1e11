"""`Mirror`: broadcasts the screen of a Textual app to read-only viewers."""

from typing import Any

from textual.app import App

from tui.browser.frames import Frame
from tui.terminal.screen_capture import capture_screen, set_frame_callback
from tui.web.channel import Channel
from tui.web.viewer import Handler, Viewer


class Mirror:
    """Shows viewers what an app displays. Viewers may connect before `attach`.

    A `PrivateScreen`, such as the dialog that lists the secret share URLs, is never shown. Viewers see the screen below
    it.
    """

    def __init__(self) -> None:
        self._mirrored_app: App[Any] | None = None
        self._channel = Channel(self._capture_frame)

    def attach(self, app: App[Any]) -> None:
        """Start mirroring `app`, which need not be running yet."""
        self._mirrored_app = app
        set_frame_callback(app, self._channel.invalidate)

    def connect(self, viewer: Viewer) -> Handler:
        """Show the mirror to a viewer who opened a read-only share URL. Return a handler that ignores their input."""
        viewer.show(self._channel)
        return Handler()

    def _capture_frame(self) -> Frame | None:
        capture = capture_screen(self._mirrored_app) if self._mirrored_app is not None else None
        if capture is None:
            return None
        return Frame(
            capture.columns,
            capture.lines,
            foreground=int.from_bytes(capture.foreground.rgb),
            background=int.from_bytes(capture.background.rgb),
        )
