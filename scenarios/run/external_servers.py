"""Checks, before an incident run starts, that the servers given with `--backend` can support the run.

Normally faultline starts its own servers for each service that an incident needs, such as the key-value store `kv`.
`--backend` replaces them in one of two ways, each of which rules out some faults:
- `--backend kv=URL` uses external servers. A run can disrupt the connections to them, but not the servers themselves.
- `--backend kv=etcd` uses a substitute program. A run can inject any fault except the loss of single messages between
  those servers.

For example, an incident that kills a server of `kv` is rejected with external servers, but runs with a substitute.
"""

import math
from collections.abc import Iterable, Iterator, Mapping

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.backends.etcd.policy import lease_ms
from scenarios.backends.group import INSTALLED_PROGRAMS
from scenarios.backends.probe import ProbeRequest, probe_backends
from scenarios.run.backend_overrides import BackendOverrides, check_packages, substitute_program
from scenarios.spec.backends import Backend, needed_backends, server_names, server_options
from scenarios.spec.faults import LINK_FAULTS, Fault
from scenarios.spec.link_targets import parse_link_target, selected_links
from scenarios.spec.model import BUILTIN_CLUSTER_KINDS, IncidentSpec
from scenarios.spec.settings import condition_holds


def probe_external_servers(
    spec: IncidentSpec, overrides: BackendOverrides, settings_per_run: Iterable[Mapping[str, str]], scale: float
) -> float:
    """Check that the given servers are reachable and support the runs, and return the time scale to use.

    The requested `scale` is increased if etcd would otherwise round up the incident's lease TTL, which would make locks
    expire too late.

    Raises:
        UsageError: A run needs something that the servers do not support.
        EnvironmentFailed: A server is unreachable or rejects the connection.
    """
    settings_per_run = list(settings_per_run)
    for settings in settings_per_run:
        check_external_servers(spec, settings, overrides)
    used = {
        name: backend
        for settings in settings_per_run
        for name, backend in needed_backends(spec.backends, settings).items()
        if name in overrides
    }
    check_packages(used, overrides)
    probes = {
        name: ProbeRequest(backend.kind, overrides[name], _min_usable_servers(backend))
        for name, backend in used.items()
        if not substitute_program(backend, overrides[name])
    }
    found = probe_backends(probes) if probes else {}
    for name, finding in found.items():
        if finding.error:
            raise EnvironmentFailed(f"--backend {name}: {finding.error}")
    min_ttl_ms = {
        name: found[name].min_ttl_ms if name in found else 0 for name, backend in used.items() if backend.kind == "etcd"
    }
    return max(
        (
            _scale_for_leases(spec.backends[name], settings, scale, min_ttl_ms[name])
            for name in min_ttl_ms
            for settings in settings_per_run
        ),
        default=scale,
    )


def _min_usable_servers(backend: Backend) -> int:
    """Return how many servers must respond: one for etcd, all for Redis with replicas, and otherwise a majority."""
    if backend.kind == "etcd":
        return 1
    return backend.count if backend.replicate else backend.count // 2 + 1


def _scale_for_leases(backend: Backend, settings: Mapping[str, str], scale: float, min_ttl_ms: int) -> float:
    """Return the smallest time scale, at least `scale`, at which etcd does not round up the incident's lease TTL."""
    # etcd grants leases in whole seconds and has a minimum TTL. If it rounded up the TTL, a lock would expire later
    # than the incident intends.
    requested_ms = lease_ms(server_options(backend, settings)) * scale
    return scale * max(1_000 * math.ceil(requested_ms / 1_000), min_ttl_ms) / requested_ms if requested_ms else scale


def check_servers_can_freeze(spec: IncidentSpec, settings: Mapping[str, str], overrides: BackendOverrides) -> None:
    """Raise `UsageError` if a manual run cannot freeze the given servers.

    In a manual run, the user decides on each fault, and all processes and the clock are frozen in the meantime
    (`fault_prompt`). External servers and a real etcd cannot be frozen: their leases and TTLs would keep expiring.
    """
    for name, backend in needed_backends(spec.backends, settings).items():
        if name in overrides and substitute_program(backend, overrides[name]) in ("", "etcd"):
            raise UsageError(
                f"--backend {name}: a manual run needs to pause its servers, but this backend cannot be paused; omit "
                "--backend"
            )


def check_external_servers(spec: IncidentSpec, settings: Mapping[str, str], overrides: BackendOverrides) -> None:
    """Raise `UsageError` if a run with these settings needs something that the given servers do not support."""
    for name, given in overrides.items():
        program = substitute_program(spec.backends[name], given)
        if feature := next(_unsupported_features(spec, settings, name, program), ""):
            required = (
                "the built-in Raft cluster"
                if program
                else f"servers that faultline starts itself{_suggest_substitute(spec, settings, name)}"
            )
            raise UsageError(f"--backend {name}: {feature} requires {required}")


def _unsupported_features(
    spec: IncidentSpec, settings: Mapping[str, str], backend_name: str, program: str
) -> Iterator[str]:
    """Yield a phrase for each feature that the run needs and that the backend's given servers do not support.

    `program` is the substitute program, or "" for external servers.
    """
    backend = spec.backends[backend_name]
    if options := [*backend.policy, *(timer for timer in backend.timers_ms if timer != "lease")]:
        yield f"{spec.slug} configures {', '.join(options)}, which"
    for setting in backend.builtin_only:
        if condition_holds(setting, settings):
            yield setting
    for i, fault in enumerate(spec.faults):
        # The members of a substitute program communicate over byte streams, which cannot drop single messages.
        possible = program and not (fault.do == "loss" and backend.kind in BUILTIN_CLUSTER_KINDS)
        if not possible and _targets_servers(fault, backend_name, server_names(backend_name, backend)):
            yield f"fault[{i}] of {spec.slug} ({fault.type})"


def _suggest_substitute(spec: IncidentSpec, settings: Mapping[str, str], backend_name: str) -> str:
    """Suggest the substitute programs that would support this run."""
    programs = [
        program
        for program in INSTALLED_PROGRAMS.get(spec.backends[backend_name].kind, ())
        if not why_unusable(spec, settings, {backend_name: (program,)})
    ]
    return "".join(f" (try --backend {backend_name}={program})" for program in programs)


def why_unusable(spec: IncidentSpec, settings: Mapping[str, str], overrides: BackendOverrides) -> str:
    """Return why the given servers cannot support a run with these settings, or "" if they can."""
    try:
        check_external_servers(spec, settings, overrides)
    except UsageError as error:
        return str(error)
    return ""


def _targets_servers(fault: Fault, backend_name: str, servers: tuple[str, ...]) -> bool:
    """Return whether the fault targets one of the servers, or a link between two of them."""

    def resolve_target(word: str) -> tuple[str, ...]:
        return servers if word.partition(".")[0] == backend_name else (word,)

    if fault.do not in LINK_FAULTS:
        return not {*resolve_target(fault.target)}.isdisjoint(servers)
    link_target = parse_link_target(fault.target)
    assert link_target is not None, "the spec was validated"
    return any(a in servers and b in servers for a, b in selected_links(link_target, resolve_target))
