"""Standard names for the keys and values of an incident spec.

The released names keep working. They are the names of the struct fields, and the values that records and JSON store.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

_TOGGLE_ALIASES: Final = {"fixed": "canonical", "fixes": "cures"}
_SERVED_ALIASES: Final = {"fixed": "cured"}


def apply_aliases(document: dict[str, Any]) -> dict[str, str]:
    """Replace the aliases in a parsed spec. Return the path that the file uses for each renamed key, for errors.

    A table that has both names is left alone, so that validation reports the alias as an unknown key.
    """
    renamed = {}
    for path, table, aliases in _tables_with_aliases(document):
        for alias, field in aliases.items():
            if alias in table and field not in table:
                table[field] = table.pop(alias)
                renamed[f"{path}.{field}"] = f"{path}.{alias}"
    drill = document.get("drill")
    if isinstance(drill, dict) and drill.get("before") == "fixed":
        drill["before"] = "cured"
    return renamed


def restore_key(error: str, renamed: dict[str, str]) -> str:
    """Rewrite the key at the start of a validation error to the name that the file uses."""
    key, separator, message = error.partition(":")
    path = key.rpartition("[")[0] if key.endswith("]") else key
    return renamed.get(path, path) + key[len(path) :] + separator + message


def _tables_with_aliases(document: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any], dict[str, str]]]:
    toggles = document.get("toggle")
    for index, toggle in enumerate(toggles if isinstance(toggles, list) else ()):
        if isinstance(toggle, dict):
            yield f"toggle[{index}]", toggle, _TOGGLE_ALIASES
    drill = document.get("drill")
    if isinstance(drill, dict) and isinstance(drill.get("served"), dict):
        yield "drill.served", drill["served"], _SERVED_ALIASES
