"""Explains why a lab command that is typed in the debugger changes nothing, in the words of a script's report.

A script rejects or skips such a command. The debugger still executes it, because saved runs contain these commands and
must replay unchanged.
"""

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.quantities import format_exact_duration
from cluster.commands.roster import Roster
from cluster.commands.settings import SHARED, display_setting, with_setting
from cluster.commands.tuning import Tuning, with_tuning
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.descriptions import format_seconds
from cluster.scripts import preconditions
from cluster.text.phrases import join_words

if TYPE_CHECKING:
    from cluster.sim.world import World


class NoEffect(NamedTuple):
    """Why a command changes nothing when it runs. `later` describes an effect that it can still have, or is ""."""

    reason: str
    later: str = ""

    def describe(self) -> str:
        if self.later:
            return f"no effect yet: {self.reason}; {self.later}"
        return f"no effect: {self.reason}"


def explain_no_effect(world: World, command: model.Command) -> NoEffect | None:
    """Return why `command` would change nothing now, or None. Raise `UsageError` if a target cannot be resolved."""
    roster = world.roster()
    resolved = command.resolved(roster)
    try:
        _check_preconditions(world, command, roster)
    except UsageError as error:
        return NoEffect(str(error), _describe_later_effect(world, resolved))
    return None


def _check_preconditions(world: World, command: model.Command, roster: Roster) -> None:
    match command:
        case model.Restart():
            preconditions.select_restart_targets(command, command.resolved(roster), roster.down)
        case model.Heal():
            heal = command.resolved(roster)
            preconditions.check_heal(command, heal, world.active_faults.matching(heal))
        case model.Crash() | model.Pause():
            preconditions.omit_down_targets(command.resolved(roster), roster.down)
        case model.Transfer():
            transfer = command.resolved(roster)
            # The leader receives only the first target. It rejects a non-voter itself, since it knows the voters.
            transfer = replace(transfer, targets=transfer.targets[:1])
            preconditions.check_transfer(transfer, replace(roster, voters=roster.nodes))
        case model.Tune(changes=()):
            raise UsageError(f"no setting was given; now {Tuning.from_policy(world.policy).describe()}")
        case model.Tune(changes=changes) if with_tuning(world.policy, changes) == world.policy:
            raise UsageError(", ".join(f"{name} is already {value}" for name, value in changes))
        case model.SetSetting(setting=name, value=value) if with_setting(world.policy, name, value) == world.policy:
            raise UsageError(f"{display_setting(name)} is already {value}")
        case model.SetAtNodes():
            _check_own_setting(world, command.resolved(roster))
        case model.SetRoundTrip(round_trip=trip) if world.zones.with_round_trip(trip) == world.zones:
            duration = format_exact_duration(trip.duration_us)
            raise UsageError(f"the round trip between {trip.first} and {trip.second} is already {duration}")
        case model.PlaceClients(zones=names) if names == world.zones.clients_in:
            raise UsageError(f"the clients are already in {join_words(world.zones.client_zones)}")


def _check_own_setting(world: World, resolved: model.SetAtNodes) -> None:
    if resolved.value == SHARED:
        is_in_force = world.places.with_command(resolved) == world.places
    else:
        policies = [world.places.policy_of(node, world.policy) for node in resolved.targets]
        is_in_force = all(with_setting(policy, resolved.setting, resolved.value) == policy for policy in policies)
    if is_in_force:
        where = join_words(world.zones.abbreviate(resolved.targets))
        raise UsageError(f"{display_setting(resolved.setting)} is already {resolved.value} at {where}")


def _describe_later_effect(world: World, resolved: model.Command) -> str:
    """Describe what a crash or pause of nodes that are down can still do, because its fault stays active."""
    if not isinstance(resolved, model.Crash | model.Pause):
        return ""
    until_us = world.now + model.active_duration_us(resolved)
    if isinstance(resolved, model.Pause):
        return f"the pause applies if a restart comes before {format_seconds(until_us)}"
    if all(_is_crashed_until(world, node, until_us) for node in resolved.targets):
        return ""
    if not resolved.for_us:
        return "the crash now lasts until it is healed"
    return f"the crash now lasts until {format_seconds(until_us)}"


def _is_crashed_until(world: World, node: NodeId, until_us: Micros) -> bool:
    for fault in world.active_faults.active():
        if not isinstance(fault.command, model.Crash) or node not in fault.targets:
            continue
        # The default duration of a crash is longer than a run that the debugger can trace.
        if not fault.command.for_us or fault.until_us >= until_us:
            return True
    return False
