"""Translates between the two names that some keys and values of an incident spec have.

For example, a spec may write a fault as `type = "partition"` or as `do = "cut"`:
- The standard name (`type`, `partition`), also called the alias, is the one that the documentation uses.
- The released name (`do`, `cut`) comes from earlier releases. Validation, records and JSON still use it.

The parser calls `apply_aliases` to convert a spec to released names before validating it. For an error message,
`restore_key` converts a key back to the name that the author wrote.

A path locates a table or a key in the spec, and consists of released names: `fault[0]` or `fault[0].do`. A parameter
named `table` is the path of a table.
"""

from __future__ import annotations

import re
from typing import Any, Final

_SOURCE_KEY_ALIAS: Final = {"source": "of"}
# The path of a table, without array indexes -> standard key -> released key.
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
# The path of a key, without array indexes -> standard value -> released value.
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
    """Return the path of `key` in `table`. The top-level table has the path ""."""
    key = key if key.isprintable() else repr(key)
    return f"{table}.{key}" if table else key


def _key_aliases_for_table(table: str) -> dict[str, str]:
    return _KEY_ALIASES.get(re.sub(r"\Abackend\.[^.]+", "backend.*", _ARRAY_INDEX.sub("", table)), {})


def standard_key(table: str, key: str) -> str:
    """Return the standard name of a key in `table`, or `key` itself if it has only one name."""
    return next((alias for alias, stored in _key_aliases_for_table(table).items() if stored == key), key)


def released_key(table: str, key: str) -> str:
    """Return the released name of a key in `table`, or `key` itself if it has only one name."""
    return _key_aliases_for_table(table).get(key, key)


def released_value(path: str, value: str) -> str:
    """Return the released name of a value. `path` is the key that has this value."""
    return _VALUE_ALIASES.get(_ARRAY_INDEX.sub("", path), {}).get(value, value)


def standard_value(value: str) -> str:
    """Return the standard name of a released value. For example, `fault:cut` becomes `fault:partition`."""
    prefix, separator, word = value.rpartition(":")
    return prefix + separator + _STANDARD_VALUES.get(word, word)


def apply_aliases(document: dict[str, Any]) -> dict[str, str]:
    """Replace the standard names in a parsed spec with released names, in place.

    Return the name that the author wrote for each key, by path, such as `{"fault[0].do": "type"}`.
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
            # If a table has both names of a key, leave the standard name in place, so that validation reports it.
            key = written if released_key(path, written) in value else released_key(path, written)
            item = value.pop(written)
            key_path = join_key(path, key)
            value[key] = released_value(key_path, item) if isinstance(item, str) else item
            spellings[key_path] = join_key("", written)
            _replace_aliases(item, key_path, spellings)


def restore_key(path: str, spellings: dict[str, str]) -> str:
    """Rewrite a path with the names that the author wrote. `spellings` is the result of `apply_aliases`."""
    table = ""
    written = []
    for part in path.split("."):
        key, bracket, index = part.partition("[")
        # A key that is not in the file gets its standard name.
        written.append(spellings.get(join_key(table, key), standard_key(table, key)) + bracket + index)
        table = join_key(table, part)
    return ".".join(written)
