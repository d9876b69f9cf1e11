"""The debugger for simulated runs: extends `ReadOnlyDebugger` with branches, `blame`, `compare` and `save`.

`blame` finds the step at which an injected bug causes a violation.

Invariant: a branch is never modified. A command such as `drop` or `crash` creates a new branch.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from string import ascii_lowercase
from typing import Any, ClassVar, Final

import msgspec

from cluster.causes import debug_commands
from cluster.causes.claims import FaultStarted
from cluster.causes.debugger import NO_PROTOCOL_EVENT_TEXT, CommandResult, NotReached, ReadOnlyDebugger, WriteFile
from cluster.causes.descriptions import format_seconds
from cluster.causes.gossip.claims import KeyChanged
from cluster.causes.reasons import Reason, render_reasons, shorten_chain
from cluster.causes.step_claims import claims_at_step, writes_submitted_at
from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.sim.blame import can_blame, find_culprit_step
from cluster.sim.branch import Branch
from cluster.sim.comparison import compare_branches
from cluster.sim.environment import sample_environment
from cluster.sim.node_contents import PART_DESCRIBERS, describe_node_part
from cluster.sim.overrides import Override, StepAction, format_override
from cluster.sim.repro import build_repro
from cluster.sim.repro import encode_repro as repro_written
from cluster.sim.setup import Setup
from cluster.telemetry.check_names import display_check
from cluster.text.escaping import quote_path

BRANCHES_MAX: Final = 12
BLAME_HINT: Final = "Run 'blame' to find the step where an injected bug takes effect."


class Debugger(ReadOnlyDebugger[Branch]):
    """Debugs one simulated run and its branches. `write(name, data)` must write a file atomically."""

    def __init__(self, setup: Setup, write: WriteFile) -> None:
        super().__init__(Branch("a", setup), write)
        self._branches = {"a": self.run}
        self._last_steps: dict[str, int] = {}  # branch name -> the step at which the user left it

    @property
    def branches(self) -> Mapping[str, Branch]:
        return self._branches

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

    def _blame(self, request: debug_commands.Blame) -> CommandResult:
        outcome = self.run.outcome()
        violation = outcome.violation
        if violation is None:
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

    def _drop_or_delay(self, request: debug_commands.Drop | debug_commands.DelayMessage) -> CommandResult:
        if not request.message_id:
            request = msgspec.structs.replace(request, message_id=self._next_message())
        number = request.message_id
        message = self.run.trace.find_message(number)
        end = None if message is None else message.received or message.lost
        if message is None or message.sent.step > self.step:
            self.run.find_message(number)
            known = self.run.trace.find_message(number)
            if known is None:
                raise UsageError(self._no_message_text(number))
            raise UsageError(f"m{number} is not sent until step {known.sent.step}: use 'to m{number}' first")
        if end is not None and end.step <= self.step:
            outcome = "received" if message.received is not None else "lost"
            raise UsageError(
                f"m{number} was {outcome} at step {end.step}: use 'to m{number}' to return to a step where it is in "
                "flight"
            )
        return self._create_branch(
            request, f", {message.sent.kind} from {message.sent.sender} to {message.sent.receiver}"
        )

    def _next_message(self) -> int:
        """Return the id of the selected message. If none is selected, use the message that the next step delivers."""
        if self._current_match is not None and self._current_match.message_id:
            number = self._current_match.message_id
            if any(turn.trigger == number for turn in self.run.trace.turns_at(self.step)):
                self.step -= 1  # go back to before the delivery, where the message can still be dropped
            return number
        self.run.advance_to(self.step + 1)
        numbers = [turn.trigger for turn in self.run.trace.turns_at(self.step + 1) if turn.sender]
        if not numbers:
            has_delivery = any(turn.sender for turn in self.run.trace.turns_at(self.step))
            hint = f"; to select the message of step {self.step}, run 'back' first" if has_delivery else ""
            raise UsageError(
                f"step {self.step + 1} delivers no message: specify a message ID, "
                f"or first go to a message, as in 'to RequestVote'{hint}"
            )
        return numbers[0]

    def _apply_command(self, request: debug_commands.LabCommand) -> CommandResult:
        command = request.command
        if isinstance(command, model.Skew | model.Drift) and sample_environment(self.run.setup).lease_reads:
            raise UsageError(
                f"{command.verb} cannot start mid-run because this run uses lease reads; put it in a --script file"
            )
        return self._create_branch(request, command.origin_hint if isinstance(command, model.Rumour) else "")

    def _create_branch(self, action: StepAction, detail: str = "") -> CommandResult:
        """Create a branch that applies an action before the next step, and switch to it.

        `detail` is extra text for the answer that announces the branch.
        """
        name = next((letter for letter in ascii_lowercase[:BRANCHES_MAX] if letter not in self.branches), "")
        if not name:
            raise UsageError(f"cannot create another branch: the limit is {BRANCHES_MAX}")
        override = format_override(Override(self.step + 1, action))
        kept = [line for line in self.run.setup.overrides if int(line.split()[1]) <= self.step + 1]
        setup = msgspec.structs.replace(self.run.setup, overrides=(*kept, override))
        branch = Branch(name, setup, self.run.name, self.step)
        branch.advance_to(self.step + 1)
        self._branches[name] = branch
        self._switch_branch(branch, self.step)
        return self._build_result(
            f"branch {name} (from {branch.parent} at step {self.step}): {branch.branch_command}{detail}"
        )

    def _switch_branch(self, branch: Branch, step: int) -> None:
        self._last_steps[self.run.name] = self.step
        self.run = branch
        self.step = step

    def _switch_or_list(self, request: debug_commands.Branches) -> CommandResult:
        if request.name:
            branch = self._get_branch(request.name)
            self._switch_branch(branch, self._last_steps.get(branch.name, self.step))
            return self._go_to_step(self.step)
        listing = []
        for branch in self.branches.values():
            marker = "*" if branch is self.run else " "
            origin = (
                f"from {branch.parent} at step {branch.fork_step}: {branch.branch_command}"
                if branch.parent
                else "original run"
            )
            listing.append(f"{marker} {branch.name}  {origin}")
        return self._build_result(*listing)

    def _undo(self, request: debug_commands.Undo) -> CommandResult:
        """Return to the parent branch, at the step where the current branch began."""
        if not self.run.parent:
            raise UsageError("nothing to undo: this is the original run")
        self._switch_branch(self.branches[self.run.parent], self.run.fork_step)
        return self._go_to_step(self.step)

    def _get_branch(self, name: str) -> Branch:
        if name not in self.branches:
            raise UsageError(f"unknown branch {name!r} (choose from {', '.join(self.branches)})")
        return self.branches[name]

    def _compare(self, request: debug_commands.Compare) -> CommandResult:
        other = request.name or self.run.parent
        if not other:
            raise UsageError(
                "no branch to compare with: create one by dropping a message ('drop ID') "
                "or injecting a fault (such as 'crash leader')"
            )
        comparison = compare_branches(self._get_branch(other), self.run)
        answer = self._build_result(*comparison.divergence, *comparison.consequences)
        return msgspec.structs.replace(answer, first_ui_line=len(comparison.divergence))

    def _save(self, request: debug_commands.Save) -> CommandResult:
        outcome = self.run.outcome()
        self._write(request.file, repro_written(build_repro(outcome)))
        command = f"faultline sim --repro {quote_path(request.file)}"
        return self._build_result(f"{request.file}: saved; '{command}' replays this branch{self._violation_suffix()}")

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **ReadOnlyDebugger.handlers,
        debug_commands.Drop: _drop_or_delay,
        debug_commands.DelayMessage: _drop_or_delay,
        debug_commands.LabCommand: _apply_command,
        debug_commands.Branches: _switch_or_list,
        debug_commands.Undo: _undo,
        debug_commands.Compare: _compare,
        debug_commands.Save: _save,
        debug_commands.Why: _why_with_hint,
        debug_commands.Blame: _blame,
    }
