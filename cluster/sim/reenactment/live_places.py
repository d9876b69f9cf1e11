"""Finds the `rtt`, `clients` and `set … at` commands of a live run. An `undo` becomes commands with the old values."""

from collections.abc import Iterator, Sequence

from cluster.commands import Command, model, parse
from cluster.commands.places import Places
from cluster.commands.settings import format_setting
from cluster.core.policy import Policy
from cluster.core.types import NodeId
from cluster.sim.reenactment.live_commands import LiveCommand
from cluster.sim.reenactment.live_run import LiveRun, get_time
from cluster.sim.reenactment.start import find_policy
from cluster.telemetry.events import PlacesChanged


def add_places_commands(run: LiveRun, commands: Sequence[LiveCommand]) -> list[LiveCommand]:
    """Return the result of `list_commands` with these commands too, in time order."""
    found = list(commands)
    for event in run.find(PlacesChanged):
        if event.cause == "command":
            found.append(LiveCommand.without_roles(event.at_us, parse(event.text)))
        elif event.cause == "undo":
            shared = find_policy(run, commands, event.at_us)
            reverting = _list_reverting_commands(parse(event.text), event.places, shared)
            found += [LiveCommand.without_roles(event.at_us, command) for command in reverting]
    return sorted(found, key=get_time)


def _list_reverting_commands(undone: Command, after: Places, shared: Policy) -> Iterator[Command]:
    if isinstance(undone, model.PlaceClients):
        yield model.PlaceClients(after.zones.clients_in)
    elif isinstance(undone, model.SetRoundTrip):
        ends = {undone.round_trip.first, undone.round_trip.second}
        yield from (model.SetRoundTrip(trip) for trip in after.zones.round_trips if {trip.first, trip.second} == ends)
    elif isinstance(undone, model.SetAtNodes):
        nodes_by_value: dict[str, list[NodeId]] = {}
        for node in undone.targets:
            value = format_setting(after.policy_of(node, shared), undone.setting)
            nodes_by_value.setdefault(value, []).append(node)
        for value, nodes in nodes_by_value.items():
            yield model.SetAtNodes(tuple(nodes), undone.setting, value)
