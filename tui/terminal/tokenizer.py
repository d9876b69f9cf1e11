"""Splits the bytes from a terminal into characters, complete escape sequences and pastes.

Single letters inject faults, so a byte counts as typed only if it belongs to nothing else. The grammar of ECMA-48 says
where a sequence ends, whether or not anything understands that sequence.

Only time distinguishes a sequence that was cut from one that is slow. Suppose that the mouse report `ESC [<35;10;5M`
stops after `10`. For `SEQUENCE_TIMEOUT_S`, any byte continues it. After that, a single `M` is a key again. But `;5M`
in one read still completes the report, because nobody types that fast.

Invariants:
- Outside a paste, bytes that are not UTF-8 are dropped, without their neighbours.
- Ctrl+C or a short silence ends anything that is incomplete.
- Memory use is bounded.
"""

import re
from enum import Enum, auto
from typing import NamedTuple

# Longer than a TCP retransmission, and shorter than the time that a user takes to retry a key.
SEQUENCE_TIMEOUT_S = 0.5
# A paste can span many packets, so allow for a second retransmission.
PASTE_TIMEOUT_S = 1.0
# Far more than any text field takes. The middle of a longer paste or sequence is not kept.
PENDING_BYTES_MAX = 16_384

_ESCAPE = b"\x1b"
_PASTE_START = b"\x1b[200~"
_PASTE_END = b"\x1b[201~"
_CTRL_C = (b"\x03", b"\x1b[99;5u")  # the second is from the kitty keyboard protocol

_CHARACTER = re.compile(rb"[\x00-\x7f]|[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}")
_PARTIAL_CHARACTER = re.compile(rb"[\xc2-\xf4][\x80-\xbf]{0,2}")
_INTERRUPTS = rb"\x03\x18\x1a\x1b"  # ctrl+c, and the controls that cancel a sequence: CAN, SUB (ctrl+z) and ESC
# The first match applies. The group `end` is missing if the sequence is incomplete.
_SEQUENCES = tuple(
    re.compile(pattern)
    for pattern in (
        rb"\x1b\[M[^%b]{0,2}(?P<end>[^%b])?" % (_INTERRUPTS, _INTERRUPTS),  # X10 mouse report: three raw bytes
        rb"\x1b\[<[^Mm%b]*(?P<end>[Mm])?" % _INTERRUPTS,  # SGR mouse report
        rb"\x1b\[\[(?P<end>[@-~])?",  # F1 to F5 on the Linux console
        rb"\x1b\[(?:[235-8]|2[34])(?P<end>\$)",  # rxvt ends shifted keys with what is otherwise no final byte
        rb"\x1b[\[O][^@-~%b]*(?P<end>[@-~])?" % _INTERRUPTS,  # CSI and SS3
        rb"\x1b\][^\x07%b]*(?:(?P<end>\x07|\x1b\\)|\x1b\Z)?" % _INTERRUPTS,  # OSC
        rb"\x1b[PX^_][^%b]*(?:(?P<end>\x1b\\)|\x1b\Z)?" % _INTERRUPTS,  # DCS, SOS, PM and APC
        rb"\x1b[()](?P<end>[0-~])?",  # character set selection
        rb"\x1b(?P<end>\\)",  # the end of a string whose start was lost
    )
)
# What follows the ESC of an arrow key or a report. Other input after the Esc key was typed.
_REST_AFTER_ESCAPE = re.compile(rb"\[(?:[A-D]|M...|[<?]?\d[\d;~])|\]\d+;", re.DOTALL)
# Parameters or the end of a string. A letter also completes a CSI sequence, but is more likely the start of a word.
_REST_OF_SEQUENCE = re.compile(rb"[<?]?[\d;$][ -?]*[@-~]|[^\x1b]*(?:\x07|\x1b\\)")


class Kind(Enum):
    CHARACTER = auto()
    ALT_CHARACTER = auto()
    SEQUENCE = auto()
    PASTE = auto()
    CUT_PASTE = auto()


class Token(NamedTuple):
    kind: Kind
    text: str = ""


_ESCAPE_KEY = Token(Kind.CHARACTER, "\x1b")


class Tokenizer:
    """Receives each read with `feed`, and each silence with `expire`. A lone ESC is a key after `escape_timeout_s`."""

    def __init__(self, escape_timeout_s: float) -> None:
        self._escape_timeout_s = escape_timeout_s
        self._pending = b""
        self._expired = b""  # the start of a token whose rest may still arrive
        self._is_paste_cut = False

    @property
    def timeout_s(self) -> float:
        """The silence after which the caller must call `expire`."""
        if self._pending == _ESCAPE:
            return self._escape_timeout_s
        if self._pending.startswith(_PASTE_START):
            return PASTE_TIMEOUT_S
        return SEQUENCE_TIMEOUT_S

    def feed(self, data: bytes) -> list[Token]:
        """Return the tokens that the bytes of one read complete."""
        tokens: list[Token] = []
        # A terminal sends alt+x in one write, so an ESC from an earlier read was the Esc key.
        follows_escape_key = self._pending == _ESCAPE and _match_sequence(_ESCAPE + data) is None
        if follows_escape_key or data in _CTRL_C:
            tokens += self.expire()
        elif _is_late_rest(self._expired, data):
            self._pending = self._expired
            self._is_paste_cut = self._expired.startswith(_PASTE_START)
        self._expired = b""
        self._pending += data
        while self._pending:
            length, token = self._scan()
            if not length:
                break
            self._pending = self._pending[length:]
            self._is_paste_cut = False
            if token is not None:
                tokens.append(token)
        if len(self._pending) > PENDING_BYTES_MAX:
            half = PENDING_BYTES_MAX // 2
            self._pending = self._pending[:half] + self._pending[-half:]
        return tokens

    def expire(self) -> list[Token]:
        """Stop waiting for the rest of an incomplete token."""
        if not self._pending:
            return []
        self._expired = self._pending
        self._pending = b""
        if self._expired == _ESCAPE:
            return [_ESCAPE_KEY]
        if self._expired.startswith(_PASTE_START):
            self._is_paste_cut = False
            return [Token(Kind.CUT_PASTE)]
        return []

    def _scan(self) -> tuple[int, Token | None]:
        """Return how many pending bytes to consume (0 to wait for more), and their token (None to drop them)."""
        pending = self._pending
        if pending.startswith(_PASTE_START):
            return self._scan_paste()
        if pending.startswith(_ESCAPE):
            return _scan_escape(pending)
        if character := _decode_first(pending):
            return len(character.encode()), Token(Kind.CHARACTER, character)
        if _PARTIAL_CHARACTER.fullmatch(pending):
            return 0, None
        return 1, None

    def _scan_paste(self) -> tuple[int, Token | None]:
        end = self._pending.find(_PASTE_END)
        if end < 0:
            return 0, None
        length = end + len(_PASTE_END)
        if self._is_paste_cut:
            return length, Token(Kind.CUT_PASTE)  # the user has already read that it was rejected
        text = self._pending[len(_PASTE_START) : end].decode(errors="replace")
        return length, Token(Kind.PASTE, text)


def _scan_escape(data: bytes) -> tuple[int, Token | None]:
    if data == _ESCAPE:
        return 0, None
    sequence = _match_sequence(data)
    if sequence is None:
        character = _decode_first(data[1:])
        if character in ("", "\x1b"):
            return 1, _ESCAPE_KEY
        return 1 + len(character.encode()), Token(Kind.ALT_CHARACTER, character)
    if sequence["end"]:
        return sequence.end(), Token(Kind.SEQUENCE, sequence[0].decode("ascii", "replace"))
    if sequence.end() == len(data):
        return 0, None
    return sequence.end(), None  # interrupted


def _match_sequence(data: bytes) -> re.Match[bytes] | None:
    for pattern in _SEQUENCES:
        if found := pattern.match(data):
            return found
    return None


def _decode_first(data: bytes) -> str:
    """Return the character with which `data` starts, or "" if it is invalid or incomplete."""
    found = _CHARACTER.match(data)
    return found[0].decode(errors="ignore") if found else ""


def _is_late_rest(start: bytes, data: bytes) -> bool:
    """Return whether the read `data` continues the expired token `start`, instead of being new input."""
    if not start.startswith(_ESCAPE) or data == _decode_first(data).encode():
        return False
    if start == _ESCAPE:
        return _REST_AFTER_ESCAPE.match(data) is not None
    if data.startswith(_ESCAPE):
        return False
    if start.startswith((_PASTE_START, b"\x1b[M")):
        return True  # a paste and an X10 mouse report can continue with any bytes
    return _REST_OF_SEQUENCE.match(data) is not None
