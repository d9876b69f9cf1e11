"""The interface through which the incident runner manages the servers of any backend.

A *backend* is a set of servers that an incident depends on, such as a Redis primary and its replicas. The runner forks
every server from one parent process, the *zygote*. The runner can also *freeze* a run: stop its processes and its
clock.

A *kind* is a type of backend, such as "redis". Each has a module that is listed in `KINDS` and implements the `Kind`
protocol. The module's `prepare` function returns a `Group`: the servers of that backend in one run.

Invariants:
- `prepare` starts no process and opens no socket. It writes configuration, or raises `EnvironmentFailed`.
- A server is ready when it responds to a request, not when its port is open.
- The runner starts, signals and reaps the processes. A group is only notified, and never sends signals itself.
"""

from __future__ import annotations

import importlib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Protocol, cast

import msgspec

from cluster.backends.address import UrlFormat
from cluster.core.errors import UsageError
from cluster.faults.plan import LinkFault
from cluster.processes.zygote import Report

KINDS = {
    "redis": "cluster.backends.redis.embedded",
    "etcd": "cluster.backends.etcd.embedded",
    "mqtt": "cluster.backends.mqtt.embedded",
    "ringstore": "cluster.backends.ringstore.embedded",
}

# Locally installed programs that can replace the built-in servers: kind -> program name -> module that starts it.
INSTALLED_PROGRAMS = {
    "redis": {"redis-server": "cluster.backends.redis.local"},
    "etcd": {"etcd": "cluster.backends.etcd.local"},
    "mqtt": {"mosquitto": "cluster.backends.mqtt.local"},
}

# Writes an event to a server's trace file. The arguments are the process name, the event name and its fields.
Trace = Callable[[str, str, Mapping[str, Any]], None]


class GroupSpec(msgspec.Struct, frozen=True):
    """The servers that a run needs for one backend.

    Attributes:
        names: One process name per server.
        ports: Ports on 127.0.0.1. `ports[i]` is the main port of `names[i]`; any additional ports follow those.
        folder: A directory reserved for this backend.
        options: Options from the incident spec, with references to the incident's settings replaced by their values.
        scale: The run's time scale. The backend multiplies the timers in `options` by it.
        registry: For a ring store, the URLs of the key-value backend in which a starting node looks up a peer to
            contact.
        clock: The path of the run's shared clock (see `run_clock`) if the run can be frozen, or else "".
    """

    names: tuple[str, ...]
    ports: tuple[int, ...]
    folder: Path
    seed: int
    scale: float = 1.0
    options: dict[str, Any] = {}
    registry: tuple[str, ...] = ()
    clock: str = ""


class Launch(msgspec.Struct, frozen=True):
    """A request for the zygote to fork a process that calls `entry` ("module:function") with `payload`."""

    entry: str
    payload: bytes


def pid_file(folder: Path, name: str) -> Path:
    """Return the path of a server's PID file. A proxy reads these files to identify which server connected to it."""
    return folder / f"{name}.pid"


class Group:
    """Base class for the servers of one backend. The defaults suit independent servers."""

    # One URL per server, in the order of `GroupSpec.names`. Processes see them as `process.backends[NAME]`.
    urls: tuple[str, ...]
    # Whether the servers have built-in fault injection for their server-to-server links (see `apply`).
    injects_link_faults = False
    # The server-to-server addresses, if `injects_link_faults` is false. The runner then injects link faults through
    # one proxy in front of each address.
    peers: tuple[str, ...] = ()
    # Whether the servers keep running while the run is frozen, because their clocks cannot be stopped.
    runs_while_frozen = False
    # The exit status of a server that exits deliberately and may be restarted, or 0 if servers never do.
    voluntary_exit_status = 0

    async def open(self) -> None:
        """Set up resources in the runner's process, before the first server starts."""

    def launch(self, name: str, urls: tuple[str, ...] = ()) -> Launch:
        """Return the request to start or restart a server, which keeps its data on disk.

        If the servers connect to each other through proxies, `urls` are the addresses of those proxies.
        """
        raise NotImplementedError

    async def wait_ready(self, name: str) -> None:
        """Wait until the server responds to requests. The caller must apply a timeout and watch for process exit."""
        raise NotImplementedError

    def on_process_report(self, report: Report) -> None:
        """Handle a state change of a server process: started, stopped, continued or exited."""

    async def watch(self) -> None:
        """Monitor the servers for the duration of the run."""

    def update_options(self, options: Mapping[str, Any]) -> None:
        """Apply changed options to running servers. Options that a server reads only at startup are unaffected."""

    def resolve(self, role: str) -> tuple[str, ...]:
        """Return the processes that currently have a role such as `leader`. Raise `UsageError` if there are none."""
        raise UsageError(f"role {role!r} is not defined for this backend")

    async def apply(self, links: tuple[LinkFault, ...]) -> None:
        """Replace the set of active link faults, and wait until every running server has confirmed it.

        Links are identified by process names. Links with an endpoint outside this group are ignored.
        """

    async def freeze(self) -> None:
        """Suspend the expiry of stored data, because the run is being frozen."""

    async def resume(self) -> None:
        """Resume expiry after a freeze, with the remaining TTLs unchanged."""

    def close(self) -> None:
        """Release sockets and files, after the last server has exited."""


class Kind(Protocol):
    """The interface of a backend module.

    Attributes:
        REQUIRED_PACKAGES: Python packages that must be installed.
        PRELOAD_MODULES: Modules to import once, before processes are forked.
        URL_FORMAT: The URL format of an external server that can replace the built-in ones, or None if there is none.
        CHECK_FUNCTION: The "module:function" that verifies an external server (see `cluster.backends.probe`).
        PORTS_PER_SERVER: The number of ports that each server needs.
    """

    REQUIRED_PACKAGES: tuple[str, ...]
    PRELOAD_MODULES: tuple[str, ...]
    URL_FORMAT: UrlFormat | None
    CHECK_FUNCTION: str
    PORTS_PER_SERVER: int

    def prepare(self, spec: GroupSpec, trace: Trace) -> Group: ...


def load_backend_kind(name: str, program: str = "") -> Kind:
    """Import the module of a backend kind, or of the installed `program` that replaces its built-in servers."""
    return cast(Kind, importlib.import_module(INSTALLED_PROGRAMS[name][program] if program else KINDS[name]))
