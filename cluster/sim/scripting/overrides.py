"""Overrides: debugger actions tied to one step of a run, such as `before 877 drop m906` or `before 700 crash n3`.

`before 877 drop m906` drops message 906 just before step 877. Besides `drop`, `late` and lab commands, these
actions exist:

    drop fault 2          leave out fault #2, which has not started yet
    fault 2 lasts 100ms   give it this duration, whatever ends it in the script
    set pre_vote off      change a setting of all nodes at once
    reseed 3              sample other latencies, timeouts and client operations from here on, but the same faults
    after 2s heal         run a lab command later, like a line of a script
    run for 4s            postpone the end of the run until at least then
    lab clients           start the clients of a live lab, beside the run's own

Invariants:
- Until the step of an override, the run is identical to the run without that override.
- An override that cannot be applied is an error. Skipping it would silently produce a different run.
"""

# allow-file(prose): parses debugger actions in their command form

import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from heapq import heapify
from typing import TYPE_CHECKING

import msgspec

from cluster.commands import Command, model
from cluster.commands.quantities import format_exact_duration, parse_duration
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger.debug_commands import (
    Change,
    DelayMessage,
    Drop,
    DropFault,
    LabCommand,
    ResizeFault,
    parse_command,
)
from cluster.sim.faults.commands import USER_ISSUER, execute_command
from cluster.sim.machines.network import Link
from cluster.sim.scripting.no_effect import NoEffect, explain_no_effect
from cluster.sim.scripting.script_parsing import unsupported_reason
from cluster.sim.workload.lab_clients import add_lab_clients
from cluster.sim.workload.script_clients import SingleOperationClient
lazy from cluster.debugger.built_in.protocols import PROTOCOLS  # most of the debugger, which a sweep does not need

if TYPE_CHECKING:
    from cluster.sim.world import World

_FIRST_USER_CLIENT_NUMBER = 1_000_000  # above the client numbers that a script uses
StepAction = Drop | DelayMessage | LabCommand
_OVERRIDE = re.compile(r"before ([1-9][0-9]{0,11}) (.+)\Z")
_NUMBER = re.compile(r"[1-9][0-9]{0,11}\Z")


class Reseed(msgspec.Struct, frozen=True):
    seed: int


class RunLater(msgspec.Struct, frozen=True):
    delay_us: Micros
    command: Command


class Prolong(msgspec.Struct, frozen=True):
    duration_us: Micros


class AddLabClients(msgspec.Struct, frozen=True):
    pass


OverrideAction = Change | Reseed | RunLater | Prolong | AddLabClients


class Override(msgspec.Struct, frozen=True):
    """An action to apply immediately before step `before`."""

    before: int
    action: OverrideAction


def format_override(override: Override) -> str:
    """Format an override as a line of `Setup.overrides`."""
    return f"before {override.before} {format_action(override.action)}"


def format_action(action: OverrideAction) -> str:
    match action:
        case LabCommand(command):
            text = command.canonical()
        case Drop(message_id):
            text = f"drop m{message_id}"
        case DelayMessage(message_id, delay_us):
            text = f"late m{message_id} {format_exact_duration(delay_us)}"
        case DropFault(fault_id):
            text = f"drop fault {fault_id}"
        case ResizeFault(fault_id, duration_us):
            text = f"fault {fault_id} lasts {format_exact_duration(duration_us)}"
        case Reseed(seed):
            text = f"reseed {seed}"
        case RunLater(delay_us, command):
            text = f"after {format_exact_duration(delay_us)} {command.canonical()}"
        case AddLabClients():
            text = "lab clients"
        case _:
            text = f"run for {format_exact_duration(action.duration_us)}"
    return text


def parse_override(text: str) -> Override:
    """Parse a line of `Setup.overrides`, such as `before 700 crash n3`. Raise `UsageError` if it is invalid."""
    found = _OVERRIDE.match(text)
    action = _parse_action(found[2]) if found is not None else None
    if found is None or action is None:
        raise UsageError(f"{text!r} is not a valid override; example: 'before 877 drop m906'")
    return Override(int(found[1]), action)


def _parse_action(text: str) -> OverrideAction | None:
    match text.split(" ", 2):
        case ["reseed", seed] if _NUMBER.match(seed):
            return Reseed(int(seed))
        case ["lab", "clients"]:
            return AddLabClients()
        case ["run", "for", duration]:
            return Prolong(_require_duration(duration))
        case ["fault", number, rest] if _NUMBER.match(number) and rest.startswith("lasts "):
            return ResizeFault(int(number), _require_duration(rest.removeprefix("lasts ")))
        case ["after", delay, rest]:
            later = parse_command(rest, PROTOCOLS)
            return RunLater(_require_duration(delay), later.command) if isinstance(later, LabCommand) else None
    action = parse_command(text, PROTOCOLS)
    return action if isinstance(action, Change) else None


def _require_duration(text: str) -> Micros:
    duration_us = parse_duration(text)
    if duration_us is None or duration_us < 0:
        raise UsageError(f"invalid duration {text!r} in an override; example: 100ms")
    return duration_us


def adds_lab_clients(lines: Iterable[str]) -> bool:
    return any(isinstance(parse_override(line).action, AddLabClients) for line in lines)


def _execute_user_command(world: World, command: Command) -> NoEffect | None:
    """Execute a lab command, and return why it had no effect, if so. A `put` or `get` starts an additional client."""
    if isinstance(command, model.Put | model.Get):
        _start_client(world, command.resolved(world.roster()))
        return None
    if isinstance(command, model.SetSetting):
        no_effect = explain_no_effect(world, command)
        world.tuner.set_at_once(command, USER_ISSUER)
        return no_effect
    if why := unsupported_reason(command, world.setup.members):
        raise UsageError(why)
    if isinstance(command, model.Expect | model.Repeat):
        raise UsageError(f"{command.verb} works only in a script: use faultline sim --script")
    try:
        no_effect = explain_no_effect(world, command)
        execute_command(world, command)
    except UsageError as error:
        raise UsageError(NoEffect(str(error)).describe()) from error
    return no_effect


def _ignore_answer(text: str) -> None:
    pass


def _start_client(world: World, command: model.Put | model.Get) -> None:
    record: Callable[[str], None] = _ignore_answer
    if isinstance(command, model.Get) and world.turn_recorder is not None:
        record = world.turn_recorder.client_log.expect_answer()
    # Derive the client number from the step, so that clients started at different steps do not collide.
    number = _FIRST_USER_CLIENT_NUMBER + world.steps
    SingleOperationClient(world, number, command, record, lambda _, text: record(text)).start_next_operation()


def _execute_if_possible(world: World, command: Command) -> None:
    with suppress(UsageError):  # for example, the fault that the command was to end has been dropped
        _execute_user_command(world, command)


def _reseed(world: World, seed: int) -> None:
    world.network_rng.reseed(seed)
    for host in world.hosts.values():
        host.reseed(seed)
    for client in world.clients:
        client.reseed(seed)
    world.end_steering()  # last, so that the timers that it samples again differ between seeds


def apply_step_action(world: World, action: OverrideAction) -> NoEffect | None:
    """Apply an action now. If it is a lab command that had no effect, return the reason.

    Raise `UsageError` if the action is impossible, as for a message that is not in flight.
    """
    match action:
        case LabCommand(command):
            return _execute_user_command(world, command)
        case DropFault(fault_id):
            world.fault_injector.edit(fault_id, 0)
        case ResizeFault(fault_id, duration_us):
            world.fault_injector.edit(fault_id, duration_us)
        case Reseed(seed):
            _reseed(world, seed)
        case RunLater(delay_us, command):
            world.call_later(delay_us, partial(_execute_if_possible, world), command)
        case Prolong(duration_us):
            world.earliest_recovery_us = max(world.earliest_recovery_us, world.now + duration_us)
        case AddLabClients():
            add_lab_clients(world)
        case _:
            _drop_or_delay(world, action)
    return None


def _drop_or_delay(world: World, action: Drop | DelayMessage) -> None:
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
