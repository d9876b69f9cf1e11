"""`TargetKind`: how message nodes and servers differ, for the code that they share.

Ask for the fact that matters, such as `has_crash_points`, and not whether the target has servers. Larger differences
have a class for each kind in their own package: `router.loop.RouterTarget`, `sim.run.phases.Run` and
`sim.repros.repro.Program`.
"""

from collections.abc import Mapping, Sequence
lazy from urllib.parse import quote

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.dialect import USER_NODE_LAB, Dialect, LabKind
from cluster.commands.targets import is_client_or_port
from cluster.commands.verbs import select_verbs
from cluster.core.types import NodeId
from cluster.server_file.model import Action, Server, ServerFile
from cluster.server_file.passwords import PART_CHARS_MIN, list_spellings
from cluster.server_file.placeholders import list_secrets, list_tokens
from cluster.server_file.tokens import find_tokens, name_arguments
from cluster.telemetry.event_types.servers import build_server_dialect
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX

NO_ROLE_PROBE = "'leader' needs a `role` probe in the server file; name a server instead"
NO_WORKLOAD = (
    "the lab has no workload client: add a `client` setting to the server file, or use the server's own client"
)
MachineFault = model.Pause | model.Crash | model.Refuse | model.Disk | model.Skew | model.Drift | model.Action
# TCP discards copies and damaged segments. `dup` is documented to apply only to UDP.
_HIDDEN_BY_TCP = select_verbs(lambda verb: verb.message_effect in ("copy", "alter") and verb.verb != "dup")


class TargetKind:
    lab_kind: LabKind  # as the verbs name it
    subject: str  # the target, in a sentence
    noun: str  # what the user passes
    node_noun: str
    argument: str  # the same, in a suggested command
    has_messages: bool  # the traffic consists of messages with IDs, and is not a byte stream
    has_crash_points: bool  # any random crash can wait for a point inside a turn, not only one with a `CrashPoint`
    may_be_forked: bool  # from a fork server, which can hide nondeterminism
    is_quick: bool  # a simulated run takes about a second, and not up to a minute
    unsupported_conditions: tuple[str, ...]  # of `expect`
    nemesis_kinds: tuple[str, ...]  # besides the actions
    can_find_leader: bool = True
    servers: tuple[Server, ...] = ()
    names: Mapping[NodeId, str] = {}  # of the nodes that have one besides their ID
    actions: Mapping[str, Action] = {}
    is_application: bool = False  # the server file has drivers or checks
    keeps_request_values: bool = True
    drivers: tuple[NodeId, ...] = ()
    suites: tuple[NodeId, ...] = ()  # the drivers that are test suites
    checks: tuple[str, ...] = ()  # the names of the file's own

    def omit_drivers(self, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
        """Return the nodes that a random fault may strike, unless it affects only the network."""
        return tuple(node for node in nodes if node not in self.drivers)

    def list_owners(self, action: str) -> list[NodeId]:
        return [server.node for server in self.servers if action in server.actions]

    def omit_undos(self, kinds: Sequence[str]) -> tuple[str, ...]:
        """Return the kinds of random fault, without the actions that already run to undo another of them."""
        undos = {action.undo for name, action in self.actions.items() if name in kinds}
        return tuple(kind for kind in kinds if kind not in undos)

    def add_duration(self, command: str, length_ms: int) -> str:
        """Limit a random fault's duration, unless it is an action that nothing undoes."""
        verb, name, *_ = command.split()
        return command if verb == "action" and not self.actions[name].undo else f"{command} for {length_ms}ms"

    def build_dialect(self) -> Dialect:
        return USER_NODE_LAB

    def explain_impossible(self, command: BaseCommand, workload: str) -> str:
        """Return why the target can run a command neither in real time nor in simulation, or else ""."""
        return ""

    def count_client_nodes(self, node_count: int) -> int:
        """Return the `n` of `--clients 2n`."""
        return node_count

    def list_secrets(self) -> tuple[str, ...]:
        """Return the values to mask in all output."""
        return ()

    def list_tokens(self) -> tuple[str, ...]:
        """Return the secrets that are masked only because they are tokens."""
        return ()

    def list_variables(self) -> tuple[str, ...]:
        """Return the values of `{env.NAME}` that are no secrets. Only repros and pages mask them."""
        return ()

    def list_private_values(self) -> tuple[str, ...]:
        """Return all that a repro or a page must not have."""
        return list_spellings([*self.list_secrets(), *self.list_variables()])

    def list_other_secrets(self) -> tuple[str, ...]:
        tokens = self.list_tokens()
        return tuple(secret for secret in self.list_secrets() if secret not in tokens)


class MessageNodes(TargetKind):
    lab_kind = LabKind.MESSAGE_NODES
    subject = "a program"
    noun = "program"
    node_noun = "node"
    argument = "PROGRAM"
    has_messages = True
    has_crash_points = True
    may_be_forked = True
    is_quick = True
    unsupported_conditions = ("suspected", "voter")
    nemesis_kinds = ("partition", "pause", "kill")

    def __init__(self, command: Sequence[str | bytes] = (), environment: Mapping[str, str] = {}) -> None:
        self._command = command
        self._environment = environment

    def list_secrets(self) -> tuple[str, ...]:
        """Return the tokens among the nodes' arguments, and in the environment, all of which they inherit."""
        words = [word if isinstance(word, str) else word.decode(errors="surrogateescape") for word in self._command]
        return list_spellings(find_tokens([*name_arguments(words), *self._environment.items()]))


class Servers(TargetKind):
    lab_kind = LabKind.SERVERS
    subject = "servers"
    noun = "server file"
    node_noun = "server"
    argument = "FILE.toml"
    has_messages = False
    has_crash_points = False
    may_be_forked = False
    is_quick = False
    unsupported_conditions = ("voter",)
    nemesis_kinds = (*MessageNodes.nemesis_kinds, "blackhole", "disk")

    def __init__(self, file: ServerFile) -> None:
        self._file = file
        self.servers = file.servers
        self.names = {server.node: server.name for server in file.servers}
        self.actions = file.actions
        self.is_application = file.is_application
        self.keeps_request_values = file.keeps_request_values
        self.drivers = tuple(server.node for server in file.servers if server.is_driver)
        self.suites = tuple(server.node for server in file.servers if server.is_suite)
        self.checks = tuple(check.name for check in file.checks)
        self.can_find_leader = any(server.role for server in file.servers)

    def build_dialect(self) -> Dialect:
        return build_server_dialect(self.servers)

    def explain_impossible(self, command: BaseCommand, workload: str) -> str:
        if isinstance(command, model.Put | model.Get) and workload != "lin-kv":
            return f"'{command.verb}' needs the lin-kv workload, not {workload}" if workload else NO_WORKLOAD
        if isinstance(command, model.Put) and command.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            return f"keys that start with {SINGLE_WRITER_KEY_PREFIX} are reserved for the write durability check"
        if isinstance(command, model.Aimable) and command.after and not self.is_application:
            return "'after' needs an application: add a driver or a [check.NAME] to the server file"
        if not isinstance(command, model.Fault | model.LoseResponse):
            return ""
        if command.verb in _HIDDEN_BY_TCP:
            return (
                f"'{command.verb}' copies or alters messages, which TCP hides from servers; use it with message nodes"
            )
        targets = [target for side in command.target_expressions() for target in side]
        if isinstance(command, model.Action) and command.for_us:
            actions = (server.actions[command.name] for server in self.servers if command.name in server.actions)
            if not any(action.undo for action in actions):
                return f"the action {command.name} has no `undo`, so it takes no duration"
        if (
            len(self.servers) == 1
            and not isinstance(command, MachineFault | model.Aimable)
            and not any(map(is_client_or_port, targets))
        ):
            name = self.servers[0].name
            return (
                f"{name} is the only server: to affect its clients, name them, "
                f"as in 'latency client>{name} 500ms' or 'partition client | {name}'"
            )
        if "leader" in targets and not self.can_find_leader:
            return NO_ROLE_PROBE
        return ""

    def count_client_nodes(self, node_count: int) -> int:
        return max(1, sum(server.client is not None for server in self.servers))

    def list_secrets(self) -> tuple[str, ...]:
        return list_secrets(self._file)

    def list_tokens(self) -> tuple[str, ...]:
        return list_tokens(self._file)

    def list_variables(self) -> tuple[str, ...]:
        values = [value for value in self._file.variables.values() if len(value) >= PART_CHARS_MIN]
        if not values:
            return ()
        secrets = self.list_secrets()
        values = [value for value in values if value not in secrets]
        values += [quote(value, safe="", errors="surrogateescape") for value in values]  # as in a request's path
        return tuple(value for value in list_spellings(values) if value not in secrets)


MESSAGE_NODES = MessageNodes()


def kind_of(
    file: ServerFile | None, command: Sequence[str | bytes] = (), environment: Mapping[str, str] = {}
) -> TargetKind:
    """Return the kind of a server file, or else of message nodes. Only `list_secrets` needs the other arguments."""
    return MessageNodes(command, environment) if file is None else Servers(file)
