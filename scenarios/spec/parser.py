"""Parses the text of an incident spec (`incident.toml`) into an `IncidentSpec`.

An invalid spec never starts a run. All of its errors are reported at once, each with its file, line and key.
"""

import math
from collections.abc import Iterator
from itertools import islice
from typing import Any

import msgspec

from cluster.core.errors import UsageError
from cluster.text.documents import DocumentError, TomlSyntaxError, parse_toml
from cluster.text.input_limits import SPEC_NUMBER_MAX
from cluster.text.schema import SchemaCheck
from scenarios.spec.consistency import numbered_process_names, spec_errors
from scenarios.spec.faults import expand_in_turn_faults
from scenarios.spec.json_names import json_name_errors
from scenarios.spec.model import IncidentSpec
from scenarios.spec.positions import line_by_key, nearest_line
from scenarios.spec.processes import expand_process_counts

ERRORS_SHOWN_MAX = 100


class Problem(msgspec.Struct, frozen=True):
    """One validation error. `line` is 0 if it concerns the whole file, and `key` is the path of a spec key, or ""."""

    file: str
    line: int
    key: str
    message: str

    def __str__(self) -> str:
        location = f"{self.file}:{self.line}" if self.line else self.file
        return ": ".join(filter(None, (location, self.key, self.message)))


class SpecCheck(msgspec.Struct, frozen=True):
    """The result of validating a spec.

    Attributes:
        spec: The spec as written, with invalid values replaced; None if the text is not TOML, or has renamed keys.
        line_numbers: The line of each key, by its path, such as `setting[0].name`.
    """

    file: str
    spec: IncidentSpec | None
    problems: tuple[Problem, ...]
    line_numbers: dict[str, int] = {}

    def locate(self, error: str) -> Problem:
        """Convert an error such as "setting[0].name: ..." to a `Problem` with its line."""
        key, _, message = error.partition(": ")
        return Problem(self.file, nearest_line(key, self.line_numbers), key, " ".join(message.splitlines()))


def parse_spec(text: str, file: str) -> IncidentSpec:
    """Parse and validate a spec. Raise `UsageError` with all errors, one per line."""
    checked = check_spec(text, file)
    spec = checked.spec
    if spec is None or checked.problems:
        raise UsageError("\n".join(map(str, checked.problems)))
    return msgspec.structs.replace(
        spec,
        scenario=msgspec.structs.replace(spec.scenario, title=" ".join(spec.scenario.title.split()) or spec.slug),
        drill=spec.drill.with_both_diagnosis_forms() if spec.has_drill else spec.drill,
        processes=expand_process_counts(spec.processes),
        faults=expand_in_turn_faults(spec.faults, numbered_process_names(spec)),
    )


def check_spec(text: str, file: str) -> SpecCheck:
    """Find all errors of a spec: unknown and missing keys, wrong types, invalid values and broken references."""
    try:
        document = parse_toml(text)
    except DocumentError as error:
        return SpecCheck(file, None, (Problem(file, error.line, "", error.reason + _format_column(error)),))
    # Renamed keys are reported alone: each would also count as a missing key, and hide the keys below it.
    spec = None
    errors = list(islice(json_name_errors(document), ERRORS_SHOWN_MAX))
    if not errors:
        spec, errors = _convert_and_validate(document)
    checked = SpecCheck(file, spec, (), line_by_key(text) if errors else {})
    problems = sorted(dict.fromkeys(map(checked.locate, errors)), key=lambda problem: problem.line)
    return msgspec.structs.replace(checked, problems=tuple(problems[:ERRORS_SHOWN_MAX]))


def _convert_and_validate(document: dict[str, Any]) -> tuple[IncidentSpec, list[str]]:
    for setting in document["setting"] if isinstance(document.get("setting"), list) else ():
        if isinstance(setting, dict):
            setting.setdefault("values", [])  # see `_with_implied_allowed_values`
    errors = list(islice(number_errors(document), ERRORS_SHOWN_MAX))
    if errors:
        return _repair_and_validate(document, errors)
    try:
        spec = _with_implied_allowed_values(msgspec.convert(document, IncidentSpec))  # the fast path for a valid spec
    except msgspec.ValidationError:
        return _repair_and_validate(document, errors)
    return spec, list(islice(spec_errors(spec), ERRORS_SHOWN_MAX))


def _repair_and_validate(document: dict[str, Any], errors: list[str]) -> tuple[IncidentSpec, list[str]]:
    """Check a document's types, replace its invalid values, and validate the resulting spec.

    `errors` holds the errors found so far. Return the repaired spec and all errors, including those in `errors`.
    """
    schema = SchemaCheck(without_invalid_numbers(document), IncidentSpec, ERRORS_SHOWN_MAX)
    spec = _with_implied_allowed_values(msgspec.convert(schema.repaired, IncidentSpec))
    reported = {error.partition(": ")[0] for error in errors}
    for error in islice(spec_errors(spec), ERRORS_SHOWN_MAX):
        path = error.partition(": ")[0]
        if path not in reported and not schema.is_side_effect(path):
            errors.append(error)
    return spec, [*(f"{path}: {message}" for path, message in schema.errors), *errors]


def _with_implied_allowed_values(spec: IncidentSpec) -> IncidentSpec:
    """Default each setting's allowed `values` to two: its `broken` value and its `fixed` value."""
    settings = tuple(
        msgspec.structs.replace(setting, values=setting.values or tuple(dict.fromkeys((setting.broken, setting.fixed))))
        for setting in spec.settings
    )
    return msgspec.structs.replace(spec, settings=settings)


def _format_column(error: DocumentError) -> str:
    """Return the column of a syntax error, unless a hint ends its message."""
    if isinstance(error, TomlSyntaxError) and error.column and not error.hint:
        return f" (column {error.column})"
    return ""


def number_errors(value: object, key: str = "") -> Iterator[str]:
    """Yield an error for each number in a parsed spec that is `nan`, infinite or too large.

    Each error starts with the number's path in the spec. `key` is the path of `value`, or "" for the whole spec.
    """
    if isinstance(value, dict):
        for name, item in value.items():
            yield from number_errors(item, f"{key}.{name}" if key else name)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from number_errors(item, f"{key}[{index}]")
    elif (
        isinstance(value, int | float) and not abs(value) <= SPEC_NUMBER_MAX and not _is_unlimited_argument(key, value)
    ):
        yield f"{key}: expected a finite number within ±{SPEC_NUMBER_MAX:,}, got {value}"


def without_invalid_numbers(value: Any) -> Any:
    """Return a parsed spec with 1 in place of each out-of-range number, so that validation can continue."""
    if isinstance(value, dict):
        return {name: without_invalid_numbers(item) for name, item in value.items()}
    if isinstance(value, list):
        return [*map(without_invalid_numbers, value)]
    return 1 if isinstance(value, int | float) and not abs(value) <= SPEC_NUMBER_MAX else value


def _is_unlimited_argument(key: str, value: float) -> bool:
    """Return whether this is an infinite process argument, which the incident's own code may read as "no limit"."""
    return key.startswith("process[") and ".args." in key and math.isinf(value)
