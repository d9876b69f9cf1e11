"""Defines the JSON messages and the close codes of the WebSocket over which a screen is shared with a browser.

The messages that carry screen content are defined in `tui.browser.frames`.

Invariant: a decoded message is within its limits, and its text has no control characters, except for the tabs and line
breaks of a paste.
"""

from enum import IntEnum
from typing import Annotated, Final

import msgspec

from cluster.core.errors import UNDECODABLE, ProtocolError
from tui.web.limits import COLUMNS_MAX, PASTE_CHARS_MAX, ROWS_MAX, TEXT_CHARS_MAX

_NAMED_KEYS: Final = "enter|escape|tab|backspace|delete|up|down|left|right|home|end|pageup|pagedown|f[1-9]|f1[0-2]"
_KEY_PATTERN: Final = rf"\A(?:(?:ctrl\+)?(?:shift\+)?(?:{_NAMED_KEYS})|ctrl\+[a-z])\Z"
_Column = Annotated[int, msgspec.Meta(ge=0, lt=COLUMNS_MAX)]
_Row = Annotated[int, msgspec.Meta(ge=0, lt=ROWS_MAX)]


class CloseCode(IntEnum):
    """The reason for closing a WebSocket. Codes below 4000 are from RFC 6455."""

    INVALID_MESSAGE = 1008
    MESSAGE_TOO_LARGE = 1009
    INTERNAL_ERROR = 1011
    INVALID_TOKEN = 4001
    REVOKED = 4002
    ENDED = 4003
    FULL = 4004
    RATE_LIMITED = 4005
    READ_ONLY = 4006
    REPLACED = 4007


class _Message(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag=str.lower):
    """A message whose `type` field is its class name in lower case."""


# ---- from the page --------------------------------------------------------------------------------------------------


class Hello(_Message, frozen=True):
    """The first message of a connection.

    Attributes:
        tab: A random secret that the page repeats when it reconnects, so that the new connection replaces its old one.
            It is "" for a client that does not reconnect.
    """

    token: str = ""
    tab: Annotated[str, msgspec.Meta(pattern=r"\A(?:[0-9a-f]{32})?\Z")] = ""


class Pong(_Message, frozen=True):
    """The response to `Ping`."""


class Key(_Message, frozen=True):
    """A key that types no character, by its name in Textual, such as "enter", "shift+tab" or "ctrl+u"."""

    key: Annotated[str, msgspec.Meta(pattern=_KEY_PATTERN)]


class Text(_Message, frozen=True):
    """Typed characters: usually one, or several from an input method.

    Attributes:
        latin: For one character of a non-Latin layout, the character of the same physical key in the US layout.
    """

    text: Annotated[str, msgspec.Meta(max_length=TEXT_CHARS_MAX, pattern=r"\A[^\x00-\x1f\x7f-\x9f]+\Z")]
    latin: Annotated[str, msgspec.Meta(pattern=r"\A[!-~]?\Z")] = ""


class Paste(_Message, frozen=True):
    text: Annotated[
        str, msgspec.Meta(max_length=PASTE_CHARS_MAX, pattern=r"\A[^\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]*\Z")
    ]


class Click(_Message, frozen=True):
    """A click on a character cell, whose `column` and `row` count from 0. `count` is 2 for a double click."""

    column: _Column
    row: _Row
    count: Annotated[int, msgspec.Meta(ge=1, le=3)] = 1


class Wheel(_Message, frozen=True):
    """The mouse wheel or a finger scrolled up by `lines` (down if negative) over a cell."""

    column: _Column
    row: _Row
    lines: Annotated[int, msgspec.Meta(ge=-ROWS_MAX, le=ROWS_MAX)]


class Swipe(_Message, frozen=True):
    """A finger began to swipe on a cell. `Wheel` messages follow with the distance."""

    column: _Column
    row: _Row


class Resize(_Message, frozen=True):
    """The screen size that fits the browser's window. The minimum suits a phone in either orientation."""

    columns: Annotated[int, msgspec.Meta(ge=48, le=COLUMNS_MAX)]
    rows: Annotated[int, msgspec.Meta(ge=20, le=ROWS_MAX)]


Input = Key | Text | Paste | Click | Wheel | Swipe | Resize
PageMessage = Hello | Pong | Input
_DECODER: Final[msgspec.json.Decoder[PageMessage]] = msgspec.json.Decoder(PageMessage)


def decode_message(data: str) -> PageMessage:
    """Decode a message from the page. Raise `ProtocolError` if it is invalid."""
    try:
        return _DECODER.decode(data)
    except UNDECODABLE:
        raise ProtocolError("invalid message from a browser") from None  # the cause could quote a token


# ---- from the server ------------------------------------------------------------------------------------------------


class Button(msgspec.Struct, frozen=True):
    """A button for a touch screen. A tap sends what its key would send, so a button grants no access.

    Attributes:
        key: One character, which is sent as `Text`, or the name of a `Key`.
        key_label: The key as the screen's hints name it.
        opens_prompt: Whether text follows. A phone opens its keyboard only during a tap, before the prompt is open.
    """

    key: str
    key_label: str
    label: str
    is_enabled: bool = True
    opens_prompt: bool = False


class Fact(msgspec.Struct, frozen=True):
    """Labelled lines of text beside the screen."""

    label: str
    lines: tuple[str, ...]


class Page(_Message, frozen=True):
    """Configures the web page around the shared screen, for one viewer.

    Attributes:
        title: The title of the browser tab, which is repeated in the page's status bar.
        banner: A line of text in the status bar.
        accepts_input: Whether the viewer may send an `Input`. The server enforces this.
        is_typing: Whether a prompt is open, so that characters are text instead of commands.
        buttons: The current actions, for a touch screen.
        downloads: The names of the files that get a download button. A button grants no access: the server allows only
            the files in `tui.web.links.Link.downloads`.
        caption: The screen's main sentence, repeated as ordinary text because a phone makes the screen's text tiny.
        facts: What precedes the caption, such as the leader and the active faults.
    """

    title: str = "faultline"
    banner: str = ""
    accepts_input: bool = False
    is_typing: bool = False
    buttons: tuple[Button, ...] = ()
    downloads: tuple[str, ...] = ()
    caption: str = ""
    facts: tuple[Fact, ...] = ()


class Ping(_Message, frozen=True):
    """A liveness check. The WebSocket protocol's own pings are invisible to the page's script.

    The first ping of a connection directly follows its `Page`.

    Attributes:
        interval_s: The time until the next ping.
        inputs: The number of `Input` messages that the server has handled from this tab, on all of its connections.
            After a reconnection, the page learns from it which of them were lost.
    """

    interval_s: float
    inputs: int


class Bell(_Message, frozen=True):
    """A request for the user's attention."""
