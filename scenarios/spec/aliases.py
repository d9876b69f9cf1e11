"""Translates between the two names that some keys and values of an incident spec have.

A spec may write a fault with the *documented* names, `type = "partition"`, or with the older *internal* names,
`do = "cut"`. Validation, records and JSON use only internal names, so the parser converts a spec to them first. Error
messages convert each key back to the name that the author wrote.

A path, such as `fault[0]` or `fault[0].do`, locates a table or a key by internal names.
"""

import re
from typing import Any, Final

from cluster.text.schema import Aliases, join_key
from scenarios.spec.fault_types import FAULT_NAMES

_SOURCE_KEY: Final = {"source": "of"}
_ALERT_KEYS: Final = {"expression": "is", "message": "say", "for_s": "lasting_s"}
# The path of a table, without array indexes -> documented key -> internal key.
_INTERNAL_KEYS: Final[dict[str, dict[str, str]]] = {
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
    "view.column": _SOURCE_KEY,
    "view.column.stage": {**_SOURCE_KEY, "text": "says"},
    "view.counter": _SOURCE_KEY,
    "view.counter.stage": {**_SOURCE_KEY, "text": "says"},
    "view.curve": _SOURCE_KEY,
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
    "drill.alert": _ALERT_KEYS,
    "drill.impact": {"expression": "is"},
    "drill.served": {"expression": "is", "fixed": "cured"},
    "drill.service.metric": {"expression": "is"},
    "drill.evidence": _SOURCE_KEY,
    "drill.detail": _SOURCE_KEY,
    "drill.diagnosis": {"correct": "right"},
    "drill.cause.evidence": _SOURCE_KEY,
    "drill.cause.detail": _SOURCE_KEY,
    "drill.cause.impact": {"expression": "is"},
    "drill.all_causes.alert": _ALERT_KEYS,
    "drill.all_causes.impact": {"expression": "is"},
    "drill.all_causes.detail": _SOURCE_KEY,
}
_INTERNAL_FAULT_TYPES: Final = {documented: stored for stored, documented in FAULT_NAMES.items()}
# Internal value -> documented value.
_DOCUMENTED_VALUES: Final = {
    internal: documented for documented, internal in (_INTERNAL_FAULT_TYPES | {"fixed": "cured"}).items()
}
# The path of a key, without array indexes -> documented value -> internal value.
_INTERNAL_VALUES: Final[dict[str, dict[str, str]]] = {
    "fault.do": _INTERNAL_FAULT_TYPES,
    "drill.before": {"fixed": "cured"},
    "demo.say.on": {
        f"{phase}:{documented}": f"{phase}:{internal}"
        for phase in ("fault", "after")
        for documented, internal in _INTERNAL_FAULT_TYPES.items()
    },
}
_ARRAY_INDEX: Final = re.compile(r"\[\d+\]")


def _internal_keys_of(table_path: str) -> dict[str, str]:
    return _INTERNAL_KEYS.get(re.sub(r"\Abackend\.[^.]+", "backend.*", _ARRAY_INDEX.sub("", table_path)), {})


def documented_key(table_path: str, key: str) -> str:
    """Return the documented name of a key, or `key` itself if it has only one name."""
    return next((documented for documented, internal in _internal_keys_of(table_path).items() if internal == key), key)


def internal_key(table_path: str, key: str) -> str:
    """Return the internal name of a key, or `key` itself if it has only one name."""
    return _internal_keys_of(table_path).get(key, key)


def internal_value(path: str, value: str) -> str:
    """Return the internal name of a value. `path` is the key that has this value."""
    return _INTERNAL_VALUES.get(_ARRAY_INDEX.sub("", path), {}).get(value, value)


def documented_value(value: str) -> str:
    """Return the documented name of an internal value, such as `partition` for `cut`.

    A prefix that ends in a colon is kept: `fault:cut` becomes `fault:partition`.
    """
    prefix, separator, word = value.rpartition(":")
    return prefix + separator + _DOCUMENTED_VALUES.get(word, word)


ALIASES: Final = Aliases(documented_key, internal_key, documented_value, internal_value)


def convert_to_internal_names(document: dict[str, Any]) -> dict[str, str]:
    """Replace the documented names in a parsed spec with internal names, in place.

    Return the name that the author wrote for each key, by path, such as `{"fault[0].do": "type"}`.
    """
    spellings: dict[str, str] = {}
    _convert_names(document, "", spellings)
    return spellings


def _convert_names(value: object, path: str, spellings: dict[str, str]) -> None:
    if isinstance(value, list):
        for index, item in enumerate(value):
            _convert_names(item, f"{path}[{index}]", spellings)
    elif isinstance(value, dict):
        for written in list(value):
            # If a table has both names of a key, leave the documented name in place, so that validation reports it.
            key = written if internal_key(path, written) in value else internal_key(path, written)
            item = value.pop(written)
            key_path = join_key(path, key)
            value[key] = internal_value(key_path, item) if isinstance(item, str) else item
            spellings[key_path] = join_key("", written)
            _convert_names(item, key_path, spellings)


def path_as_written(path: str, spellings: dict[str, str]) -> str:
    """Rewrite a path with the names that the author wrote. `spellings` is the result of `convert_to_internal_names`."""
    table_path = ""
    written = []
    for part in path.split("."):
        key, bracket, index = part.partition("[")
        # A key that is not in the file gets its documented name.
        written.append(spellings.get(join_key(table_path, key), documented_key(table_path, key)) + bracket + index)
        table_path = join_key(table_path, part)
    return ".".join(written)
