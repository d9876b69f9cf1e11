"""Validates the templates of a server file by expanding them with dummy ports and directories."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from cluster.core.errors import UsageError
from cluster.server_file.addresses import LOOPBACK, PORT_MAX, format_address, parse_address
from cluster.server_file.errors import quote
from cluster.server_file.groups import Group
from cluster.server_file.model import Allocation, Check, Server, ServerFile
from cluster.server_file.placeholders import expand_servers
from cluster.server_file.tables import ServerTable
from cluster.text.patterns import compile_pattern

_MEMBERS_CAPTURES: Final = {
    "peer": r"capture the peer's name or port in a group, as in 'name=(\S+)'",
    "level": r"capture the number in a group, as in 'phi=([\d.]+)'",
}


def check_templates(file: ServerFile, groups: Mapping[str, Group]) -> None:
    """Raise `ServerFileError` if a template cannot be expanded, or expands to an invalid value."""
    allocations = {server.node: _sample_allocation(server) for server in file.programs}
    for server in expand_servers(file, allocations, "run"):
        if isinstance(server, Check):
            group = Group(file.path, server.name, ServerTable(), "check")
        else:
            group = groups[server.group]
        _check_expanded(group, server)


def _sample_allocation(server: Server) -> Allocation:
    """Return a dummy data directory and dummy ports, with which to validate the server's templates.

    Every port is 65535, so a template that appends a digit to a port yields an invalid port and is rejected.
    """
    return Allocation(
        data_dir="/data",
        ports=dict.fromkeys(server.ports, PORT_MAX),
        proxy_ports=dict.fromkeys(server.proxied, PORT_MAX),
    )


def _check_expanded(group: Group, server: Server) -> None:
    """Validate a server's addresses and regular expressions, after its placeholders have been expanded."""
    if server.cwd and not server.cwd.startswith("/"):
        raise group.error("cwd", f'expected an absolute path, such as "{{data}}" or "{{dir}}", got {quote(server.cwd)}')
    if server.client and server.client.kind != "adapter":
        _check_host(group, "client", server, server.client.address)
    for key, probe in (("ready", server.ready), ("role", server.role), ("members", server.members)):
        if probe is None:
            continue
        if probe.is_http:
            _check_host(group, f"{key}.http", server, probe.url.split("/")[2])
            if not re.fullmatch(r"[!-~]+", probe.path):
                raise group.error(f"{key}.http", "percent-encode the spaces and special characters in the URL")
        elif not probe.command:
            _check_host(group, f"{key}.tcp", server, probe.url.removeprefix("tcp://"))
        _compile_pattern(group, f"{key}.expect", probe.expect)
        _compile_pattern(group, f"{key}.leader", probe.leader)
        _compile_pattern(group, f"{key}.follower", probe.follower)
        if probe.term and not _compile_pattern(group, f"{key}.term", probe.term).groups:
            raise group.error(f"{key}.term", r"capture the term number in a group, as in 'term:(\d+)'")
        if probe.shard and not _compile_pattern(group, f"{key}.shard", probe.shard).groups:
            raise group.error(f"{key}.shard", r"capture the name of the shard in a group, as in 'shard:(\w+)'")
    for key, pattern in server.members.patterns.items() if server.members else ():
        groups = _compile_pattern(group, f"members.{key}", pattern).groups
        if pattern and not groups and key in _MEMBERS_CAPTURES:
            raise group.error(f"members.{key}", _MEMBERS_CAPTURES[key])


def _check_host(group: Group, key: str, server: Server, address: str) -> None:
    with suppress(ValueError):
        if parse_address(address)[0] in (LOOPBACK, server.host):
            return
    example = format_address(server.host, "{client}")
    raise group.error(key, f"the address must use {server.host} and include a port, as in {example}")


def _compile_pattern(group: Group, key: str, pattern: str) -> re.Pattern[str]:
    try:
        return compile_pattern(pattern)
    except UsageError as error:
        raise group.error(key, str(error)) from None
