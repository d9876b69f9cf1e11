"""What a command would cost, computed before it is done: the sentence of the dashboard's dialog.

Law 1: None means: reversible, and the quorum stays (or was lost already). It is arithmetic on the roster, never a guess.
Law 2: of `any` it names nobody: whoever may be drawn is considered, and the gravest is said.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster, reachable_both_ways
from cluster.core.errors import UsageError
from cluster.core.types import NodeId


def consequence(command: BaseCommand, roster: Roster) -> str | None:
    """What to say when the command would lose the quorum or data, None otherwise. Raises `UsageError` like `resolve`."""
    if isinstance(command, model.Every):
        command.resolved(roster)
        return consequence(command.command, roster)
    if not command.drawn:
        return _consequence_now(command, roster)
    if isinstance(command, model.Wipe):
        return "Erases the disk of a randomly chosen node. This cannot be undone."
    sentences = list[str]()
    refused = list[UsageError]()
    draws = range(max(1, len(roster.running)))
    for draw in draws:
        try:
            sentences += filter(None, [_consequence_now(command, replace(roster, draw=draw))])
        except UsageError as error:
            refused.append(error)
    if len(refused) == len(draws):
        raise refused[0]
    return f"'any' picks a random node. Worst case: {sentences[0]}" if sentences else None


def _consequence_now(command: BaseCommand, roster: Roster) -> str | None:
    concrete = command.resolved(roster)
    match concrete:
        case model.Wipe(targets=targets):
            return _consequence_of_wipe(targets, roster)
        case model.Reset():
            return "Deletes all data on every node and restarts all processes. This cannot be undone."
        case model.Freeze():
            return None
        case model.Remove(targets=targets):
            return _consequence_of_remove(targets, roster)
    severed = (*roster.severed, *(concrete.links_touched(roster) if concrete.cuts else ()))
    after = replace(
        roster,
        paused=(*roster.paused, *concrete.silenced()),
        severed=severed,
        diskless=(*roster.diskless, *concrete.diskless()),
    )
    needed = roster.quorum
    voters = len(roster.voters)
    back = "the fault ends" if not isinstance(concrete, model.Crash) else "enough nodes restart"
    if _largest_connected_group(after) < needed <= _largest_connected_group(roster):
        left = (
            f"at most {_largest_connected_group(after)} of {voters} voters stay connected"
            if _largest_connected_group(after)
            else "no voter is left"
        )
        return f"Quorum will be lost: {left}, and {needed} are needed. No write can commit until {back}."
    if _largest_storing_group(after) < needed <= _largest_storing_group(roster):
        who = (
            f"Only {_largest_storing_group(after)} of {voters}"
            if _largest_storing_group(after)
            else f"None of the {voters}"
        )
        return f"{who} voters will be able to write to disk, and {needed} are needed. No write can commit until {back}."
    return None


def _consequence_of_remove(targets: tuple[NodeId, ...], roster: Roster) -> str | None:
    """The group that stays must be able to decide without those who leave."""
    stay = [node for node in roster.voters if node not in targets]
    running = [node for node in stay if node in roster.running]
    needed = len(stay) // 2 + 1
    if not stay or len(running) >= needed:
        return None  # nobody staying at all is refused by the leader
    return (
        f"{len(running)} of the {len(stay)} remaining voters are running and {needed} are needed: quorum will be lost."
    )


def _largest_connected_group(roster: Roster) -> int:
    """Voters on the best side: the most that one working voter still reaches in both directions, itself included."""
    return max(map(len, _voters_reached(roster)), default=0)


def _largest_storing_group(roster: Roster) -> int:
    """The same, of those whose disks take writes: the leader's own may be the one that does not."""
    return max((sum(node not in roster.diskless for node in group) for group in _voters_reached(roster)), default=0)


def _voters_reached(roster: Roster) -> list[list[NodeId]]:
    """Whom each working voter reaches."""
    working = [node for node in roster.voters if node in roster.running]
    cut = {*roster.severed}
    return [reachable_both_ways(node, working, cut) for node in working]


def _consequence_of_wipe(targets: tuple[NodeId, ...], roster: Roster) -> str:
    voters = [node for node in targets if node in roster.voters]
    who = ", ".join(targets)
    if not voters:
        return f"Erases the {'disk' if len(targets) == 1 else 'disks'} of {who}. This cannot be undone."
    if len(voters) >= roster.quorum:
        return (
            f"Erases the {'disk' if len(targets) == 1 else 'disks'} of {who}: a quorum ({len(voters)} of {len(roster.voters)} voters). "
            "Acknowledged writes will be lost, and this cannot be undone."
        )
    what = f"Erases the log, term and vote of {who}. After a restart it"
    if len(targets) > 1:
        what = f"Erases the logs, terms and votes of {who}. After a restart a node"
    return f"{what} may vote twice in one term, so acknowledged writes can be lost. This cannot be undone."
