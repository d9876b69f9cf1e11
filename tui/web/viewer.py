"""`Viewer`, and `Handler`, the base class of the code that handles a viewer's input.

A `Page` holds a viewer's title, banner, buttons and permissions.

Invariant: a viewer is read-only unless `Page.accepts_input` is set. A read-only viewer's input never reaches the
handler.
"""

from typing import Protocol

import msgspec

from tui.terminal.key_names import key_name
from tui.web.channel import Channel
from tui.web.messages import Bell, Click, CloseCode, Input, Key, Page, Paste, Resize, Swipe, Text, Wheel


class Connection(Protocol):
    """The sending side of a WebSocket. No method waits, and all are safe to call after the connection has closed."""

    @property
    def is_congested(self) -> bool: ...
    def send(self, message: bytes, /) -> None: ...
    def close(self, code: CloseCode, /) -> None: ...


class Handler:
    """Receives the validated input of one viewer. Every method does nothing by default.

    The handler decides which keys the viewer's role may use. An exception from a method disconnects only this viewer.
    """

    def on_key(self, key: str, character: str) -> None:
        """Handle a key, by its name in Textual ("slash", "shift+tab"). `character` is the text it types, or ""."""

    def on_paste(self, text: str) -> None:
        """Handle pasted text, which may contain tabs and line breaks."""

    def on_click(self, column: int, row: int, count: int) -> None:
        """Handle a click, which may be outside the current frame. `count` is 2 for a double click."""

    def on_wheel(self, column: int, row: int, lines: int) -> None:
        """Scroll up by `lines`, or down if it is negative."""

    def on_swipe(self, column: int, row: int) -> None:
        """Handle the start of a swipe, whose distance then arrives through `on_wheel`."""

    def on_resize(self, columns: int, rows: int) -> None:
        """Handle the screen size that fits the window, which the browser sends when input is enabled and on resize."""

    def on_disconnect(self) -> None:
        """Release the viewer's resources. Called exactly once."""


class Tab:
    """The state of a browser tab that outlasts its connections.

    Attributes:
        inputs: The number of input messages received from the tab.
    """

    def __init__(self) -> None:
        self.inputs = 0


class Viewer:
    """One connection of the browser tab `tab`. It displays one channel at a time."""

    def __init__(self, connection: Connection, tab: Tab) -> None:
        self._connection = connection
        self.tab = tab
        self._channel: Channel | None = None
        self._page: Page | None = None
        self._has_accepted_input = False
        self.is_closed = False

    @property
    def page(self) -> Page:
        return self._page or Page()

    def show(self, channel: Channel) -> None:
        """Display `channel` instead of the current one."""
        if channel is self._channel or self.is_closed:
            return
        if self._channel is not None:
            self._channel.unsubscribe(self._connection)
        self._channel = channel
        channel.subscribe(self._connection)

    def set_page(self, page: Page) -> None:
        """Set the viewer's title, banner, buttons and permissions. Nothing is sent if they are unchanged."""
        if page != self._page:
            self._page = page
            self._has_accepted_input |= page.accepts_input
            self._connection.send(msgspec.json.encode(page))

    def bell(self) -> None:
        """Flash the browser tab's content, and mark its title until the tab is visible."""
        if not self._connection.is_congested:
            self._connection.send(msgspec.json.encode(Bell()))

    def close(self, code: CloseCode) -> None:
        """Disconnect the viewer. Nothing further is sent to it, and its remaining input is ignored."""
        self.is_closed = True
        if self._channel is not None:
            self._channel.unsubscribe(self._connection)
            self._channel = None
        self._connection.close(code)

    def dispatch(self, message: Input, handler: Handler) -> None:
        """Pass a message to `handler` if the viewer may send input. Disconnect a read-only viewer that sends input."""
        if self.is_closed:
            return
        self.tab.inputs += 1
        if self.page.accepts_input:
            self._dispatch_input(message, handler)
        elif not self._has_accepted_input:  # otherwise the input may have been sent before the page changed
            self.close(CloseCode.READ_ONLY)

    def _dispatch_input(self, message: Input, handler: Handler) -> None:
        match message:
            case Key(key):
                handler.on_key(key, "")
            case Text(text, latin):
                for character in text:
                    if self.page.accepts_input and not self.is_closed:  # an earlier character may have changed this
                        handler.on_key(key_name(latin or character), character)
            case Paste(text):
                handler.on_paste(text)
            case Click(column, row, count):
                handler.on_click(column, row, count)
            case Wheel(column, row, lines):
                handler.on_wheel(column, row, lines)
            case Swipe(column, row):
                handler.on_swipe(column, row)
            case Resize(columns, rows):
                handler.on_resize(columns, rows)
