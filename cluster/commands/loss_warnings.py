"""Predicts whether a command would lose quorum or data, and builds the warning for the confirmation dialog.

The prediction uses only a `Roster`, a snapshot of the cluster's nodes, roles and faults. A command such as `crash any`
targets a random node, so the prediction tries every possible choice.
"""

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster, reachable_both_ways
from cluster.core.errors import UsageError
from cluster.core.types import NodeId


def predict_loss_warning(command: BaseCommand, roster: Roster) -> str | None:
    """Return a warning if the command would lose quorum or data.

    None means that the command is reversible, and that quorum is kept or was already lost. Raise `UsageError` if the
    command's targets, such as `leader`, cannot be mapped to nodes.
    """
    if isinstance(command, model.Repeat):
        command.resolved(roster)
        return predict_loss_warning(command.command, roster)
    if not command.has_random_target:
        return _warning_for_one_choice(command, roster)
    if isinstance(command, model.Wipe):
        return "Erases the disk of a randomly chosen node. This cannot be undone."
    warnings = list[str]()
    errors = list[UsageError]()
    choices = range(max(1, len(roster.running)))
    for choice in choices:
        try:
            warnings += filter(None, [_warning_for_one_choice(command, replace(roster, draw=choice))])
        except UsageError as error:
            errors.append(error)
    if len(errors) == len(choices):
        raise errors[0]
    return f"'any' picks a random node. Worst case: {warnings[0]}" if warnings else None


def _warning_for_one_choice(command: BaseCommand, roster: Roster) -> str | None:
    """Return the command's warning for one choice of `any`: the node that the number `roster.draw` selects."""
    resolved = command.resolved(roster)
    match resolved:
        case model.Wipe(targets=targets):
            return _warning_for_wipe(targets, roster)
        case model.Reset():
            return "Deletes all data on every node and restarts all processes. This cannot be undone."
        case model.Freeze():
            return None
        case model.Remove(targets=targets):
            return _warning_for_remove(targets, roster)
    severed = (*roster.severed, *(resolved.affected_links(roster) if resolved.blocks_links else ()))
    after = replace(
        roster,
        paused=(*roster.paused, *resolved.stopped_nodes()),
        severed=severed,
        diskless=(*roster.diskless, *resolved.nodes_with_failed_disk()),
    )
    needed = roster.quorum
    voters = len(roster.voters)
    until = "enough nodes restart" if isinstance(resolved, model.Crash) else "the fault ends"
    impact = f"and {needed} are needed. No write can commit until {until}."
    connected = _largest_connected_group_size(after)
    if connected < needed <= _largest_connected_group_size(roster):
        left = (
            f"at most {connected} of {voters} voters will stay connected"
            if connected
            else "no voters will be available"
        )
        return f"Quorum will be lost: {left}, {impact}"
    writable = _largest_writable_group_size(after)
    if writable < needed <= _largest_writable_group_size(roster):
        count = f"Only {writable} of {voters}" if writable else f"None of the {voters}"
        return f"{count} voters will be able to write to disk, {impact}"
    return None


def _warning_for_remove(targets: tuple[NodeId, ...], roster: Roster) -> str | None:
    """Return a warning if too few of the remaining voters are running to form a quorum."""
    staying = [node for node in roster.voters if node not in targets]
    running = [node for node in staying if node in roster.running]
    needed = len(staying) // 2 + 1
    if not staying or len(running) >= needed:
        return None  # the leader rejects the removal of all voters
    return f"Quorum will be lost (remaining voters: {len(staying)}, running: {len(running)}, needed: {needed})."


def _largest_connected_group_size(roster: Roster) -> int:
    """Return the largest number of voters that one running voter can reach in both directions, counting itself."""
    return max(map(len, _voters_reached(roster)), default=0)


def _largest_writable_group_size(roster: Roster) -> int:
    """Return the same count as `_largest_connected_group_size`, but only of voters whose disk works."""
    # The voter that reaches the others does not need a working disk itself.
    return max((sum(node not in roster.diskless for node in group) for group in _voters_reached(roster)), default=0)


def _voters_reached(roster: Roster) -> list[list[NodeId]]:
    """Return, for each running voter, the running voters that it reaches in both directions."""
    working = [node for node in roster.voters if node in roster.running]
    blocked = {*roster.severed}
    return [reachable_both_ways(node, working, blocked) for node in working]


def _warning_for_wipe(targets: tuple[NodeId, ...], roster: Roster) -> str:
    voters = [node for node in targets if node in roster.voters]
    names = ", ".join(targets)
    disks = "disk" if len(targets) == 1 else "disks"
    if not voters:
        return f"Erases the {disks} of {names}. This cannot be undone."
    if len(voters) >= roster.quorum:
        return (
            f"Erases the {disks} of {names}, a quorum ({len(voters)} of {len(roster.voters)} voters). "
            "Acknowledged writes will be lost, and this cannot be undone."
        )
    what = f"Erases the log, term and vote of {names}. After a restart, the node"
    if len(targets) > 1:
        what = f"Erases the logs, terms and votes of {names}. After a restart, a node"
    return f"{what} may vote twice in one term, so acknowledged writes can be lost. This cannot be undone."
