"""Executes a script's immediate commands in the simulator. These commands, such as `crash n2`, finish at once.

A script must behave as it does on real processes, so this module rejects the commands that a live lab rejects, such as
`restart n3` while n3 is running. Commands that wait for a result, such as `put`, are handled in `script_run`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cluster.commands import display_command, model
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.faults.fault_table import ActiveFault, describe_ended
from cluster.sim.commands import NOTHING_TO_UNDO, execute_command
from cluster.sim.expectations import OpenExpectations
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.script import preconditions
from cluster.telemetry.script.results import is_repetition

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
    match command:
        case model.Heal():
            heal = command.resolved(roster)
            is_repeated = is_repetition(issuer) and world.setup.script_revision > 2
            faults = world.active_faults.matching(heal, is_repeated=is_repeated)
            if heal == model.Heal():
                expectations.cancel_all_repeated()
            else:
                expectations.cancel_repeated([fault.id for fault in faults])
            preconditions.check_heal(command, heal, faults)
            return _end_faults(world, faults, "healed")
        case model.Tune():
            return CommandResult(CommandOutcome.DONE, world.tuner.tune(command, issuer))
        case model.Undo():
            if (reverted := world.tuner.undo(issuer)) is not None:
                return CommandResult(CommandOutcome.DONE, reverted)
            fault = world.active_faults.newest_of(issuer)
            if fault is None:
                raise UsageError(NOTHING_TO_UNDO)
            expectations.cancel_repeated([fault.id])
            return _end_faults(world, (fault,), "undone")
        case model.Restart():
            down = preconditions.select_restart_targets(command, command.resolved(roster), roster.down)
            world.fault_injector.restart(down)
            return CommandResult(CommandOutcome.DONE, f"restarting {', '.join(down)} from disk")
        case model.Resume():
            resumed = world.fault_injector.resume(command, roster)
            return CommandResult(CommandOutcome.DONE, f"resumed {', '.join(resumed)}")
    resolved = command.resolved(roster)
    if isinstance(resolved, model.Pause | model.Crash):
        resolved = msgspec.structs.replace(resolved, targets=preconditions.select_stop_targets(resolved, roster.down))
    if isinstance(resolved, model.Fault):
        fault = world.fault_injector.start(resolved, roster, issuer)
        return CommandResult(CommandOutcome.DONE, f"#{fault.id} {display_command(fault.text)}", fault=fault.id)
    execute_command(world, resolved)
    hint = resolved.origin_hint if isinstance(resolved, model.Rumour) else ""
    return CommandResult(CommandOutcome.DONE, display_command(resolved.canonical()) + hint)


def _end_faults(world: World, faults: tuple[ActiveFault, ...], reason: str) -> CommandResult:
    for fault in faults:
        world.fault_injector.end(fault.id, reason)
    return CommandResult(CommandOutcome.DONE, describe_ended(faults))
