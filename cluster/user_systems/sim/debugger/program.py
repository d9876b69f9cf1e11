"""The debugger for a simulated run of the user's program.

A process cannot be rewound, so each branch is a complete run whose trace is kept. A new branch runs the program again
with one change: a dropped or delayed message, one more script line, or an undone cause.
"""

import shlex
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from string import ascii_lowercase
from typing import Any, ClassVar

from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.quantities import format_exact_duration
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger import debug_commands
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.answers.rendering import format_violation
from cluster.debugger.debugger import CommandResult, WriteFile
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.exchanges import outcome_step, record_of
from cluster.debugger.user_systems.requests.debugger import RequestDebugger
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.recorded_trace import END_OF_TIME_US
from cluster.sim.debugging.branching import BRANCHES_MAX, BranchingDebugger
from cluster.sim.debugging.comparison import Comparison, compare_branches
from cluster.sim.faults.schedule import format_timed_command
from cluster.sim.scripting.no_effect import NoEffect
from cluster.sim.scripting.overrides import StepAction
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.traffic import PHASE_RUNNING, PhaseChanged
from cluster.telemetry.events import Event, FaultBegan, LabOpened
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from cluster.user_systems.sim.debugger.native import NativeDebugger
from cluster.user_systems.sim.debugger.servers import ServerDebugger
from cluster.user_systems.sim.debugger.source import UNAVAILABLE, Console, SourceDebugger
from cluster.user_systems.sim.debugger.stops import Stop, find_stop, find_stop_at
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output
from cluster.user_systems.sim.run.shared_values import VariableRedactor
from cluster.user_systems.sim.search.changes import RunChanges
from cluster.user_systems.sim.setup import MessageOverride, ProgramSetup, explain_unsupported


class ProgramBranch(ObservedRun):
    """A finished run of a setup. `began_us` is when its workload began, from which script times count."""

    def __init__(self, launcher: Launcher, setup: ProgramSetup) -> None:
        self.recorded: list[Event | HistoryLine] = []
        self.outputs: list[Output] = []
        self.no_effect: NoEffect | None = None  # of the lab command that created the branch
        self.outcome = run_program(launcher, setup, record_into(self.recorded), self.outputs)
        opened, *events = self.recorded
        assert isinstance(opened, LabOpened), "a run begins with this event"
        super().__init__(opened, over=True)
        _add_events(self, events)
        phases = (event for event in events if isinstance(event, PhaseChanged))
        self.began_us = next((event.at_us for event in phases if event.phase == PHASE_RUNNING), END_OF_TIME_US)


def _add_events(run: ObservedRun, events: Iterable[Event | HistoryLine]) -> None:
    for event in events:
        # An experiment names a fault's resolved target, which `compare` must not report as a difference.
        run.add_event(replace(event, requested_text=event.text) if isinstance(event, FaultBegan) else event)
    run.merge_until(END_OF_TIME_US)


class ProgramDebugger(BranchingDebugger[ProgramBranch], RequestDebugger[ProgramBranch]):
    """Debugs the run that `program` makes of a repro's setup, and its branches."""

    def __init__(self, program: Program, repro: ProgramRepro, write: WriteFile) -> None:
        super().__init__(ProgramBranch(program.launcher, repro.setup), write)
        self._program = program
        self._launcher = program.launcher
        self._repro = replace(repro, program=program.identity)
        self._original = self.run
        self.console: Console | None = None  # the UI layer sets it
        self._diagnosis = repro.diagnosis if self.run.outcome.trace_hash == repro.trace_hash else None
        self.run.set_diagnosis(self._diagnosis)

    def list_secrets(self) -> tuple[str, ...]:
        return self._launcher.kind.list_secrets()

    def unsupported_reason(self, command: debug_commands.DebuggerCommand) -> str:
        if isinstance(command, debug_commands.Blame):
            return "blame needs an injected bug in the built-in nodes; for your own program, use 'why violation'"
        return super().unsupported_reason(command)

    def _fork(self, name: str, action: StepAction) -> ProgramBranch:
        if isinstance(action, debug_commands.LabCommand):
            branch = self._fork_with_command(action.command)
        else:
            branch = self._fork_with_override(action)
        branch.name = name
        branch.parent = self.run.name
        return branch

    def _fork_with_override(self, action: debug_commands.Drop | debug_commands.DelayMessage) -> ProgramBranch:
        """Rerun with a message dropped or delayed. The network decides this when the message is sent."""
        number = action.message_id
        message = self.run.find_message(number)
        assert message is not None, "the message is in flight"
        setup = self.run.outcome.setup
        # The runs differ once the message would have arrived, and later IDs then belong to other messages.
        earlier = {
            override.message: override
            for override in setup.overrides
            if (other := self.run.find_message(override.message)) and other.sent.step < outcome_step(message)
        }
        if isinstance(action, debug_commands.Drop):
            command = f"drop m{number}"
            earlier[number] = MessageOverride(number)
        else:
            command = f"delay m{number} {format_exact_duration(action.delay_us)}"
            previous_us = earlier[number].delay_us if number in earlier else 0
            earlier[number] = MessageOverride(number, action.delay_us + (previous_us or 0))
        branch = ProgramBranch(self._launcher, replace(setup, overrides=tuple(earlier.values())))
        changed = branch.find_message(number)
        original = record_of(message.sent)
        if changed is None or (changed.sent.at_us, changed.sent.kind) != (message.sent.at_us, message.sent.kind):
            raise UsageError(f"m{number} differs in the rerun: the program was edited, or is not deterministic")
        if original.cause_kind == "duplicate":
            raise UsageError(f"m{number} is a copy that a fault made; {command.split()[0]} m{original.cause} instead")
        branch.branch_command = command
        branch.fork_step = min(self.step, message.sent.step)
        return branch

    def _fork_with_command(self, command: model.Command) -> ProgramBranch:
        """Rerun with a command that runs just after the time of the current step."""
        outcome = self.run.outcome
        setup = outcome.setup
        if reason := explain_unsupported(command, setup.options.workload, setup.options.servers):
            raise UsageError(reason)
        now_us = self.run.at_us(self.step)
        at_us = max(0, now_us + 1 - self.run.began_us)
        if at_us >= outcome.ended_us:
            ended = format_seconds(self.run.began_us + outcome.ended_us)
            raise UsageError(f"the workload ended at {ended}, and all faults were healed: go to an earlier step")
        overrides = self._list_overrides(now_us)
        script = (*setup.script, format_timed_command((at_us, command)))
        branch = ProgramBranch(self._launcher, replace(setup, script=script, overrides=overrides))
        result = next(each.overall for each in branch.outcome.script_results if each.line.number == len(script))
        if result.outcome is CommandOutcome.REJECTED:
            raise UsageError(NoEffect(result.detail).describe())
        if result.outcome is CommandOutcome.NEEDLESS:
            branch.no_effect = NoEffect(result.detail)
        branch.branch_command = branch.trace.protocols.name_servers(display_command(command.canonical()))
        branch.fork_step = self.step
        return branch

    def _run_experiment(self, request: debug_commands.Experiment) -> CommandResult:
        """Rerun the original branch with one of its causes undone."""
        if self._diagnosis is None or not self._diagnosis.causes:
            raise UsageError(
                "this run has no stored causes; `faultline sim` finds them, and they last until the program changes"
            )
        causes = self._diagnosis.causes
        if not 1 <= request.number <= len(causes):
            raise UsageError(f"there is no cause {request.number}: this run has {format_count(len(causes), 'cause')}")
        cause = causes[request.number - 1]
        original = self._original
        setup = RunChanges(original.outcome, original.recorded).undo(cause)
        expected = f"  expected  {mask_controls(cause.text)}"
        return self._add_rerun(original, setup, cause.at_us, f"experiment {request.number}", expected)

    def _drop_fault(self, request: debug_commands.DropFault) -> CommandResult:
        changes = RunChanges(self.run.outcome, self.run.recorded)
        cause, undo, _ = changes.find_fault(request.fault_id)
        setup = replace(undo(changes.setup), overrides=self._list_overrides(cause.at_us))
        return self._add_rerun(self.run, setup, cause.at_us, f"drop fault {request.fault_id}")

    def _list_overrides(self, until_us: Micros) -> tuple[MessageOverride, ...]:
        """Return the overrides that survive a change at a time. Later IDs belong to other messages."""
        return tuple(
            override
            for override in self.run.outcome.setup.overrides
            if (message := self.run.find_message(override.message)) and message.sent.at_us <= until_us
        )

    def _add_rerun(
        self, parent: ProgramBranch, setup: ProgramSetup, at_us: Micros, command: str, *notes: str
    ) -> CommandResult:
        """Switch to a new branch that differs from `parent` from a time on, and report its result."""
        if len(self.branches) >= BRANCHES_MAX:
            raise UsageError(f"cannot create another branch: the limit is {BRANCHES_MAX}")
        branch = ProgramBranch(self._launcher, setup)
        branch.name = ascii_lowercase[len(self.branches)]
        branch.parent = parent.name
        branch.branch_command = command
        branch.fork_step = min(parent.step_at_host_time(at_us - 1), branch.steps_available)
        self._branches[branch.name] = branch
        self._switch_branch(branch, branch.fork_step)
        return self._build_result(
            f"branch {branch.name} (from {branch.parent} at step {self.step}): {command}",
            *notes,
            f"  result    {_describe_final_state(branch)}",
        )

    def find_stop(self) -> Stop:
        """Return where `pdb` would stop. Raise `UsageError` if it cannot stop at the current step."""
        if self._launcher.runtime.debugger is None:
            raise UsageError(UNAVAILABLE)
        # `to m7` leaves the debugger just before the delivery.
        step = self.step if self._current_match is None else self._current_match.step
        violations = [event for event in self.run.recorded if isinstance(event, StateViolated)]
        return find_stop(self.run, step, {event.check_name: event for event in reversed(violations)})

    def _open_pdb(self, _request: debug_commands.OpenPdb) -> CommandResult:
        assert self.console is not None, "the UI layer has set it"
        debugger_type = NativeDebugger if self._launcher.runtime.debugger == "gdb" else SourceDebugger
        if self._launcher.servers:
            debugger: SourceDebugger = ServerDebugger(self.find_stop(), self.console, self.run)
        else:
            debugger = debugger_type(self.find_stop(), self.console, partial(find_stop_at, self.run))
        ending = debugger.run(self._launcher, self.run.outcome.setup, self.run.outputs)
        return self._build_result(f"back at step {self.step}: {ending}")

    def _apply_command(self, request: debug_commands.LabCommand) -> CommandResult:
        if isinstance(request.command, model.Expect | model.Repeat):
            raise UsageError(f"{request.command.verb} works only in a script: use faultline sim --script")
        answer = self._create_branch(request)
        return self._report_no_effect(answer, self.run.no_effect)

    def _compare_with(self, base: ProgramBranch) -> Comparison:
        return compare_branches(base, self.run, _describe_final_state)

    def _build_exported_trace(self) -> RunTrace:
        variables = self._launcher.kind.list_variables()
        if not variables:
            return self.run.trace
        redact = VariableRedactor(variables).redact
        opened, *events = redact(self.run.recorded)
        assert isinstance(opened, LabOpened), "a run begins with this event"
        masked = ObservedRun(opened, over=True)
        _add_events(masked, events)
        masked.set_diagnosis(redact(self._diagnosis) if self.run is self._original else None)
        return masked.trace

    def _save(self, request: debug_commands.Save) -> CommandResult:
        outcome = self.run.outcome
        if not outcome.findings:
            raise UsageError(f"branch {self.run.name} has no violation, so there is no repro to save")
        repro = replace(
            self._repro,
            finding=outcome.find(self._repro.finding.kind) or outcome.findings[0],
            diagnosis=self._diagnosis if self.run is self._original else None,
            trace_hash=outcome.trace_hash,
            setup=outcome.setup,
        )
        self._write(request.file, self._program.encode_repro(repro, outcome, self.run.recorded))
        command = shlex.join(["faultline", "sim", "--repro", request.file, *self._list_program_arguments()])
        verdict = self.run.trace.protocols.name_servers(self._violation_suffix())
        return self._build_result(f"{request.file}: saved{verdict}", f"  recheck   {command}")

    def _list_program_arguments(self) -> list[str]:
        identity = self._program.identity
        file = self._launcher.servers
        argv = [file.path] if file else shlex.split(identity.command)  # the identity has only the file's name
        separator = ["--"] if any(word.startswith("-") for word in argv) else []
        return [*identity.options, *separator, *argv]

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **BranchingDebugger.handlers,
        **RequestDebugger.handlers,
        debug_commands.LabCommand: _apply_command,
        debug_commands.Experiment: _run_experiment,
        debug_commands.DropFault: _drop_fault,
        debug_commands.OpenPdb: _open_pdb,
        debug_commands.Save: _save,
    }


def _describe_final_state(branch: ProgramBranch) -> str:
    outcome = branch.outcome
    verdicts = [format_violation(finding.check, finding.evidence) for finding in outcome.findings]
    if not verdicts:
        # A shrunk run has too few operations for a pass, so it is vacuous as soon as its violation is gone.
        verdicts = [f"unknown: {outcome.undecided.evidence}" if outcome.undecided else "no violation"]
    counts = f"{format_count(outcome.succeeded, 'operation')} succeeded, {format_count(outcome.messages, 'message')}"
    return "; ".join([counts, *verdicts])
