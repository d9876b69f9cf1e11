"""Finds the `rtt`, `clients` and `set … at` commands of a live run. An `undo` becomes commands with the old values."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from cluster.commands import Command, model, parse
from cluster.commands.places import Places
from cluster.commands.settings import SHARED
from cluster.sim.reenactment.live_commands import LiveCommand
from cluster.sim.reenactment.live_run import LiveRun, get_time
from cluster.telemetry.events import PlacesChanged


def add_places_commands(run: LiveRun, commands: Sequence[LiveCommand]) -> list[LiveCommand]:
    """Return the result of `list_commands` with these commands too, in time order."""
    found = list(commands)
    for event in run.find(PlacesChanged):
        if event.cause == "command":
            found.append(LiveCommand.without_roles(event.at_us, parse(event.text)))
        elif event.cause == "undo":
            reverting = _list_reverting_commands(parse(event.text), event.places)
            found += [LiveCommand.without_roles(event.at_us, command) for command in reverting]
    return sorted(found, key=get_time)


def _list_reverting_commands(undone: Command, after: Places) -> Iterator[Command]:
    if isinstance(undone, model.PlaceClients):
        yield model.PlaceClients(after.zones.clients_in)
    elif isinstance(undone, model.SetRoundTrip):
        ends = {undone.round_trip.first, undone.round_trip.second}
        yield from (model.SetRoundTrip(trip) for trip in after.zones.round_trips if {trip.first, trip.second} == ends)
    elif isinstance(undone, model.SetAtNodes):
        yield from _restore_settings(undone, after)


def _restore_settings(undone: model.SetAtNodes, after: Places) -> Iterator[Command]:
    removal = model.SetAtNodes(undone.targets, undone.setting, SHARED)
    kept = after.with_command(removal).settings
    restored = [each for each in after.settings if each not in kept]
    overwritten = {each.node for each in restored if each.setting == undone.setting}
    if sharing := tuple(node for node in undone.targets if node not in overwritten):
        yield model.SetAtNodes(sharing, undone.setting, SHARED)
    for (setting, value), alike in groupby(restored, lambda each: (each.setting, each.value)):
        yield model.SetAtNodes(tuple(each.node for each in alike), setting, value)
