"""Formats the values in requests and responses: masks secrets, shortens long values, and removes IDs from keys."""

from __future__ import annotations

import re
from typing import Final

from cluster.server_file.passwords import MASK, mask_credentials

VALUE_CHARS_MAX: Final = 120  # a small JSON document
_SCANNED_CHARS_MAX = 2048  # bounds the time for one value; Celery's arguments come after about 600

_SECRET_NAME = re.compile(
    r"(?i)pass(?:word|wd|phrase)|secret|token|credential|authorization|cookie|signature|jwt|csrf|crypt\b"
    r"|(?:api|access|private|session)[_-]?key|session[_-]?(?:id|data)|(?:require|master)(?:pass|auth)"
    r"|(?<![a-z])(?:pass|pwd|auth|sig|otp|cvv|cvc)(?![\w-])"
)
# A field of JSON, even inside another string, or of a form or a URL. Its value may have been cut off.
_FIELD = re.compile(r"""(?x) (?<![\w%.\[\]-]) (?P<name> [\w%.\[\]-]++ ) (?: \\*+["']\ ?:\ ? | = )""")
_FIELD_VALUE = re.compile(
    r"""(?x) "(?>[^"\\]|\\.)*+"? | '(?>[^'\\]|\\.)*+'? | \\+".*?(?:\\"(?=\ ?[,}])|$) | [\[{].*
    | (?<==)[^\s&]* | [^\s,}]*"""
)
# `eyJ` starts JSON in base64, such as a JWT, whose fields cannot be checked.
_BARE_SECRET = re.compile(r"\beyJ[\w.+/=-]{8,}|(?<=\b[Bb]earer\s)[\w.~+/=-]+|SCRAM-SHA-256\$\S+")
# The fields that identify a job or a record, in the spellings of Celery, Sidekiq and most APIs.
_IDENTIFYING_FIELD = re.compile(
    r'"(?:task|class|name|status|j?id|\w+(?:_id|Id)|args(?:repr)?)": ?("(?>[^"\\]|\\.)*+"|\d+|\[[^\[\]]*\])'
)
_BINARY = re.compile("[\0\ufffd]")
# In order: a UUID; an email address; base64, which has capitals in a row, unlike camelCase; a word with a digit, other
# than the version of an API; and hexadecimal letters, since one in 360 six-digit IDs has nothing else.
_ID = re.compile(
    r"""(?x) (?<![^\W_]) (?:
        [0-9a-fA-F]{8} (?:-[0-9a-fA-F]{4}){3} -[0-9a-fA-F]{12}
      | (?<![.+-]) [\w.+-]{1,64} (?:@|%40) [\w.-]+
      | (?=[\w-]{0,64}?[a-z][A-Z]{2}) [\w-]{16,}
      | (?!v\d\b) [^\W_]*? \d [^\W_]*
      | [a-f]{6,}
    ) (?![^\W_])"""
)


def shorten(text: str, limit: int) -> str:
    return text if len(text) <= limit else text[: limit - 1] + "…"


def is_whole(value: str) -> bool:
    """Return whether a formatted value lacks nothing. Whatever is left out of a value must leave one of these marks."""
    return not any(mark in value for mark in ("…", MASK, "<binary"))


def is_secret_name(text: str) -> bool:
    return bool(_SECRET_NAME.search(text))


def is_secret(name: str, value: str) -> bool:
    """Return whether a value under this name is a secret. A token that is a number is a fencing token or a count."""
    return is_secret_name(name.lower().replace("token", "") if value.isdecimal() else name)


def format_value(data: bytes, name: str = "") -> str:
    """Return a short form of a value, without secrets. `name` is the value's column, key or field."""
    text = " ".join(data[:_SCANNED_CHARS_MAX].decode(errors="replace").split())
    if is_secret(name, text):
        return MASK
    if _BINARY.search(text, 0, VALUE_CHARS_MAX):
        return "<binary>"
    text = mask_secrets(text)
    if len(text) > VALUE_CHARS_MAX and text.startswith(("{", "[")):
        fields: dict[str, str] = {}  # by value, because a job repeats its ID under several names
        for found in _IDENTIFYING_FIELD.finditer(text):
            fields.setdefault(found[1], found[0])
        if fields:
            text = "{" + ", ".join(fields.values()) + ", …}"
    return shorten(text, VALUE_CHARS_MAX)


def mask_secrets(text: str) -> str:
    """Mask the fields whose names suggest a secret, and whatever else looks like one."""
    if text.isalnum():  # most values, for which the patterns would take most of the decoder's time
        return text
    parts, end = [], 0
    for field in _FIELD.finditer(text):
        if field.start() >= end and is_secret_name(field["name"]):
            value = _FIELD_VALUE.match(text, field.end())
            if value and is_secret(field["name"], value[0]):
                parts += [text[end : field.end()], MASK]
                end = value.end()
    masked = _BARE_SECRET.sub(MASK, "".join(parts) + text[end:])
    # In one piece, `mask_credentials` would take the rest of a form for the rest of a masked password.
    return MASK.join(map(mask_credentials, masked.split(MASK)))


def remove_ids(name: str) -> str:
    """Replace the IDs in a key or path with `?`."""
    return re.sub(r"\?(?:[-_.]*\?)+", "?", _ID.sub("?", name).replace(MASK, "?"))
