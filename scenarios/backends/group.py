"""The interface through which the incident runner starts and controls the servers that an incident depends on.

A `Group` controls a backend's servers, such as a primary and its replicas. Each kind of backend is implemented by a
module that is listed in `KINDS`. For each run, the runner:
1. Passes a `GroupSpec` to the module's `prepare` function, which returns the `Group`.
2. Calls `Group.open`.
3. For each server, forks the process that `Group.build_launch` describes, and calls `Group.wait_ready`.

Invariants:
- `prepare` only writes configuration. It starts no process and opens no socket.
- The runner starts, signals and reaps the server processes. A `Group` only learns of this, in `on_process_report`.
- A server is ready when it responds to a request, not when its port is open.
"""

import importlib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Protocol, cast

import msgspec

from cluster.core.errors import UsageError
from cluster.faults.plan import LinkFault
from cluster.processes.zygote import Report
from scenarios.backends.address import UrlFormat

KINDS = {
    "redis": "scenarios.backends.redis.embedded",
    "etcd": "scenarios.backends.etcd.embedded",
    "mqtt": "scenarios.backends.mqtt.embedded",
    "ringstore": "scenarios.backends.ringstore.embedded",
}

# Locally installed programs that can replace the built-in servers: kind -> program name -> module that starts it.
INSTALLED_PROGRAMS = {
    "redis": {"redis-server": "scenarios.backends.redis.local"},
    "etcd": {"etcd": "scenarios.backends.etcd.local"},
    "mqtt": {"mosquitto": "scenarios.backends.mqtt.local"},
}

# Writes an event to a server's trace file. The arguments are the process name, the event name and its fields.
Trace = Callable[[str, str, Mapping[str, Any]], None]


class GroupSpec(msgspec.Struct, frozen=True):
    """The servers that a run needs for one backend.

    Attributes:
        names: One process name per server.
        ports: Ports on 127.0.0.1: first each server's main port, in the order of `names`, then any additional ports.
        folder: A directory reserved for this backend.
        scale: The factor by which the backend multiplies the timers in `options`.
        options: The backend's options from the incident spec, with the incident's settings substituted.
        registry: The URLs of a key-value store in which a starting server finds a peer. Only the Cassandra-style
            database ("ringstore") uses one.
        clock_path: The file that holds the run's clock, or "" if the run cannot be frozen.
    """

    names: tuple[str, ...]
    ports: tuple[int, ...]
    folder: Path
    seed: int
    scale: float = 1.0
    options: dict[str, Any] = {}
    registry: tuple[str, ...] = ()
    clock_path: str = ""


class Launch(msgspec.Struct, frozen=True):
    """A request to fork a server process that calls `entry` ("module:function") with `payload`."""

    entry: str
    payload: bytes


def pid_file(folder: Path, name: str) -> Path:
    """Return the path of a server's PID file. Fault injection proxies read it to identify a connecting server."""
    return folder / f"{name}.pid"


class Group:
    """Base class for the servers of one backend. The defaults suit independent servers."""

    # One URL per server, in the order of `GroupSpec.names`. The incident's processes connect to these.
    urls: tuple[str, ...]
    # Whether the servers themselves inject faults into the links between them (`apply_link_faults`). If not, the
    # runner does so, by putting a proxy in front of each address in `peers`.
    injects_link_faults = False
    # The addresses at which the servers connect to each other.
    peers: tuple[str, ...] = ()
    # Whether the servers keep running while the run is frozen, because their clocks cannot be stopped.
    runs_while_frozen = False
    # The exit status of a server that exits deliberately and may be restarted, or 0 if servers never do.
    voluntary_exit_status = 0

    async def open(self) -> None:
        """Set up resources in the runner's process, before the first server starts."""

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        """Return the request to start or restart the server `name`. A restart keeps the server's data on disk.

        `peer_urls` are the addresses of the proxies in front of `peers`, if the runner uses proxies.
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

    async def apply_link_faults(self, links: tuple[LinkFault, ...]) -> None:
        """Replace the set of active link faults, and wait until every running server has confirmed it.

        Links are identified by process names. Links with an endpoint outside this group are ignored.
        """

    async def freeze(self) -> None:
        """Suspend the expiry of stored data, because the run is being frozen."""

    async def resume(self) -> None:
        """Resume expiry after a freeze, with the remaining TTLs unchanged."""

    def close(self) -> None:
        """Release sockets and files, after the last server has exited."""


class BackendModule(Protocol):
    """The module that implements one kind of backend.

    Attributes:
        REQUIRED_PACKAGES: Python packages that must be installed.
        PRELOAD_MODULES: Modules to import once, in the parent process from which all servers are forked.
        URL_FORMAT: The URL format of an external server that can replace the built-in ones, or None if there is none.
        CHECK_FUNCTION: The "module:function" that verifies an external server (see `scenarios.backends.probe`).
        PORTS_PER_SERVER: The number of ports that each server needs.
    """

    REQUIRED_PACKAGES: tuple[str, ...]
    PRELOAD_MODULES: tuple[str, ...]
    URL_FORMAT: UrlFormat | None
    CHECK_FUNCTION: str
    PORTS_PER_SERVER: int

    # Raises `EnvironmentFailed` if this machine cannot run the servers.
    def prepare(self, spec: GroupSpec, trace: Trace) -> Group: ...


def load_backend_kind(name: str, program: str = "") -> BackendModule:
    """Import the module of a backend kind, or of the installed `program` that replaces its built-in servers."""
    return cast(BackendModule, importlib.import_module(INSTALLED_PROGRAMS[name][program] if program else KINDS[name]))
