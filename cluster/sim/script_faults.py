"""Executes the commands of a simulated script that take effect immediately, such as faults, `heal` and `undo`.

They have the same preconditions as in a live lab. `script_run` handles the commands that wait for a result.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import msgspec

from cluster.commands import display_command, model
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.faults.leases import Lease, describe_ended
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.script import preconditions

if TYPE_CHECKING:
    from cluster.sim.world import World

SCRIPT_CLIENT = "script"
NOTHING_TO_UNDO = "nothing to undo: the script has no active faults or tuning changes"
# Called before faults end, with their numbers and with whether the command heals everything.
BeforeHealing = Callable[[Sequence[int], bool], None]


def execute_immediate(
    world: World, command: model.Command, roster: Roster, client_name: str, before_healing: BeforeHealing
) -> CommandResult:
    """Execute a command and return its result. Raise `UsageError` if it is rejected or would have no effect.

    Args:
        roster: The current node states, against which targets such as `leader` are resolved.
        client_name: The owner of any fault or tuning that the command starts. `undo` reverts only this owner's changes.
        before_healing: Called before `heal` or `undo` ends any faults.
    """
    match command:
        case model.Heal():
            heal = command.resolved(roster)
            leases = world.leases.matching(heal)
            before_healing([lease.id for lease in leases], heal == model.Heal())
            preconditions.check_heal(command, heal, leases)
            return _end_leases(world, leases, "healed")
        case model.Tune():
            return CommandResult(CommandOutcome.DONE, world.tuner.tune(command, client_name))
        case model.Undo():
            if (reverted := world.tuner.undo(client_name)) is not None:
                return CommandResult(CommandOutcome.DONE, reverted)
            lease = world.leases.newest_of(client_name)
            if lease is None:
                raise UsageError(NOTHING_TO_UNDO)
            before_healing([lease.id], False)
            return _end_leases(world, (lease,), "undone")
        case model.Restart():
            down = preconditions.select_restart_targets(command, command.resolved(roster), roster.down)
            world.restart(down)
            return CommandResult(CommandOutcome.DONE, f"restarting {', '.join(down)} from disk")
        case model.Resume():
            return CommandResult(CommandOutcome.DONE, f"resumed {', '.join(world.resume(command, roster))}")
    resolved = command.resolved(roster)
    if isinstance(resolved, model.Pause | model.Crash):
        resolved = msgspec.structs.replace(resolved, targets=preconditions.select_stop_targets(resolved, roster.down))
    if isinstance(resolved, model.Fault):
        lease = world.start_fault(resolved, roster, client_name)
        return CommandResult(CommandOutcome.DONE, f"#{lease.id} {display_command(lease.text)}", fault=lease.id)
    world.execute_command(resolved)
    return CommandResult(CommandOutcome.DONE, display_command(resolved.canonical()))


def _end_leases(world: World, leases: tuple[Lease, ...], reason: str) -> CommandResult:
    """End the faults in `leases`. A lease is the record of one active fault."""
    for lease in leases:
        world.end_lease(lease.id, reason)
    return CommandResult(CommandOutcome.DONE, describe_ended(leases))
