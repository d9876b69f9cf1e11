"""Converts an incident spec to and from its JSON form, in which some keys and values have other names.

`incident.toml` and the structs have `type = "partition"` where JSON has `"do": "cut"`. `show --json` prints the JSON
form and saved drills contain it, so its names must never change. Earlier releases also accepted them in
`incident.toml`. There, they are now errors that say what to write instead.

A *place* locates a key by its names in `incident.toml`, without array indexes: `fault.type`.
"""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from cluster.text.schema import join_key
from scenarios.spec.fault_types import RECORDED_FAULT_TYPES

_SOURCE_KEY: Final = {"source": "of"}
_EXPRESSION_KEY: Final = {"expression": "is"}
_ALERT_KEYS: Final = {**_EXPRESSION_KEY, "message": "say", "for_s": "lasting_s"}
# The place of a table -> key -> JSON key.
_JSON_KEYS: Final[dict[str, dict[str, str]]] = {
    "": {"process": "proc", "setting": "toggle", "report": "seed", "errata": "erratum"},
    "scenario": {"run_alone": "alone", "typical_durations_s": "usual_s"},
    "report": {"fixes": "canonical", "references": "real_world"},
    "process": {"module": "app", "baseline_args": "calm"},
    "backend.*": {"description": "use", "restart_delays_ms": "restarts_ms", "builtin_only": "own_only"},
    "setting": {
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
    "demo.caption": {"trigger": "on", "text": "says"},
    "drill": {
        "alert_descriptions": "alerts",
        "baseline": "before",
        "evidence_logs": "shown_by",
        "fixing_actions": "right_actions",
        "mitigating_actions": "relieving",
        "harmful_actions": "harmful",
        "key_evidence": "telltale",
        "target_ack_s": "par_detect_s",
        "target_recover_s": "par_recover_s",
    },
    "drill.alert": _ALERT_KEYS,
    "drill.impact": _EXPRESSION_KEY,
    "drill.served": {**_EXPRESSION_KEY, "fixed": "cured"},
    "drill.service.metric": _EXPRESSION_KEY,
    "drill.evidence": _SOURCE_KEY,
    "drill.detail": _SOURCE_KEY,
    "drill.diagnosis": {"correct": "right"},
    "drill.cause.evidence": _SOURCE_KEY,
    "drill.cause.detail": _SOURCE_KEY,
    "drill.cause.impact": _EXPRESSION_KEY,
    "drill.all_causes.alert": _ALERT_KEYS,
    "drill.all_causes.impact": _EXPRESSION_KEY,
    "drill.all_causes.detail": _SOURCE_KEY,
}
# The place of a key -> value -> JSON value.
_JSON_VALUES: Final[dict[str, dict[str, str]]] = {
    "fault.type": RECORDED_FAULT_TYPES,
    "drill.baseline": {"fixed": "cured"},
    "demo.caption.trigger": {
        f"{phase}:{name}": f"{phase}:{recorded}"
        for phase in ("fault", "after")
        for name, recorded in RECORDED_FAULT_TYPES.items()
    },
}


def _invert(table: dict[str, dict[str, str]]) -> dict[str, dict[str, str]]:
    inverted = {}
    for place, json_names in table.items():
        inverted[place] = {json_name: name for name, json_name in json_names.items()}
    return inverted


_SPEC_KEYS: Final = _invert(_JSON_KEYS)
_SPEC_KEYS["drill"]["target_detect_s"] = "target_ack_s"  # a former key of `incident.toml`, which JSON never had
_SPEC_VALUES: Final = _invert(_JSON_VALUES)


def spec_to_json(spec: msgspec.Struct) -> dict[str, Any]:
    """Return the JSON form of an `IncidentSpec`, or of another struct that has some of its tables."""
    document: dict[str, Any] = _to_json_names(msgspec.to_builtins(spec), "")
    return document


def _to_json_names(value: Any, place: str) -> Any:
    if isinstance(value, list | tuple):
        return [_to_json_names(item, place) for item in value]
    if isinstance(value, dict):
        table = {}
        for key, item in value.items():
            table[_look_up(_JSON_KEYS, place, key)] = _to_json_names(item, _place_of(place, key))
        return table
    return _look_up(_JSON_VALUES, place, value) if isinstance(value, str) else value


def from_json_names(value: Any, place: str = "") -> Any:
    """Return the JSON form of a spec with the names of `incident.toml`, so that it converts to `IncidentSpec`."""
    if isinstance(value, list):
        return [from_json_names(item, place) for item in value]
    if isinstance(value, dict):
        table = {}
        for json_key, item in value.items():
            key = _look_up(_SPEC_KEYS, place, json_key)
            table[key] = from_json_names(item, _place_of(place, key))
        return table
    return _look_up(_SPEC_VALUES, place, value) if isinstance(value, str) else value


def json_name_errors(value: Any, place: str = "", path: str = "") -> Iterator[str]:
    """Yield an error for each JSON name in a parsed `incident.toml`. `path` locates `value` as the file spells it."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from json_name_errors(item, place, f"{path}[{index}]")
    elif isinstance(value, dict):
        for written, item in value.items():
            key = _look_up(_SPEC_KEYS, place, written)
            if key != written:
                yield f"{join_key(path, written)}: this key was renamed; write `{key}`"
            yield from json_name_errors(item, _place_of(place, key), join_key(path, written))
    elif isinstance(value, str) and (name := _look_up(_SPEC_VALUES, place, value)) != value:
        yield f'{path}: the value "{value}" was renamed; write "{name}"'


def _look_up(table: dict[str, dict[str, str]], place: str, name: str) -> str:
    return table.get(place, {}).get(name, name)


def _place_of(table_place: str, key: str) -> str:
    return "backend.*" if table_place == "backend" else join_key(table_place, key)
