"""`MilestoneStriker`: begins a fault or an action right after a server has logged a milestone.

A rare state, such as the transfer of a snapshot, lasts for milliseconds, so a fault at a random time hardly ever meets
it. Each seed aims at some of the milestones. They share no budget, so a frequent one cannot crowd out a rare one.

For example, n2 logs a milestone at 2.0 s and at 2.5 s, and n1 is killed 3 ms after the second. The outcome's setup then
has the fault "at 2.25 crash n1 for 80ms", and a `Trigger` that holds this fault back until 3 ms after n2's next such
line. The fault therefore still finds its milestone after shrinking has moved that a little.

Invariants:
- The outcome's setup gives the same run.
- A fault whose milestone never comes does not begin, and leaves a note.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.script import ScriptLine
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.telemetry.event_types.traffic import MilestoneReached
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.outcome import MISSED_POINT_NOTE
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.loop import VirtualLoop
from cluster.user_systems.sim.setup import ProgramSetup, Trigger, parse_lines
from cluster.user_systems.targets import kind_of

_AIM_CHANCE: Final = 0.5  # for each milestone; strikes at an early one can keep a run from reaching a later one
_STRIKE_CHANCE: Final = 0.8  # it falls with each strike at a milestone, which a recovery may log again and again
_RARE_GAP_US: Final[Micros] = SECOND  # all lines of a milestone within this time count about as one
_PEER_CHANCE: Final = 0.3  # the server that logs a state is usually the one that is vulnerable
_DELAYS_MAX_US: Final = (0, 0, 3 * MS, 30 * MS, 300 * MS)  # at once, or after a sync, a round trip or a timer
_LENGTHS_MS: Final = ((20, 300), (20, 300), (300, 3_000))  # mostly brief, which leaves time for further strikes
_LEAD_MAX_US: Final[Micros] = SECOND  # how much sooner a milestone can come in a shrunk run


class MilestoneStriker:
    """Call `begin` and `stop` around the workload, and `visit` for each milestone that a server logs.

    Attributes:
        counts: How many faults and actions of each kind have begun, by milestone and kind.
        fault_points: When each of them began, in words, by the fault's ID.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        fleet: ServerFleet,
        commands: CommandRunner[ServerStriker],
        loop: VirtualLoop,
        report: Callable[[MilestoneReached], None] | None,
    ) -> None:
        self._setup = setup
        self._fleet = fleet
        self._commands = commands
        self._loop = loop
        self._report = report or (lambda _: None)
        self._target = kind_of(setup.options.servers)
        self._rng = SeededRng(setup.seed, "triggers")
        lines = parse_lines(setup, setup.faults)
        self._planned = {trigger: line for trigger in setup.triggers for line in lines if trigger.holds(line)}
        self._waiting = dict(self._planned)
        self._chosen: dict[Trigger, ScriptLine] = {}
        self._logged_us: dict[str, Micros] = {}  # when any server last logged each milestone
        self._began_us: Micros | None = None
        self.counts = Counter[tuple[str, str]]()
        self.fault_points: dict[int, str] = {}

    def begin(self) -> None:
        self._began_us = self._loop.clock.lab_us

    def stop(self) -> None:
        for trigger, line in self._waiting.items():
            if trigger.at_us <= self._now_us:
                text = f"'{display_command(line.command.canonical())}' never began: it waits for the milestone"
                self._fleet.notes.setdefault(MISSED_POINT_NOTE, f"{text} '{trigger.milestone}' on {trigger.node}")
        self._began_us = None

    def resolve_setup(self, setup: ProgramSetup) -> ProgramSetup:
        """Return `setup` with the strikes so far, and without the triggers of faults that have been removed."""
        if self._chosen:
            lines = sorted([*parse_lines(setup, setup.faults), *self._chosen.values()], key=lambda line: line.at_us)
            setup = replace(setup, faults=tuple(line.text for line in lines))
        return replace(setup, trigger_kinds=(), strikes_from_us=0, triggers=(*self._planned, *self._chosen))

    @property
    def _now_us(self) -> Micros:
        assert self._began_us is not None
        return self._loop.clock.lab_us - self._began_us

    def visit(self, node: NodeId, milestone: str) -> None:
        event = MilestoneReached(self._loop.clock.lab_us, node, milestone)
        self._report(event)
        if self._began_us is None:
            return
        gap_us = self._now_us - self._logged_us.get(milestone, 0)
        self._logged_us[milestone] = self._now_us
        if self._should_strike(milestone, gap_us):
            # The line must begin to wait after the previous time that the milestone was logged.
            self._plan_strike(node, milestone, self._now_us - min(gap_us // 2, _LEAD_MAX_US))
        for trigger in list(self._waiting):
            if (trigger.node, trigger.milestone) == (node, milestone) and trigger.at_us <= self._now_us:
                due = replace(event, at_us=event.at_us + trigger.delay_us, delay_us=trigger.delay_us)
                self._loop.schedule(due.at_us, self._inject, self._waiting.pop(trigger), due)

    def _should_strike(self, milestone: str, gap_us: Micros) -> bool:
        if not self._setup.trigger_kinds or not SeededRng(self._setup.seed, "aim", milestone).chance(_AIM_CHANCE):
            return False
        strikes = sum(each.milestone == milestone for each in self._chosen)
        chance = _STRIKE_CHANCE * min(1, gap_us / _RARE_GAP_US) / (1 + strikes)
        is_allowed = self._commands.striker.allows_other_strike and self._now_us >= self._setup.strikes_from_us
        return is_allowed and self._rng.chance(chance)

    def _plan_strike(self, node: NodeId, milestone: str, at_us: Micros) -> None:
        rng, target = self._rng, self._target
        kind = rng.choice(self._setup.trigger_kinds)
        if kind in target.actions:
            verb, victims = f"action {kind}", target.list_owners(kind)
        else:
            verb, victims = "isolate" if kind == "partition" else kind, list(target.omit_drivers(self._setup.nodes))
        command = f"{verb} {self._choose_victim(node, victims)}"
        command = target.add_duration(command, rng.between(*rng.choice(_LENGTHS_MS)))
        [line] = parse_lines(self._setup, [f"at {at_us / SECOND:.6f} {command}"])
        assert isinstance(line.command, model.Fault)
        trigger = Trigger(
            at_us=line.at_us,
            for_us=line.command.for_us,
            verb=line.command.verb,
            node=node,
            milestone=milestone,
            delay_us=rng.between(0, rng.choice(_DELAYS_MAX_US)),
        )
        # One turn can log several milestones, and a replay could not tell two such lines apart.
        if not any(map(trigger.holds, (*self._chosen.values(), *parse_lines(self._setup, self._setup.faults)))):
            self._chosen[trigger] = self._waiting[trigger] = line

    def _choose_victim(self, node: NodeId, victims: Sequence[NodeId]) -> NodeId:
        peers = [each for each in victims if each != node]
        return self._rng.choice(peers) if peers and (node not in victims or self._rng.chance(_PEER_CHANCE)) else node

    def _inject(self, line: ScriptLine, event: MilestoneReached) -> None:
        if self._began_us is None:
            return
        if fault_id := self._commands.inject_strike(replace(line, at_us=self._now_us)):
            self._report(replace(event, fault=fault_id))
            self.fault_points[fault_id] = event.describe_moment(line.command.target_expressions()[0])
            kind = line.command.name if isinstance(line.command, model.Action) else line.command.verb
            self.counts[event.name, "partition" if kind == "isolate" else kind] += 1
