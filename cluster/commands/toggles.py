"""`set FIELD VALUE`: which fields of the policy exist, and a policy with one of them changed.

Law 1: a field keeps its type; a value that does not fit is refused before anything is changed.
Law 2: a field may be set to a mistake, never to what no process could start with.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import msgspec

from cluster.commands.quantities import read_duration, read_number, write_duration, write_number
from cluster.commands.spelling import ON_OFF_WORDS, named
from cluster.commands.words import Word, did_you_mean, wrong
from cluster.core.errors import UsageError
from cluster.core.policy import ClientPolicy, DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import MS, NODES_MAX, SECOND

_DEFAULT_POLICIES: dict[str, RaftPolicy | GossipPolicy | DetectPolicy | ClientPolicy] = {
    "raft": RaftPolicy(),
    "gossip": GossipPolicy(),
    "detect": DetectPolicy(),
    "client": ClientPolicy(),
}
# Where mistakes are chosen, and the cures that one switches off; every other boolean there is a mistake that is switched on.
_PARTS_WITH_MISTAKES = ("raft", "client")
_CURES = ("pre_vote", "check_quorum")
DECIDERS = ("akka", "normal", "cassandra", "timeout")

# A value that stands in a command as it was given; others have one way to be written.
_KEPT_AS_WRITTEN = re.compile(r"[A-Za-z0-9.µ]+\Z")

# Smallest and largest value. Durations: below a millisecond a node would do nothing but this; above an hour nobody waits.
_DURATION_US = (MS, 3_600 * SECOND)
_RANGES: dict[str, tuple[float, float]] = {
    "inflight_max": (1, 4_096),
    "snapshot_every": (1, 10_000_000),
    "snapshot_trailing": (0, 10_000_000),
    "fanout": (1, NODES_MAX),
    "random_entries": (0, NODES_MAX),
    "mtu_bytes": (
        512,
        GossipPolicy().mtu_bytes,
    ),  # deltas and digests share a datagram, and the default takes all the room
    "threshold": (0.1, 1_000.0),
    "window": (2, 10_000),
    "attempts": (1, 16),
}


def toggles() -> dict[str, str]:
    """Every field -> its part of the policy ("raft", "gossip", "detect", "client"). Names are unique over the parts."""
    return {field: part for part, policy in _DEFAULT_POLICIES.items() for field in policy.__struct_fields__}


def check_toggle(toggle: Word, value: Word) -> tuple[str, str]:
    """Field and value by their right names. Raises `UsageError` for a field that does not exist or a value of another type."""
    known = toggles()
    field = named(toggle.text, known)
    if field is None:
        raise wrong(toggle, "a known setting", known)
    read = _parsed_value(field, value.text)
    if read is None:
        raise wrong(value, f"a valid value for {field}: {_expected_values_text(field)}")
    return field, value.text if _KEPT_AS_WRITTEN.match(value.text) and not isinstance(read, str) else _value_text(
        field, read
    )


def _value_text(field: str, read: bool | int | float | str) -> str:
    if isinstance(read, bool | str):
        return read if isinstance(read, str) else "on" if read else "off"
    return write_duration(int(read)) if field.endswith("_us") else write_number(read)


def with_toggle(policy: Policy, toggle: str, value: str) -> Policy:
    """The policy with one field changed."""
    part = toggles()[toggle]
    read = _parsed_value(toggle, value)
    if read is None:
        raise UsageError(f"{value!r} is not a valid value for {toggle}: {_expected_values_text(toggle)}")
    changed = msgspec.structs.replace(getattr(policy, part), **{toggle: read})
    if isinstance(changed, RaftPolicy) and changed.election_min_us > changed.election_max_us:
        least = write_duration(changed.election_min_us)
        most = write_duration(changed.election_max_us)
        raise UsageError(
            f"election_min_us ({least}) would exceed election_max_us ({most}): change the other setting first"
        )
    return msgspec.structs.replace(policy, **{part: changed})


def mistakes() -> dict[str, str]:
    """Name of each mistake -> the setting that makes it ("pre_vote" -> "off")."""
    fields = (
        field for field, part in toggles().items() if part in _PARTS_WITH_MISTAKES and isinstance(_default(field), bool)
    )
    return {field: "off" if field in _CURES else "on" for field in fields}


def check_mistakes(names: Iterable[str]) -> None:
    """Raises `UsageError` for a name that is no mistake's, with all that are."""
    known = mistakes()
    for name in names:
        if name not in known:
            raise UsageError(f"unknown bug {name!r}{did_you_mean(name, known)}; choose from {', '.join(sorted(known))}")


def with_mistakes(policy: Policy, names: Iterable[str]) -> Policy:
    """The policy that makes these mistakes, by name."""
    for name in names:
        policy = with_toggle(policy, name, mistakes()[name])
    return policy


def mistakes_in(policy: Policy) -> tuple[str, ...]:
    """Which mistakes a policy makes, by name."""
    parts = toggles()
    return tuple(
        name for name, setting in mistakes().items() if getattr(getattr(policy, parts[name]), name) is (setting == "on")
    )


def _default(toggle: str) -> bool | int | float | str:
    found: bool | int | float | str = getattr(_DEFAULT_POLICIES[toggles()[toggle]], toggle)
    return found


def _parsed_value(toggle: str, text: str) -> bool | int | float | str | None:
    default = _default(toggle)
    if isinstance(default, bool):
        answer = ON_OFF_WORDS.get(text.lower())
        return None if answer is None else answer == "on"
    if isinstance(default, str):
        return named(text, DECIDERS)
    if toggle.endswith("_us"):
        return _in_range_or_none(read_duration(text), _DURATION_US)
    number = _in_range_or_none(read_number(text), _RANGES[toggle])
    if number is None or isinstance(default, float):
        return number
    return int(number) if number == int(number) else None


def _in_range_or_none(value: float | None, limits: tuple[float, float]) -> float | None:
    return value if value is not None and limits[0] <= value <= limits[1] else None


def _expected_values_text(toggle: str) -> str:
    default = _default(toggle)
    if isinstance(default, bool):
        return "on or off"
    if isinstance(default, str):
        return ", ".join(DECIDERS)
    if toggle.endswith("_us"):
        return "a duration such as 150ms, between 1ms and 1h"
    kind = "a number" if isinstance(default, float) else "a whole number"
    return f"{kind} between {_RANGES[toggle][0]:g} and {_RANGES[toggle][1]:g}"


def values(toggle: str) -> tuple[str, ...]:
    """What a field may be set to, where it can be listed; for completion."""
    default = _default(toggle)
    return ("on", "off") if isinstance(default, bool) else DECIDERS if isinstance(default, str) else ()
