"""Loads a server file for simulation, and reduces it to the *outline* that setups and repros store."""

import os
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.server_file.config import check_addresses
from cluster.server_file.loading import require_programs
from cluster.server_file.model import Action, Check, Client, Probe, Server, ServerFile
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.recovery import SIMULATED_RECOVERY_US
from cluster.user_systems.server_spec import READY_TIMEOUT_US, load_servers
from cluster.user_systems.sim.runtimes.base import USE_OWN
from cluster.user_systems.sim.runtimes.native.build import explain_unavailable

SERVER_SEEDS: Final = 20  # the default; a seed takes seconds, so a sweep takes about a minute


def load_simulated_servers(
    path: str, workload: str | None = None, params: Mapping[str, object] | None = None
) -> ServerFile:
    """Read a server file. Raise `UsageError` if it is invalid, or cannot be simulated here."""
    for server in load_servers(path, "none", params).servers:
        if server.is_attached:
            raise UsageError(
                f"{path}: {server.name} has an `address`, and a running server cannot be simulated; {USE_OWN}"
            )
    file = load_servers(path, workload, params)
    check_addresses(file, allows_external=False)
    if reason := explain_unavailable():
        raise UsageError(f"servers cannot be simulated here: {reason}; {USE_OWN}")
    require_programs(file)
    return file


def add_servers(options: UserNodeOptions, file: ServerFile, ready_timeout_us: Micros = 0) -> UserNodeOptions:
    """Return the options for a sweep of `file`. Its outline has no command, variable or password."""
    servers = outline_servers(file)
    checks = tuple(
        Check(node=each.node, name=each.name, group=each.group, command=(), runs_first=each.runs_first)
        for each in file.checks
    )
    outline = ServerFile(
        path=os.path.basename(file.path),
        workload=file.workload,
        servers=servers,
        checks=checks,
        has_private_networks=True,
    )
    timeout_us = ready_timeout_us or file.ready_timeout_us or READY_TIMEOUT_US
    return replace(
        options,
        workload=file.workload,
        init_timeout_us=timeout_us,
        servers=outline,
        has_server_rules=True,
        has_refined_recovery=True,
        recovery_min_us=max(file.longest_within_us, SIMULATED_RECOVERY_US),
        time_to_recover_us=file.time_to_recover_us,
        observes_recovery=True,
    )


def outline_servers(file: ServerFile) -> tuple[Server, ...]:
    return tuple(map(_outline_server, file.servers))


def _outline_server(server: Server) -> Server:
    return Server(
        node=server.node,
        name=server.name,
        group=server.group,
        command=(),
        ports=server.ports,
        proxied=server.ports,
        is_driver=server.is_driver,
        is_suite=server.is_suite,
        role=server.role and Probe(),
        client=server.client and Client(kind=server.client.kind),
        actions={name: Action(undo=each.undo) for name, each in server.actions.items()},
    )
