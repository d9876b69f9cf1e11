"""Decodes user-supplied text files (histories, logs, scripts, incident specs, repros).

`cluster.text.input_files` reads the bytes, within their limits.

Invariants:
- Text is UTF-8, UTF-16 or UTF-32, as `json.detect_encoding` decides. Legacy code pages are ambiguous, so they are
  rejected with the offending line and byte, never guessed.
- A file that mixes UTF-8 and UTF-16 (from `cat` or PowerShell's `>>`) is rejected. Such a file can decode without an
  error, and a log parser would then skip the garbled part, with any violation in it.
"""

import io
import json
import re

from cluster.core.errors import LineError, UsageError
from cluster.text.escaping import CONTROL_CHARACTER

GZIP_MAGIC = b"\x1f\x8b"
# An invalid byte that `decode_text` preserved as a surrogate (PEP 383).
UNDECODABLE_BYTE = re.compile("[\udc80-\udcff]")
MIXED_ENCODINGS = "the encoding changes between UTF-8 and UTF-16 here: save each part as UTF-8, then concatenate them"

# Every operation and state line has 8 ASCII characters in a row. Binary keys in a log do not alternate for that long.
_UTF16_IN_UTF8 = re.compile(r"(?:[\t -~]\0){8}")
# Many Chinese characters are two ASCII bytes in UTF-16, but 20 of them in a row do not occur.
_UTF8_IN_UTF16 = re.compile(rb"[\t\n\r -~]{40}")


class TextDecodeError(LineError, UsageError):
    """The input cannot be decoded as text."""


def decode_text(data: bytes, keep_invalid: bool = False) -> str:
    """Decode `data`, drop its byte-order mark and normalize line endings. Raise `TextDecodeError` if it is not text.

    With `keep_invalid`, invalid bytes are kept as `UNDECODABLE_BYTE`, for a parser that knows where they are harmless.
    """
    encoding = json.detect_encoding(data)
    errors = "surrogateescape" if keep_invalid else "strict"
    try:
        text = io.TextIOWrapper(io.BytesIO(data), encoding, errors).read()
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(error.encoding, "replace")
        reason = _describe_invalid_byte(error.object[error.start], error.encoding)
        raise TextDecodeError(before.count("\n") + 1, reason) from None
    if mixes_encodings(text, encoding):
        number = next(number for number, line in enumerate(io.StringIO(text), 1) if mixes_encodings(line, encoding))
        raise TextDecodeError(number, MIXED_ENCODINGS)
    return text


def mixes_encodings(text: str, encoding: str) -> bool:
    """Return whether `text`, which was decoded from `encoding`, has a part that was written in another one."""
    if encoding.startswith("utf-16"):
        return _UTF8_IN_UTF16.search(text.encode("utf-16-le", "replace")) is not None
    return "\0" in text and _UTF16_IN_UTF8.search(text) is not None


def is_streamable(line: bytes) -> bool:
    """Return whether input that starts with `line` is uncompressed UTF-8, and so can be streamed line by line."""
    return json.detect_encoding(line).startswith("utf-8") and not line.startswith(GZIP_MAGIC)


def describe_undecodable_byte(text: str) -> str:
    """Return an error message for the first `UNDECODABLE_BYTE` in `text`, or "" if there is none."""
    found = None if text.isascii() else UNDECODABLE_BYTE.search(text)
    return _describe_invalid_byte(ord(found[0]) - 0xDC00, "utf-8") if found else ""


def _describe_invalid_byte(byte: int, encoding: str) -> str:
    return f"not {encoding.upper()} text (byte 0x{byte:02x}): save the file as UTF-8"


def mask_controls(text: str) -> str:
    """Replace control characters with "?", so that untrusted text cannot control the terminal."""
    return text if text.isprintable() else CONTROL_CHARACTER.sub("?", text)
