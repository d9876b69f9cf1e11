"""Backward-compatible implementations of functions and classes that were removed from the released Python API.

`cluster.compat.table` redirects the removed names to this module; no other code uses it. The names of methods,
parameters and attributes are those of the earlier release, and must not change.

The functions with a `self` parameter stand in for a removed method and a removed property of `Raft`.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.check.models import State
from cluster.check.operations import NEVER, Operation
from cluster.check.register_checker import RegisterChecker
from cluster.check.violation import VIOLATED
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Pair, Roster
from cluster.core.raft.machine import Raft
from cluster.core.raft.ready import ChangeMembership
from cluster.core.raft.reconfiguration import change_rejection_reason
from cluster.core.types import NodeId


class Quick:
    """An incremental linearizability check of the operations on one register. `RegisterChecker` replaces it.

    The constructor takes the history to check, and the register's initial value as `state`. That argument is unrelated
    to the attribute of the same name.

    Attributes:
        state: The verdict: "ok", "violated" or "unknown", or "" while the check is incomplete.
        place: After a violation, the position in the history at which it was found.
    """

    def __init__(self, operations: Sequence[Operation], state: State = None) -> None:
        self._checker = RegisterChecker(operations, (state,))
        self.state = ""
        self.place = NEVER

    @property
    def steps(self) -> int:
        """The number of search steps spent so far."""
        return self._checker.steps

    def hear(self, steps: int) -> None:
        """Continue the check for at most `steps` search steps."""
        if not self.state:
            self._checker.advance(steps)
            self._copy_verdict()

    def hear_all(self) -> None:
        """Continue the check until there is a verdict."""
        self._checker.run_to_completion()
        self._copy_verdict()

    def _copy_verdict(self) -> None:
        self.state = self._checker.verdict or ""
        if self.state == VIOLATED:
            self.place = self._checker.violation_position


def canonical(command: BaseCommand) -> str:
    """Format a command as text that parses to the same command."""
    return command.canonical()


def verb_of(command: BaseCommand) -> str:
    return command.verb


def resolved(command: BaseCommand, roster: Roster) -> BaseCommand:
    """Replace the roles in a command, such as `leader`, by node ids. Raise `UsageError` if that is not possible."""
    return command.resolved(roster)


def targets_of(command: BaseCommand, roster: Roster) -> tuple[NodeId, ...]:
    """Return the nodes that a command affects. `command` must be a result of `resolved`."""
    return command.affected_nodes(roster)


def pairs_of(command: BaseCommand, roster: Roster) -> tuple[Pair, ...]:
    """Return the directed links that a command affects. `command` must be a result of `resolved`."""
    return command.affected_links(roster)


def raft_against(self: Raft, change: ChangeMembership) -> str:
    """Return why the membership change would be rejected now, or "" if it can start."""
    return change_rejection_reason(self.state, change)


def _transfer_target(self: Raft) -> NodeId | None:
    """Return the target of the leadership transfer in progress, if there is one."""
    transfer = self.state.transfer
    return None if transfer is None else transfer.target


raft_transfer_target = property(_transfer_target)
