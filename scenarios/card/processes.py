"""`[[proc]]` of a card: the processes that a run brings itself, one, or many that are alike, and what each is started with."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from cluster.commands.words import did_you_mean
from scenarios.card.links import PROXY_PREFIX
from scenarios.card.parts import NAME, Part, find_trigger

COUNT_MAX = 64
_PROXY = re.compile(rf"{PROXY_PREFIX}\d+\Z")


class Proc(Part, frozen=True):
    """One process. `$name` in `args` is a toggle's value, `$workload` what the generator made. Numbers named `_ms` follow the scale.

    `count`: so many that differ in nothing but their names: `n` with 50 are `n1` to `n50`.
    `editor`: somebody at a keyboard can write in it (`process.obey_keyboard`).
    `calm`: arguments in the place of those that bring the trouble about, where it is growth or a burst and no fault: for a run without.
    """

    name: str
    app: str
    count: int = 0  # 0: one, which is named as it stands here
    args: dict[str, Any] = msgspec.field(default_factory=dict)
    calm: dict[str, Any] = msgspec.field(default_factory=dict)
    client: bool = False  # the run is over when all clients are done
    editor: bool = False
    start_on: str = ""  # "trace:EVENT@PROCESS"; otherwise before the start
    when: str = ""  # "TOGGLE=VALUE", the only case in which it is there; otherwise always

    @property
    def module(self) -> str:
        """What it runs, below `scenarios`."""
        return self.app

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(f"{self.name}{number}" for number in range(1, self.count + 1)) or (self.name,)


def numbered_processes(procs: Iterable[Proc]) -> tuple[Proc, ...]:
    """Every process by itself."""
    return tuple(msgspec.structs.replace(proc, name=name, count=0) for proc in procs for name in proc.names)


def arguments(proc: Proc, toggles: Mapping[str, str], workload: Any, scale: float) -> dict[str, Any]:
    """What a process is started with: toggles filled in, durations scaled."""
    found = {}
    for name, value in proc.args.items():
        if value == "$workload":
            value = workload
        elif isinstance(value, str) and value.startswith("$"):
            value = toggles[value[1:]]
        found[name] = float(value) * scale if name.endswith("_ms") else value
    return found


def process_count_errors(procs: Iterable[Proc]) -> Iterator[str]:
    """Yield an error for each process entry whose `count` is out of range."""
    for i, proc in enumerate(procs):
        if not 0 <= proc.count <= COUNT_MAX:
            yield f"proc[{i}].count: expected at most {COUNT_MAX}, not {proc.count}"


def proc_errors(
    procs: tuple[Proc, ...], toggles: Mapping[str, tuple[str, ...]], hot: Container[str], *, proxies: bool
) -> Iterator[str]:
    """What is wrong with them, a line each. `toggles`: name -> values; `hot`: those that may change; `proxies`: there are some."""
    processes: dict[str, int] = {}  # name -> the first entry that has it
    settings = {f"{name}={value}" for name, values in toggles.items() for value in values}
    for i, proc in enumerate(procs):
        key = f"proc[{i}]"
        if not all(map(NAME.match, proc.names)):
            yield f"{key}.name: invalid name {proc.names[-1]!r}; expected a lowercase letter and up to 11 more letters or digits"
        if proxies and any(map(_PROXY.match, proc.names)):
            yield f"{key}.name: the name {proc.name!r} is reserved for a link proxy"
        for name in proc.names:
            if processes.setdefault(name, i) != i:
                yield f"{key}.name: the name {name!r} is already used by proc[{processes[name]}]"
        if proc.when and proc.when not in settings:
            yield f"{key}.when: {proc.when!r} is not a SETTING=VALUE of this spec{did_you_mean(proc.when, settings)}"
        yield from _argument_errors(key, proc, toggles, hot)
    for i, proc in enumerate(procs):
        on = find_trigger(proc.start_on)
        if proc.start_on and (
            on is None or on.kind != "trace" or on.process not in processes or on.process in proc.names
        ):
            yield f"proc[{i}].start_on: expected 'trace:EVENT@PROCESS' with another process of this spec, not {proc.start_on!r}"


def _argument_errors(key: str, proc: Proc, toggles: Mapping[str, Any], hot: Container[str]) -> Iterator[str]:
    for name, value in proc.args.items():
        if not isinstance(value, str) or not value.startswith("$"):
            continue
        if value[1:] not in toggles and value != "$workload":
            yield f"{key}.args.{name}: {value!r} is neither $workload nor a setting{did_you_mean(value[1:], toggles)}"
        if value[1:] in hot:
            yield f"{key}.args.{name}: {value[1:]} is a live setting, but arguments are read only at startup; use process.toggle()"
    for name in proc.calm.keys() - proc.args.keys():
        yield f"{key}.calm.{name}: must override a key of `args`{did_you_mean(name, proc.args)}"
