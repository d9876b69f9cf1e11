"""Prepares and controls the backend servers of one incident run, such as Redis or a built-in Raft cluster.

The servers of one backend form a `Group` (`scenarios.backends.group`), which holds everything specific to their kind.

This module allocates the servers' ports and directories, but leaves starting their processes to the caller. A backend
that the user replaces with external servers (`--backend`) has URLs but no group.
"""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from itertools import islice
from pathlib import Path

from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.faults.plan import LinkFault
from cluster.processes import ports
from cluster.processes.zygote import Report
from scenarios.backends.group import Group, GroupSpec, Launch, Trace, load_backend_kind
from scenarios.records import RunParams
from scenarios.run.backend_overrides import BackendOverrides, check_packages, substitute_program
from scenarios.spec.backends import Backend, needed_backends, server_names, server_options
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink
from scenarios.spec.settings import condition_holds

UrlsByBackend = Mapping[str, tuple[str, ...]]  # backend name -> the URL of each server


def modules_to_preload(backends: Mapping[str, Backend]) -> tuple[str, ...]:
    """Return the client modules that are slow to import, so that the zygote imports them once before it forks.

    A client that does not survive a fork is not included.
    """
    return tuple(
        dict.fromkeys(
            module for backend in backends.values() for module in load_backend_kind(backend.kind).PRELOAD_MODULES
        )
    )


class PeerLinkInjector:
    """Sends link faults to the servers of one group, which apply them without a proxy. Implements `LinkInjector`."""

    reports_traffic = False  # the servers of a group always exchange heartbeats

    def __init__(self, backend: str, group: Group, servers: tuple[str, ...]) -> None:
        self.name = backend
        self.links = frozenset((a, b) for a in servers for b in servers if a != b)
        self._group = group
        self._tasks: asyncio.TaskGroup
        self._on_applied: Callable[[str, int], None]
        self._on_failed: Callable[[str], None]

    def begin(
        self, tasks: asyncio.TaskGroup, on_applied: Callable[[str, int], None], on_failed: Callable[[str], None]
    ) -> None:
        """Set the callbacks, before the first `apply`.

        `on_applied(backend, version)` is called once all servers have applied the rules that `apply` received with that
        `version`. If a server does not apply them, `on_failed(reason)` is called.
        """
        self._tasks = tasks
        self._on_applied = on_applied
        self._on_failed = on_failed

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        self._tasks.create_task(
            self._apply_and_confirm(version, tuple(rule.impairment for _, rule in sorted(rules.items())))
        )

    async def _apply_and_confirm(self, version: int, links: tuple[LinkFault, ...]) -> None:
        try:
            await self._group.apply_link_faults(links)
        except EnvironmentFailed as error:
            self._on_failed(str(error))
        else:
            self._on_applied(self.name, version)


class Servers:
    """The server groups that a run starts, by backend.

    Link faults between the servers of one group are applied either by the servers themselves or by proxies.

    Attributes:
        urls: The URLs of every backend, including external ones.
        injectors: One for each group whose servers apply link faults themselves.
        peer_addresses_to_proxy: For each group that needs proxies, the addresses at which its servers reach each other.
    """

    def __init__(
        self,
        groups: dict[str, Group],
        specs: Mapping[str, Backend],
        settings: Mapping[str, str],
        external_urls: UrlsByBackend,
    ) -> None:
        self._groups = groups
        self._specs = specs
        self._options = {name: server_options(specs[name], settings) for name in groups}
        self._backend_by_server = {server: name for name in groups for server in server_names(name, specs[name])}
        self.injectors = tuple(
            PeerLinkInjector(name, group, self._server_names(name))
            for name, group in groups.items()
            if group.injects_link_faults
        )
        self.urls = {**{name: group.urls for name, group in groups.items()}, **external_urls}
        self.peer_addresses_to_proxy = {name: group.peers for name, group in groups.items() if group.peers}

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self._backend_by_server)

    async def open(self) -> None:
        """Set up each group's resources in the calling process. Call this before the first server starts."""
        for group in self._groups.values():
            await group.open()

    def launch_parameters(self, server: str, urls: UrlsByBackend) -> Launch:
        """Return the launch parameters of a server. `urls` holds the URLs that it must use, by backend."""
        return self._groups[self._backend_by_server[server]].build_launch(server, urls[self._backend_by_server[server]])

    async def watch(self) -> None:
        """Run every group's monitoring until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            for group in self._groups.values():
                tasks.create_task(group.watch())

    async def wait_until_serving(self, server: str) -> None:
        """Wait until a server responds to requests. There is no timeout."""
        await self._groups[self._backend_by_server[server]].wait_ready(server)

    def apply_settings(self, settings: Mapping[str, str]) -> None:
        """Apply changed settings to the groups whose options depend on them.

        Raise `UsageError` if a setting needs the built-in Raft cluster, but the backend runs another program.
        """
        for name, group in self._groups.items():
            for setting in self._specs[name].builtin_only:
                if condition_holds(setting, settings) and not group.injects_link_faults:
                    raise UsageError(f"{setting} requires the built-in Raft cluster for backend {name}")
        for name, group in self._groups.items():
            current = server_options(self._specs[name], settings)
            if current != self._options[name]:
                self._options[name] = current
                group.update_options(current)

    def restart_delays_ms(self, scale: float) -> dict[str, tuple[float, ...]]:
        """Return each server's restart delays after a voluntary exit, multiplied by the run's time scale."""
        return {
            server: tuple(wait * scale for wait in self._specs[name].restart_delays_ms)
            for server, name in self._backend_by_server.items()
        }

    def exited_voluntarily(self, server: str, status: int) -> bool:
        """Return whether the exit status means that a server chose to exit, for example after failing to join."""
        return (
            server in self._backend_by_server
            and status == self._groups[self._backend_by_server[server]].voluntary_exit_status != 0
        )

    def handle_report(self, report: Report) -> None:
        """Pass a process state change to the server's group. Ignore a process that is not a server."""
        if report.name in self._backend_by_server:
            self._groups[self._backend_by_server[report.name]].on_process_report(report)

    def resolve_target(self, target: str) -> tuple[str, ...]:
        """Resolve a role (`kv.leader`), a backend (`kv`) or a process name to process names.

        Raise `UsageError` for an unknown backend or a role that no server has.
        """
        name, dot, role = target.partition(".")
        if not dot:
            return self._server_names(target) or (target,)
        if name not in self._groups:
            raise UsageError(
                f"{target}: this run does not manage a backend named {name!r}{did_you_mean(name, self._groups)}"
            )
        return self._groups[name].resolve(role)

    @property
    def exempt_from_freeze(self) -> frozenset[str]:
        """The servers whose processes must not be stopped when the run is frozen (`scenarios.run.freeze`)."""
        return frozenset(
            server for server, name in self._backend_by_server.items() if self._groups[name].runs_while_frozen
        )

    async def suspend_expiry(self) -> None:
        """Stop leases and TTLs from expiring while the run is frozen."""
        for group in self._groups.values():
            await group.freeze()

    async def resume_expiry(self) -> None:
        for group in self._groups.values():
            await group.resume()

    def _server_names(self, backend: str) -> tuple[str, ...]:
        return tuple(server for server, owner in self._backend_by_server.items() if owner == backend)

    def close(self) -> None:
        for group in self._groups.values():
            group.close()


def prepare_servers(
    backends: Mapping[str, Backend],
    params: RunParams,
    overrides: BackendOverrides,
    work_dir: Path,
    trace: Trace,
    stack: ExitStack,
    clock_path: str = "",
) -> Servers:
    """Allocate the ports, directories and configuration of the servers that a run needs. Start no process.

    Args:
        overrides: The validated `--backend` options.
        work_dir: The run's private directory, in which each started backend gets a subdirectory.
        trace: Writes an event to a server's trace file.
        stack: Releases the ports when it closes.
        clock_path: The path of the run's shared clock file, or "" if the run cannot be frozen.

    Raises:
        EnvironmentFailed: A prerequisite, such as a Python package, is missing.
    """
    needed = needed_backends(backends, params.settings)
    check_packages(needed, overrides)
    programs = {name: substitute_program(backend, overrides.get(name, ())) for name, backend in needed.items()}
    managed = {name: backend for name, backend in needed.items() if name not in overrides or programs[name]}
    kinds = {name: load_backend_kind(backend.kind, programs[name]) for name, backend in managed.items()}
    allocated = ports.allocate(sum(backend.count * kinds[name].PORTS_PER_SERVER for name, backend in managed.items()))
    stack.callback(allocated.close)
    free = iter(allocated.ports)
    groups: dict[str, Group] = {}
    for number, (name, backend) in enumerate(managed.items()):
        (work_dir / name).mkdir(mode=0o700)
        names = server_names(name, backend)
        spec = GroupSpec(
            names=names,
            ports=tuple(islice(free, len(names) * kinds[name].PORTS_PER_SERVER)),
            folder=work_dir / name,
            seed=params.seed * 31 + number,
            scale=params.scale,
            options=server_options(backend, params.settings),
            registry=groups[backend.registry].urls
            if backend.registry in groups
            else overrides.get(backend.registry, ()),
            clock_path=clock_path,
        )
        groups[name] = kinds[name].prepare(spec, trace)
    return Servers(
        groups,
        managed,
        params.settings,
        {name: urls for name, urls in overrides.items() if name in needed and name not in managed},
    )
