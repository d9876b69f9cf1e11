"""The gossip state machine, which spreads each node's state to all other nodes.

Each node keeps a copy of every node's state (an `EndpointState`). In each round, it starts an exchange with a few
random peers:
1. SYN: the node sends the digests of its copies.
2. ACK: the peer sends deltas for the node's older copies, and requests updates for its own older copies.
3. ACK2: the node sends the requested deltas.

An *offer* is a local copy that is newer than the peer's. A message carries deltas for as many offers as fit in it.

Invariants:
- Only a node itself modifies its state. Other nodes relay the changes in order.
- The first copy of a node's state is no evidence that the node is alive. Only a later increase of its generation or
  heartbeat is.
"""

from collections.abc import Iterable
from math import ceil, log

from cluster.core.gossip.deltas import NODE_ID_BYTES_MAX, Offer, pack_deltas
from cluster.core.gossip.key_workload import WORKLOAD_PREFIX, next_key_change
from cluster.core.gossip.messages import Ack, Ack2, Delta, Digest, GossipMessage, KeyValue, Push, Syn
from cluster.core.gossip.ready import (
    DeleteKey,
    GossipInput,
    GossipReady,
    GossipReceived,
    RemoveNode,
    RumourReceived,
    SetKey,
)
from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.gossip.state import EndpointState
from cluster.core.gossip.status import DetectorSettings, GossipStatus, WorkloadKeys
from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.types import DATAGRAM_BYTES_MAX, NODES_MAX, Micros, NodeId, Rng

# Upper bounds on encoded sizes: a node name, integers of nine bytes, and framing.
DIGEST_BYTES_MAX = NODE_ID_BYTES_MAX + 40
ENVELOPE_BYTES_MAX = 256  # a datagram without its digests and deltas
# The largest increase of a generation that is accepted: a year in seconds, as in Cassandra. Without this limit, a
# corrupt generation would permanently outrank the real one.
GENERATION_LEAP_MAX = 365 * 24 * 3_600
# A key with this name or prefix ("rumour/7") is a *rumour*: a test value that shows how fast gossip spreads. Its
# arrival at a node is reported as `RumourReceived`.
RUMOUR = "rumour"
# The injected bug `purge_tombstones_early` assumes that every peer has received a tombstone after this many rounds.
EARLY_PURGE_ROUNDS = 5


def minimum_rounds(nodes: int, fanout: int) -> int:
    """Return how many rounds an update needs to reach all nodes in the best case, in which no node gets it twice."""
    return 0 if nodes < 2 else ceil(log(nodes, 1 + fanout) - 1e-9)


class Gossip:
    """The gossip state machine of one node.

    Args:
        members: The initial peers. Others are discovered through gossip.
        generation: A restart counter, or the start time in seconds. A finer unit could exceed `GENERATION_LEAP_MAX`.
        dice: The random number generator.
        seeds: Nodes that are also contacted occasionally, so that disconnected groups of nodes find each other.
        nodes_max: The maximum number of known nodes.
        is_closed: Whether to accept only the state of `members` and of nodes passed to `add_peers`. A removed node
            then stays removed even after its quarantine, however long a peer keeps mentioning it.
        datagram_bytes_max: The transport's size limit for a whole message, which must fit `policy.mtu_bytes` of deltas
            and one digest per node. The default is `DATAGRAM_BYTES_MAX`, enlarged if `nodes_max` exceeds `NODES_MAX`.
    """

    def __init__(
        self,
        node: NodeId,
        members: Iterable[NodeId],
        generation: int,
        policy: GossipPolicy,
        dice: Rng,
        seeds: Iterable[NodeId] = (),
        *,
        nodes_max: int = NODES_MAX,
        datagram_bytes_max: int | None = None,
        is_closed: bool = False,
    ) -> None:
        if datagram_bytes_max is None:
            datagram_bytes_max = DATAGRAM_BYTES_MAX + max(0, nodes_max - NODES_MAX) * DIGEST_BYTES_MAX
        self._mtu_bytes_max = datagram_bytes_max - nodes_max * DIGEST_BYTES_MAX - ENVELOPE_BYTES_MAX
        assert policy.mtu_bytes <= self._mtu_bytes_max, "deltas and digests share a datagram"
        self._nodes_max = nodes_max
        self._is_closed = is_closed
        self.node = node
        self.rounds = 0
        self.refused = 0  # how often a node or generation was rejected
        self._policy = policy
        self._rng = dice
        self._own_state = EndpointState(node, 1 if policy.reuse_generation else generation)
        self._endpoints: dict[NodeId, EndpointState] = {node: self._own_state}
        self._members = [member for member in dict.fromkeys(members) if member != node]
        self._seeds = [seed for seed in dict.fromkeys(seeds) if seed != node]
        self._unreachable: frozenset[NodeId] = frozenset()
        self._removed: dict[NodeId, tuple[int, Micros]] = {}  # removed node -> (generation, end of quarantine)
        self._peers: set[NodeId] = set()
        self._reachable_peers: list[NodeId] = []
        self._unreachable_peers: list[NodeId] = []
        self._classify_peers()
        self._next_round_us: Micros = 0
        self._planned_targets: list[NodeId] = []

    # ---- read-only --------------------------------------------------------------------------------------------------

    @property
    def policy(self) -> GossipPolicy:
        return self._policy

    def deadline(self) -> Micros:
        """Return the time at which the next round is due."""
        return self._next_round_us

    def nodes(self) -> list[NodeId]:
        """Return all known nodes, starting with this one."""
        return list(self._endpoints)

    def generation_of(self, node: NodeId) -> int:
        """Return the generation of `node`, or 0 if the node is unknown."""
        endpoint = self._endpoints.get(node)
        return endpoint.generation if endpoint else 0

    def heartbeat_of(self, node: NodeId) -> int:
        endpoint = self._endpoints.get(node)
        return endpoint.heartbeat if endpoint else 0

    def version_of(self, node: NodeId) -> int:
        endpoint = self._endpoints.get(node)
        return endpoint.max_version if endpoint else 0

    def keys_of(self, node: NodeId) -> dict[str, str]:
        """Return the keys and values of `node` in write order, without tombstones."""
        endpoint = self._endpoints.get(node)
        return {entry.key: entry.value for entry in endpoint.keys.values() if not entry.deleted} if endpoint else {}

    def digests(self) -> tuple[Digest, ...]:
        """Return the digest of every known node."""
        # Digests are cached: each is the same object for as long as its state is unchanged.
        return tuple([endpoint.digest() for endpoint in self._endpoints.values()])

    def status(self, detect: DetectPolicy) -> GossipStatus:
        """Return the periodic report for the invariant monitors. `detect` is the node's failure detector policy."""
        workload_keys: list[WorkloadKeys] = []
        for endpoint in self._endpoints.values():
            keys = [key for key in endpoint.keys if key.startswith(WORKLOAD_PREFIX) and key not in endpoint.tombstones]
            if keys or endpoint.gc_version:
                workload_keys.append(WorkloadKeys(endpoint.node, endpoint.gc_version, tuple(keys)))
        own = self._own_state
        settings = DetectorSettings.from_policies(self._policy, detect)
        return GossipStatus(own.generation, own.heartbeat, own.max_version, settings, tuple(workload_keys))

    def inspect(self, node: NodeId) -> EndpointSnapshot | None:
        """Return a snapshot of the local copy of `node`'s state, or None if the node is unknown."""
        endpoint = self._endpoints.get(node)
        return None if endpoint is None else endpoint.snapshot()

    def inspect_all(self) -> tuple[EndpointSnapshot, ...]:
        """Return a snapshot of every known node's state, starting with this node."""
        return tuple([endpoint.snapshot() for endpoint in self._endpoints.values()])

    def peer_states(self) -> tuple[Delta, ...]:
        """Return the full state of all other nodes, for saving. To restore it, pass it to `step` in an `Ack2`."""
        return tuple(
            [endpoint.full_delta() for endpoint in self._endpoints.values() if endpoint is not self._own_state]
        )

    # ---- inputs -----------------------------------------------------------------------------------------------------

    def step(self, input: GossipInput, now: Micros) -> GossipReady:
        """Process one input, and return the messages to send and the events to report.

        Only `SetKey` can fail: it raises `UsageError` if a size or count limit is exceeded.
        """
        ready = GossipReady()
        if isinstance(input, GossipReceived):
            self._on_message(input.sender, input.message, now, ready)
        elif isinstance(input, SetKey):
            self._report_rumours(self.node, self.node, [self._own_state.put(input.key, input.value)], ready)
        elif isinstance(input, DeleteKey):
            self._own_state.delete(input.key, self._purge_time_us(now))
        elif isinstance(input, RemoveNode):
            self._remove_node(input, now)
        else:
            self._tick(now, ready)
        return ready

    def add_peers(self, nodes: Iterable[NodeId]) -> None:
        """Add `nodes` as peers, as if they had been among the initial `members`."""
        self._members += [node for node in dict.fromkeys(nodes) if node != self.node and node not in self._members]
        self._classify_peers()

    def retune(self, policy: GossipPolicy) -> None:
        """Replace the policy without moving the next round."""
        assert policy.mtu_bytes <= self._mtu_bytes_max, "a full message fits in a datagram"
        self._policy = policy

    def retune_and_reschedule(self, policy: GossipPolicy, now: Micros) -> None:
        """Replace the policy, and bring the next round forward if the interval became shorter."""
        if policy.interval_us < self._policy.interval_us and self._next_round_us > now:
            # The remaining wait shrinks in proportion, so nodes that are retuned together keep their different phases.
            self._next_round_us = now + (self._next_round_us - now) * policy.interval_us // self._policy.interval_us
        self.retune(policy)

    def plan_round(self, at_us: Micros, targets: Iterable[NodeId]) -> None:
        """Replace the random time and peers of the next round, so that a simulator can repeat a known run."""
        self._next_round_us = at_us
        self._planned_targets = [node for node in targets if node in self._peers]

    def set_unreachable(self, nodes: Iterable[NodeId]) -> None:
        """Set the nodes that the failure detector has marked down. They are contacted less often."""
        unreachable = frozenset(nodes)
        if unreachable != self._unreachable:
            self._unreachable = unreachable
            self._classify_peers()

    # ---- a round ----------------------------------------------------------------------------------------------------

    def _tick(self, now: Micros, ready: GossipReady) -> None:
        """Start a round if one is due: advance the heartbeat, purge expired state and contact peers."""
        if now < self._next_round_us:
            return
        interval = self._policy.interval_us
        if self.rounds == 0:
            # Add jitter, or nodes that start together would always gossip in the same millisecond.
            self._next_round_us = now + 1 + self._rng.randrange(interval)
        else:
            self._next_round_us = max(self._next_round_us + interval, now + interval // 2)
        self.rounds += 1
        if self._policy.heartbeats:
            self._own_state.advance_heartbeat(self._own_state.heartbeat + 1)
        for endpoint in self._endpoints.values():
            if endpoint.tombstones:
                endpoint.purge_tombstones(now, advance_gc_version=not self._policy.purge_tombstones_early)
        if self._policy.key_workload_rounds and self.rounds % self._policy.key_workload_rounds == 0:
            change = next_key_change(self._own_state.keys, self._own_state.max_version)
            if change is not None:
                self.step(change, now)
        if self._removed:
            self._removed = {node: entry for node, entry in self._removed.items() if entry[1] > now}
        targets = self._planned_targets or self._pick_targets()
        self._planned_targets = []
        ready.sends.extend(self._build_round_messages(targets))

    def _build_round_messages(self, targets: list[NodeId]) -> list[tuple[NodeId, GossipMessage]]:
        """Build the first message to each target: a SYN or, with the injected bug `random_entries`, a `Push`."""
        if 0 < self._policy.random_entries < len(self._endpoints):
            return [(target, self._build_push(pull=self._policy.pull)) for target in targets]
        message = self._build_push(pull=self._policy.pull) if self._policy.random_entries else Syn(self.digests())
        return [(target, message) for target in targets]

    def _pick_targets(self) -> list[NodeId]:
        """Pick `fanout` live peers, and sometimes an unreachable peer and a seed, as Cassandra's Gossiper does."""
        live = self._reachable_peers
        dead = self._unreachable_peers
        rng = self._rng
        targets = rng.sample(live, min(self._policy.fanout, len(live)))
        if dead and rng.random() < len(dead) / (len(live) + 1):
            targets.append(dead[rng.randrange(len(dead))])
        seeds = self._seeds
        if seeds and not any(seed in targets for seed in seeds):
            peers = len(live) + len(dead)
            if not peers or rng.random() < len(seeds) / peers:
                targets.append(seeds[rng.randrange(len(seeds))])
        return targets

    def _classify_peers(self) -> None:
        """Rebuild the lists of live and unreachable peers."""
        self._peers = {*self._members, *self._endpoints} - {self.node}
        peers = sorted(self._peers)
        self._reachable_peers = [peer for peer in peers if peer not in self._unreachable]
        self._unreachable_peers = [peer for peer in peers if peer in self._unreachable]

    def _build_push(self, *, pull: bool) -> Push:
        """Build a message with the state of random nodes (the injected bug `random_entries`)."""
        sampled = self._rng.sample(list(self._endpoints), min(self._policy.random_entries, len(self._endpoints)))
        return Push(pack_deltas([(self._endpoints[node], None) for node in sampled], self._policy.mtu_bytes), pull)

    # ---- the exchange -----------------------------------------------------------------------------------------------

    def _on_message(self, sender: NodeId, message: GossipMessage, now: Micros, ready: GossipReady) -> None:
        if isinstance(message, Syn):
            if self._policy.count_stale_heartbeats:
                ready.evidence += self._nodes_with_unchanged_heartbeat(message.digests)
            requests, offers = self._compare_digests(message.digests, now)
            deltas = pack_deltas(offers, self._policy.mtu_bytes) if self._policy.pull else ()
            if requests or deltas:
                ready.sends.append((sender, Ack(tuple(requests), deltas)))
        elif isinstance(message, Ack):
            self._merge(sender, message.deltas, now, ready)
            deltas = pack_deltas(self._offers_for_digests(message.digests), self._policy.mtu_bytes)
            if deltas:
                ready.sends.append((sender, Ack2(deltas)))
        else:
            self._merge(sender, message.deltas, now, ready)
            if isinstance(message, Push) and message.pull:
                ready.sends.append((sender, self._build_push(pull=False)))

    def _nodes_with_unchanged_heartbeat(self, digests: tuple[Digest, ...]) -> list[NodeId]:
        """Return the peers whose digest repeats the known heartbeat (the injected bug `count_stale_heartbeats`)."""
        return [
            digest.node
            for digest in digests[: self._nodes_max]
            if digest.node != self.node
            and digest.generation == self.generation_of(digest.node)
            and digest.heartbeat == self.heartbeat_of(digest.node)
        ]

    def _compare_digests(self, digests: tuple[Digest, ...], now: Micros) -> tuple[list[Digest], list[Offer]]:
        """Compare the local copies with a SYN. Return digests for the older copies, and offers for the newer ones."""
        states = self._endpoints
        requests: list[Digest] = []
        offers: list[Offer] = []
        for digest in digests[: self._nodes_max]:
            endpoint = states.get(digest.node)
            if endpoint is None or digest.generation > endpoint.generation:
                if self._should_accept(digest.node, digest.generation, now):
                    requests.append(Digest(digest.node, 0, 0, 0))
            elif digest.generation < endpoint.generation:
                offers.append((endpoint, None))
            else:
                heartbeat_lead = digest.heartbeat - endpoint.heartbeat
                version_lead = digest.max_version - endpoint.max_version
                if (heartbeat_lead > 0 or version_lead > 0) and endpoint is not self._own_state:
                    requests.append(endpoint.digest())
                if heartbeat_lead < 0 or version_lead < 0:
                    offers.append((endpoint, digest))
        if len(digests) < len(states) or any(digest.node not in states for digest in digests):
            mentioned = {digest.node for digest in digests}
            offers.extend((endpoint, None) for node, endpoint in states.items() if node not in mentioned)
        return requests, offers

    def _offers_for_digests(self, digests: tuple[Digest, ...]) -> list[Offer]:
        """Return an offer for each node whose state the peer requested in its ACK."""
        offers: list[Offer] = []
        for digest in digests[: self._nodes_max]:
            endpoint = self._endpoints.get(digest.node)
            if endpoint is not None and digest.generation <= endpoint.generation:
                offers.append((endpoint, digest if digest.generation == endpoint.generation else None))
        return offers

    def _merge(self, sender: NodeId, deltas: tuple[Delta, ...], now: Micros, ready: GossipReady) -> None:
        """Merge received deltas, and record the nodes whose generation or heartbeat advanced."""
        own = self._own_state
        states = self._endpoints
        for delta in deltas[: self._nodes_max]:
            endpoint = states.get(delta.node)
            if endpoint is own:
                continue  # only this node modifies its own state
            if endpoint is None or delta.generation > endpoint.generation:
                if not self._should_accept(delta.node, delta.generation, now):
                    continue
                if endpoint is not None:
                    ready.evidence.append(delta.node)
                endpoint = self._start_generation(delta)
            elif delta.generation < endpoint.generation:
                continue
            elif delta.heartbeat > endpoint.heartbeat:
                endpoint.advance_heartbeat(delta.heartbeat)
                ready.evidence.append(delta.node)
            if delta.keys or delta.max_version > endpoint.max_version:
                self._report_rumours(sender, delta.node, endpoint.merge(delta, self._purge_time_us(now)), ready)

    def _purge_time_us(self, now: Micros) -> Micros:
        policy = self._policy
        if policy.purge_tombstones_early:
            return now + min(policy.tombstone_grace_us, EARLY_PURGE_ROUNDS * policy.interval_us)
        return now + policy.tombstone_grace_us

    def _start_generation(self, delta: Delta) -> EndpointState:
        """Create an empty copy of the state of the delta's node, which is new or has restarted."""
        endpoint = self._endpoints[delta.node] = EndpointState(delta.node, delta.generation, delta.heartbeat)
        endpoint.gc_version = delta.gc_version
        if delta.node not in self._peers:
            self._classify_peers()
        return endpoint

    def _should_accept(self, node: NodeId, generation: int, now: Micros) -> bool:
        """Return whether to accept an unknown node or a new generation of a known one. Count rejections."""
        endpoint = self._endpoints.get(node)
        base = endpoint.generation if endpoint else self._own_state.generation
        removed = self._removed.get(node)
        quarantined = removed is not None and generation <= removed[0] and now < removed[1]
        full = endpoint is None and len(self._endpoints) >= self._nodes_max
        valid_name = 0 < len(node.encode()) <= NODE_ID_BYTES_MAX
        accepted = (
            endpoint is not self._own_state
            and valid_name
            and not quarantined
            and (not self._is_closed or node in self._peers)
            and not full
            and generation <= base + GENERATION_LEAP_MAX
        )
        self.refused += not accepted
        return accepted

    def _remove_node(self, input: RemoveNode, now: Micros) -> None:
        endpoint = self._endpoints.get(input.node)
        if endpoint is self._own_state:
            return
        self._members = [member for member in self._members if member != input.node]
        self._seeds = [seed for seed in self._seeds if seed != input.node]
        generation = endpoint.generation if endpoint else 0
        if len(self._removed) < self._nodes_max:
            self._removed[input.node] = (generation, now + self._policy.tombstone_grace_us)
        if endpoint is not None:
            del self._endpoints[input.node]
        self._classify_peers()

    def _report_rumours(self, sender: NodeId, origin: NodeId, new_keys: list[KeyValue], ready: GossipReady) -> None:
        for entry in new_keys:
            if not entry.deleted and entry.key.partition("/")[0] == RUMOUR:
                ready.learned.append(RumourReceived(entry.key, origin, entry.version, sender, entry.value))
