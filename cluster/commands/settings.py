"""Validates and applies the protocol settings that `set NAME VALUE` changes.

A setting is a field of a `Policy`. Some settings inject a bug: for example, `--break pre_vote` sets `pre_vote` to
"off".

Invariants:
- A value of the wrong type or out of range is rejected before anything changes.
- A setting may inject a bug, but can never prevent a process from starting.
"""

import re
from collections.abc import Collection, Iterable

import msgspec

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.commands.normalization import ON_OFF_WORDS, match_name
from cluster.commands.quantities import format_exact_duration, format_number, parse_duration, parse_number
from cluster.commands.words import ParseError, Word, did_you_mean, invalid_word
from cluster.core.errors import UsageError
from cluster.core.policy import ClientPolicy, DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import APPEND_ENTRIES_MAX, MS, NODES_MAX, SECOND

_DEFAULT_POLICIES: dict[str, RaftPolicy | GossipPolicy | DetectPolicy | ClientPolicy] = {
    "raft": RaftPolicy(),
    "gossip": GossipPolicy(),
    "detect": DetectPolicy(),
    "client": ClientPolicy(),
}
# These settings inject a bug when they are off. The other settings in `INJECTED_BUGS` do so when they are on.
SAFEGUARDS = ("pre_vote", "check_quorum")
DETECTOR_NAMES = ("akka", "normal", "cassandra", "timeout")

# A value that matches this pattern is stored as typed. Other values are rewritten in canonical form.
_VERBATIM_VALUE = re.compile(r"[A-Za-z0-9.µ]+\Z")

# Inclusive limits. With a timer below a millisecond, a node would do nothing else.
_DURATION_RANGE_US = (MS, 3_600 * SECOND)
_NUMERIC_RANGES: dict[str, tuple[float, float]] = {
    "inflight_max": (1, 4_096),
    "batch_max": (1, APPEND_ENTRIES_MAX),
    "snapshot_every": (1, 10_000_000),
    "snapshot_trailing": (0, 10_000_000),
    "fanout": (1, NODES_MAX),
    "random_entries": (0, NODES_MAX),
    "key_workload_rounds": (0, 1_000),
    # Deltas and digests share one datagram, and the default already fills it.
    "mtu_bytes": (512, GossipPolicy().mtu_bytes),
    "threshold": (0.1, 1_000.0),
    "window": (2, 10_000),
    "attempts": (1, 16),
}


def setting_sections() -> dict[str, str]:
    """Map each setting to its policy section: "raft", "gossip", "detect" or "client". Setting names are unique."""
    return {field: section for section, policy in _DEFAULT_POLICIES.items() for field in policy.__struct_fields__}


def validate_setting(setting: Word, value: Word) -> tuple[str, str]:
    """Return a setting's canonical name and value. Raises `UsageError` for an unknown setting or an invalid value."""
    known = setting_sections()
    field = match_name(setting.text, known)
    if field is None:
        name = setting.text[:40]  # the list of settings would not fit in a dashboard's message
        hint = f"{did_you_mean(name, known)}; to write a key, use 'put {name} {value.text[:40]}'"
        raise ParseError(setting.column, f"unknown setting {name!r}{hint}")
    parsed = _parse_value(field, value.text)
    if parsed is None:
        raise invalid_word(value, _describe_valid_values(field))
    if _VERBATIM_VALUE.match(value.text) and not isinstance(parsed, str):
        return field, value.text
    return field, _format_value(field, parsed)


def describe_unknown_setting(name: str, known: Collection[str]) -> str:
    """Return an error message that lists the `known` settings, with the injectable bugs last."""
    settings = ", ".join(each for each in known if each not in INJECTED_BUGS or each in SAFEGUARDS)
    bugs = ", ".join(each for each in known if each in INJECTED_BUGS and each not in SAFEGUARDS)
    return f"unknown setting {name[:40]!r}{did_you_mean(name, known)}; choose from {settings}; or a bug: {bugs}"


def _format_value(field: str, value: bool | int | float | str) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "on" if value else "off"
    return format_exact_duration(int(value)) if field.endswith("_us") else format_number(value)


def format_setting(policy: Policy, setting: str) -> str:
    """Return a setting's value in `policy`, as the `set` command takes it."""
    return _format_value(setting, getattr(getattr(policy, setting_sections()[setting]), setting))


def with_setting(policy: Policy, setting: str, value: str) -> Policy:
    """Return a copy of `policy` with one setting changed. Raises `UsageError` for an invalid value."""
    section = setting_sections()[setting]
    parsed = _parse_value(setting, value)
    if parsed is None:
        raise UsageError(f"invalid value {value!r} for {setting}: expected {_describe_valid_values(setting)}")
    changed = msgspec.structs.replace(getattr(policy, section), **{setting: parsed})
    if isinstance(changed, RaftPolicy) and changed.election_min_us > changed.election_max_us:
        minimum = format_exact_duration(changed.election_min_us)
        maximum = format_exact_duration(changed.election_max_us)
        raise UsageError(
            f"election_min_us ({minimum}) would exceed election_max_us ({maximum}): "
            "raise the maximum or lower the minimum first"
        )
    return msgspec.structs.replace(policy, **{section: changed})


def bug_settings() -> dict[str, str]:
    """Map each injectable bug to the value of its setting that enables it, such as "pre_vote" -> "off"."""
    return {field: "off" if field in SAFEGUARDS else "on" for field in setting_sections() if field in INJECTED_BUGS}


def check_bug_names(names: Iterable[str]) -> None:
    """Raise `UsageError`, with the valid choices, if any name is not an injectable bug."""
    known = bug_settings()
    for name in names:
        if name not in known:
            raise UsageError(f"unknown bug {name!r}{did_you_mean(name, known)}; choose from {', '.join(sorted(known))}")


def with_bugs(policy: Policy, names: Iterable[str]) -> Policy:
    """Return a copy of `policy` with the named bugs injected, and with the settings that they need."""
    for name in names:
        for setting, value in ((name, bug_settings()[name]), *INJECTED_BUGS[name].required_settings):
            policy = with_setting(policy, setting, value)
    return policy


def bugs_in(policy: Policy) -> tuple[str, ...]:
    sections = setting_sections()
    return tuple(
        name
        for name, setting in bug_settings().items()
        if getattr(getattr(policy, sections[name]), name) is (setting == "on")
    )


def _default_value(setting: str) -> bool | int | float | str:
    found: bool | int | float | str = getattr(_DEFAULT_POLICIES[setting_sections()[setting]], setting)
    return found


def _parse_value(setting: str, text: str) -> bool | int | float | str | None:
    default = _default_value(setting)
    if isinstance(default, bool):
        on_or_off = ON_OFF_WORDS.get(text.lower())
        return None if on_or_off is None else on_or_off == "on"
    if isinstance(default, str):
        return match_name(text, DETECTOR_NAMES)
    if setting.endswith("_us"):
        return _in_range_or_none(parse_duration(text), _DURATION_RANGE_US)
    number = _in_range_or_none(parse_number(text), _NUMERIC_RANGES[setting])
    if number is None or isinstance(default, float):
        return number
    return int(number) if number == int(number) else None


def _in_range_or_none(value: float | None, limits: tuple[float, float]) -> float | None:
    return value if value is not None and limits[0] <= value <= limits[1] else None


def _describe_valid_values(setting: str) -> str:
    default = _default_value(setting)
    if isinstance(default, bool):
        return "'on' or 'off'"
    if isinstance(default, str):
        return f"one of {', '.join(DETECTOR_NAMES)}"
    if setting.endswith("_us"):
        return "a duration between 1ms and 1h, such as 150ms"
    kind = "a number" if isinstance(default, float) else "a whole number"
    return f"{kind} between {_NUMERIC_RANGES[setting][0]:g} and {_NUMERIC_RANGES[setting][1]:g}"


def setting_values(setting: str) -> tuple[str, ...]:
    """Return a setting's possible values for completion, or () if it is numeric."""
    default = _default_value(setting)
    if isinstance(default, bool):
        return ("on", "off")
    return DETECTOR_NAMES if isinstance(default, str) else ()
