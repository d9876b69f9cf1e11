"""How a fault begins and ends, in live labs and in both simulators.

A runtime adds a fault to the `FaultTable`, which gives it an ID and a deadline, and passes it to `begin`. Each change
then has three steps: update the table, emit events, and make the system match *all* remaining faults. Overlapping
faults therefore need no undo logic of their own. For example:

    pause n1,n2    #1 begins.
    crash n2       #2 begins. #1 is announced again with only n1, because the next process of n2 will not be paused.
    restart n2     #2 has no target left, and ends. No fault keeps n2 down, so it starts.
    (10 s later)   #1 expires, and n1 resumes.

The runtimes emit the events of one moment in slightly different orders. Saved runs depend on those orders, so each
subclass keeps its own.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence

from cluster.commands import display_command, model
from cluster.commands.command import NodeCommand
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.faults.effects import FaultEffects
from cluster.faults.fault_table import ActiveFault, FaultTable, describe_ended
from cluster.scripts import preconditions
from cluster.scripts.results import is_repetition
from cluster.scripts.schedule import Execution
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import ENDED_BY_CRASH, FaultBegan, FaultEnded

# Cancels the open expectations of the `every` commands with these IDs, or of all `every` commands for None.
CancelRepeated = Callable[[Sequence[int] | None], None]


class FaultLifecycle(ABC):
    """Changes the active faults. An `issuer` is the source of a command, and `undo` ends only its own faults.

    Attributes:
        effects: Finds the faults without an effect, among those that the runtime asks it to watch.
        repetition_ids: The IDs of a simulated script's `every` lines, by line index.
    """

    _repeated_heal_spares_repetitions = True
    _announces_narrowed_first = False

    def __init__(self, table: FaultTable) -> None:
        self.table = table
        self.effects = FaultEffects(table)
        self.repetition_ids: dict[int, int] = {}

    @abstractmethod
    def now_us(self) -> Micros: ...

    @abstractmethod
    def _emit(self, *events: FaultBegan | FaultEnded) -> None: ...

    @abstractmethod
    def _apply(self, changed: Sequence[ActiveFault], cause: str = "") -> None:
        """Make the processes, links, clocks and disks match the table. `cause` explains a process's new state."""

    def _list_down(self, roster: Roster) -> Sequence[NodeId]:
        return roster.down

    def _list_paused(self, roster: Roster) -> Sequence[NodeId]:
        return [node for node in roster.nodes if self.table.is_paused(node)]

    # ---- beginning --------------------------------------------------------------------------------------------------

    def begin(self, fault: ActiveFault) -> CommandResult:
        """Report and apply a fault that was just added to the table."""
        self.announce(fault)
        self._end_pauses(fault)
        self._apply_new(fault)
        return CommandResult(CommandOutcome.DONE, f"#{fault.id} {display_command(fault.text)}", fault=fault.id)

    def _apply_new(self, fault: ActiveFault) -> None:
        self._apply([fault])

    def _end_pauses(self, fault: ActiveFault) -> None:
        if isinstance(fault.command, model.Crash):
            self._release(model.Pause, fault.targets, ENDED_BY_CRASH)

    def admit(self, execution: Execution, roster: Roster, issuer: str) -> bool:
        """Return False if a script's line is an `every` that has ended. Its first execution adds it to the table."""
        line = execution.line
        if not isinstance(line.command, model.Repeat):
            return True
        if execution.at_us == line.at_us:
            repetition = self.table.add(line.command, roster, "", issuer, self.now_us())
            self.repetition_ids[execution.line_index] = repetition.id
            self.announce(repetition)
        return self.repetition_ids.get(execution.line_index) in self.table

    # ---- ending -----------------------------------------------------------------------------------------------------

    def end(self, faults: Sequence[ActiveFault], reason: str) -> None:
        """End active faults, and apply the result. `reason` is a value of `FaultEnded.reason`."""
        for fault in faults:
            self._remove(fault, reason)
        self._apply(faults, f"fault {', '.join(f'#{fault.id}' for fault in faults)} {reason}")

    def expire(self) -> None:
        if expired := self.table.expired(self.now_us()):
            self.end(expired, "expired")

    def repair(self, command: model.Repair, roster: Roster, issuer: str, cancel: CancelRepeated) -> str:
        """Execute an unresolved command, and return the response. Raise `UsageError` if it would change nothing."""
        match command:
            case model.Restart():
                down = preconditions.select_restart_targets(command, command.resolved(roster), self._list_down(roster))
                self.restart(down)
                return f"restarting {', '.join(down)} from disk"
            case model.Resume():
                return self.resume(command, roster)
            case model.Heal():
                heal = command.resolved(roster)
                is_repeated = is_repetition(issuer) and self._repeated_heal_spares_repetitions
                faults = self.table.matching(heal, is_repeated=is_repeated)
                cancel(None if heal == model.Heal() else [fault.id for fault in faults])
                preconditions.check_heal(command, heal, faults)
                self.end(faults, "healed")
            case _:  # undo
                faults = (self.find_undoable(issuer),)
                cancel([faults[0].id])
                self.end(faults, "undone")
        return describe_ended(faults)

    def find_undoable(self, issuer: str) -> ActiveFault:
        if fault := self.table.newest_of(issuer):
            return fault
        raise UsageError("nothing to undo: the script has no active faults or tuning changes")

    def restart(self, nodes: Sequence[NodeId]) -> None:
        """End the crashes of these nodes. If a node can exit by itself, a subclass must also start it."""
        self._apply(self._release(model.Crash, nodes, "undone"), "requested by the operator")

    def resume(self, command: model.Resume, roster: Roster) -> str:
        nodes = preconditions.select_resume_targets(command, command.resolved(roster), self._list_paused(roster))
        self._apply(self._release(model.Pause, nodes, "healed"), "resume command")
        return f"resumed {', '.join(nodes)}"

    def _release(self, kind: type[model.Pause | model.Crash], nodes: Sequence[NodeId], why: str) -> list[ActiveFault]:
        """Remove `nodes` from the faults of one kind, and return the changed faults, which the caller must apply."""
        ended, narrowed = self.table.remove_targets(kind, nodes)
        changed = narrowed + ended if self._announces_narrowed_first else ended + narrowed
        for fault in changed:
            if fault.id in self.table:
                self.announce(fault, self.now_us())
            else:
                self._remove(fault, why)
        return changed

    def _remove(self, fault: ActiveFault, reason: str) -> None:
        """Remove a fault if it is still in the table, and report its end."""
        if fault.id in self.table:
            self.table.end(fault.id)
        now_us = self.now_us()
        self._emit(FaultEnded(now_us, fault.id, reason, fault.lasting_damage, self.effects.end(fault, now_us)))

    # ---- events -----------------------------------------------------------------------------------------------------

    def announce(self, fault: ActiveFault, changed_us: Micros = 0) -> None:
        """Emit `FaultBegan`. Call this again when the deadline changes, or at `changed_us` when the targets do."""
        self._emit(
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

    def report_wipe(self, wipe: model.Wipe, issuer: str, requested_text: str) -> str:
        """Report erased disks as a fault that ends at once, and return the response to the command."""
        self.report_instant(wipe, issuer, requested_text, "the data on disk is lost")
        return f"wiped {', '.join(wipe.targets)}"

    def report_instant(self, command: NodeCommand, issuer: str, requested_text: str, damage: str = "") -> FaultBegan:
        """Report a fault that needs no entry in the table."""
        now_us = self.now_us()
        fault_id = self.table.allocate_id()
        began = FaultBegan(
            now_us, fault_id, command.verb, command.canonical(), requested_text, command.targets, 0, issuer
        )
        self._emit(began, FaultEnded(now_us, fault_id, "done", damage))
        return began
