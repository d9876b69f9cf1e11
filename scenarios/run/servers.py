"""Prepares and controls the backend servers of one incident run, such as Redis or a built-in Raft cluster.

A backend is a named service in the incident spec, such as `kv`. A server is one of its processes, such as `kv1`. The
servers of one backend form a `Group` (`cluster.backends.group`), which holds everything specific to their kind. This
module allocates their ports and directories before any fork; the orchestrator starts the processes.

Invariants:
- A backend given as `--backend NAME=URL` is already running, and has no servers here.
- A backend given as `--backend NAME=PROGRAM` runs that substitute program as its servers.
- Servers are identified by process name.
"""

from __future__ import annotations

import asyncio
import importlib.util
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from itertools import islice
from pathlib import Path

from cluster.backends.address import parse_urls
from cluster.backends.group import INSTALLED_PROGRAMS, Group, GroupSpec, Launch, Trace, load_backend_kind
from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.faults.plan import LinkFault
from cluster.processes import ports
from cluster.processes.zygote import Report
from cluster.runtime import extras
from scenarios.records import RunParams
from scenarios.spec.backends import Backend, needed_backends, server_names, server_options
from scenarios.spec.links import LinkRule, Pair
from scenarios.spec.model import condition_holds

# Backend name -> its server URLs. In the `--backend` options, a program name may replace the URLs.
UrlsByBackend = Mapping[str, tuple[str, ...]]


def check_urls(backends: Mapping[str, Backend], urls: UrlsByBackend, slug: str) -> dict[str, tuple[str, ...]]:
    """Validate the `--backend` options, and return one normalized URL per server, or a program name, for each backend.

    Raise `UsageError` for a malformed URL or an unknown backend. URLs may contain passwords, so errors never quote
    them. A backend that the run's settings do not need is accepted and not used.
    """
    found: dict[str, tuple[str, ...]] = {}
    for name, option_values in urls.items():
        if name not in backends:
            known = ", ".join(backends) or "none"
            raise UsageError(f"{slug} has no backend {name!r}{did_you_mean(name, backends)}; backends: {known}")
        backend = backends[name]
        if program := substitute_program(backend, option_values):
            found[name] = (program,)
            continue
        form = load_backend_kind(backend.kind).URL_FORMAT
        if form is None:
            raise UsageError(f"--backend {name}: a backend of kind {backend.kind!r} is built in and cannot be replaced")
        try:
            found[name] = tuple(address.url for text in option_values for address in parse_urls(form, text))
        except UsageError as error:
            programs = "".join(
                f", or {program}"
                for program in INSTALLED_PROGRAMS.get(backend.kind, ())
                if not any("://" in text for text in option_values)
            )
            raise UsageError(f"--backend {name}: {error}{programs}") from None
        # A client discovers the other etcd members from any one. For independent servers, it needs every URL.
        if backend.kind != "etcd" and len(found[name]) != backend.count:
            expected = "one URL" if backend.count == 1 else f"{backend.count} comma-separated URLs"
            raise UsageError(f"--backend {name}: expected {expected}, not {len(found[name])}")
    return found


def substitute_program(backend: Backend, option_values: tuple[str, ...]) -> str:
    """Return the substitute program named by an option such as `--backend kv=etcd`, or "" for URLs."""
    text = option_values[0].strip().lower() if len(option_values) == 1 else ""
    return text if text in INSTALLED_PROGRAMS.get(backend.kind, ()) else ""


def modules_to_preload(backends: Mapping[str, Backend]) -> tuple[str, ...]:
    """Return the client modules that are slow to import, so that the zygote imports them once before it forks.

    The zygote is the parent of all processes of a run. A client that does not survive a fork is not included.
    """
    return tuple(
        dict.fromkeys(
            module for backend in backends.values() for module in load_backend_kind(backend.kind).PRELOAD_MODULES
        )
    )


class PeerLinkInjector:
    """A `LinkInjector` for the links within one server group, whose servers apply link faults themselves."""

    def __init__(self, name: str, group: Group, servers: tuple[str, ...]) -> None:
        self.name = name
        self.pairs = frozenset((a, b) for a in servers for b in servers if a != b)
        self._group = group
        self._tasks: asyncio.TaskGroup
        self._on_applied: Callable[[str, int], None]
        self._on_failed: Callable[[str], None]

    def begin(
        self, tasks: asyncio.TaskGroup, on_applied: Callable[[str, int], None], on_failed: Callable[[str], None]
    ) -> None:
        """Set the callbacks, before the first `apply`.

        `on_applied(name, version)` is called once all servers have applied the rules. If they do not,
        `on_failed(reason)` is called.
        """
        self._tasks = tasks
        self._on_applied = on_applied
        self._on_failed = on_failed

    def apply(self, version: int, rules: Mapping[Pair, LinkRule]) -> None:
        self._tasks.create_task(
            self._apply_and_confirm(version, tuple(rule.fault for _, rule in sorted(rules.items())))
        )

    async def _apply_and_confirm(self, version: int, links: tuple[LinkFault, ...]) -> None:
        try:
            await self._group.apply(links)
        except EnvironmentFailed as error:
            self._on_failed(str(error))
        else:
            self._on_applied(self.name, version)


class Servers:
    """The server groups that a run starts, by backend.

    Attributes:
        urls: The URLs of every backend, including external ones.
        peers: The addresses on which a group's servers listen for each other. Only groups that cannot inject network
            faults themselves are listed, because those addresses need proxies.
        injectors: A `PeerLinkInjector` for each group that can inject network faults itself.
    """

    def __init__(
        self,
        groups: dict[str, Group],
        specs: Mapping[str, Backend],
        settings: Mapping[str, str],
        backend_options: UrlsByBackend,
    ) -> None:
        self._groups = groups
        self._specs = specs
        self._options = {name: server_options(specs[name], settings) for name in groups}
        # The backend of each server.
        self._backends = {server: name for name in groups for server in server_names(name, specs[name])}
        self.injectors = tuple(
            PeerLinkInjector(name, group, self._server_names(name))
            for name, group in groups.items()
            if group.injects_link_faults
        )
        self.urls = {**{name: group.urls for name, group in groups.items()}, **backend_options}
        self.peers = {name: group.peers for name, group in groups.items() if group.peers}

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self._backends)

    async def open(self) -> None:
        """Set up each group's resources in the runner's process. Call this before the first server starts."""
        for group in self._groups.values():
            await group.open()

    def launch_request(self, name: str, urls: UrlsByBackend) -> Launch:
        """Return the launch parameters of the server `name`. `urls` holds the URLs that it must use, by backend."""
        return self._groups[self._backends[name]].launch(name, urls[self._backends[name]])

    async def watch(self) -> None:
        """Run every group's monitoring until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            for group in self._groups.values():
                tasks.create_task(group.watch())

    async def wait_until_serving(self, name: str) -> None:
        """Wait until the server `name` responds to requests. There is no timeout."""
        await self._groups[self._backends[name]].wait_ready(name)

    def apply_settings(self, settings: Mapping[str, str]) -> None:
        """Apply changed settings to the groups whose options depend on them.

        Raise `UsageError` for a setting that needs the built-in Raft cluster while a substitute program is in use.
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
            for server, name in self._backends.items()
        }

    def exited_voluntarily(self, name: str, status: int) -> bool:
        """Return whether the exit status means that a server chose to exit, for example after failing to join."""
        return name in self._backends and status == self._groups[self._backends[name]].voluntary_exit_status != 0

    def handle_report(self, report: Report) -> None:
        """Pass a process state change to the server's group. Ignore a process that is not a server."""
        if report.name in self._backends:
            self._groups[self._backends[report.name]].on_process_report(report)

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
    def running_during_freeze(self) -> frozenset[str]:
        """The servers that keep running during a freeze, which stops the run's other processes and its clock."""
        return frozenset(server for server, name in self._backends.items() if self._groups[name].runs_while_frozen)

    async def freeze(self) -> None:
        """Suspend the expiry of the servers' stored data, such as leases, because the run is being frozen."""
        for group in self._groups.values():
            await group.freeze()

    async def resume(self) -> None:
        """Resume expiry after a freeze."""
        for group in self._groups.values():
            await group.resume()

    def _server_names(self, backend: str) -> tuple[str, ...]:
        return tuple(server for server, owner in self._backends.items() if owner == backend)

    def close(self) -> None:
        for group in self._groups.values():
            group.close()


def prepare_servers(
    backends: Mapping[str, Backend],
    params: RunParams,
    backend_options: UrlsByBackend,
    work_dir: Path,
    trace: Trace,
    stack: ExitStack,
    clock: str = "",
) -> Servers:
    """Allocate the ports, directories and configuration of the servers that a run needs. Start no process.

    Args:
        backend_options: The validated `--backend` options, as `check_urls` returns them.
        work_dir: The run's private directory, in which each started backend gets a subdirectory.
        trace: Writes an event to a server's trace file.
        stack: Releases the ports when it closes.
        clock: The path of the run's shared clock file, or "" if the run cannot be frozen.

    Raises:
        EnvironmentFailed: A prerequisite, such as a Python package, is missing.
    """
    needed = needed_backends(backends, params.settings)
    check_packages(needed, backend_options)
    programs = {name: substitute_program(backend, backend_options.get(name, ())) for name, backend in needed.items()}
    managed = {name: backend for name, backend in needed.items() if name not in backend_options or programs[name]}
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
            else backend_options.get(backend.registry, ()),
            clock=clock,
        )
        groups[name] = kinds[name].prepare(spec, trace)
    return Servers(
        groups,
        managed,
        params.settings,
        {name: urls for name, urls in backend_options.items() if name in needed and name not in managed},
    )


def check_packages(backends: Mapping[str, Backend], backend_options: UrlsByBackend) -> None:
    """Raise `EnvironmentFailed` for the first Python package that a backend needs and that is not installed."""
    for name, backend in backends.items():
        # The built-in Raft cluster needs no package. Other servers need a client library.
        kind = load_backend_kind(backend.kind, substitute_program(backend, backend_options.get(name, ())))
        for package in kind.REQUIRED_PACKAGES if backend.kind != "etcd" or name in backend_options else ():
            if importlib.util.find_spec(package) is None:
                others = (
                    program
                    for program in INSTALLED_PROGRAMS.get(backend.kind, ())
                    if package not in load_backend_kind(backend.kind, program).REQUIRED_PACKAGES
                )
                instead = "".join(f"; or install {program} and pass --backend {name}={program}" for program in others)
                remedy = extras.install_command("incidents")
                raise EnvironmentFailed(f"this incident needs {package} from the 'incidents' extra: {remedy}{instead}")
