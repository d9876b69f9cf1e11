"""Detects whether the terminal's background is light, from its reply to an OSC 11 query at startup.

Invariant: nothing waits for the reply, and it is never parsed as key presses, even if it is late or fragmented.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from textual._xterm_parser import XTermParser
from textual.color import Color
from textual.message import Message

from tui.widgets.contrast import contrast_ratio

BACKGROUND_QUERY = "\x1b]11;?\x1b\\"  # xterm's OSC 11
_REPLY = re.compile(
    r"\x1b\]11;(?:rgba?:([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4}))?[^\x07\x1b]{0,30}(?:\x07|\x1b\\)"
)
_PARTIAL_REPLY = re.compile(r"\x1b\](?:1(?:1(?:;[^\x07\x1b]{0,50}\x1b?)?)?)?\Z")


class BackgroundReplyParser(XTermParser):
    """Textual's input parser, extended to remove OSC 11 replies from the input.

    For each reply with a colour, it calls `on_reply` in the input thread. The argument is true if the background is
    light.
    """

    def __init__(self, on_reply: Callable[[bool], object], debug: bool = False) -> None:
        super().__init__(debug)
        self._on_reply = on_reply
        self._partial_reply = ""

    def feed(self, data: str) -> Iterable[Message]:
        if not data:  # end of input
            return super().feed(data)
        data = self._partial_reply + data
        self._partial_reply = ""
        for reply in _REPLY.finditer(data):
            if reply[1]:
                self._on_reply(is_light(*reply.groups()))
        data = _REPLY.sub("", data)
        if partial := _PARTIAL_REPLY.search(data):
            data = data[: partial.start()]
            self._partial_reply = partial[0]
        return super().feed(data) if data else ()


def is_light(red: str, green: str, blue: str) -> bool:
    """Return whether a colour contrasts more with black than with white. Each channel has one to four hex digits."""
    colour = Color(*(round(int(part, 16) * 255 / (16 ** len(part) - 1)) for part in (red, green, blue)))
    return contrast_ratio(colour, Color.parse("#000000")) > contrast_ratio(colour, Color.parse("#ffffff"))
