"""What people saved as text -> its characters, whatever program saved it: histories, scripts, cards and repros all come in here.

Law 1: the bytes say how they are to be read (a byte-order mark, the zeros of UTF-16, gzip's first bytes), or they are UTF-8. Nothing is
guessed: a legacy code page is refused with the line and the byte, since the same byte is another letter in each of them.
Law 2: every line ends with one "\\n" afterwards, so that line numbers are those of an editor.
Law 3: a text that was put together from differently saved ones (`cat`, PowerShell's `>>`) is refused with the line where they meet: half of
it would be read as nonsense, which is nothing to who looks for lines of a log.

`cluster.text.input_files` reads the bytes, within their limits.
"""

from __future__ import annotations

import codecs
import re
import unicodedata

from cluster.core.errors import UsageError
from cluster.text.escaping import CONTROL_CHARACTER

GZIP_MAGIC = b"\x1f\x8b"
# Longest first: UTF-32's mark begins like UTF-16's.
_BYTE_ORDER_MARKS = (
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
# Without a mark: the first two characters of every format here are ASCII, and the zeros beside them say how wide they are.
_ZERO_BYTE_PATTERNS = (
    (b"\0\0\0x", "utf-32-be"),
    (b"x\0\0\0", "utf-32-le"),
    (b"\0x\0x", "utf-16-be"),
    (b"x\0x\0", "utf-16-le"),
)
# A line end of UTF-16 in a text that is none; and so many letters in UTF-16 without a zero between them, which not even Chinese has.
_UTF16_IN_UTF8 = re.compile(rb"[\t\r -~]\0\n\0")
_UTF8_IN_UTF16 = re.compile(rb"[\t\n\r -~]{40}")
_ARCHIVES = (
    (b"PK\x03\x04", "a zip archive"),
    (b"BZh", "compressed with bzip2"),
    (b"\xfd7zXZ", "compressed with xz"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
)


_LOOK_ALIKES = {
    '"': "“”„«»″",
    "'": "‘’‚′",
    "-": "–—−",
}
_INVISIBLE_CHARACTERS = "\u200b\u200c\u200d\u2060\ufeff\u00ad"


_JSON_BYTE = re.compile(r" \(byte (\d+)\)\Z")
_HINT_COLUMNS_MAX = 10_000
_JSON_ENDS = "Input data was truncated"

# A byte that is no text, where `text_of` was asked to keep it (PEP 383).
UNDECODABLE_BYTE = re.compile("[\udc80-\udcff]")


class NotText(UsageError):
    """`line` (from 1) holds bytes that are no text."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"line {line}: {reason}")
        self.line = line
        self.reason = reason


def is_read_by_line(line: bytes) -> bool:
    """Whether a text that begins with this line can be read line by line: in UTF-8, and not packed."""
    return b"\0" not in line and not line.startswith((GZIP_MAGIC, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def json_error(error: str, text: str) -> tuple[str, str]:
    """msgspec's "… (byte 23)" as ":LINE", or nothing where it names no place, and what is wrong there."""
    if error == _JSON_ENDS:
        return f":{text.rstrip().count(chr(10)) + 1}", "unexpected end of file"
    where = _JSON_BYTE.search(error)
    if where is None:
        return "", error
    before = text.encode()[: int(where[1])].decode(errors="ignore")
    start = before.rfind("\n") + 1
    line = text[start : start + _HINT_COLUMNS_MAX].partition("\n")[0]
    return f":{before.count(chr(10)) + 1}", f"{error[: where.start()]}{look_alike_hint(line)}"


def text_of(data: bytes, strays: bool = False) -> str:
    """The characters of `data`, without a byte-order mark. Raises `NotText`.

    `strays`: what is no text in UTF-8 stays where it is, as `UNDECODABLE_BYTE`, for a reader who can tell where that does no harm.
    """
    for start, what in _ARCHIVES:
        if data.startswith(start):
            raise NotText(1, f"this file is {what}: unpack it first (only gzip is read directly)")
    encoding, begin = _encoding(data)
    _refuse_mixed_encodings(data, encoding)
    try:
        errors = "surrogateescape" if strays and encoding == "utf-8" else "strict"
        text = data[begin:].decode(encoding, errors) if begin else data.decode(encoding, errors)
    except UnicodeDecodeError as error:
        lines = data.count("\n".encode(encoding), 0, begin + error.start)
        name = encoding.upper().removesuffix("-LE").removesuffix("-BE")
        wrong = (
            _not_utf8_text(data[begin + error.start])
            if encoding == "utf-8"
            else f"not {name} text ({error.reason}): save the file as UTF-8"
        )
        raise NotText(lines + 1, wrong) from None
    if "\r" not in text:
        return text
    return text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace("\r", "\n")


def _refuse_mixed_encodings(data: bytes, encoding: str) -> None:
    """Law 3. Raises `NotText`."""
    wide = encoding.startswith("utf-16")
    found = (
        _UTF8_IN_UTF16.search(data)
        if wide
        else _UTF16_IN_UTF8.search(data)
        if encoding == "utf-8" and b"\0" in data
        else None
    )
    if found is not None:
        before, after = ("UTF-16", "UTF-8") if wide else ("UTF-8", "UTF-16")
        line = data.count("\n".encode(encoding), 0, found.start() + 1) + 1
        raise NotText(
            line, f"the encoding changes from {before} to {after} here: save each part as UTF-8, then concatenate them"
        )


def undecodable_byte_in(text: str) -> str:
    """What is wrong with the first `UNDECODABLE_BYTE` in a text that was read with them; "" when there is none."""
    found = None if text.isascii() else UNDECODABLE_BYTE.search(text)
    return _not_utf8_text(ord(found[0]) - 0xDC00) if found else ""


def _not_utf8_text(byte: int) -> str:
    return f"not UTF-8 text (byte 0x{byte:02x}): save the file as UTF-8"


def look_alike_hint(line: str) -> str:
    """The first character of a line that word processors and web pages put where plain text has another, in words; "" when there is none.

    For a line that could not be understood: within a value such a character may well be meant.
    """
    for column, sign in enumerate(line[:_HINT_COLUMNS_MAX], 1):
        meant = next((plain for plain, others in _LOOK_ALIKES.items() if sign in others), "")
        if sign in _INVISIBLE_CHARACTERS:
            meant = "nothing"
        elif sign.isspace() and sign not in " \t":
            meant = "a space"
        elif not sign.isprintable() and sign != "\t":
            meant = "nothing"
        elif not sign.isascii() and unicodedata.normalize("NFKC", sign).isascii():
            meant = unicodedata.normalize("NFKC", sign)
        if meant:
            name = unicodedata.name(sign, f"control character (U+{ord(sign):04X})").lower()
            return f"; column {column} has {'an' if name[0] in 'aeiou' else 'a'} {name}, expected {meant}"
    return ""


def seen(text: str) -> str:
    """The text without signs that a terminal would obey instead of showing them: a file, and a node, may hold anything."""
    return text if text.isprintable() else CONTROL_CHARACTER.sub("?", text)


def _encoding(data: bytes) -> tuple[str, int]:
    """Its codec, and where the text begins."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if data.startswith(mark):
            return encoding, len(mark)
    zeros = bytes(0 if byte == 0 else ord("x") for byte in data[:4])
    return next((encoding for pattern, encoding in _ZERO_BYTE_PATTERNS if zeros == pattern), "utf-8"), 0
