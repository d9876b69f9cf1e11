"""`CommandRunner`: runs the random faults and the user's script of a simulated run, each line at its time.

An `every` line (a *repetition*) has an entry in the fault table, so that `heal` and `undo` can end it. It emits no
events, because the causes of a failure are sought among the faults that it injects.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import repeat
from typing import Generic, NamedTuple, TypeVar

from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.roster import Roster
from cluster.commands.script import ScriptLine, repetition_times
from cluster.commands.verbs import user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.external.lab.checkers import UserNodeCheckers
from cluster.external.lab.partition_tracker import NEMESIS
from cluster.external.protocol.control import Response, RunCommand
from cluster.external.protocol.outbox import Clock
from cluster.external.sim.disk.machine import CRASH_AIMS, CrashAim
from cluster.external.sim.run.parts import Actions, Nodes, RunEngine
from cluster.external.sim.run.strikes import StrikeQueue, shorten_fault
from cluster.external.sim.setup import ProgramSetup, parse_lines
from cluster.external.targets import kind_of
from cluster.faults.fault_table import ActiveFault, FaultTable, describe_ended
from cluster.faults.plan import partition_sides
from cluster.sim.commands import NOTHING_TO_UNDO
from cluster.sim.rng import SeededRng
from cluster.supervisor.event_hub import EventHub
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult, classify_error
from cluster.telemetry.events import ENDED_BY_CRASH, CheckStatusChanged, FaultBegan, FaultEnded, FaultPlanChanged
from cluster.telemetry.roster import build_roster
from cluster.telemetry.script import preconditions
from cluster.telemetry.script.expectation import CANCELLED, CHECK_NAME, ExpectationCheck
from cluster.telemetry.script.results import ScriptResults, is_repetition, repetition_client_name
from cluster.telemetry.script.schedule import executed_command

_StrikerT = TypeVar("_StrikerT", bound=StrikeQueue)

_SCRIPT_ISSUER = "script"
_CRASH_WAIT_US: Micros = SECOND


class _Execution(NamedTuple):
    at_us: Micros
    line_index: int
    line: ScriptLine
    is_random: bool


class _WaitingCrash(NamedTuple):
    """A random crash that begins when one of its targets stops at a crash point, or else at the deadline."""

    command: model.Crash
    execution: _Execution
    aim: CrashAim
    deadline_us: Micros


class CommandRunner(Generic[_StrikerT]):
    """Call `begin` when the nodes are ready, `advance` at every step, and `stop` before the final reads.

    Attributes:
        injected: The faults that began, with their targets resolved to nodes.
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
        create_striker: Callable[[ProgramSetup, Callable[[ScriptLine], int], Callable[[int], None]], _StrikerT],
    ) -> None:
        self._setup = setup
        self._engine = engine
        self._nodes = nodes
        self._checkers = checkers
        self._events = events
        self._clock = clock
        self.faults = FaultTable()
        self._script = parse_lines(setup, setup.script)
        self._executions = heapq.merge(
            _list_executions(parse_lines(setup, setup.faults), setup.duration_us, is_random=True),
            _list_executions(self._script, setup.duration_us, is_random=False),
            key=lambda execution: execution.at_us,
        )
        self._next: _Execution | None = None
        self._began_us: Micros = 0
        self._expectations: dict[ExpectationCheck, _Execution] = {}
        self._waiting_crashes: list[_WaitingCrash] = []
        self.results = ScriptResults(self._script)
        self.injected: list[ScriptLine] = []
        self._injected_indexes: dict[int, int] = {}  # by fault ID
        self._repetition_ids: dict[int, int] = {}  # by line index
        self.striker = create_striker(setup, self._inject_strike, self._end_strike)
        self.is_striking = False
        checkers.stats.write_listeners.append(self._record_write)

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
        self._cancel_repeated_expectations()
        self._expectations.clear()
        self.results.record_end(self._clock.lab_us - self._began_us, self.faults)
        self.end_faults(self.faults.active(), "healed")

    @property
    def next_due_us(self) -> Micros | None:
        due = [check.deadline_us for check in self._expectations]
        due += map(self._find_crash_time_us, self._waiting_crashes)
        if self._next is not None:
            due.append(self._began_us + self._next.at_us)
        if self.is_striking and (strike_us := self.striker.next_due_us) is not None:
            due.append(self._began_us + strike_us)
        if (deadline_us := self.faults.next_deadline()) is not None:
            due.append(deadline_us)
        return min(due, default=None)

    def advance(self) -> None:
        now_us = self._clock.lab_us
        self._evaluate_expectations()
        self._begin_due_crashes()
        if expired := self.faults.expired(now_us):
            self.end_faults(expired, "expired")
        while (execution := self._next) is not None and self._began_us + execution.at_us <= now_us:
            self._next = next(self._executions, None)
            if not execution.is_random:
                self.results.start(execution.line_index)
            try:
                result = self._execute(execution)
            except UsageError as error:  # a random fault is skipped if, for example, its target is down
                result = classify_error(error)
            self._record_result(execution, result)
        if self.is_striking:
            self.striker.advance(now_us - self._began_us)

    def _record_result(self, execution: _Execution, result: CommandResult | None) -> None:
        if result is not None and not execution.is_random:
            self.results.add(execution.line_index, result)

    def handle_response(self, response: Response) -> None:
        """Record the result of a line that the engine has run."""
        outcome = CommandOutcome.DONE if response.is_ok else CommandOutcome.FAILED
        self.results.add(response.request_id, CommandResult(outcome, response.text, response.value))

    def _execute(self, execution: _Execution) -> CommandResult | None:
        """Run a line. Return None if its result comes later, or if its repetition has ended."""
        command = executed_command(execution.line.command)
        roster = build_roster(self._events.view, SeededRng(self._setup.seed, execution.at_us).randrange(1 << 30))
        if execution.is_random and roster.leader is None and roster.running:
            roster = replace(roster, leader=roster.running[roster.draw % len(roster.running)])
        if self._setup.numbers_repetitions and not execution.is_random and not self._admit(execution, roster):
            return None
        match command:
            case model.Expect():
                self._expectations[ExpectationCheck(command, roster, self._clock.lab_us)] = execution
                self._evaluate_expectations()
                return None
            case model.Put() | model.Get() | user_nodes.Send():
                self._engine.execute(RunCommand(execution.line_index, command.resolved(roster).canonical()))
                return None
            case model.Heal() | model.Undo():
                return self._repair(command, roster, execution)
            case model.Restart():
                down = preconditions.select_restart_targets(command, command.resolved(roster), roster.down)
                self._release(model.Crash, down, "undone")
                self._nodes.start(down)  # a node that exited by itself has no fault to end
                return CommandResult(CommandOutcome.DONE, f"restarting {', '.join(down)} from disk")
            case model.Wipe():
                wipe = command.resolved(roster)
                preconditions.check_wipe(wipe, (*roster.running, *roster.paused))
                self.actions.wipe(wipe, _SCRIPT_ISSUER)
                self.injected.append(ScriptLine(0, execution.at_us, wipe))
                return CommandResult(CommandOutcome.DONE, f"wiped {', '.join(wipe.targets)}")
            case model.Action():
                self.actions.check(command.resolved(roster), NEMESIS if execution.is_random else _SCRIPT_ISSUER)
                self._inject(command.resolved(roster), roster, execution)
                self.actions.begin(self.faults.active()[-1], partial(self._record_result, execution))
                return None
            case model.Resume():
                paused = preconditions.select_resume_targets(command, command.resolved(roster), roster.paused)
                self._release(model.Pause, paused, "healed")
                return CommandResult(CommandOutcome.DONE, f"resumed {', '.join(paused)}")
        assert isinstance(command, model.Fault), "`parse_commands` rejects all other commands"
        # A server's strike must not wait, and its syncs take time, so it already stops in the middle of its work.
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

    def _admit(self, execution: _Execution, roster: Roster) -> bool:
        """Return False if the line is a repetition that has ended. At its first execution, add it to the table."""
        line = execution.line
        if not isinstance(line.command, model.Repeat):
            return True
        if execution.at_us == line.at_us:
            repetition = self.faults.add(line.command, roster, "", _SCRIPT_ISSUER, self._clock.lab_us)
            self._repetition_ids[execution.line_index] = repetition.id
        return self._repetition_ids.get(execution.line_index, 0) in self.faults

    def _name_issuer(self, execution: _Execution) -> str:
        if isinstance(execution.line.command, model.Repeat):
            return repetition_client_name(self._repetition_ids.get(execution.line_index, execution.line.number))
        return NEMESIS if execution.is_random else _SCRIPT_ISSUER

    def _resolve_ids(self, ids: tuple[int, ...], execution: _Execution) -> tuple[int, ...]:
        """Return the faults that `heal` ends. A line that worked in 0.7.0, where `every` had no ID, is unchanged."""
        former = ids
        for repetition_id in self._repetition_ids.values():  # in ascending order
            former = tuple(each + 1 if each >= repetition_id else each for each in former)
        if former == ids or not all(each in self.faults for each in former):
            return ids
        ended = " ".join(f"#{each}" for each in former)
        text = f"ended {ended}, as in version 0.7.0, where 'every' had no ID; to avoid the ambiguity, heal by node name"
        self.results.add_note(execution.line_index, "renumbered", text)
        return former

    def _repair(self, command: model.Heal | model.Undo, roster: Roster, execution: _Execution) -> CommandResult:
        issuer = self._name_issuer(execution)
        if isinstance(command, model.Heal):
            ids = self._resolve_ids(command.ids, execution)
            heal = replace(command.resolved(roster), ids=ids)
            faults = self.faults.matching(heal, is_repeated=is_repetition(issuer))
            if command == model.Heal():
                self._cancel_repeated_expectations()
            preconditions.check_heal(command, heal, faults)
        elif newest := self.faults.newest_of(issuer):
            faults = (newest,)
        else:
            raise UsageError(NOTHING_TO_UNDO)
        self._cancel_repeated_expectations({fault.id for fault in faults})
        self.end_faults(faults, "healed" if isinstance(command, model.Heal) else "undone")
        return CommandResult(CommandOutcome.DONE, describe_ended(faults))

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

    def _inject(self, command: model.Fault, roster: Roster, execution: _Execution) -> CommandResult:
        # The machine of a node that is already down can still lose power.
        if isinstance(command, model.Pause | model.Crash) and not isinstance(command, model.Power):
            command = replace(command, targets=preconditions.select_stop_targets(command, roster.down))
        requested = executed_command(execution.line.command).canonical()
        fault = self.faults.add(command, roster, requested, self._name_issuer(execution), self._clock.lab_us)
        self._injected_indexes[fault.id] = len(self.injected)
        self.injected.append(ScriptLine(0, execution.at_us, command))
        if not execution.is_random:  # random faults often have no effect, and the user did not choose them
            self._checkers.idle_faults.record_active(fault)
        self._announce(fault)
        self._release(model.Pause, command.targets if isinstance(command, model.Crash) else (), ENDED_BY_CRASH)
        if isinstance(command, model.Power):
            self._nodes.lose_power(command)
        return CommandResult(CommandOutcome.DONE, f"#{fault.id} {display_command(fault.text)}", fault=fault.id)

    def _inject_strike(self, line: ScriptLine) -> int:
        try:
            result = self._execute(_Execution(line.at_us, 0, line, is_random=True))
        except UsageError:  # its target is down
            return 0
        return result.fault if result else 0

    def _end_strike(self, fault_id: int) -> None:
        if faults := [fault for fault in self.faults.active() if fault.id == fault_id]:
            self.end_faults(faults, "expired")
            index = self._injected_indexes[fault_id]
            self.injected[index] = shorten_fault(self.injected[index], self._clock.lab_us - self._began_us)

    def _announce(self, fault: ActiveFault, changed_us: Micros = 0) -> None:
        self._events.emit(
            FaultBegan(
                at_us=fault.began_us,
                id=fault.id,
                kind="crash" if isinstance(fault.command, model.Power) else fault.kind,
                text=fault.text,
                requested_text=fault.requested_text,
                targets=fault.targets,
                until_us=fault.until_us,
                by=fault.client_name,
                changed_us=changed_us,
            )
        )

    def _release(self, kind: type[model.Pause] | type[model.Crash], nodes: Sequence[str], reason: str) -> None:
        ended, narrowed = self.faults.remove_targets(kind, nodes)
        for fault in narrowed:
            self._announce(fault, self._clock.lab_us)
        self.end_faults(ended, reason)

    def end_faults(self, faults: Sequence[ActiveFault], reason: str) -> None:
        """End these faults, and make the network and the nodes match the remaining ones."""
        now_us = self._clock.lab_us
        for fault in faults:
            if fault.id in self.faults:
                self.faults.end(fault.id)
            if not fault.is_repetition:
                self._events.emit(FaultEnded(now_us, fault.id, reason, fault.lasting_damage))
        plan = self.faults.plan()
        if plan.version != self._events.view.plan.version:
            self._events.emit(FaultPlanChanged(now_us, plan, partition_sides(plan, self._setup.nodes)))
        self._nodes.apply_faults(self.faults)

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

    def _cancel_repeated_expectations(self, repetition_ids: set[int] | None = None) -> None:
        """Cancel the open expectations of these repetitions, or of all."""
        for check, execution in list(self._expectations.items()):
            is_selected = repetition_ids is None or self._repetition_ids.get(execution.line_index) in repetition_ids
            if is_selected and isinstance(execution.line.command, model.Repeat):
                del self._expectations[check]
                self.results.add(execution.line_index, CANCELLED)


def _list_executions(lines: Sequence[ScriptLine], until_us: Micros, *, is_random: bool) -> Iterator[_Execution]:
    """Return the executions of the lines in time order. An `every` line has many."""
    times = repetition_times([(line.at_us, line.command) for line in lines], until_us)
    per_line = [
        map(_Execution, times[index], repeat(index), repeat(line), repeat(is_random))
        for index, line in enumerate(lines)
    ]
    return heapq.merge(*per_line, key=lambda execution: execution.at_us)
