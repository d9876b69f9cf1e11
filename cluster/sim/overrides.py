"""Overrides: debugger actions tied to one step of a run, such as `before 877 drop m906` or `before 700 crash n3`.

`before 877 drop m906` drops message 906 just before step 877.

Invariants:
- Until the step of an override, the run is identical to the run without that override.
- An override that cannot be applied is an error. Skipping it would silently produce a different run.
"""

from __future__ import annotations

import re
from heapq import heapify
from typing import TYPE_CHECKING

import msgspec

from cluster.causes.debug_commands import DelayMessage, Drop, LabCommand, parse_command
from cluster.causes.lab.protocols import PROTOCOLS
from cluster.commands import Command, model
from cluster.commands.quantities import format_exact_duration
from cluster.core.errors import UsageError
from cluster.sim.commands import execute_command
from cluster.sim.network import Link
from cluster.sim.script_clients import SingleOperationClient, to_client_operation
from cluster.sim.script_parsing import unsupported_reason

if TYPE_CHECKING:
    from cluster.sim.world import World

_FIRST_USER_CLIENT_NUMBER = 1_000_000  # above the client numbers that a script uses
StepAction = Drop | DelayMessage | LabCommand
_OVERRIDE = re.compile(r"before ([1-9][0-9]{0,11}) (.+)\Z")


class Override(msgspec.Struct, frozen=True):
    """An action to apply immediately before step `before`."""

    before: int
    action: StepAction


def format_override(override: Override) -> str:
    """Format an override as a line of `Setup.overrides`."""
    return f"before {override.before} {_step_action_text(override.action)}"


def _step_action_text(action: StepAction) -> str:
    if isinstance(action, LabCommand):
        return action.command.canonical()
    if isinstance(action, DelayMessage):
        return f"late m{action.message_id} {format_exact_duration(action.delay_us)}"
    return f"drop m{action.message_id}"


def parse_override(text: str) -> Override:
    """Parse a line of `Setup.overrides`, such as `before 700 crash n3`. Raise `UsageError` if it is invalid."""
    found = _OVERRIDE.match(text)
    action = parse_command(found[2], PROTOCOLS) if found is not None else None
    if found is None or not isinstance(action, Drop | DelayMessage | LabCommand):
        raise UsageError(f"{text!r} is not a valid override; example: 'before 877 drop m906'")
    return Override(int(found[1]), action)


def _execute_user_command(world: World, command: Command) -> None:
    """Execute a lab command. A `put` or `get` starts an additional client."""
    if isinstance(command, model.Put | model.Get):
        # Derive the client number from the step, so that clients started at different steps do not collide.
        SingleOperationClient(
            world, _FIRST_USER_CLIENT_NUMBER + world.steps, to_client_operation(command), lambda reason: None
        ).start_next_operation()
        return
    if why := unsupported_reason(command, world.setup.members):
        raise UsageError(why)
    if isinstance(command, model.Expect | model.Repeat):
        raise UsageError(f"{command.verb} works only in a script: use faultline sim --script")
    execute_command(world, command)


def apply_step_action(world: World, action: StepAction) -> None:
    """Apply an action now. Raise `UsageError` if that is impossible, as for a message that is not in flight."""
    if isinstance(action, LabCommand):
        _execute_user_command(world, action.command)
        return
    heap = world.callback_queue
    at = next((at for at, (_, number, _, _) in enumerate(heap) if number == action.message_id), None)
    link = None if at is None else getattr(heap[at][2], "__self__", None)
    if at is None or not isinstance(link, Link):
        raise UsageError(f"message m{action.message_id} is not in flight before step {world.steps + 1}")
    due_us, number, deliver, message = heap[at]
    if isinstance(action, Drop):
        heap[at] = due_us, number, link.lose, message  # at the same time, so that all other steps keep their numbers
    else:
        heap[at] = due_us + action.delay_us, number, deliver, message
        heapify(heap)
