"""Formats the values in requests and responses: masks secrets, shortens long values, and removes IDs from keys."""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final
from urllib.parse import unquote

from cluster.server_file.passwords import MASK
from cluster.server_file.secret_patterns import is_secret, is_secret_name, mask_secrets
from cluster.text.phrases import shorten
from cluster.user_systems.decoding.binary import Mark, Token, read_printable_runs, read_serialized

__all__ = ["VALUE_CHARS_MAX", "format_value", "is_secret_name", "is_whole", "qualify_column", "remove_ids", "shorten"]

VALUE_CHARS_MAX: Final = 120  # a small JSON document
_SCANNED_CHARS_MAX = 2048  # bounds the time for one value; Celery's arguments come after about 600
_JOB_CHARS_MAX = 170  # a task's name, its arguments and a UUID
_ARGUMENTS_CHARS_MAX = 60
_GENERIC_COLUMNS = ("key", "value", "hash", "code")

# The fields that identify a job or a record, in the spellings of Celery, Dramatiq, Sidekiq and most APIs.
_IDENTIFYING_FIELD = re.compile(
    # allow(prose): the field names of task queues
    r"""(?x) " (?: (?P<task> task | class | actor_name ) | (?P<arguments> (?:kw)?args(?:repr)? )
                 | name | status | j?id | \w+(?:_id|Id) ) ":\ ? (?= ["\d\[{] )"""
)
_JSON_PART = re.compile(r'"(?>[^"\\]|\\.)*+"?|\d+|[\[\]{}]')
_ENCODED_BODY = re.compile(rb'"[A-Za-z0-9+/=]{200,}+"')  # Celery's comes before the readable arguments
_BINARY = re.compile("[\0\ufffd]")
# One character of a URL as it was sent: the escapes of a sequence of UTF-8, any other escape, or a plain character.
_SENT_CHARACTER = re.compile(
    r"""(?isx) %[cd][0-9a-f] %[89ab][0-9a-f] | %e[0-9a-f] (?:%[89ab][0-9a-f]){2} | %f[0-4] (?:%[89ab][0-9a-f]){3}
    | %[0-9a-f]{2} | ."""
)
# In order: a UUID; an email address; base64, which has capitals in a row, unlike camelCase; a word with a digit, other
# than the version of an API; and hexadecimal letters, since one in 360 six-digit IDs has nothing else.
_ID = re.compile(
    r"""(?x) (?<![^\W_]) (?:
        [0-9a-fA-F]{8} (?:-[0-9a-fA-F]{4}){3} -[0-9a-fA-F]{12}
      | (?<![.+-]) [\w.+-]{1,64} @ [\w.-]+
      | (?=[\w-]{0,64}?[a-z][A-Z]{2}) [\w-]{16,}
      | (?!v\d\b) [^\W_]*? \d [^\W_]*
      | [a-f]{6,}
    ) (?![^\W_])"""
)


def is_whole(value: str) -> bool:
    """Return whether a formatted value lacks nothing. Whatever is left out of a value must leave one of these marks."""
    return not any(mark in value for mark in ("…", MASK, "<binary"))


def qualify_column(table: str, column: str) -> str:
    """Return the name that decides whether a column is secret. In `authtoken_token (key, user_id)`, only `key` is."""
    if column.strip().lower() in _GENERIC_COLUMNS:
        return f"{table} {column}"
    return column


def format_value(data: bytes, name: str = "") -> str:
    """Return a short form of a value, without secrets. `name` is the value's column, key or field."""
    return _format_short_value(data, name) if len(data) <= VALUE_CHARS_MAX else _format_any_value(data, name)


@lru_cache(maxsize=4_096)  # most are the names of keys and fields, which each job repeats
def _format_short_value(data: bytes, name: str) -> str:
    return _format_any_value(data, name)


def _format_any_value(data: bytes, name: str) -> str:
    if len(data) > _SCANNED_CHARS_MAX and data.startswith((b"{", b"[")):
        data = _ENCODED_BODY.sub('"…"'.encode(), data)
    text = " ".join(data[:_SCANNED_CHARS_MAX].decode(errors="replace").split())
    if is_secret(name, text):
        return MASK
    if tokens := read_serialized(data):
        return _format_binary(tokens)
    if _BINARY.search(text, 0, VALUE_CHARS_MAX):
        return _format_binary(read_printable_runs(data[:_SCANNED_CHARS_MAX]))
    text = mask_secrets(text)
    if len(data) > _SCANNED_CHARS_MAX:
        text += "…"
    if len(text) > VALUE_CHARS_MAX and text.startswith(("{", "[")) and (fields := _list_identifying_fields(text)):
        return shorten("{" + ", ".join(fields) + ", …}", _JOB_CHARS_MAX)
    return shorten(text, VALUE_CHARS_MAX)


def _format_binary(tokens: Sequence[Token]) -> str:
    """Return `<binary order P702 password ***>`. Each token may be the value of the name before it."""
    words = []
    name = ""
    for token in tokens:
        if isinstance(token, str):
            text = shorten(token, _SCANNED_CHARS_MAX)
            words += [MASK] if is_secret(name, text) else mask_secrets(text).split()
            name = text
        elif token is Mark.NESTED and is_secret_name(name):
            words.append(MASK)
            break  # the end of this secret is unknown
        else:
            name = ""
    if not words:
        return "<binary>"
    return f"<binary {_fit_words(words, VALUE_CHARS_MAX - len('<binary >'))}>"


def _fit_words(words: Sequence[str], limit: int) -> str:
    """Join as many whole words as fit, in their order. Those that look like IDs are the last to be left out."""
    text = " ".join(words)
    if len(text) <= limit:
        return text
    distinct = list(dict.fromkeys(words))
    room = limit - len("…")
    kept = set()
    for word in sorted(distinct, key=lambda word: not _ID.search(word, 0, limit)):
        if len(word) < room:
            kept.add(word)
            room -= len(word) + 1
    return " ".join([*(word for word in distinct if word in kept), "…"])


def _list_identifying_fields(document: str) -> list[str]:
    """Return a job's task and arguments, and then the IDs, because a check usually names an argument."""
    call: list[str] = []
    ids: dict[str, str] = {}  # by value, because a job repeats its ID under several names
    position = 0
    while field := _IDENTIFYING_FIELD.search(document, position):
        position = _find_value_end(document, field.end())
        value = document[field.end() : position]
        if field["task"] and value.startswith('"'):
            call.append(field[0] + value)
        elif field["arguments"]:
            if len(value) > _ARGUMENTS_CHARS_MAX:
                words = re.findall(r"[\w.@*-]+(?::[\w.@*-]+)*", value)
                value = f"[{_fit_words(words, _ARGUMENTS_CHARS_MAX)}]"
            if value.strip('"()[]{}'):
                call.append(field[0] + value)
        elif value.startswith("{"):
            position = field.end()  # it has fields of its own
        else:
            ids.setdefault(value, field[0] + value)
    return [*call, *ids.values()]


def _find_value_end(document: str, start: int) -> int:
    """Return where a value ends. A parser of JSON would reject the document, which is masked and may be cut."""
    depth = 0
    for part in _JSON_PART.finditer(document, start):
        if part[0] in ("[", "{"):
            depth += 1
        elif part[0] in ("]", "}"):
            depth -= 1
        if not depth:
            return part.end()
    return len(document)


def remove_ids(name: str) -> str:
    """Replace the IDs in a key or path with `?`."""
    if _is_binary_placeholder(name):
        return "<binary>"
    return _join_ids(_replace_encoded_ids(name) if "%" in name else _ID.sub("?", name))


def remove_ids_undecoded(name: str) -> str:
    """Return a key or path as repros up to format 14 have it: an escape such as `%20` counts as a part of an ID."""
    if "%" not in name or _is_binary_placeholder(name):
        return remove_ids(name)
    return _join_ids(_ID.sub("?", name.replace("%40", "@")))


def _is_binary_placeholder(name: str) -> bool:
    return name.startswith("<binary ")  # allow(prose): the placeholder for a binary value


def _join_ids(name: str) -> str:
    return re.sub(r"\?(?:[-_.]*\?)+", "?", name.replace(MASK, "?"))


def _replace_encoded_ids(name: str) -> str:
    """Find the IDs in the decoded name, since the digits of `%20` are no ID. Keep the rest as it was sent."""
    characters = _SENT_CHARACTER.findall(name)
    decoded = "".join(unquote(each)[0] for each in characters)  # invalid UTF-8 can give several characters
    for found in reversed(list(_ID.finditer(decoded))):
        characters[found.start() : found.end()] = ["?"]
    return "".join(characters)
