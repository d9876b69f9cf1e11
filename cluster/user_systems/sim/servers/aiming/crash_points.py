"""`PointStriker`: crashes a server between two file operations, also while it recovers.

A turn takes no virtual time, so no timed fault can separate a truncation from the write that follows it. Here a *point*
is a pair of consecutive operations of one server, such as "write *.tmp" and "rename *.tmp to *.snap". The server waits
before each operation, and the seed decides on the spot whether it stops there. Rare points are the likeliest.

For example, a server rewrites `state` at 2.0 s and at 2.5 s, and is struck the second time. The outcome's setup then
has the fault "at 2.25 crash n1 for 80ms", and a `CrashPoint` that holds this fault back until n1 is between "truncate
state" and "write state". The fault therefore still finds its point after shrinking has moved that a little.

A write can tear only if it crosses a block or a sector, which a small one rarely does. Power losses therefore also aim
at those writes, and then always tear them.

Invariants:
- The outcome's setup gives the same run.
- Setup steps, `init` commands and a server's first start after them are never struck.
- A fault whose point never comes begins at the end of the workload, with a note.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Container
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.commands import display_command
from cluster.commands.script import ScriptLine
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.faults.fault_table import ACTIVE_FAULTS_MAX
from cluster.sim.rng import SeededRng
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.machine import CrashReporter, changes_lock_file
from cluster.user_systems.sim.disk.model import FileOperation
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.outcome import MISSED_POINT_NOTE
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.setup import CrashPoint, ProgramSetup, parse_lines
from cluster.user_systems.targets import kind_of

_Place = tuple[NodeId, str, str]  # a server and a point


class _Aim(NamedTuple):
    """The chance of a strike at a rare point, at a common point in each second, and in each recovery.

    `novel` is the chance after a destructive operation that is new to the server, and gives that during an action.
    """

    rare: float
    common: float
    recovery: float
    novel: float = 0


# A high chance never reaches the end of a long sequence, and frequent crashes keep a server from doing anything rare.
_AIMS: Final = (_Aim(0.6, 0, 0), _Aim(0.4, 0.2, 0.6), _Aim(0.4, 0.1, 0.2), _Aim(0.2, 0, 0.6))
_OVERLAPPING_AIMS: Final = (_Aim(0, 0, 0, 0.7), _Aim(0, 0.1, 0, 0.5), _Aim(0.2, 0, 0.2, 0.5), _Aim(0.4, 0.2, 0.6, 0.2))
_NOVEL_VISITS_MAX: Final = 3  # a server repeats an interrupted step, and must also get through it
_AIMING_SHARE: Final = 0.6  # the other seeds of a cluster spend all their time on failovers
_RARE_VISITS_MAX: Final = 6  # a compaction comes about this often in a run, and a commit far more often
# Most bugs destroy the old data before the new data is in place. Other rare points get only a share of the chance.
_DESTRUCTIVE_CALLS: Final = ("truncate", "rename", "remove")
_HARMLESS_SHARE: Final = 0.25
# Each kind of write is torn once in a run, because more would crowd out the other strikes. A log of small records has
# only a few writes that can tear, so the chance is high, but it lets a later one be the first.
_TEAR_CHANCE: Final = 0.5
_DOWN_MS: Final = (20, 300)  # the files matter, not the outage
_ALL_CHANCE: Final = 0.25  # for a power loss to reach the peers too, which could otherwise repair the damage
_LEAD_MAX_US: Final[Micros] = SECOND  # how much sooner a point can come in a shrunk run
_ROUND_US: Final[Micros] = 3 * SECOND  # with `point_kinds`; enough for a usual recovery and election
# A rare step, such as receiving a snapshot, is often followed by common operations whose order now matters.
_FUSES_MAX: Final = (1, 4, 12)
# Without `point_kinds`, strikes do not overlap these: a system may tolerate only one failure, and an action would fail.
_EXCLUSIVE_VERBS: Final = ("partition", "isolate", "pause", "crash", "power", "stop", "action")
# The parts of a name that differ between files of one kind: numbers, hashes and the random letters of temporary files
_VARYING: Final = re.compile(r"(?<=tmp)\w+|(?<![^\W_])[^\W_]*(\d|[a-z][A-Z]|[A-Z]{2}[a-z])[^\W_]*")
_GERUNDS: Final = {"fsync": "syncing", "mkdir": "creating", "symlink": "creating", "mmap": "mapping"}


@dataclass
class _Visits:
    """How often a server has passed a point, when it last did, and how often at that very time."""

    count: int = 0
    last_us: Micros = 0
    count_at_last: int = 0

    def record_time(self, now_us: Micros) -> None:
        self.count_at_last = self.count_at_last + 1 if self.last_us == now_us else 1
        self.last_us = now_us


@dataclass
class _Crash:
    """A fault that waits for its point. `passes` counts the visits to that point since the fault's time."""

    line: ScriptLine
    point: CrashPoint
    passes: int = 0
    detail: str = ""


class PointStriker:
    """Create it before the servers start. Call `begin` and `stop` around the workload, and `end_turn` after a turn.

    `acting` has the servers that are running an action at the moment.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        fleet: ServerFleet,
        commands: CommandRunner[ServerStriker],
        clock: Clock,
        report_crash: CrashReporter,
        acting: Container[NodeId],
    ) -> None:
        self._setup = setup
        self._fleet = fleet
        self._commands = commands
        self._clock = clock
        self._report_crash = report_crash
        self._rng = SeededRng(setup.seed, "points")
        self._tear_rng = SeededRng(setup.seed, "tears")
        self._torn: set[str] = set()  # the kinds of write
        self._acting = acting
        self._victims = kind_of(setup.options.servers).omit_drivers(setup.nodes)
        self._fuses: dict[NodeId, int] = {}  # how many more points each server passes before its strike
        self._kinds = [kind for kind in setup.point_kinds or setup.strike_kinds if kind in ("crash", "power")]
        is_aiming = self._rng.chance(_AIMING_SHARE) or len(setup.nodes) == 1 or setup.point_kinds
        aims = _OVERLAPPING_AIMS if setup.point_kinds else _AIMS
        self._aim = self._rng.choice(aims) if self._kinds and is_aiming else None
        lines = parse_lines(setup, setup.faults)
        self._planned = [_Crash(line, point) for point in setup.crash_points for line in lines if point.holds(line)]
        self._waiting = list(self._planned)
        self._chosen: list[_Crash] = []
        self._used_slots: set[tuple[int, str]] = set()
        self._struck: _Crash | None = None
        self._visits = defaultdict[_Place, _Visits](_Visits)
        self._tearable_visits = defaultdict[_Place, _Visits](_Visits)  # only those after a write that can tear
        self._operation_counts = Counter[tuple[NodeId, str]]()
        self._risky: set[tuple[str, str]] = set()
        self._startup_places = defaultdict[NodeId, set[_Place]](set)
        self._began_us: Micros | None = None
        self.fault_points: dict[int, str] = {}
        self.file_crash_count = 0
        for node in self._victims if self._aim else [crash.point.node for crash in self._planned]:
            fleet.machines[node].stops_between = partial(self._visit, node)

    def begin(self) -> None:
        self._began_us = self._clock.lab_us
        for machine in self._fleet.machines.values():
            machine.tearable_count = 0

    def end_turn(self) -> None:
        """Begin the fault of a server that has stopped at a point."""
        if (crash := self._struck) is not None:
            self._struck = None
            machine = self._fleet.machines[crash.point.node]
            machine.tears = crash.point.tears
            self._inject(crash)
            machine.tears = False

    def stop(self) -> None:
        for crash in self._waiting:
            point = crash.point
            if point.at_us <= self._now_us:
                crash.detail = f"after the workload: its crash point, before '{point.before}', never came"
                self._fleet.notes.setdefault(MISSED_POINT_NOTE, f"{point.node} stopped {crash.detail}")
                self._inject(crash)
        self._began_us = None

    def resolve_setup(self, setup: ProgramSetup) -> ProgramSetup:
        """Return `setup` with the strikes so far, and without the points of faults that have been removed."""
        if self._chosen:
            lines = [*parse_lines(setup, setup.faults), *(crash.line for crash in self._chosen)]
            setup = replace(setup, faults=tuple(line.text for line in sorted(lines, key=lambda line: line.at_us)))
        return replace(setup, point_kinds=(), crash_points=tuple(crash.point for crash in self._planned + self._chosen))

    def count_strikes(self) -> dict[str, int]:
        """Return how often each point after a destructive operation was struck, if the seed could strike it."""
        struck = Counter((crash.point.after, crash.point.before) for crash in self._chosen)
        return {f"'{after}' and '{before}'": struck[after, before] for after, before in sorted(self._risky)}

    @property
    def _now_us(self) -> Micros:
        assert self._began_us is not None
        return self._clock.lab_us - self._began_us

    def _inject(self, crash: _Crash) -> None:
        self._fleet.machines[crash.point.node].add_detail(f"stopped {crash.detail}")
        self._report_crash(crash.point.node, crash.detail, ())
        fault_id = self._commands.inject_strike(replace(crash.line, at_us=self._now_us))
        self.file_crash_count += fault_id not in self.fault_points
        self.fault_points[fault_id] = crash.detail

    def _visit(self, node: NodeId, previous: FileOperation | None, operation: FileOperation) -> bool:
        """Return whether a server stops before `operation`."""
        place = (node, generalize_names(str(previous or "")), generalize_names(str(operation)))
        visits = self._visits[place]
        visits.count += 1
        # What a server did at its first start is never novel.
        self._operation_counts[place[:2]] += _NOVEL_VISITS_MAX if self._began_us is None else 1
        if not self._fleet.is_ready(node):
            self._startup_places[node].add(place)
        if self._began_us is None:
            return False
        if self._fleet.has_been_ready(node) and len(self._commands.faults.table.active()) < ACTIVE_FAULTS_MAX:
            self._struck = self._take_waiting(place)
            if not (self._struck or _is_filling_lock_file(previous, operation)):
                self._struck = self._choose_tear(place) or self._choose(place, visits)
        visits.record_time(self._now_us)
        if self._fleet.machines[node].can_tear:
            self._tearable_visits[place].record_time(self._now_us)
        if self._struck is not None:
            phase = "" if self._fleet.is_ready(node) else "during recovery, "
            self._struck.detail = phase + describe_point(previous, operation)
        return self._struck is not None

    def _take_waiting(self, place: _Place) -> _Crash | None:
        for crash in self._waiting:
            point = crash.point
            is_suitable = self._fleet.machines[point.node].can_tear or not point.tears
            if (point.node, point.after, point.before) == place and point.at_us <= self._now_us and is_suitable:
                crash.passes += 1
                if crash.passes > point.skips:
                    self._waiting.remove(crash)
                    return crash
        return None

    def _choose_tear(self, place: _Place) -> _Crash | None:
        node, after, _ = place
        is_possible = self._aim and "power" in self._kinds and self._fleet.machines[node].can_tear
        if not is_possible or after in self._torn or not self._tear_rng.chance(_TEAR_CHANCE):
            return None
        if not self._may_crash(node):
            return None
        self._torn.add(after)
        return self._plan_crash(place, self._tearable_visits[place], tears=True)

    def _choose(self, place: _Place, visits: _Visits) -> _Crash | None:
        node, after, before = place
        if self._aim is None:
            return None
        if self._setup.point_kinds and after.startswith(_DESTRUCTIVE_CALLS):
            self._risky.add((after, before))
        if node not in self._fuses and not self._light_fuse(place, visits, self._aim):
            return None
        if self._fuses[node]:
            self._fuses[node] -= 1
            return None
        del self._fuses[node]
        return self._plan_crash(place, visits)

    def _plan_crash(self, place: _Place, visits: _Visits, *, tears: bool = False) -> _Crash:
        node, after, before = place
        now_us = self._now_us
        gap_us = now_us - visits.last_us
        # Which write crosses a block depends on all earlier ones, so it can come far sooner in a shrunk run.
        lead_us = max(0, gap_us - 1) if tears else min(gap_us // 2, _LEAD_MAX_US)
        point = CrashPoint(
            at_us=now_us - lead_us,
            for_us=self._rng.between(*_DOWN_MS) * MS,
            node=node,
            after=after,
            before=before,
            skips=visits.count_at_last if visits.last_us == now_us else 0,
            tears=tears,
        )
        kind = "power" if tears else self._rng.choice(self._kinds)
        reaches_all = kind == "power" and self._rng.chance(_ALL_CHANCE)
        target = "all" if reaches_all and not self._commands.striker.list_suspects() else node
        [line] = parse_lines(self._setup, [f"at {point.at_us / SECOND:.6f} {kind} {target} for {point.for_us // MS}ms"])
        self._commands.striker.rest_after(now_us + point.for_us)
        self._chosen.append(_Crash(line, point))
        return self._chosen[-1]

    def _light_fuse(self, place: _Place, visits: _Visits, aim: _Aim) -> bool:
        """Decide whether to strike at this visit or a little later."""
        node, overlaps = place[0], bool(self._setup.point_kinds)
        category, chance = self._classify(place, visits, aim)
        slot = (self._round, category)  # one of each category in a round, so that none crowds out the others
        if slot in self._used_slots or not self._rng.chance(chance) or not self._may_crash(node):
            return False
        self._used_slots.add(slot)
        self._fuses[node] = self._rng.between(0, self._rng.choice(_FUSES_MAX)) if overlaps else 0
        return True

    @property
    def _round(self) -> int:
        striker = self._commands.striker
        if not self._setup.point_kinds:
            return striker.strike_count
        # Each recovery has new points, so strikes that did not wait for writes could keep the servers down.
        return (striker.pacer.written_us if self._setup.operations else self._now_us) // _ROUND_US

    def _classify(self, place: _Place, visits: _Visits, aim: _Aim) -> tuple[str, float]:
        """Return the category of this visit to a point, and the chance of a strike."""
        node, after, _ = place
        is_ready = self._fleet.is_ready(node)
        count = self._operation_counts[node, after]
        if aim.novel and count <= _NOVEL_VISITS_MAX and after.startswith(_DESTRUCTIVE_CALLS):
            return f"{after} {count}", aim.novel  # it may never come again, so no other strike takes its place
        if aim.novel and visits.count <= _RARE_VISITS_MAX and node in self._acting:
            return "action", aim.novel * _HARMLESS_SHARE
        # In a recovery, only what the server has never done is rare, such as installing a snapshot.
        if visits.count <= (_RARE_VISITS_MAX if is_ready else 1):
            return "rare", aim.rare * (1 if after.startswith(_DESTRUCTIVE_CALLS) else _HARMLESS_SHARE)
        # A thousand visits in a second count about as one. The count lets a strike land where no time passes.
        weight = max(min(1, (self._now_us - visits.last_us) / SECOND), 1 / visits.count)
        if is_ready:
            return "common", aim.common * weight
        return "recovery", aim.recovery * weight / len(self._startup_places[node])

    def _may_crash(self, node: NodeId) -> bool:
        return self.may_strike(node) and node not in self._commands.striker.list_suspects()

    def may_strike(self, node: NodeId) -> bool:
        if self._setup.point_kinds:
            return self._commands.striker.allows_other_strike and self._now_us >= self._setup.strikes_from_us
        verbs = {display_command(fault.command.verb) for fault in self._commands.faults.table.active()}
        return (
            self._commands.striker.allows_other_strike
            and verbs.isdisjoint(_EXCLUSIVE_VERBS)
            and all(self._fleet.is_ready(other) for other in self._victims if other != node)
        )


def _is_filling_lock_file(previous: FileOperation | None, operation: FileOperation) -> bool:
    """Another thread's operation can come between the creation and the write, so the next operation also counts."""
    return changes_lock_file(previous, ("create", "truncate", "write")) or changes_lock_file(operation, ("write",))


@lru_cache(maxsize=1_024)
def generalize_names(operation: str) -> str:
    return _VARYING.sub("*", operation)


def describe_point(previous: FileOperation | None, operation: FileOperation) -> str:
    """Return, for example, "between truncating `state` and writing it"."""
    if previous is None:
        return f"before {_describe_operation(operation)}"
    known = operation.paths[0] if previous.paths == operation.paths[:1] else ""
    again = " again" if str(previous) == str(operation) else ""
    return f"between {_describe_operation(previous)} and {_describe_operation(operation, known)}{again}"


def _describe_operation(operation: FileOperation, known_path: str = "") -> str:
    if operation.call == "sync":
        return "syncing all files"
    gerund = _GERUNDS.get(operation.call, f"{operation.call.removesuffix('e')}ing")
    words = {".": "the data directory", known_path: "it"}
    return str(FileOperation(gerund, tuple(words.get(path, f"`{path}`") for path in operation.paths)))
