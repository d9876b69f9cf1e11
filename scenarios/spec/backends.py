"""The `[backend.NAME]` tables of an incident spec: the servers that a run needs besides its application processes.

The kinds `etcd` and `ringstore` (a Cassandra-style store) run as built-in clusters, which faultline implements itself.

A single server has the name of its backend, such as `redis`. Several servers are numbered, such as `redlock1` to
`redlock5`. The servers of a built-in cluster are numbered even if there is only one.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Literal

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.backends.etcd.policy import build_policy as build_raft_policy
from scenarios.backends.ringstore.policy import build_policy as build_store_policy
from scenarios.spec.parts import NAME, unknown_setting_error

COUNT_MAX = 9  # servers per backend
# The kinds that have a built-in cluster implementation, each with the parser of its `policy` and `timers_ms`.
BUILTIN_CLUSTERS = {"etcd": build_raft_policy, "ringstore": build_store_policy}


class Backend(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One backend and its servers.

    Attributes:
        description: What the incident uses the backend for.
        when: A condition, "SETTING=VALUE". The backend is started only if it holds.
        policy: Options of a built-in cluster: the Raft policy fields for `etcd`, or those in
            `scenarios/backends/ringstore/policy.py`. A value of the form `$NAME` is replaced by the setting NAME. If
            that setting changes during a run, the cluster is updated.
        timers_ms: Timers of a built-in cluster. A value may be `$NAME`, as in `policy`. Like the other durations in the
            spec, the timers are multiplied by the run's time scale. The keys for `etcd` are `heartbeat` (the interval),
            `election` (the minimum election timeout), `spread` (the maximum election timeout minus the minimum) and
            `lease` (the TTL that processes request).
        replicate: For `redis`, replicate the first server to the others asynchronously. To inject network faults into
            the replication, declare a `[[link]]` from a replica to this backend.
        restart_delays_ms: The delays before successive restarts of a server that exits by itself, as a ringstore
            node does when it finds no seed node. Without them, such an exit ends the run.
        registry: For `ringstore`, the name of an `etcd` backend, declared earlier in the spec, in which the nodes look
            up their seed node.
        builtin_only: "SETTING=VALUE" entries that only the built-in cluster supports. With an external etcd,
            a run that uses one is rejected.
    """

    description: str = ""
    kind: Literal["redis", "etcd", "mqtt", "ringstore"] = "redis"
    count: int = 1
    when: str = ""
    policy: dict[str, str] = {}
    timers_ms: dict[str, str | int | float] = {}
    replicate: bool = False
    restart_delays_ms: tuple[float, ...] = ()
    registry: str = ""
    builtin_only: tuple[str, ...] = ()


def server_names(name: str, backend: Backend) -> tuple[str, ...]:
    """Return the process names of a backend's servers."""
    if backend.count == 1 and backend.kind not in BUILTIN_CLUSTERS:
        return (name,)
    return tuple(f"{name}{i}" for i in range(1, backend.count + 1))


def replicas(name: str, backend: Backend | None) -> tuple[str, ...]:
    """Return the servers that replicate from the first one."""
    return server_names(name, backend)[1:] if backend is not None and backend.replicate else ()


def needed_backends(backends: Mapping[str, Backend], settings: Mapping[str, str]) -> dict[str, Backend]:
    """Return the backends that a run with these settings needs."""
    assignments = {f"{name}={value}" for name, value in settings.items()}
    return {name: backend for name, backend in backends.items() if backend.when in {"", *assignments}}


def server_options(backend: Backend, settings: Mapping[str, str]) -> dict[str, Any]:
    """Return the configuration of a backend's servers, with settings substituted."""
    parts: dict[str, Mapping[str, str | int | float]] = {"policy": backend.policy, "timers_ms": backend.timers_ms}
    filled = {
        part: {name: _substitute_setting(value, settings) for name, value in values.items()}
        for part, values in parts.items()
    }
    return {**filled, "replicate": backend.replicate, "count": backend.count}


def _substitute_setting(value: str | float, settings: Mapping[str, str]) -> str:
    text = str(value)
    return settings[text[1:]] if text.startswith("$") else text


def server_count_errors(backends: Mapping[str, Backend]) -> Iterator[str]:
    """Yield an error for each backend whose `count` is out of range."""
    for name, backend in backends.items():
        if not 1 <= backend.count <= COUNT_MAX:
            yield f"backend.{name}.count: expected 1 to {COUNT_MAX}, not {backend.count}"


def with_valid_server_counts(backends: Mapping[str, Backend]) -> dict[str, Backend]:
    """Return the backends with each `count` clamped to its valid range, so that validation can continue."""
    return {
        name: msgspec.structs.replace(backend, count=min(max(1, backend.count), COUNT_MAX))
        for name, backend in backends.items()
    }


def backend_errors(
    backends: Mapping[str, Backend], allowed_values: Mapping[str, tuple[str, ...]], used_names: set[str]
) -> Iterator[str]:
    """Yield the validation errors of the backends, and add their server names to `used_names`.

    `allowed_values` maps each setting of the incident to its possible values.
    """
    settings = {f"{name}={value}" for name, values in allowed_values.items() for value in values}
    earlier: dict[str, Backend] = {}
    for name, backend in backends.items():
        if not NAME.match(name):
            yield (
                f"backend.{name}: invalid name {name!r}; "
                "expected 1 to 12 lowercase letters or digits, starting with a letter"
            )
        for server in server_names(name, backend):
            if server in used_names:
                yield f"backend.{name}: the name {server!r} is already used by another process"
            used_names.add(server)
        for field, named in (("when", (backend.when,) if backend.when else ()), ("builtin_only", backend.builtin_only)):
            for setting in named:
                if setting not in settings:
                    yield unknown_setting_error(f"backend.{name}.{field}", setting, settings)
        if errors := [*_option_errors(f"backend.{name}", backend, allowed_values)]:
            yield from errors
        else:
            yield from _registry_errors(f"backend.{name}", backend, earlier, allowed_values)
        earlier[name] = backend


def _option_errors(key: str, backend: Backend, allowed_values: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    if backend.replicate and (backend.kind != "redis" or backend.count < 2):
        yield f"{key}.replicate: requires `kind` to be 'redis' and `count` to be 2 or more"
    if backend.restart_delays_ms and (backend.kind != "ringstore" or min(backend.restart_delays_ms) <= 0):
        yield f"{key}.restart_delays_ms: requires `kind` to be 'ringstore' and every delay to be positive"
    for part in ("policy", "timers_ms"):
        values = getattr(backend, part)
        if values and backend.kind not in BUILTIN_CLUSTERS:
            yield f"{key}.{part}: requires `kind` to be {' or '.join(map(repr, BUILTIN_CLUSTERS))}"
        unknown = [
            name
            for name, value in values.items()
            if str(value).startswith("$") and str(value)[1:] not in allowed_values
        ]
        for field in unknown:
            suggestion = did_you_mean(values[field][1:], allowed_values)
            yield f"{key}.{part}.{field}: unknown setting {values[field]!r}{suggestion}"
        if unknown or backend.kind not in BUILTIN_CLUSTERS:
            return
    for settings in _combinations_covering_all_values(allowed_values):
        try:
            BUILTIN_CLUSTERS[backend.kind](server_options(backend, settings), 1.0)
        except UsageError as error:
            yield f"{key}.{error}"
            return


def _registry_errors(
    key: str, backend: Backend, earlier_backends: Mapping[str, Backend], allowed_values: Mapping[str, tuple[str, ...]]
) -> Iterator[str]:
    etcds = {name: other for name, other in earlier_backends.items() if other.kind == "etcd"}
    if backend.registry and (backend.kind != "ringstore" or backend.registry not in etcds):
        yield f"{key}.registry: requires `kind` to be 'ringstore', and must name a previously defined etcd backend"
        return
    for settings in _combinations_covering_all_values(allowed_values):
        uses_registry = server_options(backend, settings)["policy"].get("seeds") == "registry"
        if uses_registry and backend.registry not in needed_backends(etcds, settings):
            yield f"{key}.registry: must name a backend that is enabled whenever policy.seeds is 'registry'"
            return


def _combinations_covering_all_values(allowed_values: Mapping[str, tuple[str, ...]]) -> Iterator[dict[str, str]]:
    """Yield combinations of settings that together use each value of each setting at least once."""
    for i in range(max(map(len, allowed_values.values()), default=0)):
        yield {name: values[i % len(values)] for name, values in allowed_values.items()}
