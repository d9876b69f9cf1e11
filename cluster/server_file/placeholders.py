"""Expands the placeholders in a server file.

A *placeholder* is a name in braces, and the name may contain dots. For example, `{data}` is the server's data
directory, and `{peer.proxy}` is the port of the proxy in front of its port named "peer". Other braces, as in JSON or in
the regular expression `a{2,3}`, are literal, and `{{name}}` stands for the text `{name}`.

Invariant: substituted values are never expanded again.
"""

import difflib
import itertools
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.server_file.addresses import LOOPBACK, format_address
from cluster.server_file.errors import ServerFileError
from cluster.server_file.model import (
    OUTPUT_MARK,
    PID_MARK,
    Action,
    Allocation,
    Check,
    Client,
    MembersProbe,
    Probe,
    Server,
    ServerFile,
)
from cluster.server_file.passwords import is_secret_variable, list_spellings
from cluster.server_file.tokens import NamedValue, find_tokens, is_setting, name_arguments
from cluster.text.input_limits import NESTING_MAX, SERVER_EXPANDED_CHARS_MAX
from cluster.text.phrases import join_words

# Some servers add an offset to a declared port, such as 1 or 10,000, to get another one.
_FIRST_SIMULATED_PORT = 10_010
_SIMULATED_PORT_STEP = 10
_SHELL_VARIABLES = (
    "HOME",
    "JAVA_HOME",
    "LD_LIBRARY_PATH",
    "PATH",
    "PWD",
    "PYTHONPATH",
    "TMPDIR",
    "USER",
    "VIRTUAL_ENV",
)


_NAME = r"[A-Za-z_][A-Za-z0-9_.-]{0,200}"
_PLACEHOLDER = re.compile(rf"\{{(?P<escaped>\{{{_NAME}\}})\}}|\{{(?P<name>{_NAME})\}}")
_ARGUMENT_LIST = re.compile(rf"\{{(?P<name>{_NAME})\.\.\.\}}")


def build_constants(text: str, params: Mapping[str, str], host: Mapping[str, str]) -> dict[str, str]:
    """Return the placeholders that are known before the run. Of `host`, keep only those that `text` uses."""
    names = {found["name"] for found in _PLACEHOLDER.finditer(text)}
    used = {name: value for name, value in host.items() if name in names}
    return used | {f"param.{name}": value for name, value in params.items()}


def expand_constants(template: str, constants: Mapping[str, str]) -> str:
    """Replace the placeholders that are in `constants`, and keep all others."""
    return _PLACEHOLDER.sub(lambda found: constants.get(found["name"], found[0]), template)


class ExpansionBudget:
    """Limits the expanded size of the file at `path`. An error names the key at which the limit was exceeded."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._chars = 0

    def spend(self, key: str, chars: int) -> None:
        self._chars += chars
        if self._chars > SERVER_EXPANDED_CHARS_MAX:
            reason = f"the expanded file exceeds {SERVER_EXPANDED_CHARS_MAX:,} characters"
            raise ServerFileError(self._path, key, reason)

    def expand(self, key: str, template: str, constants: Mapping[str, str]) -> str:
        """Call `expand_constants`, unless the result would exceed the limit."""
        inserted = sum(len(constants.get(found["name"], "")) for found in _PLACEHOLDER.finditer(template))
        self.spend(key, len(template) + inserted)
        return expand_constants(template, constants)


def expand_servers(file: ServerFile, allocations: Mapping[NodeId, Allocation], run_id: str) -> tuple[Server, ...]:
    """Return `file.programs` with every placeholder replaced. Raise `ServerFileError` for an unknown placeholder.

    `allocations` holds each server's data directory and port numbers, and `run_id` is the value of `{run_id}`.
    """
    expander = _Expander(file, allocations, run_id)
    servers = tuple(map(expander.expand_server, file.programs))
    expander.require_variables()
    named = [*file.constants.items(), *(item for server in servers for item in server.env.items())]
    passwords = [value for name, value in named if name.lower().endswith("password")]
    passwords += (server.password for server in servers)
    from_host = set(file.variables.values())
    passwords += {value for name, value in named if is_secret_variable(name.removeprefix("env."), value)} & from_host
    passwords += _list_host_secrets(file)
    masked = list_spellings([*passwords, *find_tokens(_list_named_values(file))])
    return tuple(replace(server, masked=masked, passwords=list_spellings(passwords)) for server in servers)


def _list_host_secrets(file: ServerFile) -> Iterator[str]:
    """Yield the values of `{env.NAME}` that are secrets whatever their names, and the passwords of their URLs."""
    for name, value in file.variables.items():
        is_public = name in _SHELL_VARIABLES or value in file.names  # stack traces and reports are full of these
        if not is_public and not is_setting(value):
            yield value
            yield from find_tokens([("", value)])


def _list_named_values(file: ServerFile) -> Iterator[NamedValue]:
    """Yield the parameters, variables and arguments, as far as they are known before the run."""
    for name, value in file.constants.items():
        if name.startswith("param."):
            yield name.removeprefix("param."), value
    for program in file.programs:
        templates = [*program.env.items(), *name_arguments(program.command), *name_arguments(program.init)]
        if program.client:
            templates += name_arguments(program.client.command)
        constants = file.constants | {"name": program.name, "index": str(program.index)}
        for name, template in templates:
            value = expand_constants(template, constants)
            placeholders = {found["name"] for found in _PLACEHOLDER.finditer(template)}
            # With a directory, a port or the run's ID, it is no secret itself. etcd's cluster token is `{run_id}`.
            if "dir" in placeholders or not placeholders <= constants.keys():
                yield "", value
                continue
            yield name, value
            # As in `AUTH = "Bearer {param.login}"`.
            yield from ((name, constants[each]) for each in placeholders if each.startswith("param."))


def allocate_simulated(file: ServerFile, *, avoids_proxy_ports: bool = True) -> dict[NodeId, Allocation]:
    """Return the directories and ports that every simulated run uses."""
    numbers = itertools.count(_FIRST_SIMULATED_PORT, _SIMULATED_PORT_STEP)
    reserved = {each.proxy_port: (each.node, each.client_port) for each in file.servers if avoids_proxy_ports}
    allocations = {}
    for program in file.programs:
        ports = {}
        for name in program.ports:
            number = next(numbers)
            while number in reserved and reserved[number] != (program.node, name):
                number = next(numbers)
            ports[name] = number
        allocations[program.node] = Allocation(data_dir=f"/faultline-{program.node}", ports=ports, proxy_ports=ports)
    return allocations


def list_secrets(file: ServerFile) -> tuple[str, ...]:
    """Return `Server.masked`, with a simulated run's values for any placeholders."""
    return expand_servers(file, allocate_simulated(file), "sim")[0].masked


def list_tokens(file: ServerFile) -> tuple[str, ...]:
    """Return those of `list_secrets` that are masked only because they are tokens."""
    server = expand_servers(file, allocate_simulated(file), "sim")[0]
    return tuple(each for each in server.masked if each not in server.passwords)


class _Expander:
    """Expands the placeholders of one file. In its methods, `key` is the TOML key to name in an error message."""

    def __init__(self, file: ServerFile, allocations: Mapping[NodeId, Allocation], run_id: str) -> None:
        self._file = file
        self._budget = ExpansionBudget(file.path)
        self._missing_variables: dict[str, str] = {}  # the first key that uses each
        self._lists: dict[str, str] = {}
        self._items: dict[str, dict[NodeId, str]] = {}  # each server's part of those lists
        shared = file.constants | {"run_id": run_id}
        for server in (*file.servers, *file.setups):
            shared[f"{server.name}.data"] = allocations[server.node].data_dir
            shared |= _port_values(allocations[server.node], f"{server.name}.")
        self._key_prefix = f"faultline/{run_id}/" if any(server.is_attached for server in file.servers) else ""
        self._values = {
            server.node: shared
            | {"host": server.host, "index0": str(server.index - 1)}
            | _port_values(allocations[server.node], "")
            | {"name": server.name, "index": str(server.index), "data": allocations[server.node].data_dir}
            for server in file.programs
        }
        for check in file.checks:  # it has no directory
            del self._values[check.node]["data"]
        self._passwords = {server.node: self._expand(server, "password", server.password) for server in file.programs}
        urls = {
            f"{server.name}.url": self._expand(server, "preset", server.url) for server in file.servers if server.url
        }
        for server in file.programs:
            known = urls | {
                f"{other.name}.password": self._passwords[other.node] for other in file.servers if other.password
            }
            if server.password:
                known["password"] = self._passwords[server.node]
            self._values[server.node] = known | self._values[server.node]
        for server in file.servers:
            if server.index == 1:
                self._expand_lists(server)
        self._nodes_by_alias = self._map_aliases(allocations)

    def _map_aliases(self, allocations: Mapping[NodeId, Allocation]) -> dict[str, NodeId]:
        """Return the server that each text in a list of members can stand for. Ambiguous texts are omitted."""
        owners: defaultdict[str, set[NodeId]] = defaultdict(set)
        for server in self._file.servers:
            aliases = [server.name]
            if server.members and server.members.id:
                aliases.append(self._expand(server, "members.id", server.members.id))
            allocation = allocations[server.node]
            for host, ports in ((server.host, allocation.ports), (LOOPBACK, allocation.proxy_ports)):
                hosts = (host, "localhost") if host == LOOPBACK else (host,)
                aliases += map(str, ports.values())
                aliases += [format_address(each, port) for each in hosts for port in ports.values()]
            for alias in aliases:
                owners[alias.lower()].add(server.node)
        return {alias: nodes.pop() for alias, nodes in owners.items() if len(nodes) == 1}

    def _expand_lists(self, first: Server) -> None:
        """Compute the values of the `{each.NAME}` placeholders of the group whose first server is `first`.

        The file defines a template for each NAME. The template is expanded once per server of the group, and the
        results are joined into one value. For example, the template `{peer.proxy}` gives a list of proxy ports such as
        "7001,7002,7003".
        """
        group = [server for server in self._file.servers if server.group == first.group]
        for name, template in first.each.items():
            key = f"each.{name}"
            items = {server.node: self._expand(server, key, template.text) for server in group}
            self._count(first, key, len(template.separator) * len(group))
            self._items[f"{first.group}.{key}"] = items
            self._lists[f"{first.group}.{key}"] = template.separator.join(items.values())

    def _list_items(self, server: Server, name: str) -> list[str] | None:
        """Return the items of the list `each.NAME`, `others.NAME` or `TABLE.each.NAME`, or None if there is none."""
        kind, _, rest = name.partition(".")
        is_own = kind in ("each", "others") and rest in server.each
        items = self._items.get(f"{server.group}.each.{rest}" if is_own else name)
        omitted = server.node if is_own and kind == "others" else None
        return None if items is None else [item for node, item in items.items() if node != omitted]

    def expand_server(self, server: Server) -> Server:
        self._values[server.node] |= self._lists
        for name, template in server.each.items():
            self._values[server.node][f"each.{name}"] = self._lists[f"{server.group}.each.{name}"]
            others = template.separator.join(self._list_items(server, f"others.{name}") or ())
            self._values[server.node].setdefault(f"others.{name}", others)  # a server may be named "others"
        for pattern in server.path:
            if found := _PLACEHOLDER.search(expand_constants(pattern, dict.fromkeys(self._file.constants, ""))):
                raise self._error(server, "path", f"{found[0]} is not known before the run; use {{dir}} or a parameter")
            expanded = self._expand(server, "path", pattern)
            if "\0" in expanded or expanded.count("/") > NESTING_MAX:  # `glob` recurses for each level
                raise self._error(server, "path", f"expected at most {NESTING_MAX} levels and no NUL character")
        return replace(
            server,
            command=self._expand_words(server, "command", server.command),
            init=self._expand_words(server, "init", server.init),
            cwd=self._expand(server, "cwd", server.cwd),
            aliases=tuple(alias for alias, node in self._nodes_by_alias.items() if node == server.node),
            env={name: self._expand(server, f"env.{name}", value) for name, value in server.env.items()},
            files={path: self._expand(server, f'file."{path}"', text) for path, text in server.files.items()},
            each={},
            actions={
                name: self._expand_action(server, f"action.{name}", each) for name, each in server.actions.items()
            },
            password=self._passwords[server.node],
            ready=server.ready and self._expand_probe(server, "ready", server.ready),
            role=server.role and self._expand_probe(server, "role", server.role),
            members=server.members and self._expand_members(server, server.members),
            client=server.client and self._expand_client(server, server.client),
            address=self._expand(server, "client", server.address),
        )

    def _expand_action(self, server: Server, key: str, action: Action) -> Action:
        return replace(
            action,
            command=self._expand_words(server, f"{key}.command", action.command, pid=PID_MARK),
            extra_args=self._expand_words(server, f"{key}.extra_args", action.extra_args, output=OUTPUT_MARK),
        )

    def _expand_words(self, server: Server, key: str, words: tuple[str, ...], **marks: str) -> tuple[str, ...]:
        expanded: list[str] = []
        for word in words:
            is_argument = bool(expanded) or key.endswith("extra_args")
            found = _ARGUMENT_LIST.fullmatch(word) if is_argument else None
            if found and (items := self._list_items(server, found["name"])) is not None:
                self._count(server, key, sum(map(len, items)) + len(items))
                expanded += items
            else:
                expanded.append(self._expand(server, key, word, marks=marks))
        return tuple(expanded)

    def _expand_probe[ProbeT: Probe](self, server: Server, key: str, probe: ProbeT) -> ProbeT:
        url_key, payload_key = ("http", "post") if probe.is_http else ("tcp", "send")
        return replace(
            probe,
            url=self._expand(server, f"{key}.{url_key}", probe.url),
            command=self._expand_words(server, f"{key}.command", probe.command),
            payload=probe.payload and self._expand(server, f"{key}.{payload_key}", probe.payload),
            expect=self._expand(server, f"{key}.expect", probe.expect, is_pattern=True),
            leader=self._expand(server, f"{key}.leader", probe.leader, is_pattern=True),
            follower=self._expand(server, f"{key}.follower", probe.follower, is_pattern=True),
            term=self._expand(server, f"{key}.term", probe.term, is_pattern=True),
            shard=self._expand(server, f"{key}.shard", probe.shard, is_pattern=True),
        )

    def _expand_members(self, server: Server, probe: MembersProbe) -> MembersProbe:
        patterns = {
            key: self._expand(server, f"members.{key}", pattern, is_pattern=True)
            for key, pattern in probe.patterns.items()
        }
        return replace(
            self._expand_probe(server, "members", probe),
            **patterns,
            nodes_by_alias=self._nodes_by_alias,
            probed_nodes=tuple(other.node for other in self._file.servers if other.members),
        )

    def _expand_client(self, server: Server, client: Client) -> Client:
        return replace(
            client,
            address=self._expand(server, "client", client.address),
            command=self._expand_words(server, "client", client.command),
            user=self._expand(server, "client", client.user),
            key_prefix=self._key_prefix,
        )

    def _expand(
        self, server: Server, key: str, template: str, *, is_pattern: bool = False, marks: Mapping[str, str] = {}
    ) -> str:
        """Replace the placeholders in `template`. If it is a regular expression (`is_pattern`), escape the values."""
        values = self._values[server.node]

        def substitute(found: re.Match[str]) -> str:
            if found["escaped"]:
                return found["escaped"]
            value = marks.get(found["name"]) or values.get(found["name"])
            if value is None and found["name"].startswith("env."):
                self._missing_variables.setdefault(found["name"].removeprefix("env."), f"{server.table}.{key}")
                return ""
            if value is None:
                raise self._error(server, key, self._describe_unknown(server, key, found["name"]))
            self._count(server, key, len(value))
            return re.escape(value) if is_pattern else value

        self._count(server, key, len(template))
        return _PLACEHOLDER.sub(substitute, template)

    def require_variables(self) -> None:
        """Raise `ServerFileError` with the names of all `{env.NAME}` that had no value."""
        if not self._missing_variables:
            return
        names = join_words(list(self._missing_variables))
        subject = f"variable {names} is" if len(self._missing_variables) == 1 else f"variables {names} are"
        first_key = next(iter(self._missing_variables.values()))
        raise ServerFileError(self._file.path, first_key, f"the environment {subject} not set")

    def _count(self, server: Server, key: str, chars: int) -> None:
        self._budget.spend(f"{server.table}.{key}", chars)

    def _describe_unknown(self, server: Server, key: str, name: str) -> str:
        values = self._values[server.node]
        unknown = f"unknown placeholder {{{name}}}"
        port = name.removesuffix(".proxy")
        group, _, rest = name.partition(".")
        if key.startswith("each.") and {"each", "others"} & {*name.split(".")}:
            return f"an `each` template cannot contain {{{name}}}"
        if self._list_items(server, name.removesuffix("...")) is not None and name.endswith("..."):
            return f"{{{name}}} must be a whole argument of a command; elsewhere, omit the dots"
        if name == "data" and isinstance(server, Check):
            return f"{unknown}; a check has no directory, so name a server's, as in {{{self._file.names[-1]}.data}}"
        if rest == "url" and group in self._file.names:
            return f"{unknown}; only a `preset` with a `proxied` port has one, so use {{{group}.PORT.proxy}}"
        if name == "password":
            return f"{unknown}; set the `password` key"
        if port in values and ("." in port or port in server.ports):
            return f"{unknown}; add {port.rpartition('.')[2]!r} to that server's `proxied` list"
        if f"{group}1.{rest}" in values:
            return f"{unknown}; {group} has several instances, so name one, as in {{{group}1.{rest}}}"
        close = difflib.get_close_matches(name.lower(), values, n=1, cutoff=0.7)
        if close:
            return f"{unknown}; did you mean {{{close[0]}}}?"
        if group in ("each", "others"):
            return f"{unknown}; define its template in the key `each.{rest.rstrip('.')}`"
        if group == "param":
            return f"{unknown}; give it a default value in the [param] table"
        return f"{unknown}; declare the port in `ports`, or write {{{{{name}}}}} for literal braces"

    def _error(self, server: Server, key: str, reason: str) -> ServerFileError:
        return ServerFileError(self._file.path, f"{server.table}.{key}", reason)


def _port_values(allocation: Allocation, prefix: str) -> dict[str, str]:
    """Return the values of a server's `PORT` and `PORT.proxy` placeholders, with `prefix` before each name."""
    direct = {f"{prefix}{name}": str(port) for name, port in allocation.ports.items()}
    return direct | {f"{prefix}{name}.proxy": str(port) for name, port in allocation.proxy_ports.items()}
