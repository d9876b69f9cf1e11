"""`LinksDialog`: shows the link of a shared dashboard, and lets the user copy, revoke and renew it.

Browsers that open the link see a read-only mirror of the dashboard.

Invariant: a token leaves this dialog only through the clipboard. The dialog is never mirrored, and a copied link is
neither saved to a file nor quoted in a toast.
"""

from typing import cast

from textual import events

from tui.app import FaultlineApp
from tui.shell.mode import View
from tui.shell.overlays import Overlay
from tui.shell.painting.painter import Painter
from tui.state import Row, Span, UiState
from tui.terminal.screen_capture import PrivateScreen
from tui.web.links import Link
from tui.widgets.drawing.spans import count, wrap_to_rows
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

_CLOSING_KEYS = ("escape", "q", "enter", "ctrl+l")
_BORDER_LINES = 2


class LinksDialog(Overlay, PrivateScreen):
    """Shows the link and its viewer count. Press x to revoke the link or r to replace it, and again to confirm."""

    TITLE_TEXT = "Browser links"

    def __init__(self, sheet: ThemeStyles, painter: Painter, link: Link) -> None:
        super().__init__(sheet, painter)
        self._link = link
        self._unconfirmed_key = ""

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Render the dialog's body: the link, followed by a hint."""
        rows = [*_link_rows(self._link, width), (), *self._hint_rows(width)]
        self.query_one(RowPane).styles.height = len(rows) + _BORDER_LINES
        return rows

    def render_footer(self, below: int) -> Row:
        """Render the key hints in the bottom border. The body never scrolls, so there is no count of hidden rows."""
        keys = [("y", "copy"), ("r", "new link"), ("x", "revoke"), ("esc", "close")]
        spans = [span for key, label in keys for span in (Span("  "), Span(f"{key} ", "key"), Span(label, "dim"))]
        return tuple(spans[1:])

    def _hint_rows(self, width: int) -> list[Row]:
        if not self._unconfirmed_key:
            access = "Anyone who has the link can use it." if self._link.token else "The dashboard is not being shared."
            hint = f"{access} Viewers do not see this dialog. Press ctrl+l to open it again."
            return wrap_to_rows(hint, width, "dim")
        verb = "revoke" if self._unconfirmed_key == "x" else "replace"
        viewers = count(len(self._link.viewers), "viewer")
        warning = f"Press {self._unconfirmed_key} again to {verb} this link and disconnect {viewers}."
        return wrap_to_rows(warning, width, "warn")

    def on_key(self, event: events.Key) -> None:
        is_confirmed = event.key == self._unconfirmed_key
        self._unconfirmed_key = ""
        self.post_message(self.RepaintRequested())
        event.stop()
        event.prevent_default()  # Textual would also call `Overlay.on_key`, which copies through a file
        if event.key in _CLOSING_KEYS:
            self.dismiss()
        else:
            self._handle_link_key(event.key, is_confirmed=is_confirmed)

    def _handle_link_key(self, key: str, *, is_confirmed: bool) -> None:
        """Copy, replace or revoke the link. `is_confirmed` is true on the second press of x or r in a row."""
        link = self._link
        if key in ("y", "Y"):
            self._copy_link(link.url)
        elif key in ("r", "x") and link.token and not is_confirmed:
            self._unconfirmed_key = key
        elif key == "r":
            link.renew()
        elif key == "x":
            link.revoke()

    def on_row_pane_selected(self, message: RowPane.Selected) -> None:
        """Copy a mouse selection at once, instead of passing it to the app's ordinary clipboard handling."""
        message.stop()
        self._copy_link(message.text.strip())

    def _copy_link(self, text: str) -> None:
        cast("FaultlineApp", self.app).copy_secret(text, "the link")


def _link_rows(link: Link, width: int) -> list[Row]:
    """Return a link's heading and URL. The URL is not indented, so that it fits on one line where possible."""
    heading: Row = (Span(link.label, "title"), Span(f"  {len(link.viewers)} connected", "dim"))
    if not link.token:
        return [heading, (Span("revoked: press r for a new link", "warn"),)]
    width = max(1, width)
    return [heading, *((Span(link.url[start : start + width], "text"),) for start in range(0, len(link.url), width))]
