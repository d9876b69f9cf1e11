"""The `[[process]]` tables of an incident spec: the application processes of a run and their arguments."""

import re
from collections.abc import Container, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from scenarios.spec.links import PROXY_PREFIX
from scenarios.spec.messages import format_choices
from scenarios.spec.parts import NAME, SpecTable, find_trigger, unknown_setting_error

COUNT_MAX = 64  # processes per `[[process]]` table
_PROXY_NAME = re.compile(rf"{PROXY_PREFIX}\d+\Z")


class ProcessSpec(SpecTable, frozen=True):
    """One process, or a group of identical ones.

    Attributes:
        module: The module that the process runs, relative to `scenarios`. A pack names a module in its own
            directory instead.
        count: The number of copies to start. For example, the name `n` with a count of 50 gives `n1` to `n50`. A count
            of 0 starts one process, whose name has no number.
        args: `$name` expands to a setting's value and `$workload` to the generated workload. Numbers whose key ends
            in `_ms` are multiplied by the time scale.
        baseline_args: Overrides of `args` for a run without faults. They are needed if load or data growth, rather
            than a fault, causes the incident.
        client: Whether it is a client. The run ends when all clients have finished.
        editor: Whether the user can send text to it with the `type` command.
        start_on: The trace event that starts the process, as "trace:EVENT@PROCESS". By default, the process starts
            before the workload.
        when: A condition, "SETTING=VALUE". The process is started only if the condition holds.
    """

    name: str
    module: str
    count: int = 0
    args: dict[str, Any] = msgspec.field(default_factory=dict)
    baseline_args: dict[str, Any] = msgspec.field(default_factory=dict)
    client: bool = False
    editor: bool = False
    start_on: str = ""
    when: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the processes that this table starts."""
        return tuple(f"{self.name}{number}" for number in range(1, self.count + 1)) or (self.name,)


def expand_process_counts(procs: Iterable[ProcessSpec]) -> tuple[ProcessSpec, ...]:
    """Expand each table that has a `count` into individual processes."""
    return tuple(msgspec.structs.replace(proc, name=name, count=0) for proc in procs for name in proc.names)


def resolve_arguments(proc: ProcessSpec, settings: Mapping[str, str], workload: Any, scale: float) -> dict[str, Any]:
    """Return a process's arguments with settings substituted and durations scaled."""
    found = {}
    for name, value in proc.args.items():
        if value == "$workload":
            value = workload
        elif isinstance(value, str) and value.startswith("$"):
            value = settings[value[1:]]
        found[name] = float(value) * scale if name.endswith("_ms") else value
    return found


def process_count_errors(procs: Iterable[ProcessSpec]) -> Iterator[str]:
    """Yield an error for each table whose `count` is out of range."""
    for i, proc in enumerate(procs):
        if not 0 <= proc.count <= COUNT_MAX:
            yield f"process[{i}].count: expected at most {COUNT_MAX}, not {proc.count}"


def with_valid_counts(procs: Iterable[ProcessSpec]) -> tuple[ProcessSpec, ...]:
    """Return the tables with each `count` clamped to its valid range, so that validation can continue."""
    return tuple(msgspec.structs.replace(proc, count=min(max(0, proc.count), COUNT_MAX)) for proc in procs)


def proc_errors(
    procs: tuple[ProcessSpec, ...],
    allowed_values: Mapping[str, tuple[str, ...]],
    live_settings: Container[str],
    *,
    has_proxies: bool,
) -> Iterator[str]:
    """Yield the validation errors of the processes.

    Args:
        allowed_values: The values of each setting.
        live_settings: The names of the settings that can be changed during a run.
        has_proxies: Whether the spec has `[[link]]` tables. Links run through proxy processes, whose names (x1, x2, …)
            are then reserved.
    """
    processes: dict[str, int] = {}  # name -> the first entry that has it
    settings = {f"{name}={value}" for name, values in allowed_values.items() for value in values}
    for i, proc in enumerate(procs):
        key = f"process[{i}]"
        if not all(map(NAME.match, proc.names)):
            yield (
                f"{key}.name: invalid name {proc.names[-1]!r}; "
                "expected 1 to 12 lowercase letters or digits, starting with a letter"
            )
        if has_proxies and any(map(_PROXY_NAME.match, proc.names)):
            yield f"{key}.name: the name {proc.name!r} is reserved for a link proxy"
        for name in proc.names:
            if processes.setdefault(name, i) != i:
                yield f"{key}.name: the name {name!r} is already used by process[{processes[name]}]"
        if proc.when and proc.when not in settings:
            yield unknown_setting_error(f"{key}.when", proc.when, settings)
        yield from _argument_errors(key, proc, allowed_values, live_settings)
    for i, proc in enumerate(procs):
        trigger = find_trigger(proc.start_on)
        if proc.start_on and (
            trigger is None
            or trigger.kind != "trace"
            or trigger.process not in processes
            or trigger.process in proc.names
        ):
            yield (
                f"process[{i}].start_on: expected 'trace:EVENT@PROCESS', where PROCESS is another process in this "
                f"spec, not {proc.start_on!r}"
            )


def _is_number(value: Any) -> bool:
    try:
        float(value)
    except TypeError, ValueError:
        return False
    return True


def _argument_errors(
    key: str, proc: ProcessSpec, settings: Mapping[str, Any], live_settings: Container[str]
) -> Iterator[str]:
    for name, value in proc.args.items():
        is_reference = isinstance(value, str) and value.startswith("$")
        if name.endswith("_ms") and not all(map(_is_number, settings.get(value[1:], ()) if is_reference else [value])):
            yield f"{key}.args.{name}: expected milliseconds, because the key ends in _ms, not {value!r}"
        if not is_reference:
            continue
        if value[1:] not in settings and value != "$workload":
            valid = format_choices(value, ["$workload", *(f"${setting}" for setting in settings)])
            yield f"{key}.args.{name}: {value!r} is neither $workload nor a setting{valid}"
        if value[1:] in live_settings:
            yield (
                f"{key}.args.{name}: {value[1:]} is a live setting, but arguments are read only at startup; "
                "read it with process.setting() instead"
            )
    for name in proc.baseline_args.keys() - proc.args.keys():
        choices = format_choices(name, proc.args)
        yield f"{key}.baseline_args.{name}: cannot override a key that is not in `args`{choices}"
