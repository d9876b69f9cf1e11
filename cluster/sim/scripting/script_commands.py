"""Executes a script's immediate commands in the simulator. These commands, such as `crash n2`, finish at once.

A script must behave as it does on real processes, so this module rejects the commands that a live lab rejects, such as
`restart n3` while n3 is running. Commands that wait for a result, such as `put`, are handled in `script_run`.
"""

from typing import TYPE_CHECKING

from cluster.commands import display_command, model
from cluster.commands.places import PlacesCommand
from cluster.commands.roster import Roster
from cluster.commands.settings import describe_next_start
from cluster.scripts import preconditions
from cluster.sim.faults.commands import execute_command
from cluster.sim.scripting.expectations import OpenExpectations
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult

if TYPE_CHECKING:
    from cluster.sim.world import World


def execute_immediate(
    world: World, command: model.Command, roster: Roster, issuer: str, expectations: OpenExpectations
) -> CommandResult:
    """Execute a command and return its result. Raise `UsageError` if it is rejected or would have no effect.

    Args:
        roster: The current node states, against which targets such as `leader` are resolved.
        issuer: The source of the command. `undo` reverts only the faults and setting changes from the same source.
        expectations: The script's pending assertions. If `heal` or `undo` stops a repeating (`every`) command, the
            assertions that the repeating command started are cancelled.
    """
    if isinstance(command, model.Tune):
        return CommandResult(CommandOutcome.DONE, world.tuner.tune(command, issuer))
    if isinstance(command, model.SetSetting):
        world.tuner.set(command)
        return CommandResult(CommandOutcome.DONE, describe_next_start(command.setting, command.value))
    if isinstance(command, PlacesCommand):
        return CommandResult(CommandOutcome.DONE, world.tuner.change_places(command.resolved(roster), roster, issuer))
    if isinstance(command, model.Undo) and (reverted := world.tuner.undo(issuer)) is not None:
        return CommandResult(CommandOutcome.DONE, reverted)
    if isinstance(command, model.Repair):
        response = world.fault_injector.repair(command, roster, issuer, expectations.cancel_repeated)
        return CommandResult(CommandOutcome.DONE, response)
    resolved = command.resolved(roster)
    if isinstance(resolved, model.Fault):
        return world.fault_injector.start(preconditions.omit_down_targets(resolved, roster.down), roster, issuer)
    execute_command(world, resolved)
    hint = resolved.origin_hint if isinstance(resolved, model.Rumour) else ""
    return CommandResult(CommandOutcome.DONE, display_command(resolved.canonical()) + hint)
