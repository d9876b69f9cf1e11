"""A cluster node's state machine: it learns the owner of each slot by gossip. No I/O.

Each move has a sequence number, its epoch. Suppose that the move with epoch 12 gives range 3 to n7:

1. The rolling restart (`rollout.py`) sends the claim "n7, epoch 12" to n7 and to the previous owner of range 3.
2. n7 publishes the claim by gossip, which is the only way that the other nodes learn of it.
3. Each node stores the claim in its slot map, which holds the newest known claim for each range.

The fanout is the number of peers that a node contacts per gossip round. With the setting `boost=on`, a node raises its
fanout for a short time after its map changes, so it sends extra messages only while it has an update to spread.
"""

from collections.abc import Mapping

import msgspec

from cluster.core.gossip.machine import RUMOUR, Gossip
from cluster.core.gossip.messages import Ack2, Delta, GossipMessage
from cluster.core.gossip.ready import GossipInput, GossipReady, GossipReceived, SetKey, Tick
from cluster.core.policy import GossipPolicy
from cluster.core.types import MS, Micros, NodeId, Rng
from scenarios.incidents.convergence.gossip_storm.slotmap import Claim, SlotMap

BOOSTED_FANOUT = 6  # the number of peers per gossip round during a boost
BOOST_DURATION_MS = 3_000
DELTA_PAYLOAD = "delta"  # the value of the `payload` setting that sends only what the receiver lacks

OutgoingMessages = list[tuple[NodeId, GossipMessage]]  # (receiver, message)


class GossipConfig(msgspec.Struct, frozen=True):
    """Gossip settings. `boost_duration_us` is how long the fanout stays raised after a map change (0: no boost)."""

    policy: GossipPolicy
    boost_duration_us: Micros = 0


class SavedState(msgspec.Struct, frozen=True, array_like=True):
    """A node's persistent state.

    Attributes:
        generation: How many times the node has started.
        claims: Its slot map: the owner and epoch of each range.
        peer_states: Its gossip state about the other nodes.
    """

    generation: int
    claims: tuple[Claim, ...]
    peer_states: tuple[Delta, ...] = ()


def build_gossip_config(settings: Mapping[str, str], scale: float) -> GossipConfig:
    """Build the gossip settings from the incident's settings, scaling durations by `scale`."""
    payload = settings["payload"]
    policy = GossipPolicy(
        interval_us=round(float(settings["interval_ms"]) * MS * scale),
        fanout=int(settings["fanout"]),
        heartbeats=False,  # this incident has no failure detection
        pull=settings["pull"] == "on",
        random_entries=0 if payload == DELTA_PAYLOAD else int(payload),
    )
    return GossipConfig(policy, round(BOOST_DURATION_MS * MS * scale) if settings["boost"] == "on" else 0)


class Member:
    """A node's slot map and gossip state. Create one each time the node starts, from the state that it last saved."""

    def __init__(
        self, node: NodeId, nodes: tuple[NodeId, ...], saved: SavedState, config: GossipConfig, rng: Rng
    ) -> None:
        self.slot_map = SlotMap(saved.claims)
        self._node = node
        self._generation = saved.generation + 1
        self._config = config
        self._gossip = Gossip(node, nodes, self._generation, config.policy, rng)
        self._boosted_until: Micros = 0
        self._gossip.step(
            GossipReceived(node, Ack2(saved.peer_states)), 0
        )  # restore the saved state of the other nodes
        for range_, claim in enumerate(saved.claims):
            if claim.owner == node and claim.epoch:
                self._gossip.step(SetKey(_range_key(range_), str(claim.epoch)), 0)

    def state_to_save(self) -> SavedState:
        """Return the state that must survive a restart."""
        return SavedState(self._generation, self.slot_map.claims, self._gossip.peer_states())

    def next_tick_us(self) -> Micros:
        """Return the time at which `tick` must be called next."""
        return self._gossip.deadline()

    def reconfigure(self, config: GossipConfig) -> None:
        """Apply new gossip settings and cancel any fanout boost."""
        self._config = config
        self._boosted_until = 0
        self._gossip.retune(config.policy)

    def tick(self, now: Micros) -> OutgoingMessages:
        """Advance the gossip timer and return the messages to send."""
        if self._boosted_until and now >= self._boosted_until:
            self._boosted_until = 0
            self._gossip.retune(self._config.policy)
        return self._step_gossip(Tick(), now)[0]

    def receive(self, sender: NodeId, message: GossipMessage, now: Micros) -> tuple[OutgoingMessages, bool]:
        """Handle a gossip message. Return the messages to send and whether the slot map changed."""
        return self._step_gossip(GossipReceived(sender, message), now)

    def assign_range(self, range_number: int, claim: Claim, now: Micros) -> bool:
        """Assign a range to the owner in `claim`, as the rolling restart requests. Return whether the map changed."""
        changed = self.slot_map.apply_claim(range_number, claim)
        if changed:
            self._boost_fanout(now)
            if claim.owner == self._node:
                self._step_gossip(SetKey(_range_key(range_number), str(claim.epoch)), now)
        return changed

    def _step_gossip(self, gossip_input: GossipInput, now: Micros) -> tuple[OutgoingMessages, bool]:
        """Pass an input to the gossip protocol. Return the messages to send and whether the slot map changed."""
        ready: GossipReady = self._gossip.step(gossip_input, now)
        changed = [
            self.slot_map.apply_claim(*_parse_claim(update.key, update.text, update.origin)) for update in ready.learned
        ]
        if any(changed):
            self._boost_fanout(now)
        return ready.sends, any(changed)

    def _boost_fanout(self, now: Micros) -> None:
        """Raise the fanout for `boost_duration_us`, or extend a boost that is already active."""
        if self._config.boost_duration_us:
            if not self._boosted_until:
                fanout = max(BOOSTED_FANOUT, self._config.policy.fanout)
                self._gossip.retune(msgspec.structs.replace(self._config.policy, fanout=fanout))
            self._boosted_until = now + self._config.boost_duration_us


def _range_key(range_number: int) -> str:
    """Return the gossip key under which a range's owner publishes its claim. The key's value is the epoch."""
    return f"{RUMOUR}/{range_number}"


def _parse_claim(key: str, epoch: str, owner: NodeId) -> tuple[int, Claim]:
    """Convert a gossip key and value that the node `owner` published into a range number and a claim."""
    return int(key.partition("/")[2]), Claim(int(epoch), owner)
