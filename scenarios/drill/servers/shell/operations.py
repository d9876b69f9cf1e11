"""The shell's own commands: those that control the servers in place of systemd, and the console's actions."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from graphlib import TopologicalSorter
from typing import Final

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.commands.line_reader import DURATION_MAX_US
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.lab.session.commander import LabCommander
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.queries.roster import find_running_leader
from cluster.text.columns import align_columns
from cluster.text.escaping import escape_line
from scenarios.drill.model.actions import LineId
from scenarios.drill.prompt.queries import HELP
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.operation_usages import USAGES
from scenarios.drill.servers.shell import firewall
from scenarios.drill.servers.shell.volumes import Volumes
from scenarios.drill.servers.traffic import ShellCommand

ROUTES: Final = "routes"
# A causes file may use these names for commands of its own.
INFRASTRUCTURE_USAGES: Final = {
    APPLICATION: ("app, app help", "the releases and settings, and how to roll back"),
    ROUTES: ("routes", "show each route's figures, and each queue's depth"),
    "connect": ("connect NAME [PORT]", "test a TCP connection to a server"),
    "on": ("on NAME COMMAND...", "run a command, such as connect, on a server"),
    "firewall": ("firewall [delete RULE]", "list the rules between the servers, or delete one"),
    "volume": ("volume [VERB NAME [SIZE]]", "list the volumes; grow NAME 1G; replace NAME"),
}
_ALL_USAGES: Final = USAGES | INFRASTRUCTURE_USAGES
ACTIONS: Final = (
    "ack",
    "severity",
    "update",
    "answer",
    "pin",
    "unpin",
    "diagnose",
    "detail",
    "note",
    "hint",
    "resolve",
)
_START_WAIT_S = 10.0  # a member of a cluster may become ready only after the trainee has started another
_PIPED_PINS_MAX = 2  # longer output has headings or unrelated rows, and an irrelevant pin costs points


def list_infrastructure(file: ServerFile) -> list[str]:
    """Return the keys of `INFRASTRUCTURE_USAGES` that these servers bring."""
    names = ["connect", "on"] if file.has_private_networks else []
    if any(server.proxied for server in file.servers):
        names.append("firewall")
    if any(server.has_disk_faults for server in file.servers):
        names.append("volume")
    return names


class Operations:
    """Runs the operations. The caller clears the two attributes to excuse the earlier ones.

    `publish_releases` is that of `Traffic`.

    Attributes:
        stopped: The nodes that an operation has stopped or crashed.
        wiped: The names of the servers that one has wiped.
    """

    def __init__(
        self,
        lab: LabCommander,
        file: ServerFile,
        commands: Mapping[str, ShellCommand],
        perform_line: Callable[[str], str],
        log_output: Callable[[Sequence[str]], list[LineId]] = lambda lines: [],
        *,
        publish_releases: Callable[[], Sequence[str]] = tuple,
    ) -> None:
        assert lab.view.lab is not None
        self._lab = lab
        self._file = file
        self._commands = commands
        self._volumes = Volumes(lab, file)
        self._perform_line = perform_line
        self._log_output = log_output
        self._publish_releases = publish_releases
        self._servers = lab.view.lab.servers
        self.stopped: set[str] = set()
        self.wiped: set[str] = set()

    async def execute(self, words: Sequence[str]) -> str:
        """Run an operation and return its output. Raise `UsageError` if it fails."""
        match words:
            case [name, *arguments] if name in self._commands:
                output = self._commands[name](arguments)
                return "\n".join((output, *await self.roll_out()))
            case ["status" | "start" | "stop" | "restart" as verb, name] if self._means_application(name):
                return self._commands[APPLICATION]([verb])
            case ["fault", *command]:  # only the scripts of a cause have this one
                return await self._inject(" ".join(command))
            case ["pin-output", *lines]:
                return self._pin_output(lines)
            case [action, "-h" | "--help"] if action in ACTIONS:
                return next(line.strip() for line in HELP.splitlines() if line.split()[0] == action)
            case [action, *_] if action in ACTIONS:
                return self._perform_line(escape_line(" ".join(words)))
        return await self._execute_on_servers(words)

    async def roll_out(self) -> list[str]:
        """Put the changed releases and settings into effect, and describe each restart that this takes."""
        lines = []
        for name in self._publish_releases():
            try:
                lines.append(await self._change("restart", self._select([name])))
            except UsageError as error:  # the release is deployed, even if it does not start
                lines.append(str(error))
        return lines

    def _pin_output(self, lines: Sequence[str]) -> str:
        line_ids = self._log_output(lines)
        if not line_ids:
            raise UsageError("the log shell takes no more lines now; try again in a few seconds")
        if len(line_ids) > _PIPED_PINS_MAX:
            raise UsageError(f"{len(line_ids)} lines are now in the log shell; pin one with `pin shell PHRASE`")
        return "\n".join(self._perform_line(f"pin {line_id}") for line_id in line_ids)

    def _means_application(self, name: str) -> bool:
        if APPLICATION not in self._commands or ROUTES in self._commands:
            return False
        return name.lower() == APPLICATION and all(server.group != APPLICATION for server in self._servers)

    async def _execute_on_servers(self, words: Sequence[str]) -> str:
        match words:
            case [_, "-h" | "--help"]:
                return ": ".join(_ALL_USAGES[words[0]])
            case ["status", *names]:
                return self._format_status(self._select(names or ["all"]))
            case ["primary"]:
                return self._find_primary()
            case ["port", name, *port] if len(port) <= 1:
                return self._find_port(self._select([name])[0], *port)
            case ["start" | "stop" | "restart" | "crash" | "wipe" as verb, *names] if names:
                return await self._change(verb, self._spare_customers(self._select(names), names))
        return await self._execute_on_infrastructure(words)

    async def _execute_on_infrastructure(self, words: Sequence[str]) -> str:
        match words:
            case ["connect", name, *port] if len(port) <= 1:
                return self._find_port(self._select_one(name), *port)
            case ["on", name, _, *_]:
                if not self._file.has_private_networks:
                    reason = self._file.fallback_reason or 'the server file does not set network = "private"'
                    raise UsageError(f"the servers have no networks of their own: {reason}")
                return self._select_one(name).node
            case ["firewall"] | ["firewall", "list"]:
                return firewall.format_rules(self._lab.view)
            case ["firewall", "delete", number]:
                return await firewall.delete_rule(self._lab, number)
            case ["disk-fault", path]:  # only `disk_tools` has this one
                return self._volumes.describe_sync_fault(self._servers, path)
            case ["volume"] | ["volume", "list"]:
                return self._volumes.format(self._servers)
            case ["volume", "grow", name, size]:
                return self._volumes.grow(self._select_one(name), size)
            case ["volume", "replace", name]:
                return await self._volumes.replace(self._select_one(name))
            case ["volume", *_]:
                raise UsageError("usage: volume, volume grow NAME SIZE, or volume replace NAME")
        raise UsageError(f"usage: {_ALL_USAGES[words[0]][0]}")

    async def _inject(self, line: str) -> str:
        command = parse(line, self._lab.view.dialect)
        if isinstance(command, model.Fault) and not isinstance(command, model.Pause) and not command.for_us:
            line = replace(command, for_us=DURATION_MAX_US).canonical()  # the default would end it during the drill
        return await self._submit(line)

    def _select_one(self, name: str) -> ServerInfo:
        first, *others = servers = self._select([name])
        if others:
            raise UsageError(f"expected one server; choose from {', '.join(server.name for server in servers)}")
        return first

    def _select(self, names: Sequence[str]) -> list[ServerInfo]:
        known = [server.name for server in self._servers]
        selected = []
        for name in names:
            found = [server for server in self._servers if name.lower() in (server.name, server.group, "all")]
            if self._means_application(name):
                raise UsageError("app is not a server; `app help` lists its commands")
            if not found:
                raise UsageError(f"unknown server {name!r}{did_you_mean(name, known)}; choose from {', '.join(known)}")
            selected += found
        return list(dict.fromkeys(selected))

    def _spare_customers(self, servers: Sequence[ServerInfo], names: Sequence[str]) -> list[ServerInfo]:
        if ROUTES not in self._commands:  # the drivers are then ordinary programs
            return list(servers)
        named = {name.lower() for name in names}
        for server in servers:
            if server.is_driver and named & {server.name, server.group}:
                raise UsageError(f"{server.name} stands for your customers, whom you cannot stop or start")
        return [server for server in servers if not server.is_driver]

    def _state(self, server: ServerInfo) -> str:
        state = self._lab.view.nodes[server.node].process
        return "up" if state == "paused" else state  # a service manager does not notice a hung process

    def _format_status(self, servers: Sequence[ServerInfo]) -> str:
        view = self._lab.view
        roles = {node.node: node.role for node in view.traffic.counts.nodes}
        rows = [("NAME", "STATE", "ROLE", "PID", "PORTS ON 127.0.0.1", "RESTARTS")]  # scripts count from the left
        for server in servers:
            state = self._state(server)
            role = roles.get(server.node) if state == "up" else ""
            pid = "-" if state == "down" else str(view.nodes[server.node].pid)
            ports = " ".join(f"{port.name}={port.port}" for port in server.ports)
            restarts = max(0, view.nodes[server.node].epoch - 1)
            rows.append((server.name, state, role or "-", pid, ports or "-", str(restarts)))
        return "\n".join(align_columns(rows))

    def _find_primary(self) -> str:
        leader = find_running_leader(self._lab.view)
        for server in self._servers:
            if server.node == leader:
                return server.name
        raise UsageError("no running server is the primary")

    def _find_port(self, server: ServerInfo, name: str = "") -> str:
        ports = {port.name: port.port for port in server.ports}
        ports |= {f"{port.name}.proxy": port.proxy_port for port in server.ports if port.proxy_port}
        name = name or ("client" if "client" in ports else next(iter(ports), "client"))
        if name not in ports:
            raise UsageError(f"{server.name} has no port named {name}; its ports: {', '.join(ports) or 'none'}")
        return str(ports[name])

    async def _change(self, verb: str, servers: Sequence[ServerInfo]) -> str:
        running = [server for server in servers if self._state(server) != "down"]
        if verb == "wipe":
            if running:
                raise UsageError(f"{running[0].name} is running; stop it first")
            return await self._wipe(servers)
        if verb != "start" and running:
            self.stopped.update(server.node for server in running)
            await self._submit("crash" if verb == "crash" else "stop", running)
            await self._lab.wait_until(lambda: all(self._state(server) == "down" for server in running), None)
        if verb in ("start", "restart"):
            for wave in self._order_starts([server for server in servers if self._state(server) == "down"]):
                await self._start(wave)
        return "\n".join(f"{server.name} is {self._state(server)}" for server in servers)

    async def _wipe(self, servers: Sequence[ServerInfo]) -> str:
        reply = await self._submit("wipe", servers)
        self.wiped.update(server.name for server in servers)
        nodes = {server.node for server in servers}
        if any(server.init for server in self._file.servers if server.node in nodes):
            return f"{reply}; the next start initializes the data again, and deletes any files that you copy in"
        return reply

    def _order_starts(self, servers: Sequence[ServerInfo]) -> list[Sequence[ServerInfo]]:
        """Start an application's programs after those that they need. The members of a cluster start together."""
        if ROUTES not in self._commands:
            return [servers]
        sorter = TopologicalSorter({program.node: program.depends_on for program in self._file.programs})
        sorter.prepare()
        waves: list[Sequence[ServerInfo]] = []
        while nodes := sorter.get_ready():
            waves.append([server for server in servers if server.node in nodes])
            sorter.done(*nodes)
        return waves

    async def _start(self, servers: Sequence[ServerInfo]) -> None:
        if not servers:
            return
        epochs = {server.node: self._lab.view.nodes[server.node].epoch for server in servers}

        def have_settled() -> bool:
            nodes = self._lab.view.nodes
            return all(
                nodes[node].epoch > epoch and nodes[node].process != "starting" for node, epoch in epochs.items()
            )

        await self._submit("restart", servers)
        with suppress(TimeoutError):
            await self._lab.wait_until(have_settled, _START_WAIT_S)
        for server in servers:
            if self._state(server) == "down":
                raise UsageError(f"{server.name} exited while starting; see `logs {server.name}`")

    async def _submit(self, command: str, servers: Sequence[ServerInfo] = ()) -> str:
        result = await self._lab.execute_with_names(f"{command} {','.join(server.node for server in servers)}".strip())
        if not result.outcome.succeeded:
            raise UsageError(result.detail)
        return result.detail
