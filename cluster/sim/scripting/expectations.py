"""Tracks the `expect` commands of a simulated script until each has a result.

An *expectation* checks a condition over a period of time, as in `expect leader within 2s`. It is *missed* if the
condition is not met. The first miss of a run is reported as a violation, by raising `ViolationFound`.

A script can repeat an `expect` with the `every` command. Each running `every` command has an id, its `repetition_id`.
Stopping the command cancels its open expectations: their result is `CANCELLED`, which is not a miss.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from cluster.check.violation import Violation
from cluster.scripts.expectation import CANCELLED, CHECK_NAME, ExpectationCheck
from cluster.sim.checking.run_checker import ViolationFound
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.view import ClusterView

if TYPE_CHECKING:
    from cluster.sim.world import World


class _Opener(NamedTuple):
    """The script line that opened an expectation."""

    on_result: Callable[[CommandResult], None]
    # The id of the `every` command, if any. The command is listed under this id among the active faults, so that `heal`
    # can stop it.
    repetition_id: int | None


class OpenExpectations:
    """The expectations that have no result yet. Call `evaluate` whenever the cluster view has changed."""

    def __init__(self, world: World, view: Callable[[], ClusterView]) -> None:
        self._world = world
        self._view = view
        self._open: dict[ExpectationCheck, _Opener] = {}
        self.has_raised_miss = False

    def open(
        self, check: ExpectationCheck, on_result: Callable[[CommandResult], None], repetition_id: int | None = None
    ) -> None:
        """Start an expectation, and call `on_result` with its result. Pass `repetition_id` if `every` started it."""
        self._open[check] = _Opener(on_result, repetition_id)
        if result := check.evaluate(self._view(), self._world.now):
            self._close_and_raise_miss(check, result)
        else:
            self._world.call_later(check.expect.window_us, self._on_deadline, check)

    def record_write(self) -> None:
        """Report a client's successful write to the open expectations, and re-evaluate them."""
        for check in self._open:
            check.record_write(self._world.now)
        self.evaluate()

    def evaluate(self) -> None:
        """Close the expectations whose result has become certain."""
        # Evaluation adds no step to the simulation. Only a command or the end of an expectation's window does.
        for check in list(self._open):
            if result := check.evaluate(self._view(), self._world.now):
                self._close_and_defer_miss(check, result)

    def close_overdue(self) -> None:
        """Close the expectations whose period has ended, so that the next command cannot affect their results."""
        for check in [check for check in self._open if check.ends_before(self._world.now)]:
            self._close_and_defer_miss(check, check.conclude(self._view()))

    def cancel_repeated(self, ids: Sequence[int] | None = None) -> None:
        """Cancel the expectations of these `every` commands, or of all, including those that no longer run."""
        for check, opener in list(self._open.items()):
            if opener.repetition_id is not None and (ids is None or opener.repetition_id in ids):
                self._close(check, CANCELLED)

    def stop(self) -> None:
        """Cancel the expectations of `every` commands, and discard the others without calling their `on_result`."""
        self.cancel_repeated()
        self._open.clear()

    def _on_deadline(self, check: ExpectationCheck) -> None:
        if check in self._open:
            self._close_and_raise_miss(check, check.conclude(self._view()))

    def _close_and_raise_miss(self, check: ExpectationCheck, result: CommandResult) -> None:
        if (violation := self._close(check, result)) is not None:
            self._raise_first_miss(violation)

    def _close_and_defer_miss(self, check: ExpectationCheck, result: CommandResult) -> None:
        """Close an expectation. If it was missed, schedule `ViolationFound` for a later step of the simulation.

        Raising at once could interrupt a node while it handles an input.
        """
        if (violation := self._close(check, result)) is not None:
            self._world.call_later(0, self._raise_first_miss, violation)

    def _close(self, check: ExpectationCheck, result: CommandResult) -> Violation | None:
        """Report an expectation's result. Return the violation if it was missed."""
        self._open.pop(check).on_result(result)
        if result.outcome is not CommandOutcome.MISSED:
            return None
        evidence = f"{check.expect.canonical()}: {result.detail}"
        return Violation(CHECK_NAME, self._world.now, evidence, detail=check.violation_detail)

    def _raise_first_miss(self, violation: Violation) -> None:
        if not self.has_raised_miss:
            self.has_raised_miss = True
            raise ViolationFound(violation, can_continue=True)
