"""Validates the `[[fault]]` tables of an incident spec (`scenarios.spec.faults`).

Invariants:
- A key that the fault's type does not use is rejected rather than ignored.
- Both variants must get the same faults. A fault's condition, such as `when = "bus=mqtt"`, may therefore test only a
  setting that has the same value in both variants.
"""

from collections.abc import Iterator, Mapping
from typing import get_args

import msgspec

from scenarios.spec.fault_types import FAULT_NAMES, FAULT_TYPES, FaultType
from scenarios.spec.faults import FAILPOINT_FAULTS, LINK_FAULTS, RESPONSE_FAULTS, Fault
from scenarios.spec.link_targets import parse_link_target, parse_one_way_link, selected_links
from scenarios.spec.links import LinkSpec, faultable_pairs, plan_proxies
from scenarios.spec.messages import format_choices
from scenarios.spec.parts import duration_errors, find_trigger, unknown_setting_error

_SIGNAL_FAULTS: tuple[FaultType, ...] = ("pause", "kill", "term")
_TYPE_SPECIFIC_FIELDS = (
    "duration_ms",
    "hold",
    "where",
    "method",
    "hits",
    "in_turn",
    "delay_ms",
    "jitter_ms",
    "percent",
    "skew_ms",
)
# Field -> the description of its valid values, for error messages.
_EXPECTED_VALUE_BY_FIELD = {
    "duration_ms": "a number, a setting whose name ends in _ms, or 'SETTING * NUMBER'",
    "delay_ms": "a number, a setting whose name ends in _ms, or 'SETTING * NUMBER'",
    "percent": "a percentage greater than 0 and at most 100",
    "skew_ms": "the clock offset in milliseconds, such as 500 or -500",
    "where": "{ FIELD = [VALUES] }",
}
_FAULT_WITH_DEFAULTS = Fault(type="restart", target="")
_ATTRIBUTE_BY_KEY = {field.encode_name: field.name for field in msgspec.structs.fields(Fault)}


class SpecNames(msgspec.Struct, frozen=True):
    """The names that a fault may refer to.

    Attributes:
        servers_by_backend: The names of each backend's servers.
        builtin_clusters: The backends that faultline implements itself. Links between their servers support faults.
        valid_assignments: Every valid `SETTING=VALUE`.
        shared_settings: The names of the settings that have the same value in both variants.
        numbered_processes: The processes that share one definition in the spec, such as `{"w": ("w1", "w2")}`.
    """

    processes: frozenset[str]
    servers_by_backend: Mapping[str, tuple[str, ...]]
    builtin_clusters: frozenset[str]
    links: tuple[LinkSpec, ...]
    setting_names: frozenset[str]
    valid_assignments: frozenset[str]
    shared_settings: frozenset[str]
    numbered_processes: Mapping[str, tuple[str, ...]] = {}

    @property
    def processes_and_servers(self) -> frozenset[str]:
        return self.processes | {server for servers in self.servers_by_backend.values() for server in servers}


def fault_errors(key: str, fault: Fault, known: SpecNames) -> Iterator[str]:
    yield from _trigger_errors(key, fault, known)
    yield from _field_errors(key, fault)
    if fault.optional and fault.do not in LINK_FAULTS:
        yield f"{key}.optional: applies only to network faults; remove it"
    for name in ("at_ms", "after_ms", "duration_ms", "delay_ms", "jitter_ms"):
        duration = getattr(fault, _ATTRIBUTE_BY_KEY[name])
        if duration is not None:
            yield from duration_errors(f"{key}.{name}", duration, known.setting_names)
    if fault.do == "skew" and fault.target not in known.processes:
        yield f"{key}.target: the target of a skew fault must be a process of this spec, not {fault.target!r}"
    elif fault.in_turn:
        if fault.target not in known.numbered_processes or not fault.on.startswith("trace:"):
            yield f"{key}.in_turn: requires a target process with a `count`, and a trigger 'trace:EVENT@PROCESS'"
    elif fault.do in LINK_FAULTS:
        yield from _link_errors(f"{key}.target", fault, known)
    elif (unknown := _unknown_target_error(fault.target, known)) is not None:
        yield f"{key}.target: {unknown}"
    setting_name = fault.when.partition("=")[0]
    if fault.when and fault.when not in known.valid_assignments:
        yield unknown_setting_error(f"{key}.when", fault.when, known.valid_assignments)
    elif fault.when and setting_name not in known.shared_settings:
        yield f"{key}.when: {setting_name!r} differs between the variants, but both variants must have the same faults"


def _trigger_errors(key: str, fault: Fault, known: SpecNames) -> Iterator[str]:
    trigger = find_trigger(fault.on)
    at_failpoint = trigger is not None and trigger.kind == "failpoint"
    # An unknown target has its own error.
    is_process_fault = fault.do in FAILPOINT_FAULTS and _unknown_target_error(fault.target, known) is None
    if bool(fault.on) == (fault.at_ms is not None):
        yield f"{key}: set either the `trigger` key or the `at_ms` key, but not both"
    elif trigger is not None and trigger.process not in known.processes:
        yield f"{key}.trigger: unknown process {trigger.process!r}{format_choices(trigger.process, known.processes)}"
    elif fault.on and trigger is None:
        yield (
            f"{key}.trigger: invalid trigger {fault.on!r}; expected 'failpoint:NAME@PROCESS' or 'trace:EVENT@PROCESS', "
            "where PROCESS is a process in this spec"
        )
    elif trigger is not None and at_failpoint and is_process_fault and trigger.process != fault.target:
        yield f"{key}.target: expected {trigger.process!r}, the process that contains the failpoint"
    yield from _trigger_option_errors(key, fault, at_failpoint=at_failpoint)


def _trigger_option_errors(key: str, fault: Fault, *, at_failpoint: bool) -> Iterator[str]:
    if at_failpoint and fault.do not in FAILPOINT_FAULTS:
        yield (
            f"{key}.trigger: a failpoint cannot trigger {fault.type!r} faults; "
            "use 'trace:EVENT@PROCESS' (failpoints are traced too) or `at_ms`"
        )
    if at_failpoint and fault.after_ms:
        yield f"{key}.after_ms: cannot be used with a failpoint trigger"
    if not at_failpoint and fault.do == "delay":
        yield f"{key}.trigger: a 'delay' fault requires a failpoint trigger"
    if not at_failpoint and fault.block_earlier_hits:
        yield f"{key}.hold: requires a failpoint trigger"
    if (
        fault.block_earlier_hits
        and fault.block_earlier_hits is not True
        and not 0 < fault.block_earlier_hits < fault.nth
    ):
        yield f"{key}.hold: expected `true`, or a number less than `nth` ({fault.nth}), not {fault.block_earlier_hits}"
    if not at_failpoint and fault.where and fault.do not in RESPONSE_FAULTS:
        yield f"{key}.where: requires a failpoint trigger, unless the fault is 'drop_response' or 'hold_response'"
    for name, number in (("nth", fault.nth), ("hits", fault.times_per_value)):
        if number < 1:
            yield f"{key}.{name}: expected 1 or more, not {number}"


def _field_errors(key: str, fault: Fault) -> Iterator[str]:
    info = FAULT_TYPES[fault.do]
    for name in _TYPE_SPECIFIC_FIELDS:
        attribute = _ATTRIBUTE_BY_KEY[name]
        given = getattr(fault, attribute) != getattr(_FAULT_WITH_DEFAULTS, attribute)
        if name in info.required and not given:
            yield (f"{key}.{name}: required for {fault.type!r} faults; expected {_EXPECTED_VALUE_BY_FIELD[name]}")
        elif given and name not in (*info.required, *info.optional):
            yield f"{key}.{name}: not supported by {fault.type!r} faults; remove it"
    if fault.where and (len(fault.where) != 1 or not all(fault.where.values())):
        yield f"{key}.where: must list exactly one field, with at least one value to match"
    if fault.where and fault.nth > 1:
        yield f"{key}.nth: must be 1 when `where` is set, not {fault.nth}"
    if (
        fault.do in _SIGNAL_FAULTS
        and fault.where
        and (fault.times_per_value, *map(len, fault.where.values())) != (1, 1)
    ):
        yield f"{key}.where: expected one value and `hits = 1`, because a {fault.do} fault is injected only once"
    if not 0 <= fault.percent <= 100:
        yield f"{key}.percent: expected 0 to 100, not {fault.percent:g}"


def _link_errors(key: str, fault: Fault, known: SpecNames) -> Iterator[str]:
    sides = parse_link_target(fault.target)
    if sides is None:
        yield f"{key}: expected links in the form 'A B | C D' or 'A > B', not {fault.target!r}"
        return
    for word in (word for group in sides.groups for word in group):
        if (unknown := _unknown_target_error(word, known)) is not None:
            yield f"{key}: {unknown}"
            return
    proxies = plan_proxies(known.links, known.servers_by_backend)
    crossing = selected_links(sides, lambda word: known.servers_by_backend.get(word.partition(".")[0], (word,)))
    rpc_links = {(proxy.src, proxy.dst) for proxy in proxies if proxy.dst in known.processes}
    if fault.do in RESPONSE_FAULTS and parse_one_way_link(fault.target) not in rpc_links:
        yield (
            f"{key}: invalid target {fault.target!r} for a {fault.do!r} fault; "
            "expected 'CLIENT > SERVER', where a [[link]] connects the two processes"
        )
    elif crossing.isdisjoint(faultable_pairs(known.links, known.servers_by_backend, known.builtin_clusters)):
        yield (
            f"{key}: faults cannot be injected on any link in {fault.target!r}; "
            "add a [[link]] table, or name servers of the same built-in cluster"
        )
    elif fault.do == "loss" and any(one.links & crossing for one in proxies if one.dst not in known.processes):
        yield f"{key}: loss is not supported on a TCP connection to a server; use 'partition', 'latency' or 'reset'"


def _unknown_target_error(target: str, known: SpecNames) -> str | None:
    """Return an error message if `target` is unknown, else None.

    In a target that names a role, such as `kv.leader`, the part before the dot must be a backend.
    """
    name, dot, _ = target.partition(".")
    if name in known.servers_by_backend or (name in known.processes_and_servers and not dot):
        return None
    return (
        f"unknown process {target!r}{format_choices(name, (*known.processes_and_servers, *known.servers_by_backend))}"
    )


assert {FAULT_NAMES.get(recorded, recorded) for recorded in FAULT_TYPES} == set(get_args(FaultType))
