"""`[backend.NAME]` of a card: which servers a run has besides its own processes, and what they are called.

Law 1: the servers of a backend are processes like the others: `redis` alone, or `redlock1` to `redlock5`; members of a group are always
numbered (`kv1`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Literal

import msgspec

from cluster.backends.etcd.policy import policy_of as raft_policy_of
from cluster.backends.ringstore.policy import policy_of as store_policy_of
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.card.parts import NAME

COUNT_MAX = 9
# Kinds whose servers are one group of our own, and what reads their `policy` and `timers_ms`.
GROUPS = {"etcd": raft_policy_of, "ringstore": store_policy_of}


class Backend(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Servers that are not ours. `when`: "TOGGLE=VALUE", the only case in which they are needed; otherwise always.

    `policy` and `timers_ms` are for groups of our own: `etcd`, a Raft group (fields of its policy, and `heartbeat`, `election`, the
    smallest timeout, `spread`, how far above it the largest is, `lease`, the life of the leases that processes ask for: an etcd that is
    somebody else's may give none so short), and `ringstore`, a replicated store (`cluster/backends/ringstore/policy.py` lists them). A
    value may be `$toggle`; timers follow the scale. A hot toggle reaches a group that runs.

    `restarts_ms`: after these waits a server is started again that has ended by itself, as a node of a store does that finds no seed.
    Without them its end is that of the run.

    `registry` is for `ringstore`: the backend above it, of the kind `etcd`, in which its nodes look up who of them is the seed.

    `own_only`: "TOGGLE=VALUE": what an `etcd` that is not our own group cannot do. A run with it is refused there.

    `replicate` is for `redis`: the first server's data goes to the others, asynchronously. A `[[link]]` from a replica to the backend
    lays a proxy between the two.
    """

    use: str
    kind: Literal["redis", "etcd", "mqtt", "ringstore"] = "redis"
    count: int = 1
    when: str = ""
    policy: dict[str, str] = {}
    timers_ms: dict[str, str | int | float] = {}
    replicate: bool = False
    restarts_ms: tuple[float, ...] = ()
    registry: str = ""
    own_only: tuple[str, ...] = ()


def server_names(name: str, backend: Backend) -> tuple[str, ...]:
    """The processes of a backend."""
    if backend.count == 1 and backend.kind not in GROUPS:
        return (name,)
    return tuple(f"{name}{i}" for i in range(1, backend.count + 1))


def replicas(name: str, backend: Backend | None) -> tuple[str, ...]:
    """Its servers that follow the first one, and may do so through a proxy."""
    return server_names(name, backend)[1:] if backend is not None and backend.replicate else ()


def needed_backends(backends: Mapping[str, Backend], toggles: Mapping[str, str]) -> dict[str, Backend]:
    """The backends that a run with these toggles needs."""
    settings = {f"{name}={value}" for name, value in toggles.items()}
    return {name: backend for name, backend in backends.items() if backend.when in {"", *settings}}


def options(backend: Backend, toggles: Mapping[str, str]) -> dict[str, Any]:
    """What its servers are configured with: toggles filled in."""
    parts: dict[str, Mapping[str, str | int | float]] = {"policy": backend.policy, "timers_ms": backend.timers_ms}
    filled = {
        part: {name: _with_toggle_value(value, toggles) for name, value in values.items()}
        for part, values in parts.items()
    }
    return {**filled, "replicate": backend.replicate, "count": backend.count}


def _with_toggle_value(value: str | float, toggles: Mapping[str, str]) -> str:
    text = str(value)
    return toggles[text[1:]] if text.startswith("$") else text


def server_count_errors(backends: Mapping[str, Backend]) -> Iterator[str]:
    """Yield an error for each backend whose `count` is out of range."""
    for name, backend in backends.items():
        if not 1 <= backend.count <= COUNT_MAX:
            yield f"backend.{name}.count: expected 1 to {COUNT_MAX}, not {backend.count}"


def backend_errors(
    backends: Mapping[str, Backend], toggles: Mapping[str, tuple[str, ...]], taken: set[str]
) -> Iterator[str]:
    """What is wrong with them, a line each. `toggles`: name -> values; `taken`: names of processes."""
    settings = {f"{name}={value}" for name, values in toggles.items() for value in values}
    above: dict[str, Backend] = {}
    for name, backend in backends.items():
        if not NAME.match(name):
            yield f"backend.{name}: invalid name {name!r}; expected a lowercase letter and up to 11 more letters or digits"
        for server in server_names(name, backend):
            if server in taken:
                yield f"backend.{name}: the name {server!r} is already used by another process"
            taken.add(server)
        for field, named in (("when", (backend.when,) if backend.when else ()), ("own_only", backend.own_only)):
            for setting in named:
                if setting not in settings:
                    yield f"backend.{name}.{field}: {setting!r} is not a SETTING=VALUE of this spec{did_you_mean(setting, settings)}"
        if errors := [*_option_errors(f"backend.{name}", backend, toggles)]:
            yield from errors
        else:
            yield from _registry_errors(f"backend.{name}", backend, above, toggles)
        above[name] = backend


def _option_errors(key: str, backend: Backend, toggles: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    if backend.replicate and (backend.kind != "redis" or backend.count < 2):
        yield f"{key}.replicate: requires kind 'redis' and a count of 2 or more"
    if backend.restarts_ms and (backend.kind != "ringstore" or min(backend.restarts_ms) <= 0):
        yield f"{key}.restarts_ms: requires kind 'ringstore' and delays above 0 ms"
    for part in ("policy", "timers_ms"):
        values = getattr(backend, part)
        if values and backend.kind not in GROUPS:
            yield f"{key}.{part}: requires kind {' or '.join(map(repr, GROUPS))}"
        unknown = [
            name for name, value in values.items() if str(value).startswith("$") and str(value)[1:] not in toggles
        ]
        for field in unknown:
            yield f"{key}.{part}.{field}: unknown setting {values[field]!r}{did_you_mean(values[field][1:], toggles)}"
        if unknown or backend.kind not in GROUPS:
            return
    for settings in _every_value(toggles):
        try:
            GROUPS[backend.kind](options(backend, settings), 1.0)
        except UsageError as error:
            yield f"{key}.{error}"
            return


def _registry_errors(
    key: str, backend: Backend, above: Mapping[str, Backend], toggles: Mapping[str, tuple[str, ...]]
) -> Iterator[str]:
    etcds = {name: other for name, other in above.items() if other.kind == "etcd"}
    if backend.registry and (backend.kind != "ringstore" or backend.registry not in etcds):
        yield f"{key}.registry: requires kind 'ringstore', and must name an 'etcd' backend defined earlier in the spec"
        return
    for settings in _every_value(toggles):
        if options(backend, settings)["policy"].get("seeds") == "registry" and backend.registry not in needed_backends(
            etcds, settings
        ):
            yield f"{key}.registry: must name a backend that is enabled whenever policy.seeds is 'registry'"
            return


def _every_value(toggles: Mapping[str, tuple[str, ...]]) -> Iterator[dict[str, str]]:
    """Settings in which each toggle has each of its values at least once."""
    for i in range(max(map(len, toggles.values()), default=0)):
        yield {name: values[i % len(values)] for name, values in toggles.items()}
