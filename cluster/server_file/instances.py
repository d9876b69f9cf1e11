"""Creates the instances of each group, and applies the rules that involve several of them.

The servers of a group are its *instances*. For example, `[server.etcd]` with `count = 3` has the instances etcd1, etcd2
and etcd3.
"""

import re
from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from cluster.server_file.errors import quote
from cluster.server_file.groups import Group, sort_by_references
from cluster.server_file.model import Server
from cluster.server_file.server_keys import parse_server
from cluster.text.input_limits import SERVERS_MAX

# These words already have a meaning where a command expects a server's name.
RESERVED_SERVER_NAME: Final = re.compile(
    r"n[0-9]+(-n?[0-9]+)?|leader|followers|any|minority|majority|rest|all|for|each"
)


def create_instances(groups: Mapping[str, Group], constants: Mapping[str, str]) -> tuple[Server, ...]:
    """Return the servers and the setup steps, with their node IDs and dependencies."""
    dependencies = {name: group.to_strings("depends_on", group.table.depends_on) for name, group in groups.items()}
    sort_by_references(groups, "depends_on", dependencies)
    servers: list[Server] = []
    for group in groups.values():
        count = _parse_count(group, constants)
        if group.kind == "server" and len(servers) + count > SERVERS_MAX:
            raise group.error("count", f"the file exceeds the limit of {SERVERS_MAX} servers")
        template = parse_server(group, constants)
        for index in range(1, count + 1):
            name = group.name if count == 1 else f"{group.name}{index}"
            if reserved := RESERVED_SERVER_NAME.fullmatch(group.name) or RESERVED_SERVER_NAME.fullmatch(name):
                raise group.error("", f"the name {reserved[0]!r} is reserved in commands; rename the server")
            if any({name, group.name} & {other.name, other.group} for other in servers if other.group != group.name):
                raise group.error("", "another server or instance has the same name; rename one of them")
            node = f"setup-{name}" if template.is_setup else f"n{len(servers) + 1}"
            servers.append(replace(template, node=node, name=name, index=index))
    return tuple(
        replace(server, depends_on=tuple(other.node for other in servers if other.group in dependencies[server.group]))
        for server in servers
    )


def _parse_count(group: Group, constants: Mapping[str, str]) -> int:
    text = group.expand("count", str(group.table.count), constants)
    if not re.fullmatch(r"[0-9]{1,9}", text) or int(text) < 1:
        raise group.error("count", f"expected a number from 1 to {SERVERS_MAX}, got {quote(text)}")
    return int(text)


def add_majority(server: Server, groups: Mapping[str, Group], programs: Collection[Server]) -> Server:
    """Apply `role.majority`, or else guess whether the servers elect their leader themselves."""
    role = groups[server.group].table.role
    if role is not None and role.majority is not None:
        return replace(server, needs_majority=role.majority)
    if server.client is not None and server.client.kind in ("etcd", "consul"):
        return replace(server, needs_majority=True)
    if role is None or role.shard:  # a shard has voters of its own
        return server
    # Terms suggest elections. But a pair could never fail over by majority, and PostgreSQL starts a timeline whenever
    # an operator or a manager such as Patroni promotes a standby.
    has_elections = bool(role.term) and "timeline" not in role.term.lower()
    needs_majority = has_elections and sum(each.role is not None for each in programs) > 2
    return replace(server, needs_majority=needs_majority, is_majority_guessed=True)


def check_drivers(groups: Mapping[str, Group], programs: Collection[Server]) -> None:
    """Reject a dependency on a driver, keys that a driver cannot have, and a file with only drivers."""
    drivers = {each.node: each for each in programs if each.is_driver}
    for program in programs:
        group = groups[program.group]
        if driver := next((drivers[node] for node in program.depends_on if node in drivers), None):
            raise group.error("depends_on", f"{driver.group} is a driver, and drivers start last; remove it")
        if program.is_driver and (program.client or program.role or program.members):
            raise group.error("driver", "a driver cannot have a `client`, `role` or `members` key")
        if program.is_driver and all(each.is_driver or each.is_setup for each in programs):
            raise group.error("driver", "the file has only drivers; add the servers that they use")
