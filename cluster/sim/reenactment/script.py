"""Saves the commands of a live run as a script for `faultline live --script`.

A script has no steering, so it may elect other leaders. It therefore keeps roles such as `leader`, and expects nothing.
The dashboard's keys name nodes, so the pause of n1 becomes `pause leader` if n1 was the leader.
"""

import shlex
from collections.abc import Sequence

from msgspec.structs import replace

from cluster.commands import Command, display_command, model
from cluster.commands.places import NO_PLACES
from cluster.commands.script import without_comment
from cluster.commands.settings import display_setting
from cluster.commands.targets import Targets
from cluster.commands.zone_options import format_zones
from cluster.commands.zones import Zones
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, NodeId, is_node_id
from cluster.sim.reenactment.live_commands import LiveCommand, list_commands
from cluster.sim.reenactment.live_places import add_places_commands
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.start import DEFAULT_RATE, find_profile_policy, list_tuning_changes
from cluster.telemetry.events import Event, LabOpened
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR
from cluster.text.escaping import escape_controls

_NodeFault = model.Crash | model.Disk | model.Drift | model.Isolate | model.Pause | model.Skew


def format_script(events: Sequence[Event], file_name: str = "FILE") -> str:
    """Return the script of a run, from the events that `LiveRun` takes. Raise `UsageError` if it has no command."""
    run = LiveRun(events)
    options = _list_options(run.lab, run.dialect.zones)
    if not run.elections:
        raise UsageError("the cluster has not elected a leader, and a script's times count from that moment")
    commands = [each for each in list_commands(run, includes_startup=False) if not _is_automatic(each.command)]
    commands = add_places_commands(run, commands)
    if not commands:
        raise UsageError("this run has no command to save")
    lines = [
        f"# faultline live {shlex.join(options)} --script {shlex.quote(file_name)}",
        "# Chance decides each election again, so other nodes may win.",
    ]
    for each in commands:
        at_us = max(0, each.at_us - run.elections[0].at_us)
        command = each.requested
        if _has_clear_roles(run, commands, each):
            command = _with_roles(command, run.election_before(each.at_us).node)
        line = f"at {at_us / SECOND:.3f} {display_command(command.canonical())}"
        if without_comment(line) != line:
            line = f"# Left out, because '#' starts a comment in a script: {line}"
        elif command != each.requested:
            line += f"  # was {display_command(each.requested.canonical())}"
        lines.append(line)
    return "".join(f"{escape_controls(line)}\n" for line in lines)


def _has_clear_roles(run: LiveRun, commands: Sequence[LiveCommand], fault: LiveCommand) -> bool:
    """Return whether roles can replace the names in a fault: the nodes are alike, and no command overlaps it."""
    if run.places_at(fault.at_us) != NO_PLACES:
        return False
    if not fault.fault_id or len(run.lab.voters) < len(run.lab.nodes):
        return False
    for other in commands:
        if isinstance(other.command, model.MembershipCommand):
            return False
        is_overlapping = other.at_us < fault.until_us and max(other.at_us, other.until_us) > fault.at_us
        if is_overlapping and other is not fault:
            return False
    return True


def _with_roles(command: Command, leader: NodeId) -> Command:
    """Name a fault's nodes by their roles, unless it already uses one. Link faults keep their nodes."""
    if not isinstance(command, _NodeFault | model.Partition):
        return command
    names = [name for targets in command.target_expressions() for name in targets if name != "rest"]
    if not all(map(is_node_id, names)):
        return command
    followers = [name for name in names if name != leader]
    roles = {name: f"followers.{number}" for number, name in enumerate(followers, start=1)}
    roles[leader] = "leader"

    def rename(targets: Targets) -> Targets:
        return tuple(roles.get(name, name) for name in targets)

    if isinstance(command, model.Partition):
        return replace(command, sides=tuple(map(rename, command.sides)))
    return replace(command, targets=rename(command.targets))


def _is_automatic(command: Command) -> bool:
    return isinstance(command, model.Rumour) and command.text == STARTUP_RUMOUR


def _list_options(lab: LabOpened, zones: Zones) -> list[str]:
    options = ["--nodes", str(len(lab.nodes)), "--seed", str(lab.seed)]
    if len(lab.voters) != min(len(lab.nodes), 5):
        options += ["--voters", str(len(lab.voters))]
    if zones:
        options += ["--zones", format_zones(zones)]
    if lab.profile != zones.default_profile:
        options += ["--profile", lab.profile]
    if lab.workload_rate not in (None, DEFAULT_RATE):
        options += ["--rate", f"{lab.workload_rate:g}"]
    for bug in lab.injected_bugs:
        options += ["--break", bug]
    for name, value in list_tuning_changes(find_profile_policy(lab), lab.tuning):
        options += ["--set", f"{name}={value}"]
    for name, value in lab.settings:
        options += ["--set", f"{display_setting(name)}={value}"]
    return options
