"""What a card says of a replicated store, as the policy and the ring of its nodes.

Policy: `factor` (copies, "3", or "eu:3 us:3" for data centres), `placement` ("topology" minds them, "simple" does not), `hints`,
`read_repair`, `on_suspect` ("mark_down" or "decommission": whoever is convicted is removed), `detector` ("timeout", "phi_exponential",
"phi_normal", "akka"), `phi`, `local_pause` (after its own freeze a node convicts nobody for a while), and the fields of `RingstorePolicy`
that are switches. `racks` (so many in a data centre; else each node has its own), `tokens` of each node.
Of a start after the first: `seeds` whom a node must find before it serves ("none", "one", "each_rack", or "registry": whom that backend
names which the card gives as `registry`), `on_no_seed` ("exit", "wait"), and `order`, in which a runbook starts nodes ("together",
"seeds_first", "seeds_last": the others a second earlier).
Timers (`timers_ms`): `write_timeout`, `read_timeout`, `hint_every`, `hint_window`, `repair_every` ("off": replicas are never compared),
`ring_delay` (for how long seeds are looked for), `gossip`, `suspect` (a silence of so long convicts; without it the φ detector decides).

Law 1: the scale stretches all timers alike, those that a card does not name too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RingstorePolicy
from cluster.core.types import MS, SECOND, Micros

_CHOICES: Final = {"hints": ("memory", "durable", "off"), "read_repair": ("blocking", "background", "off")}
_LAYOUT_CHOICES: Final = {
    "racks": tuple("123456789"),
    "tokens": tuple("123456789"),
    "seeds": ("none", "one", "each_rack", "registry"),
    "order": ("together", "seeds_first", "seeds_last"),
}
_SWITCHES: Final = tuple(
    name for name, value in msgspec.structs.asdict(RingstorePolicy()).items() if isinstance(value, bool)
)
_TIMERS: Final = (
    "write_timeout",
    "read_timeout",
    "hint_every",
    "hint_window",
    "repair_every",
    "ring_delay",
    "gossip",
    "suspect",
)
_DETECTORS: Final = {"timeout": "timeout", "phi_exponential": "cassandra", "phi_normal": "normal", "akka": "akka"}
_FIELDS: Final = (
    "factor",
    "placement",
    "on_suspect",
    "detector",
    "phi",
    "local_pause",
    "on_no_seed",
    *_LAYOUT_CHOICES,
    *_CHOICES,
    *_SWITCHES,
)
_FACTOR: Final = re.compile(r"(?:([a-z][a-z0-9]*):)?([1-9])\Z")
_TIMER_MAX_US: Final = 86_400 * SECOND
# Every field of the policies below that is a time.
_TIME_SUFFIX: Final = "_us"


def policy_of(options: Mapping[str, Any], scale: float) -> Policy:
    """Raises `UsageError` for a field or a value that there is not, and for more copies than the `count` of nodes can hold."""
    said = options.get("policy", {})
    timers = options.get("timers_ms", {})
    for known, given, part in ((_FIELDS, said, "policy"), (_TIMERS, timers, "timers_ms")):
        for name in given:
            if name not in known:
                raise UsageError(f"{part}: unknown field {name!r}{did_you_mean(name, known)}")
    times_us = {name: _time_us(name, value) for name, value in timers.items()}
    gossip = GossipPolicy(interval_us=times_us.pop("gossip", GossipPolicy().interval_us))
    detect = _detect_policy(said, times_us.pop("suspect", 0))
    store: dict[str, Any] = {**_store_settings(said), **{f"{name}_us": time_us for name, time_us in times_us.items()}}
    if "count" in options:
        _check_node_count(store["factors"], options["count"])
    return Policy(
        ringstore=_with_scaled_times(RingstorePolicy(**store), scale),
        gossip=_with_scaled_times(gossip, scale),
        detect=_with_scaled_times(detect, scale),
        freeze_gap_us=round(Policy().freeze_gap_us * max(1.0, scale)),
    )


def _store_settings(said: Mapping[str, str]) -> dict[str, Any]:
    store: dict[str, Any] = {}
    for name, value in said.items():
        if name == "on_suspect":
            store["removal_on_suspicion"] = (
                _checked_choice("policy.on_suspect", value, ("mark_down", "decommission")) == "decommission"
            )
        elif name == "on_no_seed":
            store[name] = _checked_choice("policy.on_no_seed", value, ("exit", "wait"))
        elif name in _LAYOUT_CHOICES:
            _checked_choice(f"policy.{name}", value, _LAYOUT_CHOICES[name])  # the layout's
        elif name in _CHOICES:
            # "on" is the usual way: what a toggle of two values says.
            store[name] = _checked_choice(
                f"policy.{name}", _CHOICES[name][0] if value == "on" else value, _CHOICES[name]
            )
        elif name in _SWITCHES:
            store[name] = _checked_choice(f"policy.{name}", value, ("off", "on")) == "on"
    factors = _factors(said.get("factor", "3"))
    if _checked_choice("policy.placement", said.get("placement", "topology"), ("topology", "simple")) == "simple":
        factors = (("", max(copies for _, copies in factors)),)
    return {**store, "factors": factors}


def _detect_policy(said: Mapping[str, str], suspect_us: Micros) -> DetectPolicy:
    """A time-out alone decides where nothing else is said."""
    usual = DetectPolicy()
    decider = said.get("detector", "timeout" if suspect_us else "akka")
    return DetectPolicy(
        decider=_DETECTORS[_checked_choice("policy.detector", decider, tuple(_DETECTORS))],
        threshold=float(_checked_choice("policy.phi", said.get("phi", "8"), ("5", "8", "12"))),
        timeout_us=suspect_us or usual.timeout_us,
        local_pause_us=usual.local_pause_us
        if _checked_choice("policy.local_pause", said.get("local_pause", "on"), ("off", "on")) == "on"
        else 0,
    )


def data_centres(options: Mapping[str, Any]) -> tuple[str, ...]:
    """Those that the factor names, in its order; one, where it names none."""
    factors = _factors(options.get("policy", {}).get("factor", "3"))
    return tuple(dc or "dc1" for dc, _ in factors)


def _with_scaled_times(policy: Any, scale: float) -> Any:
    times = {
        name: round(value * scale)
        for name, value in msgspec.structs.asdict(policy).items()
        if name.endswith(_TIME_SUFFIX)
    }
    return msgspec.structs.replace(policy, **times)


def _factors(text: str) -> tuple[tuple[str, int], ...]:
    found = [_FACTOR.match(part) for part in text.split()]
    if not found or None in found:
        raise UsageError(f"policy.factor: expected a replication factor such as 3 or eu:3 us:3, not {text!r}")
    factors = tuple((match[1] or "", int(match[2])) for match in found if match is not None)
    names = [dc for dc, _ in factors]
    if len(names) > 1 and (len({*names}) < len(names) or "" in names):
        raise UsageError(f"policy.factor: expected each data center to be named once, as in eu:3 us:3, not {text!r}")
    return factors


def _check_node_count(factors: tuple[tuple[str, int], ...], nodes: int) -> None:
    """The first nodes are in the first data centre, as the layout deals them."""
    each = -(-nodes // len(factors))
    for number, (dc, copies) in enumerate(factors):
        there = max(0, min(each, nodes - number * each))
        if copies > there:
            where = f"data center {dc} has {there}" if dc else f"there are {there}"
            raise UsageError(
                f"policy.factor: {copies} replicas need {copies} nodes, but {where}: lower the factor, or raise the backend's node count"
            )


def _checked_choice(name: str, value: str, among: tuple[str, ...]) -> str:
    if value not in among:
        raise UsageError(f"{name}: expected {', '.join(among)}, not {value!r}")
    return value


def _time_us(name: str, text: str) -> Micros:
    if name == "repair_every" and text == "off":
        return 0
    try:
        time_us = round(float(text) * MS)
    except (ValueError, OverflowError):  # no number, or "inf"
        time_us = 0
    if not 0 < time_us <= _TIMER_MAX_US:
        raise UsageError(f"timers_ms.{name}: expected milliseconds, not {text!r}")
    return time_us
