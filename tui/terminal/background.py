"""What the terminal's own ground is like: asked when the dashboard comes up, and heard among the keys.

Law 1: nobody waits for the answer, and it never counts as keys, however late it comes and in however many pieces.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from textual._xterm_parser import XTermParser
from textual.color import Color
from textual.message import Message

from tui.widgets.themes import contrast

QUESTION = "\x1b]11;?\x1b\\"  # xterm's OSC 11
_ANSWER = re.compile(
    r"\x1b\]11;(?:rgba?:([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4}))?[^\x07\x1b]{0,30}(?:\x07|\x1b\\)"
)
_ANSWER_BEGINNING = re.compile(r"\x1b\](?:1(?:1(?:;[^\x07\x1b]{0,50}\x1b?)?)?)?\Z")


class GroundParser(XTermParser):
    """Textual's own for keys; `told(light)` is called, in the thread that reads them, for each answer among them."""

    def __init__(self, told: Callable[[bool], object], debug: bool = False) -> None:
        super().__init__(debug)
        self._told = told
        self._unfinished_answer = ""

    def feed(self, data: str) -> Iterable[Message]:
        if not data:  # the end
            return super().feed(data)
        data = self._unfinished_answer + data
        self._unfinished_answer = ""
        for answer in _ANSWER.finditer(data):
            if answer[1]:
                self._told(is_light(*answer.groups()))
        data = _ANSWER.sub("", data)
        if begun := _ANSWER_BEGINNING.search(data):
            data = data[: begun.start()]
            self._unfinished_answer = begun[0]
        return super().feed(data) if data else ()


def is_light(red: str, green: str, blue: str) -> bool:
    """Of one to four hexadecimal digits each. Light is what black stands out from more than white."""
    ground = Color(*(round(int(part, 16) * 255 / (16 ** len(part) - 1)) for part in (red, green, blue)))
    return contrast(ground, Color.parse("#000000")) > contrast(ground, Color.parse("#ffffff"))
