"""Parses the keys of one `[server.NAME]` or `[setup.NAME]` table."""

import re
from collections.abc import Mapping
from typing import Final
from urllib.parse import unquote

from cluster.commands.quantities import parse_data_rate
from cluster.core.types import SECOND, Micros
from cluster.server_file.addresses import LOOPBACK, PORT_MAX, format_address, parse_address
from cluster.server_file.errors import quote
from cluster.server_file.groups import Group, check_name, parse_command, parse_environment
from cluster.server_file.model import Action, Client, EachTemplate, Probe, Server
from cluster.server_file.placeholders import expand_constants
from cluster.server_file.presets import PRESETS
from cluster.server_file.probes import parse_members, parse_probe
from cluster.server_file.tables import ServerTable
from cluster.server_file.values import parse_choice, parse_timeout, suggest
from cluster.text.input_limits import SERVER_PORTS_MAX

_RESERVED_PORT_NAMES: Final = ("name", "index", "data", "run_id", "each", "proxy")
# The keys that also apply to an attached server.
_ATTACHED_KEYS: Final = ("address", "proxy_port", "password", "ready", "role", "members", "client", "target", "extends")
_PROBE_COMMAND_KEYS: Final = ("env", "path", "install")
_RECOVERY_KEYS: Final = ("optional", "expect_status")
_HTTP_STATUS: Final = re.compile(r"[1-5][0-9][0-9]")
_STOP_SIGNALS: Final = ("SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2")
# `--nemesis` and `--faults` accept actions beside these words.
_RESERVED_ACTION_NAME: Final = re.compile(
    r"all|none|for|partition|cut|isolate|blackhole|latency|loss|dup|reorder|pause|kill|crash|power|skew|drift|disk"
)
_ACTION_TIMEOUT_US: Final[Micros] = 10 * SECOND
_PATH_BYTES_MAX: Final = 200
_DISK_BYTES_MIN: Final = 1_000_000
_DISK_BYTES_MAX: Final = 16_000_000_000


def parse_server(group: Group, constants: Mapping[str, str]) -> Server:
    """Parse a group's table into the `Server` that its instances are copied from."""
    table = group.table
    if table.address:
        host, attached_port = _parse_attached_address(group, constants)
        command: tuple[str, ...] = ()
        ports: tuple[str, ...] = ("client",)
        proxied = ports
    else:
        host, attached_port = LOOPBACK, 0
        command = parse_command(group, "command", table.command)
        ports, proxied = _parse_ports(group)
    client, password = _parse_client(group, constants)
    address = _choose_address(client, host, ports)
    ready = None if table.ready is None else parse_probe(group, "ready", table.ready)
    role = None if table.role is None else parse_probe(group, "role", table.role)
    if role and not role.leader:
        raise group.error(
            "role.leader", "this key is required; expected a regular expression that matches the leader's response"
        )
    target = parse_choice(table.target, ("any", "leader"), group.path, f"server.{group.name}.target")
    if target == "leader" and role is None:
        raise group.error("target", '"leader" needs a role probe')
    disk_bytes = _parse_disk_size(group, constants)
    return Server(
        node="",
        name=group.name,
        group=group.name,
        command=command + group.to_strings("extra_args", table.extra_args),
        cwd=group.to_strings("cwd", [table.cwd])[0],
        env=parse_environment(group),
        files=_parse_files(group),
        each=_parse_each(group),
        ports=ports,
        proxied=proxied,
        ready=ready or (Probe(url=f"tcp://{address}") if address else None),
        role=role,
        members=None if table.members is None else parse_members(group, table.members),
        client=client,
        is_leader_only=target == "leader",
        address=address,
        install=table.install,
        init=parse_command(group, "init", table.init) if table.init else (),
        path=group.to_strings("path", table.path),
        user=group.to_strings("user", [table.user])[0],
        stop_signal=_parse_stop_signal(group),
        on_exit=_parse_on_exit(group),
        is_driver=table.driver or table.suite,
        is_suite=table.suite,
        is_optional=table.optional is True,
        optional_requests=_parse_optional_requests(group),
        expected_statuses=_parse_expected_statuses(group),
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


def _parse_on_exit(group: Group) -> str:
    table = group.table
    on_exit = parse_choice(table.on_exit, ("fail", "restart", "finish"), group.path, f"server.{group.name}.on_exit")
    if table.suite and on_exit == "restart":
        raise group.error("on_exit", "a suite runs once; to repeat it, set driver = true instead of suite")
    return "finish" if table.suite else on_exit


def _parse_optional_requests(group: Group) -> tuple[str, ...]:
    if isinstance(group.table.optional, bool):
        return ()
    if not all(map(str.strip, group.table.optional)):
        raise group.error("optional", 'a pattern is empty; write true, or patterns such as ["GET /prices"]')
    return group.table.optional


def _parse_expected_statuses(group: Group) -> tuple[str, ...]:
    statuses = tuple(str(status).strip() for status in group.table.expect_status)
    for status in statuses:
        is_bad_number = status.lstrip("-").isdigit() and not _HTTP_STATUS.fullmatch(status)
        if is_bad_number or not status:
            raise group.error("expect_status", f'expected a status such as 429 or "302 to /login", got {quote(status)}')
    return statuses


def _parse_attached_address(group: Group, constants: Mapping[str, str]) -> tuple[str, int]:
    defaults = ServerTable()
    for key in ServerTable.__struct_fields__:
        is_allowed = key in _ATTACHED_KEYS + _PROBE_COMMAND_KEYS + _RECOVERY_KEYS
        if not is_allowed and getattr(group.table, key) != getattr(defaults, key):
            raise group.error(key, "does not apply to a server that is already running; remove it, or remove `address`")
    address = group.expand("address", group.table.address, constants).strip()
    try:
        return parse_address(address)
    except ValueError:
        shown = quote(address.rpartition("@")[2])
        raise group.error("address", f"expected HOST:PORT, such as {LOOPBACK}:5432, got {shown}") from None


def _parse_ports(group: Group) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the names of all ports, and of those that get a proxy."""
    ports = group.to_strings("ports", group.table.ports)
    if len(ports) > SERVER_PORTS_MAX:
        raise group.error("ports", f"a server can have at most {SERVER_PORTS_MAX} ports")
    for port in ports:
        if port.isdigit():
            raise group.error("ports", 'expected port names, such as "client"; faultline chooses the port numbers')
        check_name(group, "ports", port)
        if port in _RESERVED_PORT_NAMES:
            raise group.error("ports", f"the name {port!r} is reserved in placeholders; rename the port")
        if ports.count(port) > 1:
            raise group.error("ports", f"{port!r} is listed twice")
    proxied = tuple(dict.fromkeys(group.to_strings("proxied", group.table.proxied)))
    for port in proxied:
        if port not in ports:
            raise group.error("proxied", f"{quote(port)} is not listed in `ports`{suggest(port, ports)}")
    return ports, proxied


def _parse_proxy_port(group: Group, constants: Mapping[str, str]) -> int:
    text = group.expand("proxy_port", str(group.table.proxy_port), constants)
    if not re.fullmatch(r"[0-9]{1,5}", text) or int(text) > PORT_MAX:
        raise group.error("proxy_port", f"expected a port number, or 0 for a free port, got {quote(text)}")
    return int(text)


def _choose_address(client: Client | None, host: str, ports: tuple[str, ...]) -> str:
    """Return the address at which applications connect to the server, or "" if it has none.

    In order of preference, this is the address of `client`, the port named "client", or the first port.
    """
    if client and client.address:
        return client.address
    if not ports:
        return ""
    return format_address(host, f"{{{'client' if 'client' in ports else ports[0]}}}")


def _parse_client(group: Group, constants: Mapping[str, str]) -> tuple[Client | None, str]:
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
    mode = parse_choice(mode, ("consistent", "default", "stale"), group.path, f"server.{group.name}.client")
    return Client(kind="consul", address=address.removesuffix("/"), read_mode=mode), password


def _parse_action(group: Group, name: str) -> Action:
    table, key = group.table.action[name], f"action.{name}"
    check_name(group, "action", name)
    if _RESERVED_ACTION_NAME.fullmatch(name):
        raise group.error(key, f"the name {name!r} is reserved for faults; rename the action")
    full_key = f"server.{group.name}.{key}"
    effect = table.effect and parse_choice(
        table.effect, ("retire", "rejoin", "damage", "maintain"), group.path, f"{full_key}.effect"
    )
    undo = table.undo and parse_choice(table.undo, group.table.action, group.path, f"{full_key}.undo")
    if undo and group.table.action[undo].undo:
        raise group.error(f"{key}.undo", f"{undo} has an `undo` itself; remove one of them")
    if table.extra_args and effect != "rejoin":
        raise group.error(f"{key}.extra_args", 'applies only with effect = "rejoin"')
    command = parse_command(group, f"{key}.command", table.command)
    needs_pid = any(expand_constants(word, {"pid": ""}) != word for word in command)
    if needs_pid and effect == "damage":
        raise group.error(f"{key}.command", 'there is no {pid} with effect = "damage", which kills the server first')
    return Action(
        command=command,
        effect="" if effect == "maintain" else effect,
        is_maintenance=effect == "maintain",
        undo=undo,
        extra_args=group.to_strings(f"{key}.extra_args", table.extra_args),
        timeout_us=parse_timeout(group.path, f"{full_key}.timeout", table.timeout) or _ACTION_TIMEOUT_US,
        needs_pid=needs_pid,
    )


def _parse_disk_size(group: Group, constants: Mapping[str, str]) -> int:
    text = group.expand("disk_size", group.table.disk_size, constants).strip()
    size = parse_data_rate(f"{text[:40]}/s") if text else 0
    if size is None or (text and not _DISK_BYTES_MIN <= size <= _DISK_BYTES_MAX):
        raise group.error("disk_size", f'expected a size from 1MB to 16GB, such as "64MB", got {quote(text)}')
    return size


def _parse_stop_signal(group: Group) -> str:
    if not group.table.stop:
        return ""
    name = f"SIG{group.table.stop.strip().upper().removeprefix('SIG')}"
    if name not in _STOP_SIGNALS:
        raise group.error("stop", f"expected one of {', '.join(_STOP_SIGNALS)}, got {quote(group.table.stop)}")
    return name


def _parse_files(group: Group) -> dict[str, str]:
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


def _parse_each(group: Group) -> dict[str, EachTemplate]:
    """Parse the `each` table, which defines the placeholders `{each.NAME}`.

    For example, with `each.member = "{name}"`, the placeholder `{each.member}` expands to "etcd1,etcd2,etcd3".
    """
    templates = {}
    for name, each in group.table.each.items():
        check_name(group, f"each.{name}", name)
        templates[name] = EachTemplate(each) if isinstance(each, str) else EachTemplate(each.template, each.separator)
    return templates
