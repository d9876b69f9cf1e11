"""`BranchingDebugger`: the commands that create, switch and compare branches of any run that can be simulated again.

Invariant: a branch is never modified. A command such as `drop` or `crash` creates a new branch. It does so
even if it has no effect, so that the later commands of a `--do` list find the branches that they name.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from string import ascii_lowercase
from typing import Any, ClassVar, Final

import msgspec

from cluster.core.errors import UsageError
from cluster.debugger import debug_commands
from cluster.debugger.debuggable_run import DebuggableRun
from cluster.debugger.debugger import CommandResult, ReadOnlyDebugger, WriteFile
from cluster.sim.debugging.comparison import Comparison
from cluster.sim.scripting.no_effect import NoEffect
from cluster.sim.scripting.overrides import StepAction

BRANCHES_MAX: Final = 12


class NoEffectResult(CommandResult, frozen=True, kw_only=True):
    """The result of a lab command that created a branch but changed nothing. `no_effect` is the reason."""

    no_effect: str


class BranchingDebugger[RunT: DebuggableRun](ReadOnlyDebugger[RunT], ABC):
    """Debugs one simulated run and its branches. Subclasses simulate and compare them."""

    def __init__(self, run: RunT, write: WriteFile) -> None:
        super().__init__(run, write)
        self._branches = {run.name: run}
        self._last_steps: dict[str, int] = {}  # branch name -> the step at which the user left it
        self._no_effects: dict[str, NoEffect] = {}  # by branch name

    @property
    def branches(self) -> Mapping[str, RunT]:
        return self._branches

    @abstractmethod
    def _fork(self, name: str, action: StepAction) -> RunT:
        """Return a variant of the current branch that applies `action` before the next step."""

    @abstractmethod
    def _compare_with(self, base: RunT) -> Comparison:
        """Compare the current branch with `base`."""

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

    def _create_branch(self, action: StepAction, detail: str = "") -> CommandResult:
        """Create a branch that applies an action before the next step, and switch to it.

        `detail` is extra text for the answer that announces the branch.
        """
        return self._enter_new_branch(self._fork(self._choose_branch_name(), action), detail)

    def _report_no_effect(self, answer: CommandResult, no_effect: NoEffect | None) -> CommandResult:
        """Add to the answer that announces the current branch why its command had no effect, if it had none."""
        if no_effect is None:
            return answer
        self._no_effects[self.run.name] = no_effect
        return NoEffectResult(
            step=answer.step,
            at_us=answer.at_us,
            branch=answer.branch,
            text=(*answer.text, no_effect.describe()),
            no_effect=no_effect.reason,
        )

    def _choose_branch_name(self) -> str:
        name = next((letter for letter in ascii_lowercase[:BRANCHES_MAX] if letter not in self.branches), "")
        if not name:
            raise UsageError(f"cannot create another branch: the limit is {BRANCHES_MAX}")
        return name

    def _enter_new_branch(self, branch: RunT, detail: str) -> CommandResult:
        self._branches[branch.name] = branch
        self._switch_branch(branch, branch.fork_step)
        return self._build_result(
            f"branch {branch.name} (from {branch.parent} at step {self.step}): {branch.branch_command}{detail}"
        )

    def _switch_branch(self, branch: RunT, step: int) -> None:
        self._last_steps[self.run.name] = self.step
        branch.advance_to(step)  # the branch of a question is not simulated until it is needed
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
            no_effect = self._no_effects.get(branch.name)
            if no_effect is not None and not no_effect.later:
                origin += " (no effect)"
            listing.append(f"{marker} {branch.name}  {origin}")
        return self._build_result(*listing)

    def _undo(self, request: debug_commands.Undo) -> CommandResult:
        """Return to the parent branch, at the step where the current branch began."""
        if not self.run.parent:
            raise UsageError("nothing to undo: this is the original run")
        self._switch_branch(self.branches[self.run.parent], self.run.fork_step)
        return self._go_to_step(self.step)

    def _get_branch(self, name: str) -> RunT:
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
        comparison = self._compare_with(self._get_branch(other))
        answer = self._build_result(comparison.conclusion, *comparison.divergence, *comparison.consequences)
        first_ui_line = 1 + len(comparison.divergence) if comparison.divergence else 0
        return msgspec.structs.replace(answer, first_ui_line=first_ui_line, conclusion=comparison.conclusion)

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **ReadOnlyDebugger.handlers,
        debug_commands.Drop: _drop_or_delay,
        debug_commands.DelayMessage: _drop_or_delay,
        debug_commands.Branches: _switch_or_list,
        debug_commands.Undo: _undo,
        debug_commands.Compare: _compare,
    }
