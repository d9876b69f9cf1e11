"""Typed access to the tables of a server file, with errors that name the file and the key.

A *server file* is a TOML file that describes real servers, such as etcd, for a lab to run. A *word* is a value that
is passed to a program, such as one command-line argument. The file may give it as a string or as an integer.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, TypeVar

from cluster.commands.words import did_you_mean
from cluster.external.server_file.errors import ServerFileError, quote

T = TypeVar("T")
_TYPE_NAMES: dict[type, str] = {
    str: "a string",
    int: "an integer",
    float: "a decimal number",
    bool: "a boolean",
    list: "a list",
    dict: "a table",
}


class Table:
    """A TOML table and its location. Each getter raises `ServerFileError` if the value has the wrong type.

    Args:
        path: The path of the server file.
        key: The table's own dotted key in the file, or "" for the top-level table.
        values: The table's contents.
    """

    def __init__(self, path: str, key: str, values: dict[str, Any]) -> None:
        self.path = path
        self.key = key
        self.values = values

    def error(self, key: str, reason: str) -> ServerFileError:
        """Build the error for a key of this table, or for the table itself if `key` is ""."""
        return ServerFileError(self.path, self._qualify(key), reason)

    def reject_unknown_keys(self, known: Collection[str]) -> None:
        for key in self.values:
            if key not in known:
                raise self.error(key, f"unknown key{suggest(key, known)}")

    def get(self, key: str, kind: type[T], default: T) -> T:
        value = self.values.get(key, default)
        if type(value) is not kind:
            raise self.error(key, f"expected {_TYPE_NAMES[kind]}, got {_describe_type(value)}")
        return value

    def get_string(self, key: str, default: str = "") -> str:
        return self.get(key, str, default)

    def get_choice(self, key: str, choices: Collection[str], default: str) -> str:
        """Return one of `choices`, ignoring case and surrounding spaces."""
        choice = self.get_string(key, default).strip().lower()
        if choice not in choices:
            raise self.error(key, f"unknown value {quote(choice)}{suggest(choice, choices)}")
        return choice

    def get_words(self, key: str) -> tuple[str, ...]:
        """Return a list of words as strings, or () if the key is missing."""
        words = self.values.get(key, [])
        if not isinstance(words, list):
            raise self.error(key, f'expected a list of strings, such as ["a", "b"], got {_describe_type(words)}')
        return tuple(self._to_word(key, word) for word in words)

    def get_word(self, key: str) -> str:
        """Return one word as a string. The key must exist."""
        return self._to_word(key, self.values[key])

    def get_table(self, key: str) -> Table:
        return Table(self.path, self._qualify(key), self.get(key, dict, {}))

    def _to_word(self, key: str, value: object) -> str:
        if type(value) not in (str, int):
            raise self.error(key, f"expected a string, got {_describe_type(value)}; put the value in quotes")
        if "\0" in str(value):
            raise self.error(key, "the value contains a NUL character")
        return str(value)

    def _qualify(self, key: str) -> str:
        """Return the full dotted key of one of this table's keys."""
        return ".".join(filter(None, (self.key, key)))


def suggest(text: str, known: Collection[str]) -> str:
    """Return a suffix for an error message: the closest of the `known` names, or else all of them."""
    return did_you_mean(text[:100], known) or (f" (choose from {', '.join(known)})" if known else "")


def _describe_type(value: object) -> str:
    return _TYPE_NAMES.get(type(value), "a date or time")
