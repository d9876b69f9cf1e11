"""`ProgramSetup`: all inputs of one simulated run of a user's program, apart from the program itself."""

from collections.abc import Sequence
from typing import Annotated, Final, Literal

import msgspec
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine, parse_script_lines, reject_bad_lines
from cluster.commands.verbs import can_simulate, display_command, user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import explain_unimplemented
from cluster.lab.supervisor.profiles import USER_NODE_CLIENTS_MAX
from cluster.scripts.schedule import executed_command
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.traffic import Ext4Rule
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.maelstrom.ordering import check_ordered_script
from cluster.user_systems.programs.options import parse_nodes
from cluster.user_systems.targets import NO_ROLE_PROBE, kind_of
from cluster.user_systems.workloads import WORKLOADS
from cluster.user_systems.workloads.topology import TOPOLOGIES

# Every message takes at least this long. Otherwise two nodes could exchange messages forever without time passing.
HOP_US: Final[Micros] = 100
DURATION_MAX_US: Final[Micros] = 3_600 * SECOND
# When a loop stops a run. Older repros use "at-limit", and "at-once" shortens the repro of a known loop.
LoopStop = Literal["at-limit", "early", "at-once"]
# The variables are the values of `{env.NAME}`. The passwords are the secrets other than tokens.
ShapeMasks = Literal["secrets", "secrets-and-variables", "passwords-and-variables"]


class PlannedOperation(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    """An operation of the workload, which generates it from `seed`. It is skipped if its client is still busy.

    With servers, two choices also depend on the earlier operations. An outcome stores them, so that removing those
    operations does not change this one: `skips_slot` (see `DurableKv`), and `leader`, an index among several leaders.
    """

    at_us: Micros
    client: int
    seed: int
    skips_slot: bool = False
    leader: int | None = None


class MessageOverride(msgspec.Struct, frozen=True):
    """Drops the message with this ID when it is sent, or delays it further if `delay_us` is set."""

    message: int
    delay_us: Micros | None = None


class Stall(msgspec.Struct, frozen=True):
    """A forced thread switch. `number` counts the stalls of the node's turn at `at_us`."""

    node: NodeId
    at_us: Micros
    number: int
    location: str = ""


class FileChange(msgspec.Struct, frozen=True):
    """A file operation, such as "write log". `number` counts the node's file operations over the whole run.

    A lost change also has `is_torn`, if a part of it survived, and the other fields of `LostChange`.
    """

    node: NodeId
    number: int
    at_us: Micros = 0
    text: str = ""
    is_torn: bool = False
    emptied: str = ""
    ext4_rule: Ext4Rule = ""

    def as_torn(self) -> FileChange:
        return replace(self, text=f"{self.text} (torn)", is_torn=True)


class CrashPoint(msgspec.Struct, frozen=True, kw_only=True):
    """Holds back a random crash or power loss until a server is between two file operations.

    Attributes:
        at_us, for_us: The time and the duration in the fault's line, which identify it.
        after, before: The operations, such as "write wal/*.log". `after` is "" at the start of the process.
        skips: How often the server first passes the point unharmed.
        tears: Whether the fault waits for a write that can tear, and tears it.
    """

    at_us: Micros
    for_us: Micros
    node: NodeId
    after: str
    before: str
    skips: int = 0
    tears: bool = False

    def holds(self, line: ScriptLine) -> bool:
        command = line.command
        return isinstance(command, model.Crash) and line.at_us == self.at_us and command.for_us == self.for_us


class Trigger(msgspec.Struct, frozen=True, kw_only=True):
    """Holds back a random fault or action until `delay_us` after `node` has logged a milestone.

    Attributes:
        at_us, for_us, verb: Those of the fault's line, which identify it.
        milestone: Its name in the server file.
    """

    at_us: Micros
    for_us: Micros
    verb: str
    node: NodeId
    milestone: str
    delay_us: Annotated[int, msgspec.Meta(ge=0, le=DURATION_MAX_US)] = 0

    def holds(self, line: ScriptLine) -> bool:
        command = line.command
        is_same = isinstance(command, model.Fault) and (command.verb, command.for_us) == (self.verb, self.for_us)
        return is_same and line.at_us == self.at_us


Hold = CrashPoint | Trigger


class Pin(msgspec.Struct, frozen=True, array_like=True):
    """A message of the original run.

    Attributes:
        number: Its position among the messages of its link with the same send time, from 1.
        delay_us: If not 0, the message is delivered once after this delay, whatever the faults.
    """

    sender: str
    dest: str
    type: str
    sent_us: Micros
    number: int
    in_reply_to: int | None = None
    delay_us: Annotated[int, msgspec.Meta(ge=0)] = 0


class ProgramSetup(msgspec.Struct, frozen=True, kw_only=True):
    """The inputs of one run. Times count from the moment at which all nodes are initialized.

    The switches that are on by default are off only in older repros (see `repros.migrations`).

    Attributes:
        options: The workload, the checks and the latency. Its `command` is empty and unused.
        duration_us: When all faults are healed and the final reads begin.
        duration_max_us: If not 0, a run of servers can extend `duration_us` up to this. It is 0 in an outcome's setup.
        service_timeout_us: How long such a run waits for the first leader, and for the first acknowledged write.
        stalls_threads: Whether threads are suspended briefly at random calls, to expose races.
        simulates_disk: Whether the shims report file operations, asynchronous ones take time, and random crashes can
            strike inside a step. The nodes' default random generators are then also reseeded periodically.
        simulates_directories: Whether the seed decides the order of listings, and a power loss follows files that
            were moved between directories or into the data directory.
        extends_final_checks: Whether a write that the final reads miss is read again later, and servers must then
            accept a write.
        follows_requests: Whether an application's run waits for its requests to recover and its drivers to exit, and
            matches patterns as scripts do.
        resolves_names: Whether servers can be reached by name, and at a `proxy_port`.
        masked_in_shapes: What the shapes of requests lack. The aimed faults name those shapes.
        keeps_lock_files: Whether a power loss spares the contents of a server's lock files, as with `is_explored`.
        skipped_stalls: Stalls that do not happen.
        kept_changes: File operations that reach the disk at once, along with those that they depend on.
        faults: The random faults, as script lines. While no leader is known, `leader` means a random node.
        strike_kinds: The kinds of fault that messages can trigger. An outcome's setup has these faults in `faults`.
        script: The lines of the user's script.
        numbers_repetitions: Whether the faults of the script's `every` lines get IDs.
        heals_by_listed_id: Whether `heal ID` always ends the fault that the report lists with that ID.
        is_explored: Whether `--explore` chose it. Its faults can interrupt its actions, which may therefore fail.
        point_kinds: Like `strike_kinds`, for crash points that can overlap other faults and actions.
        trigger_kinds: Like `strike_kinds`, for the faults and actions that milestones can trigger.
        strikes_from_us: Until then, `point_kinds` and `trigger_kinds` have no effect.
        params: The values that `--explore` chose for parameters of the server file.
    """

    seed: int
    nodes: tuple[NodeId, ...]
    clients: int
    options: UserNodeOptions
    duration_us: Micros
    duration_max_us: Micros = 0
    service_timeout_us: Micros = 0
    stalls_threads: bool = False
    simulates_disk: bool = True
    simulates_directories: bool = True
    extends_final_checks: bool = True
    resolves_names: bool = True
    follows_requests: bool = True
    masked_in_shapes: ShapeMasks = "secrets"
    keeps_lock_files: bool = False
    skipped_stalls: tuple[Stall, ...] = ()
    kept_changes: tuple[FileChange, ...] = ()
    faults: tuple[str, ...] = ()
    crash_points: tuple[CrashPoint, ...] = ()
    strike_kinds: tuple[str, ...] = ()
    script: tuple[str, ...] = ()
    numbers_repetitions: bool = True
    heals_by_listed_id: bool = True
    overrides: tuple[MessageOverride, ...] = ()
    operations: tuple[PlannedOperation, ...] = ()
    loop_stop: LoopStop = "at-limit"
    pins: tuple[Pin, ...] = ()
    is_explored: bool = False
    point_kinds: tuple[str, ...] = ()
    trigger_kinds: tuple[str, ...] = ()
    strikes_from_us: Micros = 0
    triggers: tuple[Trigger, ...] = ()
    params: dict[str, str] = {}

    @property
    def has_tokens_in_shapes(self) -> bool:
        return self.masked_in_shapes == "passwords-and-variables"

    @property
    def holds(self) -> tuple[Hold, ...]:
        """The conditions for which some of the `faults` wait."""
        return (*self.crash_points, *self.triggers)

    def with_holds(self, holds: Sequence[Hold]) -> ProgramSetup:
        points = tuple(each for each in holds if isinstance(each, CrashPoint))
        return replace(self, crash_points=points, triggers=tuple(each for each in holds if isinstance(each, Trigger)))

    def list_settings(self) -> list[str]:
        """Return the workload and `params`, each as "NAME=VALUE"."""
        return [f"workload={self.options.workload or 'none'}", *map("=".join, self.params.items())]


def remove_faults(setup: ProgramSetup, duration_us: Micros) -> ProgramSetup:
    """Return the setup of a control run: the same seed, without any fault or script."""
    return replace(
        setup.with_holds(()),
        options=replace(setup.options, is_cell=False, baseline=None),
        duration_us=duration_us,
        duration_max_us=0,
        faults=(),
        script=(),
        strike_kinds=(),
        point_kinds=(),
        trigger_kinds=(),
    )


def parse_commands(
    text: str, name: str, nodes: tuple[NodeId, ...], workload: str, servers: ServerFile | None = None
) -> list[ScriptLine]:
    """Parse a script. Raise a `UsageError` that lists the lines that are invalid or cannot be simulated."""
    dialect = replace(kind_of(servers).build_dialect(), is_simulated=True)
    lines = parse_script_lines(text, name, nodes, dialect)
    reasons = ((line.number, explain_unsupported(executed_command(line.command), workload, servers)) for line in lines)
    # State lines can name the leader instead of a role probe. Only a run shows whether there are any.
    reject_bad_lines(
        [f"{name}:{number}:1: {reason}" for number, reason in sorted(reasons) if reason not in ("", NO_ROLE_PROBE)]
    )
    return lines


def parse_lines(setup: ProgramSetup, lines: Sequence[str], name: str = "script") -> list[ScriptLine]:
    """Parse the setup's faults or its script."""
    if not lines:
        return []
    options = setup.options
    parsed = parse_commands("\n".join(lines), name, setup.nodes, options.workload, options.servers)
    if options.is_ordered:
        check_ordered_script(parsed)
    return parsed


def list_verbs(setup: ProgramSetup) -> set[str]:
    lines = parse_lines(setup, setup.faults) + parse_lines(setup, setup.script)
    return {executed_command(line.command).verb for line in lines}


def explain_unsupported(command: BaseCommand, workload: str, servers: ServerFile | None = None) -> str:
    """Return why a command cannot be simulated, or "" if it can."""
    kind = kind_of(servers)
    is_declared = can_simulate(command, kind.lab_kind)
    # `dup m7` only shares its verb with a fault, and the debugger cannot start an `every`.
    if isinstance(command, user_nodes.Duplicate | model.Repeat) or not (is_declared or command.verb == "send"):
        return f"{display_command(command.verb)} cannot be simulated with {kind.subject}; use it with `faultline own`"
    if reason := kind.explain_impossible(command, workload):
        return reason
    if isinstance(command, model.Put | model.Get) and workload != "lin-kv":
        return f"'{command.verb}' needs the lin-kv workload, not {workload}: use 'send' instead"
    if isinstance(command, model.Get) and command != model.Get(command.key):
        return f"read mode '{command.mode}' is supported only by the built-in nodes: use 'get {command.key}'"
    if isinstance(command, model.Expect) and command.condition in kind.unsupported_conditions:
        return f"'{command.condition}' is supported only by the built-in nodes"
    return explain_unimplemented(command)


def check_setup(setup: ProgramSetup) -> None:
    """Raise `UsageError` if a setup, which may come from an edited file, is invalid."""
    options = setup.options
    if not setup.nodes or setup.nodes != (
        options.servers.nodes if options.servers else parse_nodes(None, ",".join(setup.nodes))
    ):
        raise UsageError("the list of nodes is invalid")
    has_no_workload = options.servers and not options.workload and not setup.operations
    if not (options.workload in WORKLOADS or has_no_workload) or options.topology not in TOPOLOGIES:
        raise UsageError(f"unknown workload or topology: {options.workload[:40]!r}, {options.topology[:40]!r}")
    if not 1 <= setup.clients <= USER_NODE_CLIENTS_MAX:
        raise UsageError(f"the workload must have 1 to {USER_NODE_CLIENTS_MAX} clients, not {setup.clients}")
    if not 0 <= setup.duration_us <= DURATION_MAX_US:
        raise UsageError(f"a simulated run can last at most 1h, not {setup.duration_us / SECOND:g}s")
    if not 0 <= max(setup.duration_max_us, setup.service_timeout_us) <= DURATION_MAX_US:
        raise UsageError("a simulated run can wait for at most 1h")
    if min(options.latency_us, options.key_count, options.max_txn_length - 1, options.max_writes_per_key) < 0:
        raise UsageError("the latency or a workload option is out of range")
    if not all(0 <= operation.client < setup.clients for operation in setup.operations):
        raise UsageError(f"an operation names a client that does not exist; the clients are 0 to {setup.clients - 1}")
    _check_holds(setup, parse_lines(setup, setup.faults, "faults"))
    parse_lines(setup, setup.script)


def _check_holds(setup: ProgramSetup, faults: Sequence[ScriptLine]) -> None:
    options = setup.options
    for point in setup.crash_points:
        for line in filter(point.holds, faults):
            is_target = {point.node, "all"}.intersection(*line.command.target_expressions())
            if not options.servers or point.node not in setup.nodes or not is_target or line.command.verb == "stop":
                raise UsageError(f"a crash point names {point.node[:40]!r}, which '{line.text}' does not crash")
    for trigger in setup.triggers:
        if not options.servers or trigger.node not in setup.nodes:
            raise UsageError(f"a trigger names {trigger.node[:40]!r}, which is not a server")
