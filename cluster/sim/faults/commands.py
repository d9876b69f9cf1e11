"""Executes lab commands, such as `crash leader` or `heal`, on a simulated cluster.

The *issuer* is the source of a command: the fault schedule, or the user through a script or the debugger. `undo`
reverts only that issuer's changes. A command that the cluster's state does not allow raises `UsageError`.
"""

from typing import TYPE_CHECKING

from cluster.commands import Command, display_command, model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster
from cluster.core.effects import FORGET, TIMEOUT, NodesDiscovered, OperatorCommand
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.scripts.preconditions import check_forget, check_timeout, select_rumour_origins
from cluster.telemetry.events import NodeAdded, NodeForgotten
from cluster.telemetry.leader_request import LeaderCommand, encode_command

if TYPE_CHECKING:
    from cluster.sim.world import World

SCHEDULE_ISSUER = "seed"  # the fault schedule, which is normally generated from the random seed
USER_ISSUER = "script"  # the user, whether through a script or the debugger


def execute_command(world: World, command: Command, issuer: str = USER_ISSUER) -> None:
    """Execute a command now, such as a fault, `heal` or `tune`. `world` is the simulated cluster."""
    roster = world.roster()
    match command.resolved(roster):
        case model.Heal() as heal:
            _heal(world, heal)
        case model.Undo():
            _undo(world, issuer)
        case model.Restart(targets=targets):
            world.fault_injector.restart(tuple(node for node in targets if node in roster.down))
        case model.Resume() as resume:
            world.fault_injector.resume(resume, roster)
        case model.Rumour() as rumour:
            _start_rumour(world, rumour, roster)
        case model.Forget() as forget:
            _forget(world, forget, roster)
        case model.Timeout() as timeout:
            _expire_election_timers(world, timeout, roster)
        case model.Tune() as tune:
            world.tuner.tune(tune, issuer)
        case model.SetAtNodes() | model.SetRoundTrip() | model.PlaceClients() as change:
            world.tuner.change_places(change, roster, issuer)
        case model.Wipe() as wipe:
            world.fault_injector.wipe(wipe, USER_ISSUER)
        case model.Workload(rate=rate):
            world.set_workload(rate)
        case _:
            execute_fault_or_leader_command(world, command, issuer)


def execute_fault_or_leader_command(world: World, command: Command, issuer: str) -> None:
    """Start a fault, or send a `LeaderCommand` to the leader. Reject any other command."""
    roster = world.roster()
    resolved = command.resolved(roster)
    if isinstance(resolved, model.Fault):
        world.fault_injector.start(resolved, roster, issuer)
    elif isinstance(resolved, LeaderCommand):
        if isinstance(resolved, model.Add | model.Replace):
            world.tuner.place_members(resolved, roster)
        send_to_leader(world, roster.leader, resolved)
    else:
        world.trace_hasher.add((world.now, resolved.verb))
        raise UsageError(f"{display_command(command.verb)} is not a fault")


def send_to_leader(world: World, leader: NodeId | None, command: LeaderCommand) -> None:
    """Send a leadership transfer or a membership change to the leader, which may reject it."""
    world.trace_hasher.add((world.now, command.verb))
    if leader is None:
        raise UsageError("there is no leader")
    added = added_nodes(command)
    if not world.hosts.keys() >= set(added):
        raise UsageError(f"a simulation cannot create nodes: increase --nodes to include {', '.join(added)}")
    for node in added:
        if node in world.forgotten:
            _start_forgotten(world, node)
    verb, argument = encode_command(command)
    world.hosts[leader].send_command(verb, argument)
    world.checker.counters.transfers += isinstance(command, model.Transfer)


def added_nodes(command: BaseCommand) -> tuple[NodeId, ...]:
    """Return the nodes that an `add` or `replace` command brings into the cluster, or () for any other command."""
    if isinstance(command, model.Add):
        return command.nodes
    return (command.node,) if isinstance(command, model.Replace) else ()


def _heal(world: World, command: model.Heal) -> None:
    """End the faults that the command selects."""
    faults = world.active_faults.matching(command)
    if not faults and command.targets:
        raise UsageError(f"no fault affects {', '.join(command.targets)}")
    world.fault_injector.end(faults, "healed")


def _expire_election_timers(world: World, command: model.Timeout, roster: Roster) -> None:
    check_timeout(command, roster)
    for node in command.targets:
        world.hosts[node].send_command(TIMEOUT, "")


def _undo(world: World, issuer: str) -> None:
    """Revert the issuer's newest fault or change of a setting."""
    if world.tuner.undo(issuer) is None:
        world.fault_injector.end([world.fault_injector.find_undoable(issuer)], "healed")


def _start_rumour(world: World, rumour: model.Rumour, roster: Roster) -> None:
    """Give one running node a text to spread by gossip."""
    running = select_rumour_origins(rumour, roster)
    if not running:
        raise UsageError("no node is running to receive the rumor")
    origin = running[roster.draw % len(running)]
    world.hosts[origin].send_command("rumour", rumour.text or "a rumour")


def _forget(world: World, command: model.Forget, roster: Roster) -> None:
    """Remove crashed nodes from the simulated lab, and from the gossip of the other nodes."""
    check_forget(command, roster.down, _possible_members(world))
    world.forgotten += command.targets
    for node in command.targets:
        world.checker.check_event(NodeForgotten(world.now, node))
        for host in world.hosts.values():
            host.deliver(OperatorCommand(FORGET, node))
    world.fault_injector.release_forgotten(command.targets)


def _possible_members(world: World) -> set[NodeId]:
    """Return the nodes in the committed and the newest Raft configuration of the most advanced running node."""
    rafts = [host.replica.raft for host in world.hosts.values() if host.replica and host.replica.raft]
    if not rafts:
        return set(world.hosts)
    raft = max(rafts, key=lambda raft: raft.commit)
    return {node for config in (raft.config_at(raft.commit), raft.config) for node in (*config.members, *config.goal)}


def _start_forgotten(world: World, node: NodeId) -> None:
    world.forgotten = tuple(other for other in world.forgotten if other != node)
    world.checker.notify_listener(NodeAdded(world.now, node))
    for host in world.hosts.values():
        host.deliver(NodesDiscovered((node,)))
    world.fault_injector.apply_all()
