"""Modal screens: the base class of scrollable overlays, and the confirmation dialog of destructive commands.

Invariants:
- The screen below keeps updating.
- Escape always closes a modal screen.
- The confirmation dialog never defaults to confirming. It shows its keys, and answers an unknown key with a hint.
"""

from typing import Any

from msgspec.structs import replace
from textual import events
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.message import Message
from textual.screen import ModalScreen, Screen
from textual.widgets import Button, Input, Static

from tui.shell.input.pasting import NO_FIELD, accept_paste
from tui.shell.mode import View
from tui.shell.painting.painter import Painter
from tui.shell.screen import ModeScreen
from tui.state import Row, Span, UiState
from tui.terminal.complete_frames import CompleteFrames
from tui.widgets.drawing.spans import text_of
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

# The non-printable keys that an overlay may forward to the screen below.
FORWARDED_CONTROL_KEYS = ("tab", "shift+tab", "left", "right")
ROWS_MAX = 400  # the most rows of text that an overlay is expected to have


class Overlay(CompleteFrames, ModalScreen[str]):
    """A scrollable pane over the current screen. Subclasses implement `render_rows`.

    An overlay may show one *item* of a list at a time, such as the details of one node out of several. The base class
    `CompleteFrames` prevents flicker when the overlay opens.

    Attributes:
        LETS_KEYS_THROUGH: Whether a key that the overlay does not use closes it and is forwarded to the screen below.
    """

    AUTO_FOCUS = None
    TITLE_TEXT = ""
    LETS_KEYS_THROUGH = False

    class RepaintRequested(Message):
        """The overlay's content or scroll position has changed."""

    class ItemSwitched(Message):
        """The user asked for the next item (`offset` is 1) or the previous one (-1)."""

        def __init__(self, offset: int) -> None:
            super().__init__()
            self.offset = offset

    class Copied(Message):
        """The user asked to copy the overlay's text."""

        def __init__(self, text: str) -> None:
            super().__init__()
            self.text = text

    class PasteRejected(Message):
        """A paste was not inserted. `reason` is the message for the user."""

        def __init__(self, reason: str) -> None:
            super().__init__()
            self.reason = reason

    def __init__(self, theme_styles: ThemeStyles, painter: Painter) -> None:
        super().__init__()
        self._theme_styles = theme_styles
        self._painter = painter
        self._top = 0
        self._full_text: str | None = None  # the full text; None until the first frame
        self._is_copy_pending = False
        self._toast_rows = 0

    def compose(self) -> ComposeResult:
        yield RowPane("overlay", self._theme_styles, framed=True)

    def restyle(self, theme_styles: ThemeStyles) -> None:
        self._theme_styles = theme_styles
        self.query_one(RowPane).restyle(theme_styles)

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Return all rows, including those that are scrolled out of view."""
        raise NotImplementedError

    def render_header(self, ui: UiState) -> Row:
        """Return the heading for the top border."""
        return (Span(self.TITLE_TEXT, "title"),)

    def render_footer(self, rows_below: int) -> Row:
        """Return the key hints for the bottom border."""
        back: Row = (Span("esc ", "key"), Span("back", "dim"))
        if not self._top and rows_below <= 0:
            return back
        return (Span("↑↓ ", "key"), Span(f"{rows_below} more below   " if rows_below > 0 else "end   ", "dim"), *back)

    def repaint(self, view: View, ui: UiState) -> int:
        """Paint the rows at the current scroll position. Return the number of changed lines."""
        if not self.is_mounted:
            return 0
        pane = self.query_one(RowPane)
        pane.ascii_only = ui.ascii
        rows = self.render_rows(view, replace(ui, scroll=0) if ui.scroll else ui, pane.content_width - 2)
        while rows and not "".join(text for text, _ in rows[-1]).strip():
            rows.pop()
        self._full_text = text_of(rows)
        if self._is_copy_pending:
            self._copy()
        self._top = min(self._top, max(0, len(rows) - pane.content_height))
        foot = self.render_footer(len(rows) - self._top - pane.content_height)
        shown = rows[self._top : self._top + pane.content_height]
        return pane.show([(Span(" "), *row) for row in shown], self.render_header(ui), foot, is_focused=True)

    def make_room_for_toasts(self, rows: int) -> None:
        """Keep the bottom border, which has the key hints, above the last `rows` rows of the screen."""
        if rows == self._toast_rows or not self.is_mounted:
            return
        self._toast_rows = rows
        styles = self.query_one(RowPane).styles
        styles.margin = (0, 0, rows, 0)
        styles.max_height = self.size.height - rows if rows else None
        self.lay_out_now()

    def _copy(self) -> None:
        self._is_copy_pending = self._full_text is None
        if self._full_text is not None:
            self.post_message(self.Copied(self._full_text))

    def on_key(self, event: events.Key) -> None:
        # Textual calls the `on_key` of every class in the MRO, so an override would close the overlay twice.
        # Subclasses override `closing_keys` and `item_keys` instead.
        if event.key in ("escape", "q", *self.closing_keys()):
            event.stop()
            self.dismiss()
        elif event.key in ("y", "Y"):
            event.stop()
            self._copy()
        elif offset := self.item_keys().get(event.key):
            event.stop()
            self._top = 0
            self.post_message(self.ItemSwitched(offset))
        elif event.key in ("up", "down", "pageup", "pagedown", "home", "end", "j", "k"):
            event.stop()
            page = max(1, self.query_one(RowPane).content_height - 2)
            by = {
                "up": -1,
                "k": -1,
                "down": 1,
                "j": 1,
                "pageup": -page,
                "pagedown": page,
                "home": -ROWS_MAX,
                "end": ROWS_MAX,
            }[event.key]
            self._top = max(0, self._top + by)
            self.post_message(self.RepaintRequested())
        elif self.LETS_KEYS_THROUGH and (event.is_printable or event.key in FORWARDED_CONTROL_KEYS):
            event.stop()
            self.dismiss()  # the key may open a prompt on the screen below
            self.app.post_message(ModeScreen.KeyPressed(event.key, event.character or ""))

    def on_paste(self, event: events.Paste) -> None:
        event.stop()
        room = self.field_room()
        if room is None:
            self._reject_paste(NO_FIELD)
        elif line := accept_paste(event.text, room, self._reject_paste):
            self.insert_text(line)
            self.post_message(self.RepaintRequested())

    def _reject_paste(self, reason: str) -> None:
        self.post_message(self.PasteRejected(reason))

    def field_room(self) -> int | None:
        """Return how many more characters the overlay's text field takes, or None if it has no open field."""
        return None

    def insert_text(self, text: str) -> None:
        """Add `text` to the open text field."""
        raise NotImplementedError

    def closing_keys(self) -> tuple[str, ...]:
        """Return further keys that close the overlay, usually the one that opened it."""
        return ()

    def item_keys(self) -> dict[str, int]:
        """Return the keys that switch items. Each maps to 1 for the next item or -1 for the previous one."""
        return {}

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        message.stop()
        self._top = max(0, self._top - message.lines)
        self.post_message(self.RepaintRequested())


def redirect_to_overlay(top: Screen[Any], pressed: ModeScreen.KeyPressed) -> bool:
    """Send a key press to the topmost screen, `top`, if that is an overlay. Return whether the key was sent.

    A key can reach the screen below while an overlay is still opening. This happens, for example, if the user presses
    `?` for the help and types a search word at once.
    """
    if not isinstance(top, Overlay):
        return False
    if pressed.key == "paste":
        top.call_later(top.on_paste, events.Paste(pressed.character))
    else:
        top.call_later(top.on_key, events.Key(pressed.key, pressed.character or None))
    return True


class ConfirmScreen(ModalScreen[bool]):
    """Asks the user to confirm a command: by typing `confirmation_word` or, if that is empty, by pressing a key."""

    AUTO_FOCUS = None

    def __init__(self, command: str, warning: str, confirmation_word: str = "") -> None:
        super().__init__()
        self._command = command
        self._warning = warning
        self._confirmation_word = confirmation_word

    def compose(self) -> ComposeResult:
        with Vertical(id="dialog"):
            yield Static(self._command, id="what", markup=False)
            yield Static(self._warning, id="sentence", markup=False)
            if self._confirmation_word:
                yield Static(f"Type {self._confirmation_word} to confirm:", id="ask", markup=False)
                yield Input(id="line", max_length=200)
            with Horizontal(id="buttons"):
                yield Button(
                    "esc  Cancel" if self._confirmation_word else "esc n  Cancel", id="cancel", variant="primary"
                )
                yield Button(
                    "enter  Confirm" if self._confirmation_word else "y  Confirm",
                    id="go",
                    variant="error",
                    disabled=bool(self._confirmation_word),
                )
            yield Static("", id="other", markup=False)

    def on_mount(self) -> None:
        # Enter must not confirm by accident: it either presses Cancel or is ignored until the input matches.
        self.query_one("#line" if self._confirmation_word else "#cancel").focus()

    def on_input_changed(self, event: Input.Changed) -> None:
        self.query_one("#go", Button).disabled = event.value.strip() != self._confirmation_word

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.value.strip() == self._confirmation_word:
            self.dismiss(True)

    def on_button_pressed(self, event: Button.Pressed) -> None:
        self.dismiss(event.button.id == "go")

    def on_key(self, event: events.Key) -> None:
        if event.key == "escape":
            event.stop()
            self.dismiss(False)
        elif event.key in ("left", "right") and not isinstance(self.focused, Input):
            event.stop()
            self.focus_next(Button) if event.key == "right" else self.focus_previous(Button)
        elif event.key in ("y", "n") and not self._confirmation_word:
            event.stop()
            self.dismiss(event.key == "y")
        elif event.is_printable and not isinstance(self.focused, Input):
            event.stop()
            self.query_one("#other", Static).update(
                f"Unknown key {event.character}. Press y to confirm or esc to cancel."
            )
