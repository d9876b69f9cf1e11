"""Builds the `Policy` (protocol settings) of the built-in Raft cluster from the backend options in an incident spec.

Keys of `timers_ms`:
    heartbeat: The heartbeat interval, in milliseconds or as a fraction of the election timeout T ("T/3", "T*0.9").
    election: The minimum election timeout.
    spread: The range of the randomized election timeout. With "wide", the maximum is twice the minimum, as in the Raft
        paper. With "narrow", it is 10% above the minimum.
    lease: The shortest lease TTL that clients request. The built-in cluster ignores this key. It matters when real etcd
        replaces that cluster, because etcd has a minimum TTL.

Times are in milliseconds. To speed up or slow down a run, `scale` multiplies all timers, including the defaults.
"""

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.commands.settings import setting_sections, with_setting
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS

# Defaults for a lock service that shares two cores with its clients: they tolerate scheduling delays, and elect a new
# leader within about a second.
HEARTBEAT_MS = "100"
ELECTION_MS = "500"
ELECTION_TIMEOUT_RATIOS = {"narrow": 1.1, "wide": 2.0}  # `spread` -> maximum / minimum election timeout
_TIMER_NAMES = ("heartbeat", "election", "spread", "lease")
_NUMBER = re.compile(r"\d+(\.\d+)?\Z")
_FRACTION_OF_TIMEOUT = re.compile(r"T(?:/(\d+(?:\.\d+)?)|\*(\d+(?:\.\d+)?))\Z")


def build_policy(options: Mapping[str, Any], scale: float) -> Policy:
    """Build the scaled policy from backend options. Raise `UsageError` for an unknown field or an invalid value."""
    timers: Mapping[str, str] = options.get("timers_ms", {})
    for name in timers:
        if name not in _TIMER_NAMES:
            raise UsageError(f"timers_ms: unknown timer {name!r}{did_you_mean(name, _TIMER_NAMES)}")
    election_ms = _parse_ms("election", timers.get("election", ELECTION_MS))
    heartbeat_ms = _parse_heartbeat_ms(timers.get("heartbeat", HEARTBEAT_MS), election_ms)
    lease_ms(options)
    spread = timers.get("spread", "wide")
    if spread not in ELECTION_TIMEOUT_RATIOS:
        raise UsageError(f"timers_ms.spread: expected {' or '.join(ELECTION_TIMEOUT_RATIOS)}, not {spread!r}")
    policy = _build_timer_policy(heartbeat_ms * scale, election_ms * scale, ELECTION_TIMEOUT_RATIOS[spread])
    for field, value in options.get("policy", {}).items():
        if field not in setting_sections():
            raise UsageError(f"policy: unknown field {field!r}{did_you_mean(field, setting_sections())}")
        policy = with_setting(policy, field, value)
    return policy


def lease_ms(options: Mapping[str, Any]) -> float:
    """Return the unscaled `lease` timer, or 0 if it is not set. Raise `UsageError` if it is invalid."""
    lease = options.get("timers_ms", {}).get("lease")
    return 0.0 if lease is None else _parse_ms("lease", lease)


def _build_timer_policy(heartbeat_ms: float, election_ms: float, max_to_min_timeout_ratio: float) -> Policy:
    election_min_us = round(election_ms * MS)
    raft = msgspec.structs.replace(
        Policy().raft,
        heartbeat_us=round(heartbeat_ms * MS),
        election_min_us=election_min_us,
        election_max_us=round(election_min_us * max_to_min_timeout_ratio),
        storage_stall_us=4 * election_min_us,
        transfer_timeout_us=2 * election_min_us,
    )
    # A node considers itself frozen after a clock gap that is longer than the election timeout.
    return Policy(raft=raft, freeze_gap_us=max(Policy().freeze_gap_us, election_min_us))


def _parse_heartbeat_ms(text: str, election_ms: float) -> float:
    fraction = _FRACTION_OF_TIMEOUT.match(text)
    if fraction is None or float(fraction[1] or fraction[2]) == 0:
        return _parse_ms("heartbeat", text, "milliseconds, or a fraction of the timeout such as T/3")
    return election_ms / float(fraction[1]) if fraction[1] else election_ms * float(fraction[2])


def _parse_ms(name: str, text: str, expected: str = "milliseconds") -> float:
    if not _NUMBER.match(text) or float(text) <= 0:
        raise UsageError(f"timers_ms.{name}: expected {expected}, not {text!r}")
    return float(text)
