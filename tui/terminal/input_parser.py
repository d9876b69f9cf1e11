"""Converts the tokens of `tui.terminal.tokenizer` to Textual's events.

Textual's parser replays a sequence that it does not know as letter keys, reads `ESC [120~` as the key x, and raises an
exception for a number that is out of range. It therefore receives only sequences that are known to be valid.
"""

import re
import sys
from collections.abc import Callable

from textual import events
from textual._ansi_sequences import ANSI_SEQUENCES_KEYS
from textual._keyboard_protocol import FUNCTIONAL_KEYS
from textual._xterm_parser import XTermParser
from textual.keys import Keys
from textual.message import Message

from tui.terminal.background import parse_background_reply
from tui.terminal.tokenizer import Kind, Token

# An 8K display with a font of 4x8 pixels. Laying out a much larger screen would hang the app.
_COLUMNS_MAX = 1_920
_ROWS_MAX = 540
_SURROGATES = range(0xD800, 0xE000)

# The digit counts keep each report within the 32 characters after which Textual replays it as keys.
_MOUSE_FOCUS_OR_MODE_REPORT = re.compile(r"\x1b\[(?:<\d{1,3};\d{1,5};\d{1,5}[Mm]|[IO]|\?\d{1,5};[0-4]\$y)")
_SIZE_REPORT = re.compile(r"\x1b\[48;(\d{1,4});(\d{1,4});(\d{1,5});(\d{1,5})t")
_SUBPARAMETERS = re.compile(r":[\d:]*")
# Without R, which ends a report of the cursor position.
_FUNCTION_KEY = re.compile(r"\x1b\[(?P<number>\d{0,5})(?:;\d{1,3})?(?P<final>[~A-FHPQS])")
# https://sw.kovidgoyal.net/kitty/keyboard-protocol/. The highest code point has 7 digits.
_KITTY_KEY = re.compile(
    # allow(prose): a terminal's escape sequence
    r"""\x1b\[ (?P<code>\d{1,7}) (?: :\d{0,7} (?: :(?P<us_code>\d{1,7}) )? )?
    (?: ;(?P<modifiers>\d{0,3}) (?: :[12] )?  # a press or a repeat, but no release
        (?: ;(?P<text>\d{1,7} (?: :\d{1,7} )*) )?
    )? u""",
    re.VERBOSE,
)
_KITTY_MODIFIER_BITS = range(256)
_KITTY_CTRL_BIT = 4
_KITTY_SHORTCUT_BITS = 0b111110  # alt, ctrl, super, hyper and meta: with one of these, a key types nothing
# Keys that other terminals do not report. As key presses, they would close any dialog that "any other key" closes.
_KITTY_SILENT_CODES = frozenset(
    (
        *range(57358, 57364),  # the three locks, print screen, pause and menu
        *range(57428, 57441),  # media and volume
        *range(57441, 57455),  # shift, ctrl, alt and the other modifiers
    )
)
# Textual gives these names of their own, such as "subtract". It does translate the keypad's enter and arrows.
_KITTY_KEYPAD_CHARACTERS = {**dict(enumerate("0123456789./*-+", 57399)), 57415: "=", 57416: ","}


class PasteCut(Message):
    """A paste was discarded, because its end did not arrive."""


class InputParser:
    """When the terminal reports its background colour, `on_background` receives whether that is light."""

    def __init__(self, on_background: Callable[[bool], object]) -> None:
        self._on_background = on_background
        self._textual = XTermParser()

    def parse(self, token: Token) -> list[Message]:
        """Return the events of `token`. An unknown or malformed sequence has none."""
        match token.kind:
            case Kind.CHARACTER:
                return self._parse_key(token.text)
            case Kind.ALT_CHARACTER:
                # A few have their own meaning: alt+b is ctrl+left.
                return self._parse_key(f"\x1b{token.text}") or self._parse_key(token.text, alt=True)
            case Kind.SEQUENCE:
                return self._parse_sequence(token.text)
            case Kind.PASTE:
                return [events.Paste(token.text)]
            case Kind.CUT_PASTE:
                return [PasteCut()]

    def _parse_sequence(self, sequence: str) -> list[Message]:
        if _MOUSE_FOCUS_OR_MODE_REPORT.fullmatch(sequence):
            return list(self._textual.feed(sequence))
        if key := _KITTY_KEY.fullmatch(sequence):
            return self._parse_kitty_key(key)
        if sequence in ANSI_SEQUENCES_KEYS or _is_function_key(sequence):
            return self._parse_key(sequence)
        if size := _SIZE_REPORT.fullmatch(_SUBPARAMETERS.sub("", sequence)):
            return self._parse_size(size)
        if (is_light := parse_background_reply(sequence)) is not None:
            self._on_background(is_light)
        return []

    def _parse_key(self, text: str, *, alt: bool = False) -> list[Message]:
        keys = self._textual._sequence_to_key_events(text, alt=alt)
        return [key for key in keys if key.key != Keys.Ignore]

    def _parse_kitty_key(self, key: re.Match[str]) -> list[Message]:
        fields = key.groupdict(default="")
        modifier_bits = int(fields["modifiers"] or 1) - 1
        if modifier_bits not in _KITTY_MODIFIER_BITS:
            return []
        for number in (fields["code"], fields["us_code"], *fields["text"].split(":")):
            if number and not _is_code_point(int(number)):
                return []
        code = int(fields["code"])
        text = fields["text"]
        if code in _KITTY_SILENT_CODES:
            return []
        if code in _KITTY_KEYPAD_CHARACTERS:
            code = ord(_KITTY_KEYPAD_CHARACTERS[code])
            if not text and not modifier_bits & _KITTY_SHORTCUT_BITS:
                text = str(code)  # not every terminal reports the text
        # On Dvorak or AZERTY, the letter counts, not the position of its key.
        if modifier_bits & _KITTY_CTRL_BIT and not chr(code).isascii():
            code = int(fields["us_code"] or code)
        parameters = f"{code};{fields['modifiers']};{text}".rstrip(";")
        return self._parse_key(f"\x1b[{parameters}u")

    def _parse_size(self, report: re.Match[str]) -> list[Message]:
        rows, columns, height_px, width_px = map(int, report.groups())
        if not (0 < rows <= _ROWS_MAX and 0 < columns <= _COLUMNS_MAX):
            return []
        messages = list(self._textual.feed(report[0]))
        if not (height_px and width_px):
            self._textual.mouse_pixels = False  # the next mouse report would divide by zero
        return messages


def _is_function_key(sequence: str) -> bool:
    key = _FUNCTION_KEY.fullmatch(sequence)
    return key is not None and f"{key['number'] or 1}{key['final']}" in FUNCTIONAL_KEYS


def _is_code_point(number: int) -> bool:
    return number <= sys.maxunicode and number not in _SURROGATES
