"""`CommandRunner`: runs the random faults and the user's script of a simulated run, each line at its time.

An `every` line (a *repetition*) has an entry in the fault table, so that `heal` and `undo` can end it. It emits no
events, because the causes of a failure are sought among the faults that it injects.
"""

import heapq
import itertools
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster
from cluster.commands.script import ScriptLine
from cluster.commands.verbs import user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import ActiveFault, FaultTable
from cluster.faults.plan import partition_sides
from cluster.lab.supervisor.event_hub import EventHub
from cluster.scripts import preconditions
from cluster.scripts.expectation import CANCELLED, CHECK_NAME, ExpectationCheck
from cluster.scripts.fault_lifecycle import FaultLifecycle
from cluster.scripts.results import ScriptResults, repetition_client_name
from cluster.scripts.schedule import Execution, iter_executions
from cluster.sim.rng import SeededRng
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult, classify_error
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, FaultPlanChanged
from cluster.telemetry.queries.roster import build_roster
from cluster.user_systems.application.aims import Aim, Aims, list_candidates
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.checking.checkers import UserNodeCheckers
from cluster.user_systems.protocol.control import Response, RunCommand
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.machine import CRASH_AIMS, CrashAim
from cluster.user_systems.sim.run.parts import Actions, Nodes, RunEngine, find_earlier
from cluster.user_systems.sim.run.strikes import StrikeQueue, shorten_fault
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines
from cluster.user_systems.targets import MachineFault, kind_of

_SCRIPT_ISSUER = "script"
_CRASH_WAIT_US: Micros = SECOND


class _WaitingCrash(NamedTuple):
    """A random crash that begins when one of its targets stops at a crash point, or else at the deadline."""

    command: model.Crash
    execution: Execution
    aim: CrashAim
    deadline_us: Micros


class AimedFault(NamedTuple):
    """A fault that waits for a request. The targets of `command` are resolved."""

    command: model.Aimable
    execution: Execution


class _SimulatedFaults(FaultLifecycle):
    _announces_narrowed_first = True

    def __init__(self, setup: ProgramSetup, nodes: Nodes, events: EventHub, clock: Clock) -> None:
        super().__init__(FaultTable())
        self._setup = setup
        self._nodes = nodes
        self._events = events
        self._clock = clock

    def now_us(self) -> Micros:
        return self._clock.lab_us

    def _emit(self, *events: FaultBegan | FaultEnded) -> None:
        for event in events:
            if event.id not in self.repetition_ids.values():
                self._events.emit(event)

    def _apply(self, changed: Sequence[ActiveFault], cause: str = "") -> None:
        plan = self.table.plan()
        if plan.version != self._events.view.plan.version:
            self._events.emit(FaultPlanChanged(self.now_us(), plan, partition_sides(plan, self._setup.nodes)))
        self._nodes.apply_faults(self.table)

    def _apply_new(self, fault: ActiveFault) -> None:
        self._apply([fault])
        if isinstance(fault.command, model.Power):
            self._nodes.lose_power(fault.command)

    def _list_paused(self, roster: Roster) -> Sequence[NodeId]:
        return roster.paused

    def restart(self, nodes: Sequence[NodeId]) -> None:
        super().restart(nodes)
        self._nodes.start(nodes)


class CommandRunner[StrikerT: StrikeQueue]:
    """Call `begin` when the nodes are ready, `advance` at every step, and `stop` before the final reads.

    Attributes:
        injected: The faults that began, with their targets resolved to nodes.
        aimed: The faults that wait for a request in `aims`. The run of servers must `strike` or `give_up` each.
        actions: Set by a run of servers. Message nodes have no command that needs it.
    """

    actions: Actions

    def __init__(
        self,
        setup: ProgramSetup,
        engine: RunEngine,
        nodes: Nodes,
        checkers: UserNodeCheckers,
        events: EventHub,
        clock: Clock,
        create_striker: Callable[[ProgramSetup, Callable[[ScriptLine], int], Callable[[int], None]], StrikerT],
        aims: Aims | None = None,
    ) -> None:
        self._setup = setup
        self._engine = engine
        self._nodes = nodes
        self._checkers = checkers
        self._events = events
        self._clock = clock
        self.faults = _SimulatedFaults(setup, nodes, events, clock)
        self.read_lines()
        self._next: Execution | None = None
        self._began_us: Micros = 0
        self._expectations: dict[ExpectationCheck, Execution] = {}
        self._waiting_crashes: list[_WaitingCrash] = []
        self._aims = aims
        self._aim_ids = itertools.count()
        self.aimed: dict[Aim, AimedFault] = {}
        self.injected: list[ScriptLine] = []
        self._injected_indexes: dict[int, int] = {}  # by fault ID
        self.striker = create_striker(setup, self.inject_strike, self._end_strike)
        self.is_striking = False
        checkers.stats.write_listeners.append(self._record_write)

    def read_lines(self) -> None:
        """Plan the setup's script and faults. Until `begin`, a change of the setup only needs another call."""
        setup = self._setup
        self._script = parse_lines(setup, setup.script)
        faults = parse_lines(setup, setup.faults)
        timed = [line for line in faults if not any(each.holds(line) for each in setup.holds)]
        self._executions = heapq.merge(
            iter_executions(timed, setup.duration_us, is_random=True),
            iter_executions(self._script, setup.duration_us),
            key=lambda execution: execution.at_us,
        )
        self.results = ScriptResults(self._script)

    def begin(self) -> None:
        self._began_us = self._clock.lab_us
        self.is_striking = bool(self._setup.strike_kinds)
        self._next = next(self._executions, None)

    def stop(self) -> None:
        """Run no more lines, and heal all faults."""
        self.is_striking = False
        self._next = None
        self._begin_due_crashes()
        self._set_waiting_crashes([])
        self._cancel_repeated()
        self._expectations.clear()
        self.results.record_end(self._clock.lab_us - self._began_us, self.faults.table)
        self.faults.end(self.faults.table.active(), "healed")

    @property
    def next_due_us(self) -> Micros | None:
        due_us = None if self._next is None else self._next.at_us
        if self.is_striking:
            due_us = find_earlier(due_us, self.striker.next_due_us)
        due_us = find_earlier(None if due_us is None else self._began_us + due_us, self.faults.table.next_deadline())
        for check in self._expectations:
            due_us = find_earlier(due_us, check.deadline_us)
        for crash in self._waiting_crashes:
            due_us = find_earlier(due_us, self._find_crash_time_us(crash))
        return due_us

    def advance(self) -> None:
        now_us = self._clock.lab_us
        if self._expectations:
            self._evaluate_expectations()
        if self._waiting_crashes:
            self._begin_due_crashes()
        self.faults.expire()
        while (execution := self._next) is not None and self._began_us + execution.at_us <= now_us:
            self._next = next(self._executions, None)
            if not execution.is_random:
                self.results.start(execution.line_index)
            elif not self.striker.admit_fault(execution.line):
                continue
            try:
                result = self._execute(execution)
            except UsageError as error:  # a random fault is skipped if, for example, its target is down
                result = classify_error(error)
            self._record_result(execution, result)
        if self.is_striking:
            self.striker.advance(now_us - self._began_us)

    def _record_result(self, execution: Execution, result: CommandResult | None) -> None:
        if result is not None and not execution.is_random:
            self.results.add(execution.line_index, result)

    def handle_response(self, response: Response) -> None:
        """Record the result of a line that the engine has run."""
        outcome = CommandOutcome.DONE if response.is_ok else CommandOutcome.FAILED
        self.results.add(response.request_id, CommandResult(outcome, response.text, response.value))

    def _execute(self, execution: Execution) -> CommandResult | None:
        """Run a line. Return None if its result comes later, or if its repetition has ended."""
        command: BaseCommand = execution.command
        roster = build_roster(self._events.view, SeededRng(self._setup.seed, execution.at_us).randrange(1 << 30))
        roster = replace(roster, leader=roster.leader or self.striker.find_leader())
        if execution.is_random and isinstance(command, MachineFault):
            roster = replace(roster, nodes=kind_of(self._setup.options.servers).omit_drivers(roster.nodes))
        if execution.is_random and roster.leader is None and roster.running:
            roster = replace(roster, leader=roster.running[roster.draw % len(roster.running)])
        is_numbered = self._setup.numbers_repetitions and not execution.is_random
        if is_numbered and not self.faults.admit(execution, roster, _SCRIPT_ISSUER):
            return None
        match command:
            case model.Expect():
                self._expectations[ExpectationCheck(command, roster, self._clock.lab_us)] = execution
                self._evaluate_expectations()
                return None
            case model.Put() | model.Get() | user_nodes.Send():
                self._engine.execute(RunCommand(execution.line_index, command.resolved(roster).canonical()))
                return None
            case model.Heal() | model.Undo() | model.Restart() | model.Resume():
                return self._repair(command, roster, execution)
            case model.Wipe():
                wipe = command.resolved(roster)
                preconditions.check_wipe(wipe, (*roster.running, *roster.paused))
                self.injected.append(ScriptLine(0, execution.at_us, wipe))
                return CommandResult(CommandOutcome.DONE, self.actions.wipe(wipe, _SCRIPT_ISSUER))
            case model.Action():
                self.actions.check(command.resolved(roster), NEMESIS if execution.is_random else _SCRIPT_ISSUER)
                self._inject(command.resolved(roster), roster, execution)
                self.actions.begin(self.faults.table.active()[-1], partial(self._record_result, execution))
                return None
        assert isinstance(command, model.Fault | model.LoseResponse), "`parse_commands` rejects all other commands"
        return self._begin_fault(command, roster, execution)

    def _repair(self, command: model.Repair, roster: Roster, execution: Execution) -> CommandResult:
        if command == model.Heal() and not execution.is_random:
            for aim in [each for each in self.aimed if not each.is_random]:
                self.give_up(aim, "a 'heal' came before its request")
        if isinstance(command, model.Heal) and not self._setup.heals_by_listed_id:
            command = replace(command, ids=self._shift_ids(command.ids))
        response = self.faults.repair(command, roster, self._name_issuer(execution), self._cancel_repeated)
        return CommandResult(CommandOutcome.DONE, response)

    def _begin_fault(
        self, command: model.Fault | model.LoseResponse, roster: Roster, execution: Execution
    ) -> CommandResult | None:
        """Return None if the fault waits for a request or a crash point."""
        if isinstance(command, model.LoseResponse) or (isinstance(command, model.Aimable) and command.after):
            is_waiting = any(each.execution.line == execution.line for each in self.aimed.values())
            if not is_waiting:  # an `every` waits only once
                self.arm(replace(command, targets=list_candidates(command)).resolved(roster), execution)
            return None
        # A server's strike after a write must not wait. `PointStriker` has the crashes that do.
        has_crash_points = self._setup.simulates_disk and kind_of(self._setup.options.servers).has_crash_points
        if execution.is_random and isinstance(command, model.Crash) and has_crash_points:
            # The duration identifies the fault even after shrinking has moved it.
            aim = SeededRng(self._setup.seed, "aim", command.for_us).choice((None, *CRASH_AIMS))
            if aim is not None:
                deadline_us = self._began_us + min(execution.at_us + _CRASH_WAIT_US, self._setup.duration_us)
                crash = _WaitingCrash(command.resolved(roster), execution, aim, deadline_us)
                self._set_waiting_crashes([*self._waiting_crashes, crash])
                return None
        return self._inject(command.resolved(roster), roster, execution)

    def _name_issuer(self, execution: Execution) -> str:
        if execution.is_repeated:
            return repetition_client_name(self.faults.repetition_ids.get(execution.line_index, execution.line.number))
        return NEMESIS if execution.is_random else _SCRIPT_ISSUER

    def _shift_ids(self, ids: tuple[int, ...]) -> tuple[int, ...]:
        """Return what `heal ID` means in a repro up to version 14, which tries first not to count `every` lines."""
        shifted = ids
        for repetition_id in self.faults.repetition_ids.values():  # in ascending order
            shifted = tuple(each + 1 if each >= repetition_id else each for each in shifted)
        return shifted if all(each in self.faults.table for each in shifted) else ids

    # ---- faults -----------------------------------------------------------------------------------------------------

    def _set_waiting_crashes(self, crashes: list[_WaitingCrash]) -> None:
        self._waiting_crashes = crashes
        for node, machine in self._nodes.machines.items():
            machine.aim = next((crash.aim for crash in crashes if node in crash.command.targets), None)

    def _find_crash_time_us(self, crash: _WaitingCrash) -> Micros:
        has_struck = any(self._nodes.machines[node].is_struck for node in crash.command.targets)
        return self._clock.lab_us if has_struck else crash.deadline_us

    def _begin_due_crashes(self) -> None:
        now_us = self._clock.lab_us
        for crash in self._waiting_crashes:
            if self._find_crash_time_us(crash) <= now_us:
                self._set_waiting_crashes([other for other in self._waiting_crashes if other is not crash])
                execution = crash.execution._replace(at_us=now_us - self._began_us)
                with suppress(UsageError):  # its targets are already down
                    self._inject(crash.command, build_roster(self._events.view, 0), execution)

    def _inject(self, command: model.Fault, roster: Roster, execution: Execution) -> CommandResult:
        command = preconditions.omit_down_targets(command, roster.down)
        requested = execution.command.canonical()
        fault = self.faults.table.add(command, roster, requested, self._name_issuer(execution), self._clock.lab_us)
        self._injected_indexes[fault.id] = len(self.injected)
        self.injected.append(ScriptLine(0, execution.at_us, command))
        if not execution.is_random:  # random faults often have no effect, and the user did not choose them
            self._checkers.idle_faults.record_active(fault)
        return self.faults.begin(fault)

    def inject_strike(self, line: ScriptLine) -> int:
        """Begin a random fault now. Return its ID, or 0 if it has not begun."""
        count = len(self.injected)
        with suppress(UsageError):  # its target is down or busy
            self._execute(Execution(line.at_us, 0, line, is_random=True))
        # An action has no result until its command ends.
        return next(reversed(self._injected_indexes)) if len(self.injected) > count else 0

    def _end_strike(self, fault_id: int) -> None:
        if faults := self.faults.table.find(fault_id):
            self.faults.end(faults, "expired")
            index = self._injected_indexes[fault_id]
            self.injected[index] = shorten_fault(self.injected[index], self._clock.lab_us - self._began_us)

    # ---- aimed faults -----------------------------------------------------------------------------------------------

    def arm(self, command: model.Aimable, execution: Execution) -> Aim:
        """Let a fault, whose targets are resolved, wait for its request."""
        assert self._aims is not None, "`parse_commands` rejects `after` for message nodes"
        aim = Aim(next(self._aim_ids), command.verb, command.targets, Pattern.parse(command.after), execution.is_random)
        self._aims.arm(aim)
        self.aimed[aim] = AimedFault(command, execution)
        return aim

    def strike(self, aim: Aim, node: NodeId) -> bool:
        """Begin a fault on the target that has sent its request. Return whether it has begun."""
        aimed = self.aimed.pop(aim)
        execution = aimed.execution
        command = replace(aimed.command, targets=(node,))
        plain = replace(command, after="")
        try:
            if isinstance(plain, model.LoseResponse):
                began = self.faults.report_instant(plain, self._name_issuer(execution), execution.command.canonical())
                self.injected.append(ScriptLine(0, execution.at_us, command))
                result = CommandResult(CommandOutcome.DONE, f"#{began.id} {began.text}")
            else:
                result = self._inject(plain, build_roster(self._events.view, 0), execution)
                self.injected[-1] = replace(self.injected[-1], command=command)
        except UsageError as error:  # too many faults are active
            result = classify_error(error)
        self._record_result(execution, result)
        return result.outcome is CommandOutcome.DONE

    def give_up(self, aim: Aim, reason: str) -> None:
        assert self._aims is not None
        self._aims.disarm(aim)
        aimed = self.aimed.pop(aim)
        self._record_result(aimed.execution, CommandResult(CommandOutcome.CANCELLED, reason))

    # ---- expectations -----------------------------------------------------------------------------------------------

    def _record_write(self, at_us: Micros) -> None:
        for check in self._expectations:
            check.record_write(at_us)

    def _evaluate_expectations(self) -> None:
        now_us = self._clock.lab_us
        view = self._events.view
        for check in list(self._expectations):
            result = check.conclude(view) if now_us >= check.deadline_us else check.evaluate(view, now_us)
            if result is None:
                continue
            self.results.add(self._expectations.pop(check).line_index, result)
            if result.outcome is CommandOutcome.MISSED:
                evidence = f"{check.expect.canonical()}: {result.detail}"
                self._events.emit(
                    CheckStatusChanged(now_us, CHECK_NAME, "violated", evidence, 1, check.violation_detail)
                )

    def _cancel_repeated(self, ids: Sequence[int] | None = None) -> None:
        """Cancel the open expectations of these repetitions, or of all."""
        for check, execution in list(self._expectations.items()):
            is_selected = ids is None or self.faults.repetition_ids.get(execution.line_index) in ids
            if is_selected and execution.is_repeated:
                del self._expectations[check]
                self.results.add(execution.line_index, CANCELLED)
