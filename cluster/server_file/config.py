"""Parses and validates a server file.

The file's strings can be *templates*, which contain placeholders such as `{data}` for the server's data directory.

After the schema check, `groups` resolves inheritance, `instances` builds the servers and the setup steps, and
`trial_expansion` validates their templates. This module parses the rest: the settings, parameters, checks and
`[explore]`.

Invariants of a parsed file:
- Every placeholder can be expanded.
- Probes and built-in workload clients connect only to the loopback interface, or to their attached server's host.
- The files that are created for a server (its `file` table) are inside its data directory.
"""

import re
from collections.abc import Collection, Mapping
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.server_file.addresses import LOOPBACK, is_loopback
from cluster.server_file.errors import ServerFileError, quote
from cluster.server_file.groups import Group, add_setup_steps, parse_command, parse_environment, resolve_inheritance
from cluster.server_file.instances import add_majority, check_drivers, create_instances
from cluster.server_file.model import Check, ExploreOptions, ServerFile
from cluster.server_file.placeholders import ExpansionBudget, build_constants
from cluster.server_file.tables import CheckTable, FileTable, ServerTable
from cluster.server_file.trial_expansion import check_templates
from cluster.server_file.values import parse_choice, parse_timeout, suggest
from cluster.text.documents import DocumentError, parse_toml
from cluster.text.input_limits import SERVERS_MAX
from cluster.text.patterns import compile_pattern
from cluster.text.phrases import join_words
from cluster.text.schema import SchemaCheck

NO_WORKLOAD: Final = "none"

_TOP_LEVEL_SETTINGS: Final = (
    *("network", "workload", "ready_timeout", "time_to_recover"),
    *("allow_other_users", "request_values"),
)
_PARAM_FORMATS: Final[dict[type, tuple[str, str]]] = {
    bool: ("true|false", "true or false"),
    int: (r"-?[0-9]+", "an integer"),
    float: (r"-?[0-9]*\.?[0-9]+", "a number"),
}
_CHECK_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,59}")
# Reports list a file's checks beside these, and beside the one that is named after the workload.
_BUILT_IN_CHECKS: Final = (
    *("acked", "availability", "expectations", "linearizable"),
    *("protocol", "recovery", "revisions", "strict", "unknown"),
)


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
    groups = resolve_inheritance(path, root.server, document["server"], logs_values=root.request_values)
    workload = parse_choice(root.workload, (*workloads, NO_WORKLOAD), path, "workload")
    add_setup_steps(path, groups, root)
    constants = build_constants(text, _resolve_params(path, root.param, params or {}), host or {})
    programs = create_instances(groups, constants)
    programs = tuple(add_majority(each, groups, programs) for each in programs)
    check_drivers(groups, programs)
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
        ready_timeout_us=parse_timeout(path, "ready_timeout", root.ready_timeout),
        time_to_recover_us=parse_timeout(path, "time_to_recover", root.time_to_recover),
        allow_other_users=root.allow_other_users,
        keeps_request_values=root.request_values,
        has_private_networks=parse_choice(network, ("proxies", "private"), path, "network") == "private",
    )
    check_workload(file, file.workload)
    check_templates(file, groups)
    return replace(file, explore=_parse_explore(file, root, workloads, params or {}))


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


def _resolve_params(
    path: str, defaults: Mapping[str, object], overrides: Mapping[str, object], key: str = "param"
) -> dict[str, str]:
    """Return the text of each parameter. An override must be a boolean or a number if its default is one."""
    values = {name: _format_param(value) for name, value in defaults.items()}
    for name, value in overrides.items():
        if name not in defaults:
            raise ServerFileError(path, key, f"unknown parameter {quote(name)}{suggest(name, defaults)}")
        values[name] = _format_param(value)
        pattern, expected = _PARAM_FORMATS.get(type(defaults[name]), (r"[^\0]*", "text without NUL characters"))
        if not re.fullmatch(pattern, values[name]):
            raise ServerFileError(path, f"{key}.{name}", f"expected {expected}, got {quote(values[name])}")
    return values


def _format_param(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _parse_checks(path: str, tables: Mapping[str, CheckTable], workloads: Collection[str]) -> tuple[Check, ...]:
    if len(tables) > SERVERS_MAX:
        raise ServerFileError(path, "check", f"the file exceeds the limit of {SERVERS_MAX} checks")
    checks = []
    for name, table in tables.items():
        group = Group(path, name, ServerTable(env=table.env), "check")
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
            command=parse_command(group, "command", table.command),
            cwd=group.to_strings("cwd", [table.cwd])[0],
            env=parse_environment(group),
            path=group.to_strings("path", table.path),
            install=table.install,
            within_us=parse_timeout(path, f"check.{name}.within", table.within, allows_zero=True),
            has_within=bool(table.within),
            runs_first=table.precheck,
        )
        checks.append(check)
    return tuple(checks)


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
        workloads=tuple(parse_choice(each, workloads, path, "explore.workloads") for each in table.workloads),
        params={name: values for name, values in params.items() if name not in given_params},
        costly_actions=tuple(
            parse_choice(each, file.actions, path, "explore.costly_actions") for each in table.costly_actions
        ),
        milestones=table.milestone,
    )
