"""`Places`: what differs between the parts of a built-in cluster, namely its zones and the settings of single nodes.

The live lab and the simulator each keep the commands that have not been undone, and replay them with `with_command`.

Invariant: a node's own setting overrides the value that all nodes share, whichever was set later.
"""

from collections.abc import Collection
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.quantities import format_exact_duration
from cluster.commands.roster import Roster
from cluster.commands.settings import (
    ELECTION_TIMEOUT,
    SHARED,
    STARTUP_SETTINGS,
    display_setting,
    format_setting,
    with_own_settings,
    with_setting,
)
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId
from cluster.text.phrases import join_words

# etcd's advice: an election timeout should be at least ten round trips.
TIMEOUT_COMMITS_MIN: Final = 10
_ELECTION_RANGE: Final = ("election_min_us", "election_max_us")

PlacesCommand = model.SetRoundTrip | model.PlaceClients | model.SetAtNodes


class NodeSetting(msgspec.Struct, frozen=True):
    """A value that `set … at` gave to one node."""

    node: NodeId
    setting: str
    value: str

    def describe(self) -> str:
        return f"{display_setting(self.setting)} {self.value}"


class Places(msgspec.Struct, frozen=True):
    """The zones, and the nodes' own settings, oldest first."""

    zones: Zones = NO_ZONES
    settings: tuple[NodeSetting, ...] = ()

    def settings_of(self, node: NodeId) -> tuple[NodeSetting, ...]:
        return tuple(each for each in self.settings if each.node == node)

    def policy_of(self, node: NodeId, shared: Policy) -> Policy:
        """Return the policy that all nodes share, with this node's own settings."""
        return with_own_settings(shared, [(each.setting, each.value) for each in self.settings_of(node)])

    def with_command(self, command: PlacesCommand) -> Places:
        """Return the places after a resolved command."""
        if isinstance(command, model.SetRoundTrip):
            return replace(self, zones=self.zones.with_round_trip(command.round_trip))
        if isinstance(command, model.PlaceClients):
            return replace(self, zones=self.zones.with_clients_in(command.zones))
        replaced = {command.setting}
        if command.setting == ELECTION_TIMEOUT:
            replaced.update(_ELECTION_RANGE)
        kept = [each for each in self.settings if each.node not in command.targets or each.setting not in replaced]
        if command.value == SHARED:
            return replace(self, settings=tuple(kept))
        added = [NodeSetting(node, command.setting, command.value) for node in command.targets]
        return replace(self, settings=(*kept, *added))

    def with_members(self, command: model.Add | model.Replace, roster: Roster) -> Places:
        """Return the places with a zone for each node that a resolved command brings in, or raise `UsageError`."""
        zones = self.zones
        if not zones:
            return self
        if isinstance(command, model.Replace):
            if not zones.zone_of(command.node):
                zones = zones.with_node(command.node, zones.zone_of(command.targets[0]))
            return replace(self, zones=zones)
        for node in command.nodes:
            current = zones.zone_of(node)
            if not current and not command.zone:
                raise UsageError(f"{node} needs a zone, as in 'add {node} in {zones.names[0]}'")
            if command.zone in ("", current):
                continue
            if node in roster.voters:
                raise UsageError(f"{node} is a voter in {current}, and cannot move to {command.zone}")
            zones = zones.with_node(node, command.zone)
        return replace(self, zones=zones)


NO_PLACES: Final = Places()


def describe_command(command: PlacesCommand, before: Places, shared: Policy, voters: Collection[NodeId]) -> str:
    """Return the response to a resolved command. Raise `UsageError` if a node cannot take the value.

    `shared` is the policy of all nodes. Call this before anything changes.
    """
    if isinstance(command, model.SetRoundTrip):
        trip = command.round_trip
        old = format_exact_duration(before.zones.round_trip_us(trip.first, trip.second))
        response = f"round trip {trip.first}–{trip.second} {format_exact_duration(trip.duration_us)} (was {old})"
    elif isinstance(command, model.PlaceClients):
        response = f"the clients are in {join_words(list(dict.fromkeys(command.zones)))}"
    else:
        response = _describe_setting(command, before, shared)
    warning = warn_of_short_timeout(before.with_command(command), shared, voters)
    if warning and not warn_of_short_timeout(before, shared, voters):
        return f"{response}; {warning}"
    return response


def _describe_setting(command: model.SetAtNodes, before: Places, shared: Policy) -> str:
    old_values = set()
    new_value = command.value
    for node in command.targets:
        policy = before.policy_of(node, shared)
        old_values.add(format_setting(policy, command.setting))
        if command.value != SHARED:
            new_value = format_setting(with_setting(policy, command.setting, command.value), command.setting)
    nodes = ", ".join(before.zones.abbreviate(command.targets))
    response = f"{display_setting(command.setting)} {new_value} at {nodes}"
    if len(old_values) == 1:
        response += f" (was {old_values.pop()})"
    if command.setting in STARTUP_SETTINGS:
        response += "; a node reads it when it next starts"
    return response


def warn_of_short_timeout(places: Places, shared: Policy, voters: Collection[NodeId]) -> str:
    """Return a warning if a voter's election timeout is too short for the distances, or else ""."""
    zones = places.zones
    if not zones or not voters:
        return ""
    commit_us = min(zones.predict_commit_us(leader, voters) for leader in voters)
    timeout_us: Micros = min(places.policy_of(voter, shared).raft.election_min_us for voter in voters)
    if timeout_us >= TIMEOUT_COMMITS_MIN * commit_us:
        return ""
    return (
        f"elections may need several terms, because a timeout of {format_exact_duration(timeout_us)} "
        f"is less than ten times the fastest commit ({format_exact_duration(commit_us)})"
    )
