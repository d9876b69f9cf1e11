"""Parses and validates a server file.

A *server file* is a TOML file that describes how to run real servers, such as etcd, in a lab. Its strings can be
*templates*, which contain placeholders such as `{data}` for the server's data directory.

Each `[server.NAME]` table defines a *group* of identical servers, its *instances*. For example, `[server.etcd]` with
`count = 3` has the instances etcd1, etcd2 and etcd3. A table can inherit keys from another one with `extends`. A
*probe* is a request that tests whether a server is ready, or whether it is the leader.

Invariants of a parsed file:
- Every placeholder can be expanded.
- Probes and built-in workload clients connect only to the loopback interface.
- The files that are created for a server (its `file` table) are inside its data directory.
"""

from __future__ import annotations

import re
import warnings
from collections.abc import Collection, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.external.server_file.errors import ServerFileError, quote
from cluster.external.server_file.model import LOOPBACK, Allocation, Client, EachTemplate, Probe, Server, ServerFile
from cluster.external.server_file.placeholders import expand_servers
from cluster.external.server_file.table import Table, suggest
from cluster.text.documents import DocumentError, parse_toml
from cluster.text.input_limits import SERVER_PORTS_MAX, SERVERS_MAX

SERVER_KEYS: Final = (
    "command",
    "env",
    "file",
    "install",
    "extends",
    "extra_args",
    "count",
    "depends_on",
    "ports",
    "proxied",
    "each",
    "ready",
    "role",
    "client",
    "target",
)
_MERGED_TABLES: Final = ("env", "file", "each")  # `extends` merges these subtables instead of replacing them
_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,23}")
# These words already have a meaning where a command expects a server's name.
_RESERVED_SERVER_NAME: Final = re.compile(
    r"n[0-9]+(-n?[0-9]+)?|leader|followers|any|minority|majority|rest|all|for|each"
)
_RESERVED_PORT_NAMES: Final = ("name", "index", "data", "run_id", "each", "proxy")
_LOOPBACK_ADDRESS: Final = re.compile(r"(?:127\.0\.0\.1|localhost):([0-9]{1,5})")
_PORT_MAX: Final = 65_535
_PATH_BYTES_MAX: Final = 200


def parse_server_file(text: str, path: str, workloads: Collection[str]) -> ServerFile:
    """Parse the text of a server file. Raise `UsageError` if it is invalid. `workloads` lists the valid workloads."""
    try:
        root = Table(path, "", parse_toml(text))
    except DocumentError as error:
        raise UsageError(f"{error.location(path)}: invalid TOML: {error.reason}") from None
    if not root.values.get("server") and "servers" not in root.values:
        raise root.error(
            "server", "the file has no [server.NAME] table; to get sample files, run: faultline examples DIR"
        )
    root.reject_unknown_keys(("workload", "server"))
    tables = _read_server_tables(root.get_table("server"))
    file = ServerFile(
        path=path, workload=root.get_choice("workload", workloads, "lin-kv"), servers=_create_instances(tables)
    )
    check_workload(file, file.workload)
    for server in expand_servers(file, {server.node: _sample_allocation(server) for server in file.servers}, "run"):
        _check_expanded(tables[server.group], server)
    return file


def check_workload(file: ServerFile, workload: str) -> None:
    """Raise `ServerFileError` if a server's client cannot run `workload`."""
    for server in file.servers:
        if server.client and server.client.kind != "adapter" and workload != "lin-kv":
            reason = f"the {server.client.kind}:// client supports only lin-kv; {workload} needs an adapter program"
            raise ServerFileError(file.path, f"server.{server.group}.client", reason)


def _read_server_tables(parent: Table) -> dict[str, Table]:
    """Return each group's TOML table by name, including the keys that it inherits."""
    if len(parent.values) > SERVERS_MAX:
        raise parent.error("", f"the file exceeds the limit of {SERVERS_MAX} servers")
    tables = {}
    for name, value in parent.values.items():
        if name in SERVER_KEYS and not isinstance(value, dict):
            raise parent.error(name, "put this key in a named table, such as [server.db]")
        _check_name(parent, name, name)
        tables[name] = parent.get_table(name)
        tables[name].reject_unknown_keys(SERVER_KEYS)
    bases = {name: [table.get_string("extends")] if "extends" in table.values else [] for name, table in tables.items()}
    for name in _sort_by_references(tables, "extends", bases):
        for base in bases[name]:
            tables[name] = _inherit(tables[base], tables[name])
    return tables


def _sort_by_references(tables: Mapping[str, Table], key: str, references: Mapping[str, Collection[str]]) -> list[str]:
    """Return the group names, each after the groups that it refers to. Reject unknown names and cycles.

    `references` maps each group to the groups that it names under `key`, which is "extends" or "depends_on".
    """
    for name, targets in references.items():
        for target in targets:
            if target not in tables:
                raise tables[name].error(key, f"unknown server {quote(target)}{suggest(target, tables)}")
    try:
        return list(TopologicalSorter(references).static_order())
    except CycleError as error:
        cycle = error.args[1][::-1]
        raise tables[cycle[0]].error(key, f"cycle: {' -> '.join(cycle)}") from None


def _inherit(base: Table, table: Table) -> Table:
    values: dict[str, Any] = base.values | table.values
    for key in _MERGED_TABLES:
        values[key] = base.get_table(key).values | table.get_table(key).values
    if "command" in table.values:
        values["extra_args"] = list(table.get_words("extra_args"))
    else:
        values["extra_args"] = [*base.get_words("extra_args"), *table.get_words("extra_args")]
    return Table(table.path, table.key, values)


def _create_instances(tables: Mapping[str, Table]) -> tuple[Server, ...]:
    dependencies = {group: table.get_words("depends_on") for group, table in tables.items()}
    _sort_by_references(tables, "depends_on", dependencies)
    servers: list[Server] = []
    for group, table in tables.items():
        count = table.get("count", int, 1)
        if count < 1:
            raise table.error("count", f"expected at least 1, got {count}")
        if len(servers) + count > SERVERS_MAX:
            raise table.error("count", f"the file exceeds the limit of {SERVERS_MAX} servers")
        template = _parse_server(group, table)
        for index in range(1, count + 1):
            name = group if count == 1 else f"{group}{index}"
            if reserved := _RESERVED_SERVER_NAME.fullmatch(group) or _RESERVED_SERVER_NAME.fullmatch(name):
                raise table.error("", f"the name {reserved[0]!r} is reserved in commands; rename the server")
            if any({name, group} & {other.name, other.group} for other in servers if other.group != group):
                raise table.error("", "another server or instance has the same name; rename one of them")
            servers.append(replace(template, node=f"n{len(servers) + 1}", name=name, index=index))
    return tuple(
        replace(server, depends_on=tuple(other.node for other in servers if other.group in dependencies[server.group]))
        for server in servers
    )


def _parse_server(group: str, table: Table) -> Server:
    """Parse a group's table into the `Server` that its instances are copied from."""
    command = table.get_words("command")
    if not command or not command[0]:
        raise table.error("command", 'a program is required, as in command = ["etcd", "--name={name}"]')
    ports, proxied = _parse_ports(table)
    client = _parse_client(table)
    address = _choose_address(client, ports)
    ready = _parse_probe(table, "ready", ("expect",))
    role = _parse_probe(table, "role", ("leader", "term"))
    if role and not role.leader:
        raise table.error(
            "role.leader", "this key is required; expected a regular expression that matches the leader's response"
        )
    is_leader_only = table.get_choice("target", ("any", "leader"), "any") == "leader"
    if is_leader_only and role is None:
        raise table.error("target", '"leader" needs a role probe')
    return Server(
        node="",
        name=group,
        group=group,
        command=command + table.get_words("extra_args"),
        env=_parse_environment(table.get_table("env")),
        files=_parse_files(table.get_table("file")),
        each=_parse_each(table.get_table("each")),
        ports=ports,
        proxied=proxied,
        ready=ready or (Probe(url=f"tcp://{address}") if address else None),
        role=role,
        client=client,
        is_leader_only=is_leader_only,
        address=address,
        install=table.get_string("install"),
    )


def _check_name(table: Table, key: str, name: str) -> None:
    if not _NAME.fullmatch(name):
        raise table.error(
            key, f"invalid name {quote(name)}; use up to 24 lower-case letters, digits, _ and -, starting with a letter"
        )


def _parse_ports(table: Table) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the names of all ports, and of those that get a proxy."""
    ports = table.get_words("ports")
    if len(ports) > SERVER_PORTS_MAX:
        raise table.error("ports", f"a server can have at most {SERVER_PORTS_MAX} ports")
    for port in ports:
        if port.isdigit():
            raise table.error("ports", 'expected port names, such as "client"; faultline chooses the port numbers')
        _check_name(table, "ports", port)
        if port in _RESERVED_PORT_NAMES:
            raise table.error("ports", f"the name {port!r} is reserved in placeholders; rename the port")
        if ports.count(port) > 1:
            raise table.error("ports", f"{port!r} is listed twice")
    proxied = tuple(dict.fromkeys(table.get_words("proxied")))
    for port in proxied:
        if port not in ports:
            raise table.error("proxied", f"{quote(port)} is not listed in `ports`{suggest(port, ports)}")
    return ports, proxied


def _choose_address(client: Client | None, ports: tuple[str, ...]) -> str:
    """Return the address at which applications connect to the server, or "" if it has none.

    In order of preference, this is the address of `client`, the port named "client", or the first port.
    """
    if client and client.address:
        return client.address
    if not ports:
        return ""
    return f"{LOOPBACK}:{{{'client' if 'client' in ports else ports[0]}}}"


def _parse_client(table: Table) -> Client | None:
    if not isinstance(table.values.get("client", ""), str):
        command = table.get_words("client")
        if not command or not command[0]:
            raise table.error("client", 'an adapter needs a program, as in client = ["./adapter.py", "{client}"]')
        return Client(kind="adapter", command=command)
    url = table.get_string("client").strip()
    if not url:
        return None
    scheme, _, address = url.partition("://")
    if scheme.lower() not in ("etcd", "redis"):
        raise table.error(
            "client",
            f"expected etcd://HOST:PORT, redis://HOST:PORT or an adapter's command as a list, got {quote(url)}",
        )
    return Client(kind="etcd" if scheme.lower() == "etcd" else "redis", address=address.removesuffix("/"))


def _parse_probe(server: Table, key: str, pattern_keys: tuple[str, ...]) -> Probe | None:
    """Parse the probe under `key` ("ready" or "role"), if any.

    `pattern_keys` lists the probe's TOML keys, such as "expect", that hold a regular expression for the response.
    """
    if key not in server.values:
        return None
    table = server.get_table(key)
    table.reject_unknown_keys(("tcp", "send", "http", "post", *pattern_keys))
    if ("tcp" in table.values) == ("http" in table.values):
        raise table.error("", "a probe needs either the `tcp` key or the `http` key")
    if "tcp" in table.values:
        url = f"tcp://{table.get_string('tcp').strip().removeprefix('tcp://')}"
        payload_key, other_key = "send", "post"
    else:
        url = table.get_string("http").strip()
        payload_key, other_key = "post", "send"
        if not url.startswith("http://"):
            raise table.error("http", f"expected a URL that starts with http://, got {quote(url)}")
    if other_key in table.values:
        raise table.error(other_key, f"does not apply to this kind of probe; use {payload_key}")
    payload = table.get_string(payload_key) if payload_key in table.values else None
    return Probe(url=url, payload=payload, **{name: table.get_string(name) for name in pattern_keys})


def _parse_environment(table: Table) -> dict[str, str]:
    for name in table.values:
        if not name or "=" in name or "\0" in name:
            raise table.error("", f"invalid variable name {quote(name)}")
    return {name: table.get_word(name) for name in table.values}


def _parse_files(table: Table) -> dict[str, str]:
    for path, content in table.values.items():
        if isinstance(content, dict):
            raise table.error(path, 'quote file names that contain a dot, as in file."app.conf"')
        parts = path.split("/")
        if {"", ".", ".."} & set(parts) or not path.isprintable() or len(path.encode()) > _PATH_BYTES_MAX:
            raise table.error("", f"invalid path {quote(path)}; use a path inside the data directory, such as app.conf")
        for depth in range(1, len(parts)):
            if "/".join(parts[:depth]) in table.values:
                raise table.error("", f"{quote('/'.join(parts[:depth]))} is both a file and a directory")
    return {path: table.get_string(path) for path in table.values}


def _parse_each(table: Table) -> dict[str, EachTemplate]:
    """Parse the `each` table, which defines the placeholders `{each.NAME}`.

    For example, with `each.member = "{name}"`, the placeholder `{each.member}` expands to "etcd1,etcd2,etcd3".
    """
    templates = {}
    for name, value in table.values.items():
        _check_name(table, name, name)
        if isinstance(value, dict):
            entry = table.get_table(name)
            entry.reject_unknown_keys(("template", "separator"))
            if "template" not in value:
                raise entry.error("template", "this key is required")
            templates[name] = EachTemplate(entry.get_string("template"), entry.get_string("separator", ","))
        else:
            templates[name] = EachTemplate(table.get_string(name))
    return templates


def _sample_allocation(server: Server) -> Allocation:
    """Return a dummy data directory and dummy ports, with which to validate the server's templates.

    Every port is 65535, so a template that appends a digit to a port yields an invalid port and is rejected.
    """
    return Allocation(
        data_dir="/data",
        ports=dict.fromkeys(server.ports, _PORT_MAX),
        proxy_ports=dict.fromkeys(server.proxied, _PORT_MAX),
    )


def _check_expanded(table: Table, server: Server) -> None:
    """Validate a server's addresses and regular expressions, after its placeholders have been expanded."""
    if server.client and server.client.kind != "adapter":
        _check_loopback(table, "client", server.client.address)
    for key, probe in (("ready", server.ready), ("role", server.role)):
        if probe is None:
            continue
        if probe.is_http:
            _check_loopback(table, f"{key}.http", probe.url.split("/")[2])
            if not re.fullmatch(r"[!-~]+", probe.path):
                raise table.error(f"{key}.http", "percent-encode the spaces and special characters in the URL")
        else:
            _check_loopback(table, f"{key}.tcp", probe.url.removeprefix("tcp://"))
        _compile_pattern(table, f"{key}.expect", probe.expect)
        _compile_pattern(table, f"{key}.leader", probe.leader)
        if probe.term and not _compile_pattern(table, f"{key}.term", probe.term).groups:
            raise table.error(f"{key}.term", r"capture the term number in a group, as in 'term:(\d+)'")


def _check_loopback(table: Table, key: str, address: str) -> None:
    found = _LOOPBACK_ADDRESS.fullmatch(address)
    if found is None or not 0 < int(found[1]) <= _PORT_MAX:
        raise table.error(key, f"the address must use {LOOPBACK} and include a port, as in {LOOPBACK}:{{client}}")


def _compile_pattern(table: Table, key: str, pattern: str) -> re.Pattern[str]:
    try:
        with warnings.catch_warnings(action="error"):  # such as for the POSIX class [[:digit:]], which Python lacks
            return re.compile(pattern)
    except (re.error, Warning, OverflowError, RecursionError) as error:
        raise table.error(key, f"invalid regular expression: {error}") from None
