"""A debugger of one simulated run: it stands at a step, and answers one line after the other.

Law 1: looking changes nothing. Whatever changes a run makes another one, a future; the first stays.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from string import ascii_lowercase
from typing import Any, ClassVar, Final

import msgspec

from cluster.causes import lines
from cluster.causes.questions import happened_at, written
from cluster.causes.reader import NO_TURN_TEXT, Answer, NotReached, Reader, Write
from cluster.causes.reasons import Reason, reasons_of
from cluster.causes.sentences import seconds
from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.sim.blame import blamed, can_blame
from cluster.sim.comparison import compared
from cluster.sim.future import Future
from cluster.sim.node_contents import inside
from cluster.sim.overrides import Override, StepAction
from cluster.sim.overrides import written as override_written
from cluster.sim.repro import repro_of
from cluster.sim.repro import written as repro_written
from cluster.sim.setup import Setup, surroundings_of
from cluster.telemetry.check_names import display_check
from cluster.text.escaping import quote_path

FUTURES_MAX: Final = 12
BLAME_HINT: Final = "Run 'blame' to find the step where an injected bug takes effect."


class Debugger(Reader[Future]):
    """`write(name, data)` puts a file in place, whole or not at all."""

    def __init__(self, setup: Setup, write: Write) -> None:
        super().__init__(Future("a", setup), write)
        self._futures = {"a": self.run}
        self._last_steps: dict[str, int] = {}  # where one stood in the other futures

    @property
    def futures(self) -> Mapping[str, Future]:
        return self._futures

    def _inside(self, nodes: Sequence[NodeId], part: str) -> Iterable[str]:
        hosts = self.run.world_at(self.step).hosts
        return [line for node in nodes for line in (f"{node} {part}", *inside(hosts[node], part))]

    def _why_with_hint(self, asked: lines.Why) -> Answer:
        """Answer `why`, and suggest `blame` after a violation. The hint is only text: it is not one of the causes."""
        answer = self._why(asked)
        if asked.violation and can_blame(self.run.setup):
            return msgspec.structs.replace(answer, text=(*answer.text, BLAME_HINT))
        return answer

    def _blame(self, asked: lines.Blame) -> Answer:
        outcome = self.run.outcome()
        found = outcome.violation
        if found is None:
            raise NotReached(f"nothing to blame: no invariant is violated in {self.run.played:,} steps")
        blame = blamed(self.run.setup, found.light, outcome.at_step)
        self.step = blame.step
        several = len(self.run.setup.mistakes) > 1
        mistakes = " and ".join(self.run.setup.mistakes)
        bugs = "the bugs are" if several else "the bug is"
        reasons = reasons_of([*happened_at(self.run.story, blame.step), *written(self.run.story, blame.step)])
        return self._answer_with(
            f"step {blame.step}, {seconds(self.run.at_us(blame.step))}: {mistakes} {'cause' if several else 'causes'} the violation",
            *(f"  {reason.text}" for reason in reasons or [Reason(blame.step, NO_TURN_TEXT)]),
            f"If {bugs} fixed before this step, the invariant holds ({display_check(blame.law)}). "
            "If fixed after it, the violation still occurs.",
            f"Found by bisection in {blame.runs} runs; other steps may also cause the violation.",
            reasons=reasons,
        )

    # ---- futures ------------------------------------------------------------------------------------------------

    def _drop_or_delay(self, asked: lines.Drop | lines.DelayMessage) -> Answer:
        if not asked.message:
            asked = msgspec.structs.replace(asked, message=self._next_message())
        number = asked.message
        letter = self.run.story.message(number)
        end = None if letter is None else letter.taken or letter.lost
        if letter is None or letter.sent.step > self.step:
            self.run.letter(number)
            known = self.run.story.message(number)
            if known is None:
                raise UsageError(self._no_message_text(number))
            raise UsageError(f"m{number} is not sent until step {known.sent.step}: use 'to m{number}' first")
        if end is not None and end.step <= self.step:
            became = "received" if letter.taken is not None else "lost"
            raise UsageError(
                f"m{number} was {became} at step {end.step}: use 'to m{number}' to go back to when it was in flight"
            )
        return self._branch_future(asked, f", {letter.sent.kind} from {letter.sent.sender} to {letter.sent.receiver}")

    def _next_message(self) -> int:
        """The one that somebody went here for, or else that the next step takes."""
        if self._current_hit is not None and self._current_hit.message:
            number = self._current_hit.message
            if any(turn.trigger == number for turn in self.run.story.at(self.step)):
                self.step -= 1  # before it was taken: there it can still be lost
            return number
        self.run.play_to(self.step + 1)
        numbers = [turn.trigger for turn in self.run.story.at(self.step + 1) if turn.sender]
        if not numbers:
            taken = any(turn.sender for turn in self.run.story.at(self.step))
            hint = f"; for the message of step {self.step}, use 'back' first" if taken else ""
            raise UsageError(
                f"step {self.step + 1} delivers no message: name one, such as m906, or use 'to RequestVote'{hint}"
            )
        return numbers[0]

    def _apply_command(self, asked: lines.LabCommand) -> Answer:
        command = asked.command
        if isinstance(command, model.Skew | model.Drift) and surroundings_of(self.run.setup).lease_reads:
            raise UsageError(
                f"{command.verb} cannot start mid-run because this run uses lease reads; put it in a --script file"
            )
        return self._branch_future(asked)

    def _branch_future(self, deed: StepAction, what: str = "") -> Answer:
        """Law 1. `what`: of which message that is."""
        name = next((letter for letter in ascii_lowercase[:FUTURES_MAX] if letter not in self.futures), "")
        if not name:
            raise UsageError(f"cannot create another branch: the limit is {FUTURES_MAX}")
        override = override_written(Override(self.step + 1, deed))
        kept = [line for line in self.run.setup.overrides if int(line.split()[1]) <= self.step + 1]
        setup = msgspec.structs.replace(self.run.setup, overrides=(*kept, override))
        future = Future(name, setup, self.run.name, self.step)
        future.play_to(self.step + 1)
        self._futures[name] = future
        self._go_to(future, self.step)
        return self._answer_with(f"branch {name} (from {future.parent} at step {self.step}): {future.deed}{what}")

    def _go_to(self, future: Future, step: int) -> None:
        self._last_steps[self.run.name] = self.step
        self.run = future
        self.step = step

    def _go_or_list(self, asked: lines.Futures) -> Answer:
        if asked.name:
            future = self._future_by_name(asked.name)
            self._go_to(future, self._last_steps.get(future.name, self.step))
            return self._go_to_step(self.step)
        told = []
        for future in self.futures.values():
            here = "*" if future is self.run else " "
            began = f"from {future.parent} at step {future.began}: {future.deed}" if future.parent else "original run"
            told.append(f"{here} {future.name}  {began}")
        return self._answer_with(*told)

    def _undo(self, asked: lines.Undo) -> Answer:
        """Back to where this future began."""
        if not self.run.parent:
            raise UsageError("nothing to undo: this is the original run")
        self._go_to(self.futures[self.run.parent], self.run.began)
        return self._go_to_step(self.step)

    def _future_by_name(self, name: str) -> Future:
        if name not in self.futures:
            raise UsageError(f"unknown branch {name!r} (choose from {', '.join(self.futures)})")
        return self.futures[name]

    def _compare(self, asked: lines.Compare) -> Answer:
        other = asked.name or self.run.parent
        if not other:
            raise UsageError("no branch to compare with: create one with 'drop m906' or a fault such as 'crash leader'")
        comparison = compared(self._future_by_name(other), self.run)
        answer = self._answer_with(*comparison.divergence, *comparison.consequences)
        return msgspec.structs.replace(answer, summary_line=len(comparison.divergence))

    def _save(self, asked: lines.Save) -> Answer:
        outcome = self.run.outcome()
        self._write(asked.file, repro_written(repro_of(outcome)))
        return self._answer_with(
            f"{asked.file}: saved; 'faultline sim --repro {quote_path(asked.file)}' replays this branch{self._verdict()}"
        )

    answers: ClassVar[Mapping[type, Callable[[Any, Any], Answer]]] = {
        **Reader.answers,
        lines.Drop: _drop_or_delay,
        lines.DelayMessage: _drop_or_delay,
        lines.LabCommand: _apply_command,
        lines.Futures: _go_or_list,
        lines.Undo: _undo,
        lines.Compare: _compare,
        lines.Save: _save,
        lines.Why: _why_with_hint,
        lines.Blame: _blame,
    }
