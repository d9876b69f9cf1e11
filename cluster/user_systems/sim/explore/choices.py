"""`Exploration`: the workloads, settings and actions from which each seed of `sim --explore` chooses."""

from collections.abc import Sequence

import msgspec

from cluster.core.types import NodeId
from cluster.server_file.model import Server


class Exploration(msgspec.Struct, frozen=True, kw_only=True):
    """Without `workloads`, every seed has the plan's.

    Attributes:
        layouts: The outline of the servers for each "NAME=VALUE" that changes it, such as "members=5".
        actions: The default ones. Damage is not among them, because few systems promise to survive it.
        member_actions: Those that take a server out of its cluster.
    """

    workloads: tuple[str, ...] = ()
    params: dict[str, tuple[str, ...]] = {}
    layouts: dict[str, tuple[Server, ...]] = {}
    actions: tuple[str, ...] = ()
    costly_actions: tuple[str, ...] = ()
    member_actions: tuple[str, ...] = ()
    milestones: tuple[str, ...] = ()
    varies_duration: bool = True
    varies_clients: bool = True

    def find_largest_cluster(self, default: Sequence[NodeId]) -> Sequence[NodeId]:
        variants = ([server.node for server in servers] for servers in self.layouts.values())
        return max([default, *variants], key=len)
