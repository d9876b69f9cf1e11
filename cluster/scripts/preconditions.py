"""Checks the preconditions of operator commands such as `restart` and `heal`, in real and simulated clusters.

The functions raise `UsageError` to reject a command, and `AlreadySatisfied` (a success) if its goal already holds.
For example, if no node is down, `restart all` succeeds, but `restart n3` is rejected, because the user probably meant
another node.

`requested` is the command as typed, and `resolved` is the same command with node names in place of roles such as
`leader`.
"""

from collections.abc import Container, Sequence, Sized

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.commands.targets import format_targets
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.telemetry.event_types.command_outcome import AlreadySatisfied
from cluster.telemetry.leader_request import future_voters
from cluster.telemetry.view import ClusterView

_GROUP_TARGETS = frozenset(("followers", "minority", "majority", "rest", "all"))


def omit_down_targets(fault: model.Fault, down: Container[NodeId]) -> model.Fault:
    """Limit a resolved pause or crash to the targets that are not already down. Return other faults unchanged."""
    # The machine of a node that is already down can still lose power.
    if not isinstance(fault, model.Pause | model.Crash) or isinstance(fault, model.Power):
        return fault
    targets = tuple(node for node in fault.targets if node not in down)
    if not targets:
        raise UsageError(f"{_subject_with_verb(fault.targets)} already down")
    return replace(fault, targets=targets)


def select_restart_targets(
    requested: model.Restart, resolved: model.Restart, down: Container[NodeId]
) -> tuple[NodeId, ...]:
    """Return the targets of a restart that are down."""
    targets = tuple(node for node in resolved.targets if node in down)
    if targets:
        return targets
    if _GROUP_TARGETS.issuperset(requested.targets):
        raise AlreadySatisfied("no node is down")
    raise UsageError(
        f"{_subject_with_verb(resolved.targets)} not down: use 'crash' first, or use 'resume' for a paused node"
    )


def select_resume_targets(
    requested: model.Resume, resolved: model.Resume, paused: Container[NodeId]
) -> tuple[NodeId, ...]:
    """Return the targets of a `resume` that are paused."""
    targets = tuple(node for node in resolved.targets if node in paused)
    if targets:
        return targets
    if _GROUP_TARGETS.issuperset(requested.targets):
        raise AlreadySatisfied("no node is paused")
    raise UsageError(f"{_subject_with_verb(resolved.targets)} not paused")


def check_heal(requested: model.Heal, resolved: model.Heal, matching_faults: Sized) -> None:
    """Check that a `heal` matches an active fault.

    If none matches, raise `UsageError` for a specific target such as `heal n3`, and `AlreadySatisfied` for a plain
    `heal` or a group such as `heal followers`.
    """
    if len(matching_faults):
        return
    if not requested.targets:
        raise AlreadySatisfied("no active faults")
    if _GROUP_TARGETS.issuperset(requested.targets):
        raise AlreadySatisfied("no fault affects these nodes")
    raise UsageError(f"no fault affects {', '.join(resolved.targets)}")


def check_wipe(wipe: model.Wipe, nodes_with_process: Container[NodeId]) -> None:
    """Raise `UsageError` if a target still has a process."""
    up = [node for node in wipe.targets if node in nodes_with_process]
    if up:
        raise UsageError(f"{_subject_with_verb(up)} still running: use 'crash' before 'wipe'")


def check_transfer(transfer: model.Transfer, roster: Roster) -> None:
    """Check that a leadership transfer targets exactly one voter. Raise `AlreadySatisfied` if that voter leads."""
    if len(transfer.targets) != 1:
        raise UsageError(f"'transfer' takes one node, got {len(transfer.targets)}")
    target = transfer.targets[0]
    if roster.leader == target:
        raise AlreadySatisfied(f"{target} is already the leader")
    if target not in roster.voters:
        raise UsageError(f"{target} is not a voter and cannot become leader")


def check_timeout(timeout: model.Timeout, roster: Roster) -> None:
    """Raise `UsageError` if a resolved target is down, paused or the leader. A node may have further objections."""
    for node in timeout.targets:
        if node not in roster.running:
            state, remedy = ("down", "restart") if node in roster.down else ("paused", "resume")
            raise UsageError(f"{node} is {state} and cannot time out: run '{remedy} {node}' first")
        if node == roster.leader:
            raise UsageError(f"{node} is the leader, so it has no election timer")


def check_replace(change: model.Replace, view: ClusterView) -> None:
    """Raise `UsageError` unless the target is a single voter."""
    if len(change.targets) != 1:
        raise UsageError(f"'replace' takes one voter at a time, got {len(change.targets)}")
    initial_voters = view.lab.voters if view.lab else ()
    if change.targets[0] not in (future_voters(view.group.membership) if view.group else initial_voters):
        raise UsageError(f"cannot replace {change.targets[0]}: it is not a voter")


def check_forget(forget: model.Forget, down: Container[NodeId], members: Container[NodeId]) -> None:
    """Raise `UsageError` unless every target is down and is not one of the Raft `members`."""
    running = [node for node in forget.targets if node not in down]
    remaining = [node for node in forget.targets if node in members]
    crash = f"'crash {format_targets(tuple(running))}'"
    remove = f"'remove {format_targets(tuple(remaining))}'"
    if running:
        steps = f"{remove} and {crash}" if remaining else crash
        raise UsageError(f"{_subject_with_verb(running)} not down: run {steps} first")
    if remaining:
        raise UsageError(f"{_subject_with_verb(remaining)} still in the Raft membership: run {remove} first")


def select_rumour_origins(rumour: model.Rumour, roster: Roster) -> tuple[NodeId, ...]:
    """Return the nodes at which a resolved rumor may start. Raise `UsageError` if its origin is not running."""
    node = rumour.origin
    if node and node not in roster.running:
        state, remedy = ("down", "restart") if node in roster.down else ("paused", "resume")
        raise UsageError(f"{node} is {state} and cannot start a rumor: run '{remedy} {node}', or name another node")
    return (node,) if node else roster.running


def _subject_with_verb(nodes: Sequence[NodeId]) -> str:
    """Return "n1 is" or "n1, n2 are"."""
    return f"{', '.join(nodes)} {'are' if len(nodes) > 1 else 'is'}"
