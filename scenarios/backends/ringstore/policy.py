"""Converts the options in an incident spec to the `Policy` of a ring store.

The options are two tables of strings, `policy` and `timers_ms`. For example, `policy.factor = "3"` keeps three replicas
of each key. Each boolean field of `RingstorePolicy` is also a `policy` key, set to "on" or "off". The remaining keys
are listed below.

Replication:
    policy.factor: The number of replicas: "3", or "eu:3 us:3" per data center.
    policy.placement: "topology" places replicas per data center; "simple" ignores data centers.
    policy.racks: The number of racks per data center. By default, each node has its own rack.
    policy.tokens: The number of positions that each node has on the hash ring.
    timers_ms.write_timeout, timers_ms.read_timeout: The request timeouts.

Repair:
    policy.hints: Where hints are stored: "memory", "durable" (on disk) or "off".
    policy.read_repair: "blocking", "background" or "off".
    timers_ms.hint_every: The interval between attempts to deliver hints.
    timers_ms.hint_window: How long a replica may be down before no more hints are kept for it.
    timers_ms.repair_every: The anti-entropy interval, or "off".

Failure detection:
    policy.detector: A fixed "timeout", or a φ accrual detector: "phi_exponential", "phi_normal" or "akka".
    policy.phi: The threshold of a φ detector.
    policy.local_pause: With "on", a node that was paused itself suspects no peer for a while.
    policy.on_suspect: "mark_down" marks a suspected peer as down; "decommission" removes it from the ring.
    timers_ms.suspect: The timeout of the "timeout" detector.
    timers_ms.gossip: The gossip interval.

Restarts:
    policy.seeds: "none", "one", "each_rack", or "registry" to look the seed up in a key-value store.
    policy.on_no_seed: What a node does if it reaches no seed: "exit" or "wait".
    policy.order: Whether nodes restart "together", or one second apart: "seeds_first" or "seeds_last".
    timers_ms.ring_delay: How long a node searches for a seed.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RingstorePolicy
from cluster.core.types import MS, SECOND, Micros

_CHOICES_BY_STORE_FIELD: Final = {
    "hints": ("memory", "durable", "off"),
    "read_repair": ("blocking", "background", "off"),
}
_CHOICES_BY_LAYOUT_FIELD: Final = {
    "racks": tuple("123456789"),
    "tokens": tuple("123456789"),
    "seeds": ("none", "one", "each_rack", "registry"),
    "order": ("together", "seeds_first", "seeds_last"),
}
_BOOLEAN_FIELDS: Final = tuple(
    name for name, value in msgspec.structs.asdict(RingstorePolicy()).items() if isinstance(value, bool)
)
_TIMER_NAMES: Final = (
    "write_timeout",
    "read_timeout",
    "hint_every",
    "hint_window",
    "repair_every",
    "ring_delay",
    "gossip",
    "suspect",
)
_DETECTOR_BY_SPEC_NAME: Final = {
    "timeout": "timeout",
    "phi_exponential": "cassandra",
    "phi_normal": "normal",
    "akka": "akka",
}
_POLICY_FIELD_NAMES: Final = (
    "factor",
    "placement",
    "on_suspect",
    "detector",
    "phi",
    "local_pause",
    "on_no_seed",
    *_CHOICES_BY_LAYOUT_FIELD,
    *_CHOICES_BY_STORE_FIELD,
    *_BOOLEAN_FIELDS,
)
_REPLICATION_FACTOR: Final = re.compile(r"(?:([a-z][a-z0-9]*):)?([1-9])\Z")
_TIMER_MAX_US: Final = 86_400 * SECOND
# Policy fields with this suffix are durations, and are scaled.
_TIME_SUFFIX: Final = "_us"


def build_policy(options: Mapping[str, Any], scale: float) -> Policy:
    """Build the policy from `options`, with every timer multiplied by `scale`, including the default timers.

    Raise `UsageError` for an unknown key, an invalid value, or more replicas than nodes.
    """
    fields = options.get("policy", {})
    timers = options.get("timers_ms", {})
    for known, given, part in ((_POLICY_FIELD_NAMES, fields, "policy"), (_TIMER_NAMES, timers, "timers_ms")):
        for name in given:
            if name not in known:
                raise UsageError(f"{part}: unknown field {name!r}{did_you_mean(name, known)}")
    times_us = {name: _parse_time_us(name, value) for name, value in timers.items()}
    gossip = GossipPolicy(interval_us=times_us.pop("gossip", GossipPolicy().interval_us))
    detect = _build_detector_policy(fields, times_us.pop("suspect", 0))
    store: dict[str, Any] = {
        **_parse_store_fields(fields),
        **{f"{name}_us": time_us for name, time_us in times_us.items()},
    }
    if "count" in options:
        _check_node_count(store["factors"], options["count"])
    return Policy(
        ringstore=_with_scaled_times(RingstorePolicy(**store), scale),
        gossip=_with_scaled_times(gossip, scale),
        detect=_with_scaled_times(detect, scale),
        freeze_gap_us=round(Policy().freeze_gap_us * max(1.0, scale)),
    )


def _parse_store_fields(fields: Mapping[str, str]) -> dict[str, Any]:
    store: dict[str, Any] = {}
    for name, value in fields.items():
        if name == "on_suspect":
            store["removal_on_suspicion"] = (
                _check_choice("policy.on_suspect", value, ("mark_down", "decommission")) == "decommission"
            )
        elif name == "on_no_seed":
            store[name] = _check_choice("policy.on_no_seed", value, ("exit", "wait"))
        elif name in _CHOICES_BY_LAYOUT_FIELD:
            _check_choice(f"policy.{name}", value, _CHOICES_BY_LAYOUT_FIELD[name])  # validated here, used by the layout
        elif name in _CHOICES_BY_STORE_FIELD:
            # Accept "on" for the first choice, so that an on/off setting can control this field.
            store[name] = _check_choice(
                f"policy.{name}",
                _CHOICES_BY_STORE_FIELD[name][0] if value == "on" else value,
                _CHOICES_BY_STORE_FIELD[name],
            )
        elif name in _BOOLEAN_FIELDS:
            store[name] = _check_choice(f"policy.{name}", value, ("off", "on")) == "on"
    factors = _parse_replication_factors(fields.get("factor", "3"))
    if _check_choice("policy.placement", fields.get("placement", "topology"), ("topology", "simple")) == "simple":
        factors = (("", max(replicas for _, replicas in factors)),)
    return {**store, "factors": factors}


def _build_detector_policy(fields: Mapping[str, str], suspect_us: Micros) -> DetectPolicy:
    """Build the failure detector policy from the `policy` table. `suspect_us` is `timers_ms.suspect`, or 0 if unset.

    If the table names no detector, use "timeout" when `suspect_us` is set, and "akka" otherwise.
    """
    defaults = DetectPolicy()
    detector = fields.get("detector", "timeout" if suspect_us else "akka")
    decider = _DETECTOR_BY_SPEC_NAME[_check_choice("policy.detector", detector, tuple(_DETECTOR_BY_SPEC_NAME))]
    threshold = float(_check_choice("policy.phi", fields.get("phi", "8"), ("5", "8", "12")))
    local_pause = _check_choice("policy.local_pause", fields.get("local_pause", "on"), ("off", "on"))
    return DetectPolicy(
        decider=decider,
        threshold=threshold,
        timeout_us=suspect_us or defaults.timeout_us,
        local_pause_us=defaults.local_pause_us if local_pause == "on" else 0,
    )


def data_centers(options: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the data centers named in `policy.factor`, in order, or ("dc1",) if it names none."""
    factors = _parse_replication_factors(options.get("policy", {}).get("factor", "3"))
    return tuple(dc or "dc1" for dc, _ in factors)


def _with_scaled_times(policy: Any, scale: float) -> Any:
    times = {
        name: round(value * scale)
        for name, value in msgspec.structs.asdict(policy).items()
        if name.endswith(_TIME_SUFFIX)
    }
    return msgspec.structs.replace(policy, **times)


def _parse_replication_factors(text: str) -> tuple[tuple[str, int], ...]:
    """Parse `policy.factor` into (data center, replication factor) pairs."""
    found = [_REPLICATION_FACTOR.match(part) for part in text.split()]
    if not found or None in found:
        raise UsageError(f"policy.factor: expected a replication factor such as 3 or eu:3 us:3, not {text!r}")
    factors = tuple((match[1] or "", int(match[2])) for match in found if match is not None)
    names = [dc for dc, _ in factors]
    if len(names) > 1 and (len({*names}) < len(names) or "" in names):
        raise UsageError(f"policy.factor: expected each data center to be named once, as in eu:3 us:3, not {text!r}")
    return factors


def _check_node_count(factors: tuple[tuple[str, int], ...], node_count: int) -> None:
    """Raise `UsageError` if a data center has fewer nodes than replicas."""
    # Divide the nodes among the data centers in the same way as `build_layout`.
    per_dc = -(-node_count // len(factors))
    for number, (dc, replicas) in enumerate(factors):
        available = max(0, min(per_dc, node_count - number * per_dc))
        if replicas > available:
            where = f"data center {dc} has only {available}" if dc else f"the backend has only {available}"
            raise UsageError(
                f"policy.factor: {replicas} replicas need {replicas} nodes, but {where}: "
                "lower the factor, or raise the backend's node count"
            )


def _check_choice(name: str, value: str, choices: tuple[str, ...]) -> str:
    if value not in choices:
        raise UsageError(f"{name}: invalid value {value!r} (choose from {', '.join(choices)})")
    return value


def _parse_time_us(name: str, text: str) -> Micros:
    if name == "repair_every" and text == "off":
        return 0
    try:
        time_us = round(float(text) * MS)
    except ValueError, OverflowError:  # not a number, or "inf"
        time_us = 0
    if not 0 < time_us <= _TIMER_MAX_US:
        raise UsageError(f"timers_ms.{name}: expected milliseconds, not {text!r}")
    return time_us
