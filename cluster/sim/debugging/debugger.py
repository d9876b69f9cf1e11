"""The debugger for simulated runs: extends `BranchingDebugger` with `blame`, `why slow`, `what if` and `save`.

`blame` finds the step at which an injected bug causes a violation.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, ClassVar, Final

import msgspec

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.debugger import debug_commands
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.answers.reasons import Reason, render_reasons, shorten_chain
from cluster.debugger.answers.step_claims import claims_at_step, writes_submitted_at
from cluster.debugger.claims import FaultStarted
from cluster.debugger.debugger import NO_PROTOCOL_EVENT_TEXT, CommandResult, NotReached, WriteFile
from cluster.debugger.gossip.claims import KeyChanged
from cluster.debugger.raft.descriptions import describe_match_changes
from cluster.debugger.raft.leader_terms import find_newest_term, list_elections
from cluster.sim.branches.branch import Branch
from cluster.sim.debugging.blame import can_blame, find_culprit_step
from cluster.sim.debugging.branching import BRANCHES_MAX, BranchingDebugger
from cluster.sim.debugging.comparison import Comparison, compare_branches, compare_reenactments, describe_final_state
from cluster.sim.debugging.node_contents import PART_DESCRIBERS, describe_node_part
from cluster.sim.environment import sample_environment
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.chart import format_answer
from cluster.sim.questions.menu import build_menu
from cluster.sim.questions.question import Question, add_lab_clients, build_question, drop_fault, has_lab_clients
from cluster.sim.questions.reruns import answer_question
from cluster.sim.repros.repro import build_repro
from cluster.sim.repros.repro import encode_repro as repro_written
from cluster.sim.scripting.overrides import Override, StepAction, format_override
from cluster.sim.setup import Setup
from cluster.sim.slowness.answer import SlowWrite
from cluster.sim.slowness.drawing import format_slow_write
from cluster.sim.slowness.explanation import explain_period
from cluster.sim.slowness.periods import find_period, find_slowest_period
from cluster.telemetry.display.check_names import display_check
from cluster.text.escaping import quote_path

BLAME_HINT: Final = "Run 'blame' to find the step where an injected bug takes effect."


class QuestionResult(CommandResult, frozen=True, kw_only=True):
    """The result of `what if`. The branch `new_branch` has the changed run that the answer shows."""

    what_if: Answer
    new_branch: str


class SlowResult(CommandResult, frozen=True, kw_only=True):
    """The result of `why slow`."""

    slow: SlowWrite


class Debugger(BranchingDebugger[Branch]):
    """Debugs one simulated run and its branches. `write(name, data)` must write a file atomically."""

    def __init__(self, setup: Setup, write: WriteFile) -> None:
        super().__init__(Branch("a", setup), write)
        if setup.reenactment is not None:
            self.step = self.run.step_at(setup.reenactment.opens_at_us) or 0
        self._spare_branch_name = ""  # of the branch that `why slow` made, until the user opens it
        # The UI layer substitutes a faster function with the same results, which needs processes.
        self.answer_question: Callable[[Question], Answer] = answer_question

    def run_final_checks(self) -> None:
        """Run a script to its end, so that a missed expectation is reported even if no command reached it."""
        if self.run.setup.script:
            self.run.finish()

    def _show_listing(self, nodes: Sequence[NodeId], part: str) -> CommandResult:
        """Describe one part of each node's state, such as "log" or "store".

        The parts listed in `PART_DESCRIBERS` are not recorded as the run advances. To read one of them, this method
        replays the run up to the current step.
        """
        if part not in PART_DESCRIBERS:
            return super()._show_listing(nodes, part)
        hosts = self.run.world_at(self.step).hosts
        return self._build_result(
            *(line for node in nodes for line in (f"{node} {part}", *describe_node_part(hosts[node], part)))
        )

    def _why_with_hint(self, request: debug_commands.Why) -> CommandResult:
        """Answer `why`. If it explains a violation that `blame` can analyze, append `BLAME_HINT` to the text."""
        answer = self._why(request)
        if request.violation and can_blame(self.run.setup):
            return msgspec.structs.replace(answer, text=(*answer.text, BLAME_HINT))
        return answer

    def _why_slow(self, request: debug_commands.WhySlow) -> SlowResult:
        answer = self.explain_slowness(request.zone)
        return SlowResult(
            step=self.step,
            at_us=self.run.at_us(self.step),
            branch=self.run.name,
            text=tuple(format_slow_write(answer)),
            conclusion=answer.sentence,
            faults=answer.shares.faults,
            slow=answer,
        )

    def explain_slowness(self, zone: str = "") -> SlowWrite:
        """Explain the median write around the current step or, before any election, of the run's slowest period."""
        has_begun = find_newest_term(self.run.trace, self.step) is not None
        # A command that the user has just typed takes effect before the next step, but at this step's time.
        find = partial(find_period, at_us=self.run.at_us(self.step)) if has_begun else find_slowest_period
        period = find(self.run)
        if not period.lacks_clients or has_lab_clients(self.run.setup):
            return explain_period(self.run, period, zone)
        first_election_step = min((turn.step for turn in list_elections(self.run.trace)), default=0)
        branch = self._find_branch_with_clients(period.first_step if has_begun else first_election_step)
        answer = explain_period(branch, find(branch), zone)
        note = f"It is from branch {branch.name}, which adds clients because this run's rarely write."
        return msgspec.structs.replace(answer, notes=(*answer.notes, note))

    def _find_branch_with_clients(self, fork_step: int) -> Branch:
        """Return a variant of the current branch with more clients. It replaces one that the user never opened."""
        setup = add_lab_clients(self.run, fork_step)
        for branch in self.branches.values():
            if branch.setup == setup:
                return branch
        name = self._spare_branch_name = self._spare_branch_name or self._choose_branch_name()
        self._branches[name] = Branch(name, setup, self.run.name, fork_step)
        self._last_steps[name] = fork_step
        return self._branches[name]

    def _switch_branch(self, branch: Branch, step: int) -> None:
        if branch.name == self._spare_branch_name:
            self._spare_branch_name = ""
        super()._switch_branch(branch, step)

    def _blame(self, request: debug_commands.Blame) -> CommandResult:
        outcome = self.run.outcome()
        violation = outcome.violation
        if violation is None:
            if self.run.setup.reenactment is not None:
                raise NotReached("no violation to analyze in this simulation, whose clients differ from the live ones")
            raise NotReached(f"no violation to analyze: all invariants hold for {self.run.steps_available:,} steps")
        blame = find_culprit_step(self.run.setup, violation.check_name, self.run.violation_step)
        self.step = self.run.violation_step
        explanation = self._explain_violation()
        self.step = blame.step
        several = len(self.run.setup.injected_bugs) > 1
        bug_names = " and ".join(self.run.setup.injected_bugs)
        bugs = "the bugs are" if several else "the bug is"
        events = [*claims_at_step(self.run.trace, blame.step), *writes_submitted_at(self.run.trace, blame.step)]
        # The trace's summary of a step leaves out changes to gossip keys, such as the purge of a tombstone.
        events += [claim for claim in explanation if isinstance(claim, KeyChanged) and claim.step == blame.step]
        reasons = render_reasons(shorten_chain(events))
        for turn in self.run.trace.turns_at(blame.step):
            reasons = (*reasons, *(Reason(blame.step, text) for text in describe_match_changes(turn)))
        faults = render_reasons([claim for claim in explanation if isinstance(claim, FaultStarted)])
        causes = "cause" if several else "causes"
        return self._build_result(
            f"step {blame.step}, {format_seconds(self.run.at_us(blame.step))}: {bug_names} {causes} the violation",
            *(f"  {reason.text}" for reason in reasons or [Reason(blame.step, NO_PROTOCOL_EVENT_TEXT)]),
            *([f"The {'bugs were' if several else 'bug was'} exposed by:"] if faults else []),
            *(f"  step {fault.step}: {fault.text}" for fault in faults),
            f"If {bugs} fixed before this step, the invariant holds ({display_check(blame.invariant)}). "
            "If the fix comes later, the violation still occurs.",
            f"Found by bisection in {blame.runs} runs; other steps may also cause the violation.",
            reasons=(*reasons, *faults),
        )

    # ---- branches -----------------------------------------------------------------------------------------------

    def _apply_command(self, request: debug_commands.LabCommand) -> CommandResult:
        command = request.command
        if isinstance(command, model.Skew | model.Drift) and sample_environment(self.run.setup).lease_reads:
            raise UsageError(
                f"{command.verb} cannot start mid-run because this run uses lease reads; put it in a --script file"
            )
        answer = self._create_branch(request, command.origin_hint if isinstance(command, model.Rumour) else "")
        if isinstance(command, model.Get):
            return msgspec.structs.replace(answer, text=(*answer.text, self.run.find_answer()))
        return self._report_no_effect(answer, self.run.no_effect)

    def _fork(self, name: str, action: StepAction) -> Branch:
        override = format_override(Override(self.step + 1, action))
        kept = [line for line in self.run.setup.overrides if int(line.split()[1]) <= self.step + 1]
        setup = msgspec.structs.replace(self.run.setup, overrides=(*kept, override))
        branch = Branch(name, setup, self.run.name, self.step)
        branch.advance_to(self.step + 1)
        return branch

    def _drop_fault(self, request: debug_commands.DropFault) -> CommandResult:
        fault, setup = drop_fault(self.run, self.step, request)
        branch = Branch(self._choose_branch_name(), setup, self.run.name, fault.step - 1)
        return self._enter_new_branch(branch, f", {fault.text}")

    def _what_if(self, request: debug_commands.WhatIf) -> CommandResult:
        if request.change is None:
            return self._build_result(*build_menu(self.run, self.step).format())
        return self.ask(request.change, request.seeds)

    def ask(self, change: debug_commands.Change, seeds: int = 0) -> QuestionResult:
        """Answer a question. Stay in the current branch, so that the next question is about the same run."""
        if isinstance(change, debug_commands.Drop | debug_commands.DelayMessage) and not change.message_id:
            change = msgspec.structs.replace(change, message_id=self._next_message())
        question = build_question(self.run, self.step, change, seeds)
        name = self._choose_branch_name()
        answer = self.answer_question(question)
        setup = msgspec.structs.replace(self.run.setup, overrides=answer.overrides, keep_going=True)
        self._branches.pop(name, None)
        self._branches[name] = Branch(name, setup, self.run.name, question.fork_step)
        self._branches[name].asked_at_us = question.start_us
        self._last_steps[name] = question.fork_step + 1
        return QuestionResult(
            step=self.step,
            at_us=self.run.at_us(self.step),
            branch=self.run.name,
            text=(*format_answer(answer), f"To step through the changed run or to save it, first run 'branch {name}'."),
            conclusion=answer.sentence,
            what_if=answer,
            new_branch=name,
        )

    def _choose_branch_name(self) -> str:
        """At the limit, reuse the name of the oldest branch that a question made and the user never opened."""
        if len(self.branches) == BRANCHES_MAX:
            for branch in self.branches.values():
                if branch.steps_available < branch.fork_step:
                    return branch.name
        return super()._choose_branch_name()

    def _compare_with(self, base: Branch) -> Comparison:
        if base.setup.reenactment is not None:
            return compare_reenactments(base, self.run)
        # After the branches diverge, they assign the same random numbers to different messages.
        note = (
            "Note: the branches share one random number sequence, so once they diverge, message latencies also differ."
        )
        return compare_branches(base, self.run, describe_final_state, note)

    def _save(self, request: debug_commands.Save) -> CommandResult:
        outcome = self.run.outcome()
        self._write(request.file, repro_written(build_repro(outcome)))
        command = f"faultline sim --repro {quote_path(request.file)}"
        return self._build_result(f"{request.file}: saved; '{command}' replays this branch{self._violation_suffix()}")

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **BranchingDebugger.handlers,
        debug_commands.LabCommand: _apply_command,
        debug_commands.DropFault: _drop_fault,
        debug_commands.WhatIf: _what_if,
        debug_commands.Save: _save,
        debug_commands.Why: _why_with_hint,
        debug_commands.WhySlow: _why_slow,
        debug_commands.Blame: _blame,
    }
