"""Validates and applies the protocol settings that `set NAME VALUE` changes.

A setting is a field of a `Policy`. Some settings inject a bug: for example, `--break pre_vote` sets `pre_vote` to
"off". A setting is stored under its field's name, such as `election_min_us`, and shown as `election-min`.
`election-timeout` sets both ends of that range.

Invariants:
- A value of the wrong type or out of range is rejected before anything changes.
- A setting may inject a bug, but can never prevent a process from starting.
"""

import re
from collections.abc import Collection, Iterable

import msgspec

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.commands.normalization import ON_OFF_WORDS, match_name, normalize_characters
from cluster.commands.quantities import format_exact_duration, format_number, parse_duration, parse_number
from cluster.commands.words import ParseError, Word, did_you_mean, invalid_word
from cluster.core.errors import UsageError
from cluster.core.policy import ClientPolicy, DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import APPEND_ENTRIES_MAX, MS, NODES_MAX, SECOND, Micros

_DEFAULT_POLICIES: dict[str, RaftPolicy | GossipPolicy | DetectPolicy | ClientPolicy] = {
    "raft": RaftPolicy(),
    "gossip": GossipPolicy(),
    "detect": DetectPolicy(),
    "client": ClientPolicy(),
}
# These settings inject a bug when they are off. The other settings in `INJECTED_BUGS` do so when they are on.
SAFEGUARDS = ("pre_vote", "check_quorum")
DETECTOR_NAMES = ("akka", "normal", "cassandra", "timeout")
SHARED = "shared"  # the value in `set … at` that removes a node's own setting
ELECTION_TIMEOUT = "election_timeout"  # "1s" means from 1 s to twice that, as in etcd; "1s-3s" gives both ends
STARTUP_SETTINGS = ("snapshot_every",)  # a running node ignores a change
# The displayed names that are not simply the field's name without its unit.
_DISPLAY_NAMES = {ELECTION_TIMEOUT: "election-timeout", "heartbeat_us": "heartbeat-interval", "decider": "detector"}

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


def is_client_setting(setting: str) -> bool:
    return setting_sections().get(setting) == "client"


def is_gossip_setting(setting: str) -> bool:
    """Return whether a setting belongs to gossip or to the failure detector."""
    return setting_sections().get(setting) in ("gossip", "detect")


def display_setting(setting: str) -> str:
    """Return the name under which a setting is shown: "election-min" for "election_min_us"."""
    if setting in _DISPLAY_NAMES:
        return _DISPLAY_NAMES[setting]
    if setting.endswith("_us") and setting in setting_sections():
        return setting.removesuffix("_us").replace("_", "-")
    return setting


def list_setting_names() -> list[str]:
    """Return the displayed name of every setting."""
    return [display_setting(setting) for setting in (ELECTION_TIMEOUT, *setting_sections())]


def find_setting(name: str) -> str | None:
    """Return the stored name of the setting that has this displayed or stored name, or None."""
    stored = (ELECTION_TIMEOUT, *setting_sections())
    displayed = match_name(name, list_setting_names())
    if displayed is None:
        return match_name(name, stored)
    return stored[list_setting_names().index(displayed)]


def require_setting(setting: Word, value: Word) -> str:
    """Return a setting's canonical name. Raises `UsageError` if it is unknown."""
    field = find_setting(setting.text)
    if field is None:
        name = setting.text[:40]  # the list of settings would not fit in a dashboard's message
        hint = f"{did_you_mean(name, list_setting_names())}; to write a key, use 'put {name} {value.text[:40]}'"
        raise ParseError(setting.column, f"unknown setting {name!r}{hint}")
    return field


def validate_setting(setting: Word, value: Word) -> tuple[str, str]:
    """Return a setting's canonical name and value. Raises `UsageError` for an unknown setting or an invalid value."""
    field = require_setting(setting, value)
    if field == ELECTION_TIMEOUT:
        ends_us = _parse_election_range(value.text)
        if ends_us is None:
            raise invalid_word(value, _describe_valid_values(field))
        return field, _format_election_range(*ends_us)
    parsed = _parse_value(field, value.text)
    if parsed is None:
        raise invalid_word(value, _describe_valid_values(field))
    if _VERBATIM_VALUE.match(value.text) and not isinstance(parsed, str):
        return field, value.text
    return field, _format_value(field, parsed)


def describe_next_start(setting: str, value: str) -> str:
    """Return the response to a `set` without `at`."""
    return f"{display_setting(setting)} set to {value}; applies to each node when it next starts"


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
    if setting == ELECTION_TIMEOUT:
        return _format_election_range(policy.raft.election_min_us, policy.raft.election_max_us)
    return _format_value(setting, getattr(getattr(policy, setting_sections()[setting]), setting))


def with_setting(policy: Policy, setting: str, value: str) -> Policy:
    """Return a copy of `policy` with one setting changed. Raises `UsageError` for an invalid value."""
    changed = _replace_setting(policy, setting, value)
    if changed.raft.election_min_us > changed.raft.election_max_us:
        minimum = format_exact_duration(changed.raft.election_min_us)
        maximum = format_exact_duration(changed.raft.election_max_us)
        raise UsageError(
            f"election-min ({minimum}) would exceed election-max ({maximum}): set both with election-timeout"
        )
    return changed


def with_own_settings(shared: Policy, settings: Iterable[tuple[str, str]]) -> Policy:
    """Return a copy of the policy that all nodes share, with one node's own settings, which are known to be valid."""
    policy = shared
    for setting, value in settings:
        policy = _replace_setting(policy, setting, value)
    # One end of the range may be the node's own, while the shared other end has since moved past it.
    if policy.raft.election_min_us > policy.raft.election_max_us:
        policy = _replace_setting(policy, "election_max_us", format_setting(policy, "election_min_us"))
    return policy


def _replace_setting(policy: Policy, setting: str, value: str) -> Policy:
    fields: dict[str, object] = {}
    if setting != ELECTION_TIMEOUT and (parsed := _parse_value(setting, value)) is not None:
        fields = {setting: parsed}
    elif setting == ELECTION_TIMEOUT and (ends_us := _parse_election_range(value)):
        fields = {"election_min_us": ends_us[0], "election_max_us": ends_us[1]}
    if not fields:
        expected = _describe_valid_values(setting)
        raise UsageError(f"invalid value {value!r} for {display_setting(setting)}: expected {expected}")
    section = setting_sections().get(setting, "raft")
    return msgspec.structs.replace(policy, **{section: msgspec.structs.replace(getattr(policy, section), **fields)})


def _parse_election_range(text: str) -> tuple[Micros, Micros] | None:
    low, dash, high = normalize_characters(text).partition("-")
    minimum_us = parse_duration(low)
    if minimum_us is None:
        return None
    maximum_us = parse_duration(high) if dash else 2 * minimum_us
    if maximum_us is None or not _DURATION_RANGE_US[0] <= minimum_us <= maximum_us <= _DURATION_RANGE_US[1]:
        return None
    return minimum_us, maximum_us


def _format_election_range(minimum_us: Micros, maximum_us: Micros) -> str:
    if maximum_us == 2 * minimum_us:
        return format_exact_duration(minimum_us)
    return f"{format_exact_duration(minimum_us)}-{format_exact_duration(maximum_us)}"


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
    if setting == ELECTION_TIMEOUT:
        return "a duration between 1ms and 30min, such as 1s, or a range such as 1s-3s"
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
    if setting == ELECTION_TIMEOUT:
        return ()
    default = _default_value(setting)
    if isinstance(default, bool):
        return ("on", "off")
    return DETECTOR_NAMES if isinstance(default, str) else ()
