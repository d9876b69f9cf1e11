"""Lets an incident spec use standard terms (`setting`, `partition`) in place of the released ones (`toggle`, `cut`).

A *released* name is the spelling of a key or value that earlier releases introduced. Records and JSON still store it,
so the parser converts each standard name to its released name before validation. The standard names are also called
aliases. For error messages, `restore_key` converts a released name back to the one in the file. A *path* locates a key
in the spec, as in `toggle[0].name`.
"""

from __future__ import annotations

import re
from typing import Any, Final

_SOURCE_KEY_ALIAS: Final = {"source": "of"}
# The released path of a table, without indexes -> standard key -> released key.
_KEY_ALIASES: Final[dict[str, dict[str, str]]] = {
    "": {"process": "proc", "setting": "toggle", "report": "seed", "errata": "erratum"},
    "scenario": {"run_alone": "alone", "typical_durations_s": "usual_s"},
    "seed": {"fixes": "canonical", "references": "real_world"},
    "proc": {"module": "app", "baseline_args": "calm"},
    "backend.*": {"description": "use", "restart_delays_ms": "restarts_ms", "builtin_only": "own_only"},
    "toggle": {
        "fixed": "canonical",
        "fixes": "cures",
        "live": "hot",
        "live_caveat": "late",
        "configures_failure": "staged",
        "unsupported": "refused",
    },
    "conflict": {"settings": "toggles", "reason": "why"},
    "matrix": {"caption": "says", "metrics": "figures", "footnote": "star"},
    "fault": {"type": "do", "trigger": "on", "duration_ms": "ms", "reason": "why"},
    "verdict": {"rule": "bad", "min_violations": "at_least"},
    "view.column": _SOURCE_KEY_ALIAS,
    "view.column.stage": {**_SOURCE_KEY_ALIAS, "text": "says"},
    "view.counter": _SOURCE_KEY_ALIAS,
    "view.curve": _SOURCE_KEY_ALIAS,
    "demo": {"caption": "say", "correct": "right"},
    "demo.say": {"trigger": "on", "text": "says"},
    "drill": {
        "alert_descriptions": "alerts",
        "baseline": "before",
        "evidence_logs": "shown_by",
        "fixing_actions": "right_actions",
        "mitigating_actions": "relieving",
        "harmful_actions": "harmful",
        "key_evidence": "telltale",
        "target_ack_s": "par_detect_s",
        "target_detect_s": "par_detect_s",
        "target_recover_s": "par_recover_s",
    },
    "drill.alert": {"expression": "is", "message": "say", "for_s": "lasting_s"},
    "drill.impact": {"expression": "is"},
    "drill.served": {"expression": "is", "fixed": "cured"},
    "drill.service.metric": {"expression": "is"},
    "drill.evidence": _SOURCE_KEY_ALIAS,
    "drill.detail": _SOURCE_KEY_ALIAS,
    "drill.diagnosis": {"correct": "right"},
}
_FAULT_TYPE_ALIASES: Final = {"partition": "cut", "latency": "slow"}
# Released value -> standard value.
_STANDARD_VALUES: Final = {stored: alias for alias, stored in (_FAULT_TYPE_ALIASES | {"fixed": "cured"}).items()}
# The released path of a key -> standard value -> released value.
_VALUE_ALIASES: Final[dict[str, dict[str, str]]] = {
    "fault.do": _FAULT_TYPE_ALIASES,
    "drill.before": {"fixed": "cured"},
    "demo.say.on": {
        f"{phase}:{alias}": f"{phase}:{stored}"
        for phase in ("fault", "after")
        for alias, stored in _FAULT_TYPE_ALIASES.items()
    },
}
_ARRAY_INDEX: Final = re.compile(r"\[\d+\]")


def join_key(table: str, key: str) -> str:
    """Return the path of a key in a table, such as `toggle[0].name`. The top-level table has the path ""."""
    key = key if key.isprintable() else repr(key)
    return f"{table}.{key}" if table else key


def _key_aliases_for_table(table: str) -> dict[str, str]:
    return _KEY_ALIASES.get(re.sub(r"\Abackend\.[^.]+", "backend.*", _ARRAY_INDEX.sub("", table)), {})


def standard_key(table: str, key: str) -> str:
    """Return the standard name of a released key in the table at the path `table`."""
    return next((alias for alias, stored in _key_aliases_for_table(table).items() if stored == key), key)


def released_key(table: str, key: str) -> str:
    """Return the released name of a key in the table at the path `table`."""
    return _key_aliases_for_table(table).get(key, key)


def released_value(path: str, value: str) -> str:
    """Return the released spelling of the value of the key at `path`."""
    return _VALUE_ALIASES.get(_ARRAY_INDEX.sub("", path), {}).get(value, value)


def standard_value(value: str) -> str:
    """Return the standard name of a released value. For example, `fault:cut` becomes `fault:partition`."""
    prefix, separator, word = value.rpartition(":")
    return prefix + separator + _STANDARD_VALUES.get(word, word)


def apply_aliases(document: dict[str, Any]) -> dict[str, str]:
    """Replace the aliases in a parsed spec with released names, in place.

    Return the *spellings*, which map the released path of each key to the name that the file uses for that key. A table
    that has both names of a key is left alone, so that validation reports it.
    """
    spellings: dict[str, str] = {}
    _replace_aliases(document, "", spellings)
    return spellings


def _replace_aliases(value: object, path: str, spellings: dict[str, str]) -> None:
    if isinstance(value, list):
        for index, item in enumerate(value):
            _replace_aliases(item, f"{path}[{index}]", spellings)
    elif isinstance(value, dict):
        for written in list(value):
            key = written if released_key(path, written) in value else released_key(path, written)
            item = value.pop(written)
            key_path = join_key(path, key)
            value[key] = released_value(key_path, item) if isinstance(item, str) else item
            spellings[key_path] = join_key("", written)
            _replace_aliases(item, key_path, spellings)


def restore_key(path: str, spellings: dict[str, str]) -> str:
    """Convert a released key path to the names that the spec file uses, for an error message.

    `spellings` is the result of `apply_aliases`. A key that is not in the file gets its standard name.
    """
    table = ""
    written = []
    for part in path.split("."):
        key, bracket, index = part.partition("[")
        written.append(spellings.get(join_key(table, key), standard_key(table, key)) + bracket + index)
        table = join_key(table, part)
    return ".".join(written)
