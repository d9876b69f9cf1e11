"""Defines the gossip and failure detector parameters that a user can tune, and parses and applies changes to them.

The `tune` command changes them on running nodes, and the `--set` option changes them at startup. The separate `set`
command changes policy attributes directly.

- A *field* is a tunable parameter, such as `acceptable-pause`. `TUNABLE_FIELDS` lists them.
- A *setting* is an attribute of `GossipPolicy` or `DetectPolicy`, such as `acceptable_pause_us`. Each field is stored
  in a setting.
- A *tuning* holds a value for every field.
- A *change* is a `(field, value)` pair in canonical text form, such as `("acceptable-pause", "500ms")`. Commands,
  options and stored files all use this form.

The φ (phi accrual) detectors compute a suspicion level from the mean and the deviation of past heartbeat intervals.

Invariant: an unknown field or an invalid value is rejected, with the valid choices, before anything changes.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from cluster.commands.normalization import match_name
from cluster.commands.quantities import ambiguous_readings, read_duration, read_number, write_duration, write_number
from cluster.commands.settings import DETECTOR_NAMES
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, Policy
from cluster.core.types import MS, NODES_MAX, SECOND, Micros

TuningChange = tuple[str, str]
TuningValue = str | int | float

# The minimum deviation as a percentage of the gossip interval. Every timing profile uses this ratio.
_STD_FLOOR_PERCENT = 30
# Relayed heartbeats can be this many intervals apart in a healthy cluster, so a fixed timeout must not be shorter.
_TIMEOUT_INTERVALS_MIN = 3
# The longest duration that `Tuning.is_plausible` accepts. `tune` allows less, but the `set` command allows this much.
_PLAUSIBLE_DURATION_MAX_US: Micros = 3_600 * SECOND


class Tuning(msgspec.Struct, frozen=True, array_like=True):
    """The value of every tunable field. Recordings store it by position.

    `std_floor_us` is the minimum deviation that φ is computed with. It is derived from the gossip interval, not tuned.
    """

    detector: str
    threshold: float
    acceptable_pause_us: Micros
    timeout_us: Micros
    fanout: int
    interval_us: Micros
    std_floor_us: Micros

    @classmethod
    def from_policy(cls, policy: Policy) -> Tuning:
        detect = policy.detect
        return cls(
            detect.decider,
            detect.threshold,
            detect.acceptable_pause_us,
            detect.timeout_us,
            policy.gossip.fanout,
            policy.gossip.interval_us,
            detect.std_floor_us,
        )

    @property
    def is_plausible(self) -> bool:
        """Whether φ can be computed from these values. Use it on values that were read from a file."""
        durations_us = (self.timeout_us, self.interval_us, self.std_floor_us)
        return (
            self.detector in DETECTOR_NAMES
            and 0 < self.threshold <= TUNABLE_FIELDS["threshold"].maximum
            and 0 < self.fanout <= NODES_MAX
            and 0 <= self.acceptable_pause_us <= _PLAUSIBLE_DURATION_MAX_US
            and all(0 < duration_us <= _PLAUSIBLE_DURATION_MAX_US for duration_us in durations_us)
        )

    def value(self, field: str) -> TuningValue:
        """Return the value of a field of `TUNABLE_FIELDS`. Durations are in microseconds."""
        value: TuningValue = getattr(self, TUNABLE_FIELDS[field].attribute)
        return value

    def format_value(self, field: str) -> str:
        """Format the value of a field as `tune` accepts it."""
        return TUNABLE_FIELDS[field].format(self.value(field))

    def describe(self) -> str:
        """Format every field: "detector akka, threshold 8, acceptable-pause 150ms, …"."""
        return ", ".join(f"{field} {self.format_value(field)}" for field in TUNABLE_FIELDS)

    def changed_fields(self, other: Tuning) -> tuple[str, ...]:
        """Return the fields whose values differ in `other`."""
        return tuple(field for field in TUNABLE_FIELDS if self.value(field) != other.value(field))

    def describe_change(self, after: Tuning) -> str:
        """Format the fields that differ in `after`: "threshold 12 (was 8)". Return "" if none does."""
        return ", ".join(
            f"{name} {after.format_value(name)} (was {self.format_value(name)})" for name in self.changed_fields(after)
        )


class TunableField(msgspec.Struct, frozen=True, kw_only=True):
    """One field that can be tuned.

    Attributes:
        name: The name that the user types.
        attribute: The attribute of `Tuning` that holds its value.
        setting: The setting that stores it. The `set` command uses this name.
        kind: "choice", "number", "integer" or "duration" (in microseconds).
        minimum: The inclusive lower limit of a numeric field. `maximum` is the upper limit.
        examples: Typical values in ascending order, for completion. For a choice, all valid values.
        used_by: The detectors whose verdicts depend on the field.
    """

    name: str
    attribute: str
    setting: str
    kind: str
    help: str
    examples: tuple[str, ...]
    minimum: float = 0
    maximum: float = 0
    used_by: tuple[str, ...] = DETECTOR_NAMES

    def parse(self, text: str) -> TuningValue:
        """Parse a value. Raise `UsageError`, with the valid values, if it is invalid."""
        value = match_name(text, self.examples) if self.kind == "choice" else self._parse_quantity(text)
        if value is None:
            spellings = " or ".join(ambiguous_readings(text))
            hint = f" (write {spellings})" if spellings else ""
            raise UsageError(f"invalid {self.name} {_quote(text)}: expected {self.valid_values}{hint}")
        return value

    def _parse_quantity(self, text: str) -> int | float | None:
        number = read_number(text)
        if self.kind == "duration" and number != 0:  # only zero needs no unit
            number = read_duration(text.strip())
        if number is None or not self.minimum <= number <= self.maximum:
            return None
        if self.kind == "number":
            return number
        return int(number) if number == int(number) else None

    def format(self, value: TuningValue) -> str:
        """Format a value so that `parse` returns it."""
        if isinstance(value, str):
            return value
        if self.kind == "duration":
            return write_duration(int(value)) if value else "0ms"
        return write_number(value)

    @property
    def valid_values(self) -> str:
        """The valid values, for errors and help: "a number from 0.1 to 1000"."""
        if self.kind == "choice":
            return f"{', '.join(self.examples[:-1])} or {self.examples[-1]}"
        noun = {"number": "a number", "integer": "a whole number", "duration": "a duration"}[self.kind]
        return f"{noun} from {self.format(self.minimum)} to {self.format(self.maximum)}"


_FIELDS = (
    TunableField(
        name="detector",
        attribute="detector",
        setting="decider",
        kind="choice",
        help="The failure detector that decides whether a node is suspected.",
        examples=DETECTOR_NAMES,
    ),
    TunableField(
        name="threshold",
        attribute="threshold",
        setting="threshold",
        kind="number",
        help="The φ value at which the akka, normal and cassandra detectors suspect a node.",
        examples=("1", "2", "4", "8", "12", "16"),
        minimum=0.1,
        maximum=1_000,
        used_by=("akka", "normal", "cassandra"),
    ),
    TunableField(
        name="acceptable-pause",
        attribute="acceptable_pause_us",
        setting="acceptable_pause_us",
        kind="duration",
        help="The extra heartbeat delay that the akka and normal detectors tolerate.",
        examples=("0ms", "150ms", "500ms", "1s", "3s"),
        maximum=600 * SECOND,
        used_by=("akka", "normal"),
    ),
    TunableField(
        name="timeout",
        attribute="timeout_us",
        setting="timeout_us",
        kind="duration",
        help="How long the timeout detector waits for a heartbeat before suspecting a node.",
        examples=("500ms", "1s", "2s", "5s"),
        minimum=10 * MS,
        maximum=600 * SECOND,
        used_by=("timeout",),
    ),
    TunableField(
        name="fanout",
        attribute="fanout",
        setting="fanout",
        kind="integer",
        help="The number of peers that a node gossips with in each round.",
        examples=("1", "2", "3", "5"),
        minimum=1,
        maximum=NODES_MAX,
    ),
    TunableField(
        name="interval",
        attribute="interval_us",
        setting="interval_us",
        kind="duration",
        help="The time between gossip rounds, and therefore between heartbeats.",
        examples=("50ms", "100ms", "250ms", "500ms", "1s"),
        minimum=20 * MS,
        maximum=10 * SECOND,
    ),
)
TUNABLE_FIELDS: dict[str, TunableField] = {field.name: field for field in _FIELDS}
# The detector settings that are derived from the gossip interval.
_INTERVAL_DEPENDENT_SETTINGS = ("first_estimate_us", "std_floor_us")
# Every setting that a change can affect.
TUNABLE_SETTINGS = (*(field.setting for field in _FIELDS), *_INTERVAL_DEPENDENT_SETTINGS)
# Every accepted spelling of a field. `match_name` also ignores case and the choice of "-" or "_".
_SPELLINGS: dict[str, TunableField] = {
    **{field.setting: field for field in _FIELDS},
    **TUNABLE_FIELDS,
    "fan-out": TUNABLE_FIELDS["fanout"],
    "pause": TUNABLE_FIELDS["acceptable-pause"],
    "gossip-interval": TUNABLE_FIELDS["interval"],
}


def _quote(text: str) -> str:
    """Quote user input for an error message, shortened so that the message stays one line."""
    return repr(text if len(text) <= 30 else f"{text[:29]}…")


def match_field(name: str) -> TunableField | None:
    """Return the field with this name, under any of its spellings, or None."""
    spelling = match_name(name, _SPELLINGS)
    return None if spelling is None else _SPELLINGS[spelling]


def find_field(name: str) -> TunableField:
    """Return the field with this name. Raise `UsageError`, with the valid choices, if there is none."""
    field = match_field(name)
    if field is None:
        choices = ", ".join(TUNABLE_FIELDS)
        raise UsageError(f"unknown field {_quote(name)}{did_you_mean(name, TUNABLE_FIELDS)}; choose from {choices}")
    return field


def parse_change(name: str, value: str) -> TuningChange:
    """Return a field and its value in canonical form. Raise `UsageError` for an unknown field or an invalid value."""
    field = find_field(name)
    return field.name, field.format(field.parse(value))


def parse_assignment(text: str) -> TuningChange:
    """Parse `FIELD=VALUE`, as given to `--set`. Raise `UsageError` if the syntax, the field or the value is invalid."""
    name, equals, value = text.partition("=")
    if not equals:
        raise UsageError(
            f"expected FIELD=VALUE, such as threshold=12, not {_quote(text)}; fields: {', '.join(TUNABLE_FIELDS)}"
        )
    return parse_change(name.strip(), value.strip())


def with_tuning(policy: Policy, changes: Iterable[TuningChange]) -> Policy:
    """Return a copy of `policy` with the changes applied in order. Raise `UsageError` for an invalid change."""
    for name, text in changes:
        field = find_field(name)
        value = field.parse(text)
        if field.name == "interval":
            policy = _with_interval(policy, int(value))
        elif field.name == "fanout":
            policy = replace(policy, gossip=replace(policy.gossip, fanout=int(value)))
        else:
            policy = replace(policy, detect=replace(policy.detect, **{field.setting: value}))
    return policy


def _with_interval(policy: Policy, interval_us: Micros) -> Policy:
    """Change the gossip interval, and with it the detector's initial interval estimate and minimum deviation.

    The minimum deviation never falls below its default, because scheduling jitter does not shrink with the interval.
    """
    std_floor_us = max(DetectPolicy().std_floor_us, interval_us * _STD_FLOOR_PERCENT // 100)
    return replace(
        policy,
        gossip=replace(policy.gossip, interval_us=interval_us),
        detect=replace(policy.detect, first_estimate_us=interval_us, std_floor_us=std_floor_us),
    )


def settings_changed_by(changes: Iterable[TuningChange]) -> tuple[str, ...]:
    """Return the settings that `with_tuning` assigns for these changes."""
    settings = [find_field(name).setting for name, _ in changes]
    return (*settings, *_INTERVAL_DEPENDENT_SETTINGS) if "interval_us" in settings else tuple(settings)


def check_interval_fits_timeout(before: Tuning, after: Tuning) -> None:
    """Raise `UsageError` if the gossip interval was raised so far that healthy nodes would be suspected.

    This can happen only with the "timeout" detector, because the φ detectors adapt to the interval. A change that also
    sets a new timeout is not checked.
    """
    needed_us = _TIMEOUT_INTERVALS_MIN * after.interval_us
    is_timeout_unchanged = after.detector == "timeout" and after.timeout_us == before.timeout_us
    if is_timeout_unchanged and after.interval_us > before.interval_us and after.timeout_us < needed_us:
        raise UsageError(
            f"with interval {after.format_value('interval')}, "
            f"the fixed timeout of {after.format_value('timeout')} would suspect "
            f"healthy nodes: also raise timeout to at least {write_duration(needed_us)}"
        )
