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

from cluster.commands.quantities import write_duration
from cluster.commands.settings import DETECTOR_NAMES
from cluster.commands.tunable_parameters import _FIELDS, TuningValue, find_field
from cluster.commands.tunable_parameters import TUNABLE_FIELDS as TUNABLE_FIELDS  # MOVED
from cluster.commands.tunable_parameters import TunableField as TunableField  # MOVED
from cluster.commands.tunable_parameters import match_field as match_field  # MOVED
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, Policy
from cluster.core.types import NODES_MAX, SECOND, Micros

TuningChange = tuple[str, str]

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


# The detector settings that are derived from the gossip interval.
_INTERVAL_DEPENDENT_SETTINGS = ("first_estimate_us", "std_floor_us")
# Every setting that a change can affect.
TUNABLE_SETTINGS = (*(field.setting for field in _FIELDS), *_INTERVAL_DEPENDENT_SETTINGS)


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
