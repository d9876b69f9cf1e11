"""Parses and applies changes to the parameters of gossip and the failure detector, such as `threshold`.

A user changes a parameter with the `tune` command, or with the `--set` option at startup, which also takes every
other setting. The change is applied to a `Policy`. A `Tuning` is a copy of just these parameters, for display and
for recordings.

Invariant: an unknown parameter or an invalid value is rejected, with the valid choices, before anything changes.
"""

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from cluster.commands.quantities import format_exact_duration
from cluster.commands.settings import (
    DETECTOR_NAMES,
    bug_settings,
    bugs_in,
    describe_unknown_setting,
    find_setting,
    list_setting_names,
    validate_setting,
    with_setting,
)
from cluster.commands.tunable_parameters import (
    _PARAMETERS,
    TUNABLE_PARAMETERS,
    ParameterValue,
    find_parameter,
    quote_input,
    require_parameter,
)
from cluster.commands.words import ParseError, Word
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, Policy
from cluster.core.types import NODES_MAX, SECOND, Micros

# A parameter's name and new value in canonical text form, such as ("acceptable-pause", "500ms"). Commands, options and
# stored files all use this form.
TuningChange = tuple[str, str]

# When the gossip interval changes, `Tuning.std_floor_us` is set to this percentage of the new interval, but never
# below its default value. The presets of `--profile` use the same ratio.
_STD_FLOOR_PERCENT = 30
# Relayed heartbeats can be this many intervals apart in a healthy cluster, so a fixed timeout must not be shorter.
_TIMEOUT_INTERVALS_MIN = 3
# The longest duration that any command can assign, and thus the longest that a valid recording can contain.
_PLAUSIBLE_DURATION_MAX_US: Micros = 3_600 * SECOND


class Tuning(msgspec.Struct, frozen=True, array_like=True):
    """The value of every tunable parameter. Recordings store it by position."""

    detector: str
    threshold: float
    acceptable_pause_us: Micros
    timeout_us: Micros
    fanout: int
    interval_us: Micros
    # The minimum standard deviation of heartbeat intervals that the detector assumes when it computes its suspicion
    # level φ. It is derived from `interval_us`.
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
            and 0 < self.threshold <= TUNABLE_PARAMETERS["threshold"].maximum
            and 0 < self.fanout <= NODES_MAX
            and 0 <= self.acceptable_pause_us <= _PLAUSIBLE_DURATION_MAX_US
            and all(0 < duration_us <= _PLAUSIBLE_DURATION_MAX_US for duration_us in durations_us)
        )

    def value(self, parameter: str) -> ParameterValue:
        """Return the value of a parameter, by its name. Durations are in microseconds."""
        value: ParameterValue = getattr(self, TUNABLE_PARAMETERS[parameter].tuning_attribute)
        return value

    def format_value(self, parameter: str) -> str:
        """Format the value of a parameter as `tune` accepts it."""
        return TUNABLE_PARAMETERS[parameter].format(self.value(parameter))

    def describe(self) -> str:
        """Format every parameter: "detector akka, threshold 8, acceptable-pause 150ms, …"."""
        return ", ".join(f"{parameter} {self.format_value(parameter)}" for parameter in TUNABLE_PARAMETERS)

    def changed_parameters(self, other: Tuning) -> tuple[str, ...]:
        """Return the parameters whose values differ in `other`."""
        return tuple(parameter for parameter in TUNABLE_PARAMETERS if self.value(parameter) != other.value(parameter))

    def describe_change(self, after: Tuning) -> str:
        """Format the parameters that differ in `after`: "threshold 12 (was 8)". Return "" if none does."""
        return ", ".join(
            f"{name} {after.format_value(name)} (was {self.format_value(name)})"
            for name in self.changed_parameters(after)
        )


# The `Policy` attributes that follow the gossip interval. The detector assumes a heartbeat interval of
# `first_estimate_us` until it has measured one.
_INTERVAL_DEPENDENT_ATTRIBUTES = ("first_estimate_us", "std_floor_us")
# Every `Policy` attribute that a change can affect.
TUNABLE_ATTRIBUTES = (*(parameter.policy_attribute for parameter in _PARAMETERS), *_INTERVAL_DEPENDENT_ATTRIBUTES)


def parse_change(name: str, value: str) -> TuningChange:
    """Return a change in canonical form. Raise `UsageError` for an unknown parameter or an invalid value."""
    parameter = require_parameter(name)
    return parameter.name, parameter.format(parameter.parse(value))


def parse_assignment(text: str) -> TuningChange:
    """Parse `NAME=VALUE`, as given to `--set`. Raise `UsageError` if the syntax, name or value is invalid."""
    name, equals, value = text.partition("=")
    if not equals:
        raise UsageError(f"expected NAME=VALUE, such as threshold=12 or election-timeout=1s, not {quote_input(text)}")
    name = name.strip()
    if find_parameter(name) is not None:
        return parse_change(name, value.strip())
    if find_setting(name) is None:
        raise UsageError(describe_unknown_setting(name, list_setting_names()))
    try:
        return validate_setting(Word(name, 1), Word(value.strip(), 1))
    except ParseError as error:
        raise UsageError(f"{name}: {error.problem}") from error


def separate_bugs(
    bugs: Iterable[str], changes: Iterable[TuningChange]
) -> tuple[tuple[str, ...], tuple[TuningChange, ...]]:
    """Return the values of `--break` and `--set`, after moving each change that injects a bug to the former."""
    names = list(bugs)
    remaining = []
    for name, value in changes:
        if name not in bug_settings() or not bugs_in(with_setting(Policy(), name, value)):
            remaining.append((name, value))
        elif name not in names:
            names.append(name)
    return tuple(names), tuple(remaining)


def with_tuning(policy: Policy, changes: Iterable[TuningChange]) -> Policy:
    """Return a copy of `policy` with the changes applied in order. Raise `UsageError` for an invalid change."""
    for name, text in changes:
        if find_parameter(name) is None and (setting := find_setting(name)) is not None:
            policy = with_setting(policy, setting, text)
            continue
        parameter = require_parameter(name)
        value = parameter.parse(text)
        if parameter.name == "interval":
            policy = _with_interval(policy, int(value))
        elif parameter.name == "fanout":
            policy = replace(policy, gossip=replace(policy.gossip, fanout=int(value)))
        else:
            policy = replace(policy, detect=replace(policy.detect, **{parameter.policy_attribute: value}))
    return policy


def _with_interval(policy: Policy, interval_us: Micros) -> Policy:
    """Return a copy of `policy` with a new gossip interval and matching `_INTERVAL_DEPENDENT_ATTRIBUTES`."""
    # The default is the lower limit, because scheduling jitter does not shrink with the interval.
    std_floor_us = max(DetectPolicy().std_floor_us, interval_us * _STD_FLOOR_PERCENT // 100)
    return replace(
        policy,
        gossip=replace(policy.gossip, interval_us=interval_us),
        detect=replace(policy.detect, first_estimate_us=interval_us, std_floor_us=std_floor_us),
    )


def attributes_changed_by(changes: Iterable[TuningChange]) -> tuple[str, ...]:
    """Return the `Policy` attributes that `with_tuning` assigns for these changes."""
    attributes = [require_parameter(name).policy_attribute for name, _ in changes]
    return (*attributes, *_INTERVAL_DEPENDENT_ATTRIBUTES) if "interval_us" in attributes else tuple(attributes)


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
            f"healthy nodes: also raise timeout to at least {format_exact_duration(needed_us)}"
        )
