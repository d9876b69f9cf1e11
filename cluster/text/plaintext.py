"""Decodes user-supplied text files (histories, scripts, incident specs, repros) and explains encoding problems.

`cluster.text.input_files` reads the bytes, within their limits.

Invariants:
- Text is UTF-8 unless a byte-order mark or the zero bytes of UTF-16 or UTF-32 indicate otherwise. Legacy code pages
  are ambiguous, so they are rejected with the offending line and byte, never guessed.
- Line endings are normalized to "\\n", so that line numbers match an editor's.
- A file that mixes encodings (from `cat` or PowerShell's `>>`) is rejected at the line where the encoding changes.
  Otherwise a log parser would silently skip the garbled part.
"""

import codecs
import re
import unicodedata

from cluster.core.errors import LineError, UsageError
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
# For files without a byte-order mark. Every supported format starts with two ASCII characters, so the positions of the
# zero bytes reveal the encoding. "x" stands for any nonzero byte.
_ZERO_BYTE_PATTERNS = (
    (b"\0\0\0x", "utf-32-be"),
    (b"x\0\0\0", "utf-32-le"),
    (b"\0x\0x", "utf-16-be"),
    (b"x\0x\0", "utf-16-le"),
)
# Signs of mixed encodings. The first pattern finds a UTF-16 newline within UTF-8 text. The second finds a sequence of
# ASCII bytes that is too long to occur in UTF-16 text.
_UTF16_IN_UTF8 = re.compile(rb"[\t\r -~]\0\n\0")
_UTF8_IN_UTF16 = re.compile(rb"[\t\n\r -~]{40}")
_ARCHIVE_SIGNATURES = (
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


_JSON_ERROR_OFFSET = re.compile(r" \(byte (\d+)\)\Z")  # allow(prose): msgspec's error text
_HINT_COLUMNS_MAX = 10_000
_JSON_TRUNCATED = "Input data was truncated"

# An invalid byte that `decode_text` preserved as a surrogate (PEP 383).
UNDECODABLE_BYTE = re.compile("[\udc80-\udcff]")


class TextDecodeError(LineError, UsageError):
    """The input cannot be decoded as text."""


def is_streamable(line: bytes) -> bool:
    """Return whether input that starts with `line` is uncompressed UTF-8, and so can be streamed line by line."""
    return b"\0" not in line and not line.startswith((GZIP_MAGIC, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def locate_json_error(error: str, text: str) -> tuple[str, str]:
    """Split a msgspec error into a location (":LINE" from its byte offset, or "" without one) and a reason."""
    if error == _JSON_TRUNCATED:
        return f":{text.rstrip().count(chr(10)) + 1}", "unexpected end of file"
    where = _JSON_ERROR_OFFSET.search(error)
    if where is None:
        return "", error
    before = text.encode()[: int(where[1])].decode(errors="ignore")
    start = before.rfind("\n") + 1
    line = text[start : start + _HINT_COLUMNS_MAX].partition("\n")[0]
    return f":{before.count(chr(10)) + 1}", f"{error[: where.start()]}{look_alike_hint(line)}"


def decode_text(data: bytes, keep_invalid: bool = False) -> str:
    """Decode `data`, drop its byte-order mark and normalize line endings. Raise `TextDecodeError` if it is not text.

    With `keep_invalid`, invalid UTF-8 bytes are kept as `UNDECODABLE_BYTE`, for a parser that knows where they are
    harmless.
    """
    for start, description in _ARCHIVE_SIGNATURES:
        if data.startswith(start):
            raise TextDecodeError(1, f"this file is {description}: unpack it first (only gzip is read directly)")
    encoding, begin = _detect_encoding(data)
    _reject_mixed_encodings(data, encoding)
    try:
        errors = "surrogateescape" if keep_invalid and encoding == "utf-8" else "strict"
        text = data[begin:].decode(encoding, errors) if begin else data.decode(encoding, errors)
    except UnicodeDecodeError as error:
        lines = data.count("\n".encode(encoding), 0, begin + error.start)
        name = encoding.upper().removesuffix("-LE").removesuffix("-BE")
        reason = (
            _describe_invalid_byte(data[begin + error.start])
            if encoding == "utf-8"
            else f"not {name} text ({error.reason}): save the file as UTF-8"
        )
        raise TextDecodeError(lines + 1, reason) from None
    if "\r" not in text:
        return text
    return text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace("\r", "\n")


def _reject_mixed_encodings(data: bytes, encoding: str) -> None:
    """Raise `TextDecodeError` if the data switches between UTF-8 and UTF-16."""
    if encoding.startswith("utf-16"):
        found = _UTF8_IN_UTF16.search(data)
        change = "UTF-16 to UTF-8"
    elif encoding == "utf-8" and b"\0" in data:
        found = _UTF16_IN_UTF8.search(data)
        change = "UTF-8 to UTF-16"
    else:
        return
    if found is not None:
        line = data.count("\n".encode(encoding), 0, found.start() + 1) + 1
        raise TextDecodeError(
            line, f"the encoding changes from {change} here: save each part as UTF-8, then concatenate them"
        )


def describe_undecodable_byte(text: str) -> str:
    """Return an error message for the first `UNDECODABLE_BYTE` in `text`, or "" if there is none."""
    found = None if text.isascii() else UNDECODABLE_BYTE.search(text)
    return _describe_invalid_byte(ord(found[0]) - 0xDC00) if found else ""


def _describe_invalid_byte(byte: int) -> str:
    return f"not UTF-8 text (byte 0x{byte:02x}): save the file as UTF-8"


def look_alike_hint(line: str) -> str:
    """Return a hint about the first typographic or invisible character in `line`, or "" if there is none.

    Word processors and web pages insert such characters. Use this only after a parse error: they are valid in values.
    """
    for column, character in enumerate(line[:_HINT_COLUMNS_MAX], 1):
        expected = next((plain for plain, others in _LOOK_ALIKES.items() if character in others), "")
        if character in _INVISIBLE_CHARACTERS:
            expected = "nothing"
        elif character.isspace() and character not in " \t":
            expected = "a space"
        elif not character.isprintable() and character != "\t":
            expected = "nothing"
        elif not character.isascii() and unicodedata.normalize("NFKC", character).isascii():
            expected = unicodedata.normalize("NFKC", character)
        if expected:
            name = unicodedata.name(character, f"control character (U+{ord(character):04X})").lower()
            return f"; column {column} has {'an' if name[0] in 'aeiou' else 'a'} {name}, expected {expected}"
    return ""


def mask_controls(text: str) -> str:
    """Replace control characters with "?", so that untrusted text cannot control the terminal."""
    return text if text.isprintable() else CONTROL_CHARACTER.sub("?", text)


def _detect_encoding(data: bytes) -> tuple[str, int]:
    """Detect the encoding. Return the codec's name and the length of the byte-order mark."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if data.startswith(mark):
            return encoding, len(mark)
    zeros = bytes(0 if byte == 0 else ord("x") for byte in data[:4])
    return next((encoding for pattern, encoding in _ZERO_BYTE_PATTERNS if zeros == pattern), "utf-8"), 0
