"""Process commands: `pause`, `resume`, `crash`, `power`, `stop`, `restart`, `wipe`, `action`, and faults at requests.

`for_us` is the duration of a fault. 0 selects the default duration, which `cluster.commands.model` defines.
`after` aims a fault at a request: it is a pattern (see `cluster.user_systems.application.patterns`), or "".
"""

from functools import partial
from typing import Self

from cluster.commands.command import NodeCommand, duration_suffix
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import Line, take_targets
from cluster.commands.roster import Roster
from cluster.commands.verb import (
    ANY_TARGET,
    BUILT_IN_AND_SERVERS,
    DANGER_DATA_LOSS,
    DANGER_MEMORY_LOSS,
    DANGER_NONE,
    EVERY_LAB,
    FaultDisplay,
    Verb,
)
from cluster.commands.words import incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId


def _format_aim(after: str) -> str:
    return f' after "{after}"' if after else ""


class Pause(NodeCommand, frozen=True, kw_only=True):
    """Pauses the nodes' processes with SIGSTOP."""

    for_us: Micros = 0
    after: str = ""

    def canonical(self) -> str:
        return f"pause {self.targets_text}{duration_suffix(self.for_us)}{_format_aim(self.after)}"

    def stopped_nodes(self) -> tuple[NodeId, ...]:
        return self.targets


class Crash(NodeCommand, frozen=True, kw_only=True):
    """Kills the nodes' processes with SIGKILL. They restart when the fault ends."""

    for_us: Micros = 0
    after: str = ""

    def canonical(self) -> str:
        return f"crash {self.targets_text}{duration_suffix(self.for_us)}{_format_aim(self.after)}"

    def stopped_nodes(self) -> tuple[NodeId, ...]:
        return self.targets


class Stop(Crash, frozen=True, kw_only=True):
    """Shuts servers down gracefully. Otherwise it is a crash: they restart when the fault ends."""

    def canonical(self) -> str:
        return f"stop {self.targets_text}{duration_suffix(self.for_us)}"


class Power(Crash, frozen=True, kw_only=True):
    """A crash of the nodes' machines, which also loses unsynced data."""

    def canonical(self) -> str:
        return f"power {self.targets_text}{duration_suffix(self.for_us)}"


class LoseResponse(NodeCommand, frozen=True, kw_only=True):
    """Lets a request of one target take effect, and resets its connection in place of the response."""

    after: str

    def canonical(self) -> str:
        return f"lose-response {self.targets_text}{_format_aim(self.after)}"


class LoseRequest(LoseResponse, frozen=True, kw_only=True):
    """Resets the connection in place of a request of one target, so the request has no effect either."""

    def canonical(self) -> str:
        return f"lose-request {self.targets_text}{_format_aim(self.after)}"


class LoseConnection(LoseResponse, frozen=True, kw_only=True):
    """Delivers the response to a request of one target, and then resets the connection, which is idle by then."""

    def canonical(self) -> str:
        return f"lose-connection {self.targets_text}{_format_aim(self.after)}"


class DelayResponse(NodeCommand, frozen=True, kw_only=True):
    """Lets a request of one target take effect, and holds the response. It ends early if the caller hangs up."""

    for_us: Micros = 0
    after: str

    def canonical(self) -> str:
        return f"delay-response {self.targets_text}{duration_suffix(self.for_us)}{_format_aim(self.after)}"


class Resume(NodeCommand, frozen=True):
    """Ends the pauses of the target nodes. Their other faults stay active.

    `resume` without targets is a different command, `lab_time.Thaw`, which resumes a frozen lab.
    """

    def canonical(self) -> str:
        return f"resume {self.targets_text}"

    @property
    def verb(self) -> str:
        return "thaw"


class Restart(NodeCommand, frozen=True):
    """Restarts crashed nodes from their data on disk."""

    def canonical(self) -> str:
        return f"restart {self.targets_text}"


class Wipe(NodeCommand, frozen=True):
    """Erases the disks of crashed nodes."""

    def canonical(self) -> str:
        return f"wipe {self.targets_text}"


class Action(NodeCommand, frozen=True, kw_only=True):
    """Runs the server file's action `name` for one server. Its `undo` action runs when the fault ends."""

    name: str
    for_us: Micros = 0

    def canonical(self) -> str:
        return f"action {self.name} {self.targets_text}{duration_suffix(self.for_us)}"

    def resolved(self, roster: Roster) -> Self:
        action = super().resolved(roster)
        if len(action.targets) != 1:
            raise UsageError(f"'action' takes one server, got {len(action.targets)}")
        return action


def _parse_action(line: Line) -> Action:
    names = line.dialect.actions
    expected = f"an action of the server file ({', '.join(names) or 'it has none'})"
    name = line.take(expected)
    if name.key not in names:
        raise invalid_word(name, expected, names)
    return line.end_with(Action(take_targets(line), name=name.key, for_us=line.for_us))


def _parse_pause(line: Line) -> Pause:
    return line.end_with(Pause(targets=take_targets(line), for_us=line.for_us, after=line.after))


def _parse_crash(line: Line) -> Crash:
    return line.end_with(Crash(targets=take_targets(line), for_us=line.for_us, after=line.after))


def _parse_loss(kind: type[LoseResponse], line: Line) -> LoseResponse:
    command = line.end_with(kind(take_targets(line), after=line.after))
    _require_aim(line, command.verb)
    return command


def _parse_delay_response(line: Line) -> DelayResponse:
    command = line.end_with(DelayResponse(take_targets(line), for_us=line.for_us, after=line.after))
    _require_aim(line, command.verb)
    return command


def _require_aim(line: Line, verb: str) -> None:
    if not line.after:
        raise incomplete_command(line.text, f"the request, as in '{verb} api after COMMIT'")


def _parse_stop(line: Line) -> Stop:
    return line.end_with(Stop(targets=take_targets(line), for_us=line.for_us))


def _parse_power(line: Line) -> Power:
    if not line.dialect.is_simulated:
        raise UsageError("'power' is supported only in --faults and --script of faultline sim PROGRAM; use 'crash'")
    return line.end_with(Power(targets=take_targets(line), for_us=line.for_us))


def _parse_restart(line: Line) -> Restart:
    return line.end_with(Restart(take_targets(line)))


def _parse_wipe(line: Line) -> Wipe:
    return line.end_with(Wipe(take_targets(line)))


# No real-time lab can run this verb, so it is not in the tables from which help and menus are built.
POWER_VERB = Verb(
    verb="power",
    read=_parse_power,
    usage="power T",
    group="process",
    lasts=True,
    help="Cut the power; only synced data is sure to survive.",
    example="power all for 1s",
    labs=EVERY_LAB,
    random_in=(LabKind.MESSAGE_NODES, LabKind.SERVERS),
)

VERBS = (
    Verb(
        verb="pause",
        aliases=("sigstop",),
        read=_parse_pause,
        can_be_aimed=True,
        usage="pause T [2s]",
        group="process",
        lasts=True,
        words=(ANY_TARGET,),
        help="Pause the processes (SIGSTOP), like a long GC pause or a stalled VM.",
        undo="resume with SIGCONT",
        example="pause leader 2s",
        labs=EVERY_LAB,
        random_in=EVERY_LAB,
        default_in=EVERY_LAB,
        fault=FaultDisplay("‖", "=", "pause", style="paused", label="‖ pause"),
    ),
    Verb(
        verb="crash",
        aliases=("kill", "sigkill"),
        read=_parse_crash,
        can_be_aimed=True,
        usage="crash T",
        group="process",
        lasts=True,
        words=(ANY_TARGET,),
        danger=DANGER_MEMORY_LOSS,
        help="Kill the processes (SIGKILL); only data on disk survives.",
        undo="restart from disk",
        example="crash leader",
        labs=EVERY_LAB,
        random_in=EVERY_LAB,
        default_in=(LabKind.SERVERS,),  # by default Maelstrom restarts no node, so most cannot recover
        fault=FaultDisplay("✖", "x", "crash", style="dead", label="✖ crash"),
    ),
    Verb(
        verb="stop",
        read=_parse_stop,
        usage="stop T",
        group="process",
        lasts=True,
        words=(ANY_TARGET,),
        danger=DANGER_MEMORY_LOSS,
        help="Shut the servers down gracefully, with their stop signal (SIGTERM by default).",
        undo="restart from disk",
        example="stop leader for 5s",
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay("✖", "x", "crash", style="dead", label="✖ stop"),
    ),
    Verb(
        verb="restart",
        aliases=("start",),
        read=_parse_restart,
        usage="restart T",
        group="process",
        words=(ANY_TARGET,),
        danger=DANGER_NONE,
        help="Restart crashed processes from their data on disk.",
        example="restart n3",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="wipe",
        read=_parse_wipe,
        usage="wipe T",
        group="process",
        words=(ANY_TARGET,),
        danger=DANGER_DATA_LOSS,
        help="Erase the disks of crashed nodes: log, term and vote.",
        example="wipe n3",
        labs=EVERY_LAB,
        simulated_in=BUILT_IN_AND_SERVERS,
    ),
    Verb(
        verb="lose-response",
        read=partial(_parse_loss, LoseResponse),
        can_be_aimed=True,
        usage="lose-response T after REQUEST",
        group="process",
        words=(ANY_TARGET,),
        help="Reset the connection in place of that request's response. 'pause' and 'crash' take 'after' too.",
        example="lose-response any after COMMIT",
        labs=(LabKind.SERVERS,),
    ),
    Verb(
        verb="lose-request",
        read=partial(_parse_loss, LoseRequest),
        can_be_aimed=True,
        usage="lose-request T after REQUEST",
        group="process",
        words=(ANY_TARGET,),
        help="Reset the connection in place of that request, which the server then never receives.",
        example="lose-request any after COMMIT",
        labs=(LabKind.SERVERS,),
    ),
    Verb(
        verb="lose-connection",
        read=partial(_parse_loss, LoseConnection),
        can_be_aimed=True,
        usage="lose-connection T after REQUEST",
        group="process",
        words=(ANY_TARGET,),
        help="Deliver that request's response, and then reset the connection.",
        example="lose-connection any after INSERT",
        labs=(LabKind.SERVERS,),
    ),
    Verb(
        verb="delay-response",
        read=_parse_delay_response,
        can_be_aimed=True,
        usage="delay-response T after REQUEST",
        group="process",
        lasts=True,
        words=(ANY_TARGET,),
        help="Hold that request's response, so that its caller may time out.",
        undo="deliver the response",
        example="delay-response any after COMMIT",
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay("»", ">", "latency", label="~ late response"),
    ),
    Verb(
        verb="action",
        read=_parse_action,
        usage="action NAME T",
        group="process",
        lasts=True,
        words=(ANY_TARGET,),
        help="Run an action from the server file.",
        undo="run its undo action",
        example="action remove leader for 5s",
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay("!", "!", "action"),
    ),
)
