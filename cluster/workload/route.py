"""Which node to ask: whoever led last, then whom a refusal names, then somebody else.

Law 1: an operation is sent at most once; only a definite "not leader" is asked again elsewhere, a few times, at once.
Law 2: a group may lose all the voters that a client knows: when none of them answers, any other node is asked who leads.
"""

from __future__ import annotations

from cluster.core.kv.ops import Operation, Reply, Watch
from cluster.core.types import MS, Dice, Micros, NodeId
from cluster.workload.connection import Connection
from cluster.workload.stream import WatchStream

_REDIRECTS_MAX = 3
# One node that accepts and never answers must not eat the whole time-out of a request that was never sent.
_SHORTEST_TIMEOUT_US: Micros = 20 * MS


class Route:
    """Connections to all nodes, made when they are first needed. Voters are asked first; whoever a refusal names, next."""

    def __init__(
        self, client: str, members: dict[NodeId, int], voters: tuple[NodeId, ...], secret: bytes, dice: Dice
    ) -> None:
        self._client = client
        self._secret = secret
        self._connections: dict[NodeId, Connection] = {}
        self._voters = list(voters)
        self._unresponsive_nodes: set[NodeId] = set()  # asked in vain since somebody answered
        self.meet(members)
        self._dice = dice
        self.target: NodeId = self._choose_node(but=None)

    def meet(self, members: dict[NodeId, int], voters: tuple[NodeId, ...] = ()) -> None:
        """These nodes are there, at these ports, and `voters` vote now; none named: the same as before."""
        for node, port in members.items():
            if node not in self._connections:
                self._connections[node] = Connection(self._client, port, self._secret)
        self._voters = [node for node in voters if node in self._connections] or self._voters

    async def ask(self, operation: Operation, timeout_us: Micros) -> tuple[Reply, NodeId]:
        """The reply, and the node that gave it (or was asked last)."""
        reply = Reply("fail", error="nobody was asked")
        asked = self.target
        for _ in range(_REDIRECTS_MAX + 1):
            asked = self.target
            reply = await self._connections[asked].request(operation, max(timeout_us, _SHORTEST_TIMEOUT_US))
            if reply.outcome == "ok":
                if self._unresponsive_nodes:
                    self._unresponsive_nodes.clear()
                return reply, asked
            if reply.outcome == "unknown" or not self._connections[asked].connected:
                self._unresponsive_nodes.add(asked)
                self.target = self._choose_node(but=asked)
                return reply, asked
            if reply.leader == asked or reply.leader not in self._connections:
                self.target = self._choose_node(but=asked)
                return reply, asked
            self.target = reply.leader
        return reply, asked

    async def watch(self, watch: Watch, timeout_us: Micros) -> WatchStream:
        """A watch at whoever is asked now; any voter can tell it, and the next one is told by another."""
        asked = self.target
        stream = await self._connections[asked].watch(watch, max(timeout_us, _SHORTEST_TIMEOUT_US))
        if not self._connections[asked].connected:
            self._unresponsive_nodes.add(asked)
            self.target = self._choose_node(but=asked)
        return stream

    def _choose_node(self, but: NodeId | None) -> NodeId:
        others = [node for node in self._voters if node != but and node not in self._unresponsive_nodes]
        if not others and self._unresponsive_nodes:  # law 2; the voters get another chance after that
            self._unresponsive_nodes.clear()
            others = [node for node in self._connections if node != but and node not in self._voters]
        others = others or [node for node in self._voters if node != but] or self._voters
        return others[self._dice.randrange(len(others))]

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
