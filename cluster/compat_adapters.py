"""Backward-compatible implementations of functions and classes that were removed from the released Python API.

`cluster.compat.table` redirects the removed names to this module; no other code uses it. The released names must not
change. Their replacements are:

| Released name                | Replacement                                 |
|------------------------------|---------------------------------------------|
| `Quick`                      | `RegisterChecker`                           |
| `Quick.hear`, `hear_all`     | `advance`, `run_to_completion`              |
| `Quick.state`, `place`       | `verdict`, `violation_position`             |
| `canonical`, `resolved`      | The `BaseCommand` methods of the same names |
| `verb_of`                    | `BaseCommand.verb`                          |
| `targets_of`, `pairs_of`     | `affected_nodes`, `affected_links`          |
| `Raft.against`               | `change_rejection_reason`                   |
| `Raft.transfer_target`       | `Raft.state.transfer.target`                |
"""

from collections.abc import Sequence

from cluster.check.models import Value
from cluster.check.operations import NEVER, Operation
from cluster.check.register.register_checker import RegisterChecker
from cluster.check.violation import VIOLATED
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Pair, Roster
from cluster.core.raft.machine import Raft
from cluster.core.raft.ready import ChangeMembership, TransferLeadership
from cluster.core.raft.reconfiguration import change_rejection_reason
from cluster.core.types import NodeId


class Quick:
    """The released interface of `RegisterChecker`: an incremental linearizability check of one register.

    Args:
        state: The register's initial value. It is unrelated to the attribute `state`.

    Attributes:
        state: The verdict: "ok", "violated" or "unknown", or "" while the check is incomplete.
        place: The position of the violation in the history, if there is one.
    """

    def __init__(self, operations: Sequence[Operation], state: Value = None) -> None:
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
    """Implement `Raft.against`: return why a membership change would be rejected now, or "" if it can start."""
    return change_rejection_reason(self.state, change)


def raft_check(self: Raft, wish: ChangeMembership | TransferLeadership) -> None:
    """Implement `Raft.check`, the released form of `Raft.validate`."""
    self.validate(wish)


def _transfer_target(self: Raft) -> NodeId | None:
    """Implement `Raft.transfer_target`: return the target of the leadership transfer in progress, if any."""
    transfer = self.state.transfer
    return None if transfer is None else transfer.target


raft_transfer_target = property(_transfer_target)
