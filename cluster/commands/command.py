"""The base classes of the commands that an operator sends to a lab or an incident run, such as `crash leader`.

Invariants:
- A parsed command holds target expressions: node names, or roles such as `leader`. Roles are resolved to nodes when the
  command runs, never when it is parsed.
- A resolved command names concrete nodes, so its text records exactly what a fault affected.
"""

from collections.abc import Sequence
from typing import Self

import msgspec

from cluster.commands.quantities import format_exact_duration
from cluster.commands.roster import Pair, Roster, resolve
from cluster.commands.targets import Targets, format_targets
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.types import Micros, NodeId, sorted_by_number


class BaseCommand(msgspec.Struct, frozen=True):
    """The base class of all commands. By default, a command affects no node.

    The methods that list affected nodes and links are valid only on the result of `resolved`. A `Roster` lists
    the nodes of the cluster and their current roles.
    """

    def canonical(self) -> str:
        """Format the command as a line that parses back to an equal command."""
        raise NotImplementedError

    @property
    def verb(self) -> str:
        """The command's first word, as stored in events and files. For example, `partition` is stored as "cut"."""
        return self.canonical().split(" ", 1)[0]

    def target_expressions(self) -> tuple[Targets, ...]:
        return ()

    @property
    def has_random_target(self) -> bool:
        """Whether a target is `any`, which picks a random node when the command runs."""
        return any("any" in targets for targets in self.target_expressions())

    def resolved(self, roster: Roster) -> Self:
        """Return a copy with roles replaced by nodes. Raises `UsageError` if a target matches nothing."""
        return self

    def affected_nodes(self, roster: Roster) -> tuple[NodeId, ...]:
        """Return the affected nodes. Fault lists show them, and `heal n1` ends the faults that affect n1."""
        return ()

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        """Return the affected directed links, without duplicates."""
        return ()

    @property
    def blocks_links(self) -> bool:
        """Whether the affected links drop all messages."""
        return False

    def stopped_nodes(self) -> tuple[NodeId, ...]:
        """Return the nodes whose processes do not run while the fault lasts, as after `pause` or `crash`."""
        return ()

    def nodes_with_failed_disk(self) -> tuple[NodeId, ...]:
        """Return the nodes that keep running, but cannot write to disk while the fault lasts."""
        return ()

    def predicted_effect(self) -> str:
        """Describe the command's effect in one sentence, or return "" if it is obvious."""
        return ""


class NodeCommand(BaseCommand, frozen=True):
    """A command that names nodes."""

    targets: Targets

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.targets,)

    def resolved(self, roster: Roster) -> Self:
        return msgspec.structs.replace(self, targets=resolve(self.targets, roster))

    def affected_nodes(self, roster: Roster) -> tuple[NodeId, ...]:
        return self.targets

    @property
    def targets_text(self) -> str:
        return format_targets(self.targets)


def duration_suffix(for_us: Micros) -> str:
    """Format the " for 3s" suffix of a fault, or return "" for 0, which means the default duration."""
    return f" for {format_exact_duration(for_us)}" if for_us else ""


def check_resolvable(command: BaseCommand, nodes: Sequence[NodeId], zones: Zones = NO_ZONES) -> None:
    """Raise `UsageError` if a target matches none of `nodes`. To resolve roles, assume that the first node leads."""
    known = tuple(sorted_by_number(nodes))
    command.resolved(Roster(nodes=known, voters=known, leader=known[0] if known else None, zones=zones))
