"""Lets an incident spec use standard terms (`fixed`, `partition`) in place of the released ones (`canonical`, `cut`).

Records and JSON store the released names, so the parser converts each alias to its released name before validation.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

_SETTING_ALIASES: Final = {"fixed": "canonical", "fixes": "cures"}
_SERVED_ALIASES: Final = {"fixed": "cured"}
_FAULT_TYPE_ALIASES: Final = {"partition": "cut", "latency": "slow"}
_STANDARD_VALUES: Final = {stored: alias for alias, stored in (_FAULT_TYPE_ALIASES | {"fixed": "cured"}).items()}


def apply_aliases(document: dict[str, Any]) -> dict[str, str]:
    """Replace the aliases in a parsed spec, in place. Return the renamed keys, for `restore_key`.

    The result maps each new key path to the one in the file, such as `toggle[0].canonical` to `toggle[0].fixed`.

    A table that has both names is left alone, so that validation reports the alias as an unknown key.
    """
    renamed = {}
    for path, table, aliases in _tables_with_aliases(document):
        for alias, field in aliases.items():
            if alias in table and field not in table:
                table[field] = table.pop(alias)
                renamed[f"{path}.{field}"] = f"{path}.{alias}"
    _replace_value_aliases(document)
    return renamed


def standard_value(value: str) -> str:
    """Return the standard spelling of a stored value for messages: `partition` for `cut`, also in `fault:cut`."""
    prefix, separator, word = value.rpartition(":")
    return prefix + separator + _STANDARD_VALUES.get(word, word)


def restore_key(error: str, renamed: dict[str, str]) -> str:
    """Rewrite the key at the start of a validation error to the name that the file uses."""
    key, separator, message = error.partition(":")
    path = key.rpartition("[")[0] if key.endswith("]") else key
    return renamed.get(path, path) + key[len(path) :] + separator + message


def _replace_value_aliases(document: dict[str, Any]) -> None:
    drill = document.get("drill")
    if isinstance(drill, dict) and drill.get("before") == "fixed":
        drill["before"] = "cured"
    for alias, fault_type in _FAULT_TYPE_ALIASES.items():
        for fault in _tables(document, "fault"):
            if fault.get("do") == alias:
                fault["do"] = fault_type
        for caption in _tables(document.get("demo"), "say"):
            for phase in ("fault", "after"):
                if caption.get("on") == f"{phase}:{alias}":
                    caption["on"] = f"{phase}:{fault_type}"


def _tables(parent: object, key: str) -> list[dict[str, Any]]:
    """Return the tables of an array, ignoring values of the wrong type, which validation reports later."""
    array = parent.get(key) if isinstance(parent, dict) else None
    return [table for table in array if isinstance(table, dict)] if isinstance(array, list) else []


def _tables_with_aliases(document: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any], dict[str, str]]]:
    settings = document.get("toggle")
    for index, setting in enumerate(settings if isinstance(settings, list) else ()):
        if isinstance(setting, dict):
            yield f"toggle[{index}]", setting, _SETTING_ALIASES
    drill = document.get("drill")
    if isinstance(drill, dict) and isinstance(drill.get("served"), dict):
        yield "drill.served", drill["served"], _SERVED_ALIASES
