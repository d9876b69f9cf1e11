"""A saga state machine, without I/O: run steps until one is rejected, then compensate in reverse order.

A plan is the saga's list of steps, and a compensation is the action that undoes a step. A saga starts in the phase
"forward" and ends in "done". If a step is rejected, the saga moves to "undoing" and ends in "undone" or "stuck".

Invariants:
- The next action depends only on the plan and the saga's state, so any orchestrator can resume from the log.
- A compensation stays pending until it is confirmed, or until the orchestrator abandons it and marks the saga `stuck`.
- Every state change increments the version.

Source: Garcia-Molina and Salem, "Sagas" (1987): backward recovery.
"""

from typing import Any, Literal

import msgspec

Phase = Literal["forward", "undoing", "done", "undone", "stuck"]
FINAL_PHASES: tuple[Phase, ...] = ("done", "undone", "stuck")


class Step(msgspec.Struct, frozen=True):
    """One step of a plan. `undo` names its compensation, or is empty if it has none."""

    name: str
    undo: str = ""


class Saga(msgspec.Struct, frozen=True):
    """A saga's state.

    Attributes:
        args: The arguments that are passed to every step.
        completed_steps: The position in the plan. In the phase "forward", it is the number of confirmed steps. In the
            phase "undoing", it counts down, and the step to compensate next is `plan[completed_steps - 1]`.
    """

    id: str
    args: dict[str, Any]
    completed_steps: int = msgspec.field(default=0, name="at")
    phase: Phase = "forward"
    version: int = 0


Plan = tuple[Step, ...]


def next_action(plan: Plan, saga: Saga) -> str | None:
    """Return the name of the next step or compensation, or None if the saga has ended."""
    if saga.phase == "forward":
        return plan[saga.completed_steps].name
    return plan[saga.completed_steps - 1].undo if saga.phase == "undoing" else None


def confirm_action(plan: Plan, saga: Saga) -> Saga:
    """Return the state after the current step or compensation is confirmed."""
    if saga.phase == "forward":
        completed_steps = saga.completed_steps + 1
        return _transition(saga, completed_steps, "done" if completed_steps == len(plan) else "forward")
    assert saga.phase == "undoing", f"saga {saga.id} has no pending action"
    return _skip_to_next_compensation(plan, saga, saga.completed_steps - 1)


def reject_step(plan: Plan, saga: Saga) -> Saga:
    """Return the state after the current step is rejected without effect."""
    assert saga.phase == "forward", "a compensation cannot be rejected"
    return _skip_to_next_compensation(plan, saga, saga.completed_steps)


def abandon(saga: Saga) -> Saga:
    """Return the state after the orchestrator stops retrying a compensation."""
    return _transition(saga, saga.completed_steps, "stuck")


def _skip_to_next_compensation(plan: Plan, saga: Saga, completed_steps: int) -> Saga:
    """Move back from `completed_steps` to the nearest step that has a compensation, and return the new state.

    If no such step remains, the saga ends in the phase "undone".
    """
    while completed_steps and not plan[completed_steps - 1].undo:
        completed_steps -= 1
    return _transition(saga, completed_steps, "undoing" if completed_steps else "undone")


def _transition(saga: Saga, completed_steps: int, phase: Phase) -> Saga:
    return msgspec.structs.replace(saga, completed_steps=completed_steps, phase=phase, version=saga.version + 1)
