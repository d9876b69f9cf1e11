"""Building blocks shared by the TOML tables of an incident spec: the base struct, names, triggers and durations.

A trigger says when to inject a fault or start a process. `failpoint:pay.before_charge@w1` fires when the process `w1`
reaches that named place in its code. `trace:lock.acquired@w1` fires when `w1` reports that event.

A duration is a number of milliseconds (`900`), a setting whose name ends in `_ms` (`ttl_ms`), or such a setting times a
number (`ttl_ms * 2.5`). Every duration is multiplied by the run's time scale.
"""

import re
import unicodedata
from collections.abc import Collection, Container, Iterable, Iterator, Mapping

import msgspec

from scenarios.spec.messages import format_choices

# The name of a process or backend. It is short because it is part of a Unix socket's path, which holds about a hundred
# bytes.
NAME = re.compile(r"[a-z][a-z0-9]{0,11}\Z")
SLUG_LENGTH_MAX = 100  # a slug is part of file names
_TRIGGER = re.compile(r"(failpoint|trace):([A-Za-z][\w.-]*)@([a-z0-9]+)\Z")
_SETTING_TIMES_FACTOR = re.compile(r"(\w+_ms)(?: \* (\d+(?:\.\d+)?))?\Z")
_NUMBER = re.compile(r"\d+(?:\.\d+)?\Z")

DurationSpec = str | float  # a duration in milliseconds; see the module docstring


class SpecTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The base of all spec tables. Unknown keys are rejected, so that a typo cannot silently select a default."""


class Trigger(msgspec.Struct, frozen=True):
    """A parsed trigger. `failpoint:pay.before_charge@w1` has the kind "failpoint", and the process "w1".

    `event` is the name of the failpoint, or of the trace event if the kind is "trace".
    """

    kind: str
    event: str
    process: str


def suggest_slug(name: str) -> str:
    """Derive a valid slug from a directory name: `Café Orders` gives `cafe-orders`."""
    plain = unicodedata.normalize("NFKD", name).encode("ascii", "ignore").decode().lower()
    return "-".join(re.findall(r"[a-z0-9]+", plain))[:SLUG_LENGTH_MAX].rstrip("-") or "my-incident"


def find_trigger(text: str) -> Trigger | None:
    """Parse a trigger, or return None if `text` is not one."""
    match = _TRIGGER.match(text)
    return None if match is None else Trigger(match[1], match[2], match[3])


def parse_trigger(text: str) -> Trigger:
    """Parse a trigger from a validated spec."""
    trigger = find_trigger(text)
    assert trigger is not None, text
    return trigger


def unknown_setting_error(key: str, setting: str, known: Collection[str]) -> str:
    """Format the error for `setting`, a `SETTING=VALUE` string that is not among the `known` ones."""
    return f"{key}: unknown setting or value in {setting!r}{format_choices(setting, known)}"


def duration_errors(key: str, duration: DurationSpec, settings: Container[str]) -> Iterator[str]:
    """Yield an error if a duration is invalid. An empty duration is valid."""
    if isinstance(duration, str):
        product = _SETTING_TIMES_FACTOR.match(duration)
        valid = not duration or (product[1] in settings if product else bool(_NUMBER.match(duration)))
    else:
        valid = duration >= 0
    if not valid:
        yield f"{key}: expected a number, a setting whose name ends in _ms, or 'SETTING * NUMBER', not {duration!r}"


def duration_ms(duration: DurationSpec, settings: Mapping[str, str], scale: float) -> float:
    """Evaluate a validated duration such as `ttl_ms * 2.5` with a run's settings and time scale."""
    if not isinstance(duration, str):
        return duration * scale
    match = _SETTING_TIMES_FACTOR.match(duration)
    if match is None:
        return float(duration or 0) * scale
    return float(settings[match[1]]) * float(match[2] or 1) * scale


def duplicate_errors(table: str, names: Iterable[str]) -> Iterator[str]:
    """Yield an error for each name that occurs more than once among the tables of one kind."""
    seen: dict[str, int] = {}
    for i, name in enumerate(names):
        if name in seen:
            yield f"{table}[{i}].name: the name {name!r} is already used by {table}[{seen[name]}]"
        seen.setdefault(name, i)


def unknown_value_error(key: str, noun: str, value: str, valid: Iterable[str]) -> str:
    return f"{key}: unknown {noun} {value!r} (choose from {', '.join(valid)})"


def empty_text_errors(key: str, text: str) -> Iterator[str]:
    if not text.strip():
        yield f"{key}: must not be empty"
