"""Parses and validates a server file.

The file's strings can be *templates*, which contain placeholders such as `{data}` for the server's data directory.

The servers of a group are its *instances*. For example, `[server.etcd]` with `count = 3` has the instances etcd1, etcd2
and etcd3. A table can inherit keys from another one with `extends`.

Invariants of a parsed file:
- Every placeholder can be expanded.
- Probes and built-in workload clients connect only to the loopback interface, or to their attached server's host.
- The files that are created for a server (its `file` table) are inside its data directory.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

import msgspec
from msgspec.structs import replace

from cluster.commands.quantities import parse_data_rate, parse_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.server_file.addresses import LOOPBACK, PORT_MAX, format_address, is_loopback, parse_address
from cluster.server_file.errors import ServerFileError, quote
from cluster.server_file.model import (
    Action,
    Allocation,
    Check,
    Client,
    EachTemplate,
    ExploreOptions,
    MembersProbe,
    Probe,
    Server,
    ServerFile,
)
from cluster.server_file.placeholders import ExpansionBudget, build_constants, expand_constants, expand_servers
from cluster.server_file.presets import PRESETS
from cluster.server_file.tables import CheckTable, FileTable, MembersTable, ReadyTable, RoleTable, ServerTable, Word
from cluster.text.documents import DocumentError, parse_toml
from cluster.text.input_limits import SERVER_PORTS_MAX, SERVERS_MAX
from cluster.text.patterns import compile_pattern
from cluster.text.phrases import join_words
from cluster.text.schema import SchemaCheck

NO_WORKLOAD: Final = "none"

_MERGED_TABLES: Final = ("env", "file", "each", "action")  # `extends` merges these subtables instead of replacing them
_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,23}")
# These words already have a meaning where a command expects a server's name.
_RESERVED_SERVER_NAME: Final = re.compile(
    r"n[0-9]+(-n?[0-9]+)?|leader|followers|any|minority|majority|rest|all|for|each"
)
_RESERVED_PORT_NAMES: Final = ("name", "index", "data", "run_id", "each", "proxy")
# The keys that also apply to an attached server.
_ATTACHED_KEYS: Final = ("address", "proxy_port", "password", "ready", "role", "members", "client", "target", "extends")
_TOP_LEVEL_SETTINGS: Final = ("network", "workload", "ready_timeout", "allow_other_users", "request_values")
_PROBE_COMMAND_KEYS: Final = ("env", "path", "install")
_PARAM_FORMATS: Final[dict[type, tuple[str, str]]] = {
    bool: ("true|false", "true or false"),
    int: (r"-?[0-9]+", "an integer"),
    float: (r"-?[0-9]*\.?[0-9]+", "a number"),
}
_MEMBERS_CAPTURES: Final = {
    "peer": r"capture the peer's name or port in a group, as in 'name=(\S+)'",
    "level": r"capture the number in a group, as in 'phi=([\d.]+)'",
}
_STOP_SIGNALS: Final = ("SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2")
# `--nemesis` and `--faults` accept actions beside these words.
_RESERVED_ACTION_NAME: Final = re.compile(
    r"all|none|for|partition|cut|isolate|blackhole|latency|loss|dup|reorder|pause|kill|crash|power|skew|drift|disk"
)
_CHECK_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,59}")
# Reports list a file's checks beside these, and beside the one that is named after the workload.
_BUILT_IN_CHECKS: Final = (
    *("acked", "availability", "expectations", "linearizable"),
    *("protocol", "recovery", "revisions", "strict", "unknown"),
)
_ACTION_TIMEOUT_US: Final[Micros] = 10 * SECOND
_PATH_BYTES_MAX: Final = 200
_DISK_BYTES_MIN: Final = 1_000_000
_DISK_BYTES_MAX: Final = 16_000_000_000


class _Group(NamedTuple):
    """A `[server.NAME]` table with the keys that it inherits, a setup step or a check. `path` is that of its file."""

    path: str
    name: str
    table: ServerTable
    kind: str = "server"  # or "setup" or "check"

    def error(self, key: str, reason: str) -> ServerFileError:
        """Build the error for a key of this table, or for the table itself if `key` is ""."""
        return ServerFileError(self.path, ".".join(filter(None, (self.kind, self.name, key))), reason)

    def expand(self, key: str, template: str, constants: Mapping[str, str]) -> str:
        return ExpansionBudget(self.path).expand(f"{self.kind}.{self.name}.{key}", template, constants)

    def to_strings(self, key: str, words: Iterable[Word]) -> tuple[str, ...]:
        strings = tuple(map(str, words))
        if any("\0" in string for string in strings):
            raise self.error(key, "the value contains a NUL character")
        return strings


def parse_server_file(
    text: str,
    path: str,
    workloads: Collection[str],
    params: Mapping[str, object] | None = None,
    host: Mapping[str, str] | None = None,
) -> ServerFile:
    """Parse the text of a server file. Raise `UsageError` if it is invalid.

    `workloads` lists the valid workloads, and `params` overrides values of the file's `[param]` table. `host`
    has the placeholder values that depend on the machine.
    """
    try:
        document = parse_toml(text)
    except DocumentError as error:
        raise UsageError(f"{error.location(path)}: invalid TOML: {error.reason}") from None
    _reject_common_mistakes(document, path)
    if errors := SchemaCheck(document, FileTable, errors_max=1).errors:
        raise ServerFileError(path, *errors[0])
    root = msgspec.convert(document, FileTable)
    groups = _resolve_inheritance(path, root.server, document["server"])
    workload = _parse_choice(root.workload, (*workloads, NO_WORKLOAD), path, "workload")
    _add_setup_steps(path, groups, root)
    constants = build_constants(text, _resolve_params(path, root.param, params or {}), host or {})
    programs = _create_instances(groups, constants)
    programs = tuple(_add_majority(each, groups, programs) for each in programs)
    _check_drivers(groups, programs)
    checks = _parse_checks(path, root.check, workloads)
    network = ExpansionBudget(path).expand("network", root.network, constants)
    # A setup step or a check probably runs the preset's own client, such as psql.
    preset_path = tuple(pattern for group in groups.values() if group.table.preset for pattern in group.table.path)
    file = ServerFile(
        path=path,
        workload=workload,
        servers=tuple(program for program in programs if not program.is_setup),
        setups=tuple(replace(each, path=each.path + preset_path) for each in programs if each.is_setup),
        checks=tuple(replace(each, path=each.path + preset_path) for each in checks),
        constants=constants,
        names_workload="workload" in document,
        ready_timeout_us=_parse_timeout(path, "ready_timeout", root.ready_timeout),
        allow_other_users=root.allow_other_users,
        keeps_request_values=root.request_values,
        has_private_networks=_parse_choice(network, ("proxies", "private"), path, "network") == "private",
    )
    check_workload(file, file.workload)
    for server in expand_servers(file, {server.node: _sample_allocation(server) for server in file.programs}, "run"):
        group = _Group(path, server.name, ServerTable(), "check") if isinstance(server, Check) else groups[server.group]
        _check_expanded(group, server)
    return replace(file, explore=_parse_explore(file, root, workloads, params or {}))


def _parse_explore(
    file: ServerFile, root: FileTable, workloads: Collection[str], given_params: Collection[str]
) -> ExploreOptions:
    path, table = file.path, root.explore
    params = {}
    for name, values in table.param.items():
        if not values:
            raise ServerFileError(path, f"explore.param.{name}", "list at least one value")
        params[name] = tuple(_resolve_params(path, root.param, {name: each}, "explore.param")[name] for each in values)
    for name, pattern in table.milestone.items():
        try:
            compile_pattern(pattern)
        except UsageError as error:
            raise ServerFileError(path, f"explore.milestone.{name}", str(error)) from None
    return ExploreOptions(
        workloads=tuple(_parse_choice(each, workloads, path, "explore.workloads") for each in table.workloads),
        params={name: values for name, values in params.items() if name not in given_params},
        costly_actions=tuple(
            _parse_choice(each, file.actions, path, "explore.costly_actions") for each in table.costly_actions
        ),
        milestones=table.milestone,
    )


def check_workload(file: ServerFile, workload: str) -> None:
    """Raise `ServerFileError` if a server's client cannot run `workload`."""
    for server in file.servers:
        if not server.client or server.client.kind == "adapter":
            continue
        supported = ("lin-kv", "watch", "mvcc") if server.client.kind == "etcd" else ("lin-kv",)
        if workload not in (*supported, NO_WORKLOAD):
            names = join_words(supported)
            reason = f"the {server.client.kind}:// client supports only {names}; {workload} needs an adapter program"
            raise ServerFileError(file.path, f"server.{server.group}.client", reason)


def check_addresses(file: ServerFile, *, allows_external: bool) -> None:
    """Raise `ServerFileError` for an attached server that may not be contacted, or for an unusable `proxy_port`."""
    taken = {server.attached_port for server in file.servers if server.is_attached and server.host == LOOPBACK}
    for server in file.servers:
        if not (allows_external or is_loopback(server.host)):
            reason = f"{server.host} is not a loopback address; pass --allow-external to connect to it"
            raise ServerFileError(file.path, f"{server.table}.address", reason)
        if not server.proxy_port:
            continue
        if server.client_port not in server.proxied:
            raise ServerFileError(file.path, f"{server.table}.proxy_port", "the client port is not listed in `proxied`")
        if server.proxy_port in taken:
            reason = f"port {server.proxy_port} belongs to a server or to another proxy; each proxy needs its own port"
            raise ServerFileError(file.path, f"{server.table}.proxy_port", reason)
        taken.add(server.proxy_port)


def _parse_timeout(path: str, key: str, text: str) -> Micros:
    timeout_us = parse_duration(text[:40]) if text else 0
    if timeout_us is None or (text and not 0 < timeout_us <= 3_600 * SECOND):
        raise ServerFileError(path, key, f'expected a duration of up to 1h, such as "90s", got {quote(text)}')
    return timeout_us


def _resolve_params(
    path: str, defaults: Mapping[str, object], overrides: Mapping[str, object], key: str = "param"
) -> dict[str, str]:
    """Return the text of each parameter. An override must be a boolean or a number if its default is one."""
    values = {name: _format_param(value) for name, value in defaults.items()}
    for name, value in overrides.items():
        if name not in defaults:
            raise ServerFileError(path, key, f"unknown parameter {quote(name)}{_suggest(name, defaults)}")
        values[name] = _format_param(value)
        pattern, expected = _PARAM_FORMATS.get(type(defaults[name]), (r"[^\0]*", "text without NUL characters"))
        if not re.fullmatch(pattern, values[name]):
            raise ServerFileError(path, f"{key}.{name}", f"expected {expected}, got {quote(values[name])}")
    return values


def _format_param(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _add_setup_steps(path: str, groups: dict[str, _Group], root: FileTable) -> None:
    if len(root.setup) > SERVERS_MAX:
        raise ServerFileError(path, "setup", f"the file exceeds the limit of {SERVERS_MAX} setup steps")
    for name, table in root.setup.items():
        step = _Group(path, name, ServerTable(**msgspec.structs.asdict(table)), "setup")
        _check_name(step, "", name)
        if name in groups:
            raise step.error("", "a server has the same name; rename one of them")
        groups[name] = step


def _check_drivers(groups: Mapping[str, _Group], programs: Collection[Server]) -> None:
    drivers = {each.node: each for each in programs if each.is_driver}
    for program in programs:
        group = groups[program.group]
        if driver := next((drivers[node] for node in program.depends_on if node in drivers), None):
            raise group.error("depends_on", f"{driver.group} is a driver, and drivers start last; remove it")
        if program.is_driver and (program.client or program.role or program.members):
            raise group.error("driver", "a driver cannot have a `client`, `role` or `members` key")
        if program.is_driver and all(each.is_driver or each.is_setup for each in programs):
            raise group.error("driver", "the file has only drivers; add the servers that they use")


def _parse_checks(path: str, tables: Mapping[str, CheckTable], workloads: Collection[str]) -> tuple[Check, ...]:
    if len(tables) > SERVERS_MAX:
        raise ServerFileError(path, "check", f"the file exceeds the limit of {SERVERS_MAX} checks")
    checks = []
    for name, table in tables.items():
        group = _Group(path, name, ServerTable(env=table.env), "check")
        if not _CHECK_NAME.fullmatch(name):
            raise group.error(
                "", "invalid name; use up to 60 lower-case letters, digits, _ and -, starting with a letter"
            )
        if name in (*_BUILT_IN_CHECKS, *workloads):
            raise group.error("", "a built-in check has the same name; rename this one")
        check = Check(
            node=f"check-{name}",
            name=name,
            group=name,
            command=_parse_command(group, "command", table.command),
            cwd=group.to_strings("cwd", [table.cwd])[0],
            env=_parse_environment(group),
            path=group.to_strings("path", table.path),
            install=table.install,
            within_us=_parse_timeout(path, f"check.{name}.within", table.within),
            runs_first=table.precheck,
        )
        checks.append(check)
    return tuple(checks)


def _reject_common_mistakes(document: dict[str, Any], path: str) -> None:
    """Explain the mistakes that the schema check would report only as a wrong type or a missing key."""
    servers = document.get("server")
    if not servers and "servers" not in document:
        reason = "the file has no [server.NAME] table; to get sample files, run: faultline examples DIR"
        raise ServerFileError(path, "server", reason)
    for kind in ("server", "setup", "check"):
        for name, table in document[kind].items() if isinstance(document.get(kind), dict) else ():
            if isinstance(table, dict) and (key := next(filter(table.__contains__, _TOP_LEVEL_SETTINGS), None)):
                raise ServerFileError(path, f"{kind}.{name}.{key}", "put this key at the top, before any [table]")
    for name, table in servers.items() if isinstance(servers, dict) else ():
        match table:
            case {"disk_size": int(size)}:
                raise ServerFileError(
                    path, f"server.{name}.disk_size", f'expected a size with a unit, such as "{size}MB"'
                )
            case {"file": dict(files)}:
                for stem, content in files.items():
                    if isinstance(content, dict):
                        reason = 'quote file names that contain a dot, as in file."app.conf"'
                        raise ServerFileError(path, f"server.{name}.file.{stem}", reason)
            case _ if name in ServerTable.__struct_fields__ and not isinstance(table, dict):
                raise ServerFileError(path, f"server.{name}", "put this key in a named table, such as [server.db]")


def _resolve_inheritance(
    path: str, tables: Mapping[str, ServerTable], written: Mapping[str, Collection[str]]
) -> dict[str, _Group]:
    """Return the groups by name. `written` lists the keys that the file sets in each table."""
    if len(tables) > SERVERS_MAX:
        raise ServerFileError(path, "server", f"the file exceeds the limit of {SERVERS_MAX} servers")
    groups = {name: _Group(path, name, table) for name, table in tables.items()}
    for group in groups.values():
        _check_name(group, "", group.name)
    bases = {name: [] if table.extends is None else [table.extends] for name, table in tables.items()}
    for name in _sort_by_references(groups, "extends", bases):
        if "preset" in written[name]:
            preset = _parse_choice(tables[name].preset, PRESETS, path, f"server.{name}.preset")
            if bases[name] or tables[name].address:
                raise groups[name].error("preset", "does not apply with `extends` or `address`; remove one of them")
            table = _inherit(PRESETS[preset].table, replace(tables[name], preset=preset), written[name])
            groups[name] = _Group(path, name, table)
        for base in bases[name]:
            groups[name] = _Group(path, name, _inherit(groups[base].table, tables[name], written[name]))
    return groups


def _sort_by_references(groups: Mapping[str, _Group], key: str, references: Mapping[str, Collection[str]]) -> list[str]:
    """Return the group names, each after the groups that it refers to. Reject unknown names and cycles.

    `references` maps each group to the groups that it names under `key`, which is "extends" or "depends_on".
    """
    for name, targets in references.items():
        for target in targets:
            if target not in groups:
                raise groups[name].error(key, f"unknown server {quote(target)}{_suggest(target, groups)}")
    try:
        return list(TopologicalSorter(references).static_order())
    except CycleError as error:
        cycle = error.args[1][::-1]
        raise groups[cycle[0]].error(key, f"cycle: {' -> '.join(cycle)}") from None


def _inherit(base: ServerTable, table: ServerTable, written: Collection[str]) -> ServerTable:
    values = {key: getattr(table, key) for key in written}
    for key in _MERGED_TABLES:
        values[key] = getattr(base, key) | getattr(table, key)
    values["extra_args"] = table.extra_args if "command" in written else base.extra_args + table.extra_args
    return replace(base, **values)


def _create_instances(groups: Mapping[str, _Group], constants: Mapping[str, str]) -> tuple[Server, ...]:
    dependencies = {name: group.to_strings("depends_on", group.table.depends_on) for name, group in groups.items()}
    _sort_by_references(groups, "depends_on", dependencies)
    servers: list[Server] = []
    for group in groups.values():
        count = _parse_count(group, constants)
        if group.kind == "server" and len(servers) + count > SERVERS_MAX:
            raise group.error("count", f"the file exceeds the limit of {SERVERS_MAX} servers")
        template = _parse_server(group, constants)
        for index in range(1, count + 1):
            name = group.name if count == 1 else f"{group.name}{index}"
            if reserved := _RESERVED_SERVER_NAME.fullmatch(group.name) or _RESERVED_SERVER_NAME.fullmatch(name):
                raise group.error("", f"the name {reserved[0]!r} is reserved in commands; rename the server")
            if any({name, group.name} & {other.name, other.group} for other in servers if other.group != group.name):
                raise group.error("", "another server or instance has the same name; rename one of them")
            node = f"setup-{name}" if template.is_setup else f"n{len(servers) + 1}"
            servers.append(replace(template, node=node, name=name, index=index))
    return tuple(
        replace(server, depends_on=tuple(other.node for other in servers if other.group in dependencies[server.group]))
        for server in servers
    )


def _parse_server(group: _Group, constants: Mapping[str, str]) -> Server:
    """Parse a group's table into the `Server` that its instances are copied from."""
    table = group.table
    if table.address:
        host, attached_port = _parse_attached_address(group, constants)
        command: tuple[str, ...] = ()
        ports: tuple[str, ...] = ("client",)
        proxied = ports
    else:
        host, attached_port = LOOPBACK, 0
        command = _parse_command(group, "command", table.command)
        ports, proxied = _parse_ports(group)
    client, password = _parse_client(group, constants)
    address = _choose_address(client, host, ports)
    ready = None if table.ready is None else _parse_probe(group, "ready", table.ready)
    role = None if table.role is None else _parse_probe(group, "role", table.role)
    if role and not role.leader:
        raise group.error(
            "role.leader", "this key is required; expected a regular expression that matches the leader's response"
        )
    target = _parse_choice(table.target, ("any", "leader"), group.path, f"server.{group.name}.target")
    if target == "leader" and role is None:
        raise group.error("target", '"leader" needs a role probe')
    disk_bytes = _parse_disk_size(group, constants)
    return Server(
        node="",
        name=group.name,
        group=group.name,
        command=command + group.to_strings("extra_args", table.extra_args),
        cwd=group.to_strings("cwd", [table.cwd])[0],
        env=_parse_environment(group),
        files=_parse_files(group),
        each=_parse_each(group),
        ports=ports,
        proxied=proxied,
        ready=ready or (Probe(url=f"tcp://{address}") if address else None),
        role=role,
        members=None if table.members is None else _parse_members(group, table.members),
        client=client,
        is_leader_only=target == "leader",
        address=address,
        install=table.install,
        init=_parse_command(group, "init", table.init) if table.init else (),
        path=group.to_strings("path", table.path),
        user=group.to_strings("user", [table.user])[0],
        stop_signal=_parse_stop_signal(group),
        on_exit=_parse_choice(table.on_exit, ("fail", "restart", "finish"), group.path, f"server.{group.name}.on_exit"),
        is_driver=table.driver,
        url=PRESETS[table.preset].url if table.preset and "client" in proxied else "",
        is_setup=group.kind == "setup",
        host=host,
        attached_port=attached_port,
        is_on_localhost=group.expand("address", table.address, constants).strip().lower().startswith("localhost:"),
        proxy_port=_parse_proxy_port(group, constants),
        password=group.to_strings("password", [password])[0],
        has_disk_faults=table.disk_faults or bool(disk_bytes),
        disk_bytes=disk_bytes,
        actions={name: _parse_action(group, name) for name in table.action},
    )


def _parse_action(group: _Group, name: str) -> Action:
    table, key = group.table.action[name], f"action.{name}"
    _check_name(group, "action", name)
    if _RESERVED_ACTION_NAME.fullmatch(name):
        raise group.error(key, f"the name {name!r} is reserved for faults; rename the action")
    full_key = f"server.{group.name}.{key}"
    effect = table.effect and _parse_choice(
        table.effect, ("retire", "rejoin", "damage", "maintain"), group.path, f"{full_key}.effect"
    )
    undo = table.undo and _parse_choice(table.undo, group.table.action, group.path, f"{full_key}.undo")
    if undo and group.table.action[undo].undo:
        raise group.error(f"{key}.undo", f"{undo} has an `undo` itself; remove one of them")
    if table.extra_args and effect != "rejoin":
        raise group.error(f"{key}.extra_args", 'applies only with effect = "rejoin"')
    command = _parse_command(group, f"{key}.command", table.command)
    needs_pid = any(expand_constants(word, {"pid": ""}) != word for word in command)
    if needs_pid and effect == "damage":
        raise group.error(f"{key}.command", 'there is no {pid} with effect = "damage", which kills the server first')
    return Action(
        command=command,
        effect="" if effect == "maintain" else effect,
        is_maintenance=effect == "maintain",
        undo=undo,
        extra_args=group.to_strings(f"{key}.extra_args", table.extra_args),
        timeout_us=_parse_timeout(group.path, f"{full_key}.timeout", table.timeout) or _ACTION_TIMEOUT_US,
        needs_pid=needs_pid,
    )


def _parse_disk_size(group: _Group, constants: Mapping[str, str]) -> int:
    text = group.expand("disk_size", group.table.disk_size, constants).strip()
    size = parse_data_rate(f"{text[:40]}/s") if text else 0
    if size is None or (text and not _DISK_BYTES_MIN <= size <= _DISK_BYTES_MAX):
        raise group.error("disk_size", f'expected a size from 1MB to 16GB, such as "64MB", got {quote(text)}')
    return size


def _parse_attached_address(group: _Group, constants: Mapping[str, str]) -> tuple[str, int]:
    defaults = ServerTable()
    for key in ServerTable.__struct_fields__:
        if key not in _ATTACHED_KEYS + _PROBE_COMMAND_KEYS and getattr(group.table, key) != getattr(defaults, key):
            raise group.error(key, "does not apply to a server that is already running; remove it, or remove `address`")
    address = group.expand("address", group.table.address, constants).strip()
    try:
        return parse_address(address)
    except ValueError:
        shown = quote(address.rpartition("@")[2])
        raise group.error("address", f"expected HOST:PORT, such as {LOOPBACK}:5432, got {shown}") from None


def _parse_count(group: _Group, constants: Mapping[str, str]) -> int:
    text = group.expand("count", str(group.table.count), constants)
    if not re.fullmatch(r"[0-9]{1,9}", text) or int(text) < 1:
        raise group.error("count", f"expected a number from 1 to {SERVERS_MAX}, got {quote(text)}")
    return int(text)


def _parse_proxy_port(group: _Group, constants: Mapping[str, str]) -> int:
    text = group.expand("proxy_port", str(group.table.proxy_port), constants)
    if not re.fullmatch(r"[0-9]{1,5}", text) or int(text) > PORT_MAX:
        raise group.error("proxy_port", f"expected a port number, or 0 for a free port, got {quote(text)}")
    return int(text)


def _parse_command(group: _Group, key: str, words: Iterable[Word]) -> tuple[str, ...]:
    command = group.to_strings(key, words)
    if not command or not command[0]:
        raise group.error(key, f'a program is required, as in {key} = ["etcd", "--name={{name}}"]')
    return command


def _parse_stop_signal(group: _Group) -> str:
    if not group.table.stop:
        return ""
    name = f"SIG{group.table.stop.strip().upper().removeprefix('SIG')}"
    if name not in _STOP_SIGNALS:
        raise group.error("stop", f"expected one of {', '.join(_STOP_SIGNALS)}, got {quote(group.table.stop)}")
    return name


def _parse_choice(text: str, choices: Collection[str], path: str, key: str) -> str:
    """Return one of `choices`, ignoring case and surrounding spaces."""
    choice = text.strip().lower()
    if choice not in choices:
        raise ServerFileError(path, key, f"unknown value {quote(choice)}{_suggest(choice, choices)}")
    return choice


def _suggest(text: str, known: Collection[str]) -> str:
    """Return a suffix for an error message: the closest of the `known` names, or else all of them."""
    return did_you_mean(text[:100], known) or (f" (choose from {', '.join(known)})" if known else "")


def _check_name(group: _Group, key: str, name: str) -> None:
    if not _NAME.fullmatch(name):
        raise group.error(
            key, f"invalid name {quote(name)}; use up to 24 lower-case letters, digits, _ and -, starting with a letter"
        )


def _parse_ports(group: _Group) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the names of all ports, and of those that get a proxy."""
    ports = group.to_strings("ports", group.table.ports)
    if len(ports) > SERVER_PORTS_MAX:
        raise group.error("ports", f"a server can have at most {SERVER_PORTS_MAX} ports")
    for port in ports:
        if port.isdigit():
            raise group.error("ports", 'expected port names, such as "client"; faultline chooses the port numbers')
        _check_name(group, "ports", port)
        if port in _RESERVED_PORT_NAMES:
            raise group.error("ports", f"the name {port!r} is reserved in placeholders; rename the port")
        if ports.count(port) > 1:
            raise group.error("ports", f"{port!r} is listed twice")
    proxied = tuple(dict.fromkeys(group.to_strings("proxied", group.table.proxied)))
    for port in proxied:
        if port not in ports:
            raise group.error("proxied", f"{quote(port)} is not listed in `ports`{_suggest(port, ports)}")
    return ports, proxied


def _choose_address(client: Client | None, host: str, ports: tuple[str, ...]) -> str:
    """Return the address at which applications connect to the server, or "" if it has none.

    In order of preference, this is the address of `client`, the port named "client", or the first port.
    """
    if client and client.address:
        return client.address
    if not ports:
        return ""
    return format_address(host, f"{{{'client' if 'client' in ports else ports[0]}}}")


def _parse_client(group: _Group, constants: Mapping[str, str]) -> tuple[Client | None, str]:
    """Return the workload client, and the server's password from the client's URL or from the `password` key."""
    client = group.table.client
    password = group.table.password
    if not isinstance(client, str):
        command = group.to_strings("client", client)
        if not command or not command[0]:
            raise group.error("client", 'an adapter needs a program, as in client = ["./adapter.py", "{client}"]')
        return Client(kind="adapter", command=command), password
    url = client.strip()
    if not url:
        return None, password
    scheme, _, rest = url.partition("://")
    credentials, _, address = rest.removesuffix("/").rpartition("@")
    if scheme.lower() not in ("etcd", "redis", "consul"):
        shown = quote(re.sub(r"[^/]*(?://.*)?@", f"{scheme}://" if rest else "", url, count=1))
        expected = "etcd://HOST:PORT, redis://HOST:PORT, consul://HOST:PORT or an adapter's command as a list"
        raise group.error("client", f"expected {expected}, got {shown}")
    user, _, in_url = credentials.partition(":")
    if in_url not in ("", "{password}"):
        if password:
            raise group.error("client", "the table has a `password` key; write {password} in the URL")
        password = unquote(in_url)
    elif credentials and not password:
        raise group.error("client", "the URL has no password; write USER:PASSWORD@HOST, or set the `password` key")
    if scheme.lower() == "redis":
        return Client(kind="redis", address=address, user=unquote(user)), password
    if password:
        raise group.error("client", f"the {scheme.lower()}:// client does not support authentication; use an adapter")
    if scheme.lower() == "etcd":
        return Client(kind="etcd", address=address), password
    address, _, query = address.partition("?")
    mode = group.expand("client", query or "consistent", constants)
    mode = _parse_choice(mode, ("consistent", "default", "stale"), group.path, f"server.{group.name}.client")
    return Client(kind="consul", address=address.removesuffix("/"), read_mode=mode), password


def _add_majority(server: Server, groups: Mapping[str, _Group], programs: Collection[Server]) -> Server:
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


def _parse_probe(group: _Group, key: str, table: ReadyTable | RoleTable | MembersTable) -> Probe:
    if [table.tcp, table.http, table.command].count(None) != 2:
        raise group.error(key, "a probe needs exactly one of the keys `tcp`, `http` and `command`")
    if table.command is not None:
        if table.send is not None or table.post is not None:
            raise group.error(key, "`send` and `post` do not apply to a command")
        probe = Probe(command=_parse_command(group, f"{key}.command", table.command))
    elif table.tcp is not None:
        if table.post is not None:
            raise group.error(f"{key}.post", "does not apply to this kind of probe; use send")
        probe = Probe(url=f"tcp://{table.tcp.strip().removeprefix('tcp://')}", payload=table.send)
    else:
        url = (table.http or "").strip()
        if not url.startswith("http://"):
            raise group.error(f"{key}.http", f"expected a URL that starts with http://, got {quote(url)}")
        if table.send is not None:
            raise group.error(f"{key}.send", "does not apply to this kind of probe; use post")
        probe = Probe(url=url, payload=table.post)
    if isinstance(table, ReadyTable):
        return replace(probe, expect=table.expect)
    if isinstance(table, RoleTable):
        return replace(probe, leader=table.leader, follower=table.follower, term=table.term, shard=table.shard)
    return probe


def _parse_members(group: _Group, table: MembersTable) -> MembersProbe:
    request = _parse_probe(group, "members", table)
    if not table.peer:
        raise group.error(
            "members.peer", "this key is required; expected a regular expression that captures a peer's name or port"
        )
    states = ("unknown", "alive", "suspect", "failed")
    missing = _parse_choice(table.missing, states, group.path, f"server.{group.name}.members.missing")
    if not (table.suspect or table.failed or missing in ("suspect", "failed")):
        raise group.error("members", 'no peer could ever be suspected; set `suspect`, `failed` or missing = "failed"')
    return MembersProbe(
        url=request.url,
        command=request.command,
        payload=request.payload,
        peer=table.peer,
        alive=table.alive,
        suspect=table.suspect,
        failed=table.failed,
        level=table.level,
        missing="" if missing == "unknown" else missing,
        end=table.end,
        id=str(table.id),
    )


def _parse_environment(group: _Group) -> dict[str, str]:
    env = group.table.env
    for name in env:
        if not name or "=" in name or "\0" in name:
            raise group.error("env", f"invalid variable name {quote(name)}")
    return {name: group.to_strings(f"env.{name}", [value])[0] for name, value in env.items()}


def _parse_files(group: _Group) -> dict[str, str]:
    files = group.table.file
    for path in files:
        parts = path.split("/")
        if {"", ".", ".."} & set(parts) or not path.isprintable() or len(path.encode()) > _PATH_BYTES_MAX:
            raise group.error(
                "file", f"invalid path {quote(path)}; use a path inside the data directory, such as app.conf"
            )
        for depth in range(1, len(parts)):
            if "/".join(parts[:depth]) in files:
                raise group.error("file", f"{quote('/'.join(parts[:depth]))} is both a file and a directory")
    return files


def _parse_each(group: _Group) -> dict[str, EachTemplate]:
    """Parse the `each` table, which defines the placeholders `{each.NAME}`.

    For example, with `each.member = "{name}"`, the placeholder `{each.member}` expands to "etcd1,etcd2,etcd3".
    """
    templates = {}
    for name, each in group.table.each.items():
        _check_name(group, f"each.{name}", name)
        templates[name] = EachTemplate(each) if isinstance(each, str) else EachTemplate(each.template, each.separator)
    return templates


def _sample_allocation(server: Server) -> Allocation:
    """Return a dummy data directory and dummy ports, with which to validate the server's templates.

    Every port is 65535, so a template that appends a digit to a port yields an invalid port and is rejected.
    """
    return Allocation(
        data_dir="/data",
        ports=dict.fromkeys(server.ports, PORT_MAX),
        proxy_ports=dict.fromkeys(server.proxied, PORT_MAX),
    )


def _check_expanded(group: _Group, server: Server) -> None:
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


def _check_host(group: _Group, key: str, server: Server, address: str) -> None:
    with suppress(ValueError):
        if parse_address(address)[0] in (LOOPBACK, server.host):
            return
    example = format_address(server.host, "{client}")
    raise group.error(key, f"the address must use {server.host} and include a port, as in {example}")


def _compile_pattern(group: _Group, key: str, pattern: str) -> re.Pattern[str]:
    try:
        return compile_pattern(pattern)
    except UsageError as error:
        raise group.error(key, str(error)) from None
