"""Routes client requests to the Raft leader.

A request goes to the last known leader. If that node rejects it and names another leader, it is resent there. If the
node does not respond or knows no leader, the next request goes to another node.

Invariants:
- An operation is resent only after a definite "not leader" rejection. It is then resent without delay, at most
  `_REDIRECTS_MAX` times.
- If no known voter responds, the other nodes are tried, because membership changes may have replaced all voters.
"""

from functools import partial

from cluster.core.kv.ops import Operation, Reply, Watch
from cluster.core.types import MS, Micros, NodeId, Rng
from cluster.lab.workload.client_network import ClientNetwork
from cluster.lab.workload.connection import Connection
from cluster.lab.workload.watch_stream import WatchStream

_REDIRECTS_MAX = 3
# The lower bound on the timeout of a single request.
_SHORTEST_TIMEOUT_US: Micros = 20 * MS


class Router:
    """One client's connections to all nodes, opened on first use. The next request goes to the node `target`."""

    def __init__(
        self, client: str, members: dict[NodeId, int], voters: tuple[NodeId, ...], secret: bytes, rng: Rng
    ) -> None:
        self._client = client
        self._secret = secret
        self._connections: dict[NodeId, Connection] = {}
        self._voters = list(voters)
        self._unresponsive_nodes: set[NodeId] = set()  # since the last successful request
        self.update_members(members)
        self._rng = rng
        self._network: ClientNetwork | None = None
        self._zone = ""
        self.target: NodeId = self._choose_node(excluding=None)

    def update_members(self, members: dict[NodeId, int], voters: tuple[NodeId, ...] = ()) -> None:
        """Add new nodes with their ports and replace the voters. Empty `voters` keeps the current ones."""
        for node, port in members.items():
            if node not in self._connections:
                self._connections[node] = Connection(self._client, port, self._secret)
        self._voters = [node for node in voters if node in self._connections] or self._voters

    def place(self, zone: str, network: ClientNetwork, client_number: int) -> None:
        """Send from `zone`. A new client starts at a voter nearby, so that the first redirect costs no round trip."""
        nearby = [voter for voter in self._voters if network.zones.zone_of(voter) == zone]
        if nearby and not self._zone:
            self.target = nearby[client_number % len(nearby)]
        self._zone = zone
        self._network = network

    async def request_from(self, node: NodeId, operation: Operation, timeout_us: Micros) -> Reply:
        """Send an operation to one node, and return its reply even if that is a redirect."""
        connection = self._connections[node]
        timeout_us = max(timeout_us, _SHORTEST_TIMEOUT_US)
        if self._network is None:
            return await connection.request(operation, timeout_us)
        return await self._network.carry(self._zone, node, partial(connection.request, operation), timeout_us)

    async def request(self, operation: Operation, timeout_us: Micros) -> tuple[Reply, NodeId]:
        """Send an operation, following redirects. Return the reply and the last node tried."""
        reply = Reply("fail", error="no node was contacted")
        recipient = self.target
        for _ in range(_REDIRECTS_MAX + 1):
            recipient = self.target
            reply = await self.request_from(recipient, operation, timeout_us)
            if reply.outcome == "ok":
                if self._unresponsive_nodes:
                    self._unresponsive_nodes.clear()
                return reply, recipient
            if reply.outcome == "unknown" or not self._connections[recipient].connected:
                self._unresponsive_nodes.add(recipient)
                self.target = self._choose_node(excluding=recipient)
                return reply, recipient
            if reply.leader == recipient or reply.leader not in self._connections:
                self.target = self._choose_node(excluding=recipient)
                return reply, recipient
            self.target = reply.leader
        return reply, recipient

    async def watch(self, watch: Watch, timeout_us: Micros) -> WatchStream:
        """Start a watch on the current target; any voter can serve it. If connecting fails, change the target."""
        recipient = self.target
        stream = await self._connections[recipient].watch(watch, max(timeout_us, _SHORTEST_TIMEOUT_US))
        if not self._connections[recipient].connected:
            self._unresponsive_nodes.add(recipient)
            self.target = self._choose_node(excluding=recipient)
        return stream

    def _choose_node(self, excluding: NodeId | None) -> NodeId:
        others = [node for node in self._voters if node != excluding and node not in self._unresponsive_nodes]
        if not others and self._unresponsive_nodes:  # try the non-voters, then the voters again
            self._unresponsive_nodes.clear()
            others = [node for node in self._connections if node != excluding and node not in self._voters]
        others = others or [node for node in self._voters if node != excluding] or self._voters
        return others[self._rng.randrange(len(others))]

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
