"""The fault plan: all active link and node faults as one value, and the per-message decision derived from it.

Invariants:
- `decide` is pure. Nodes, proxies and the simulator all call it, each with its own RNG.
- A partition is enforced at both ends, so data in kernel buffers cannot cross it. Other faults apply at the sender.
"""

import operator
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any

import msgspec

from cluster.core.types import MS, Micros, NodeId, Rng, node_number, sorted_by_number


class LinkFault(msgspec.Struct, frozen=True, array_like=True):
    """The faults on the directed link from `source` to `target`."""

    source: NodeId
    target: NodeId
    cut: bool = False  # partitioned: every message is dropped
    loss: float = 0.0  # probability
    duplicate: float = 0.0  # probability
    reorder: float = 0.0  # probability that a message is delayed behind later ones
    delay_us: Micros = 0
    jitter_us: Micros = 0  # uniform ± around delay
    bytes_per_s: int = 0  # 0: not throttled
    # The ID of the fault to which dropped messages are attributed. For backward compatibility, `faultline export`
    # writes this field as "lease".
    fault_id: int = msgspec.field(default=0, name="lease")
    reject: bool = False  # if `cut` is also set, the TCP proxy resets connections instead of stalling them
    corrupt: float = 0.0  # probability that one value in a message's body is altered
    blackhole: bool = False  # if `cut` is also set, the TCP proxy does not even acknowledge packets
    bytes_max: int | None = None  # the TCP proxy closes a connection that has sent this much
    refuse: bool = False  # if `reject` is also set, the TCP proxy closes the target's port
    once: bool = False  # the TCP proxy applies the fault to one connection only
    connection_chance: float = 1.0  # probability that the TCP proxy applies the fault to a connection

    @property
    def is_selective(self) -> bool:
        """Whether the fault spares some of the link's connections."""
        return self.once or self.connection_chance < 1.0


# A *message rule* takes the delay of each copy of a message, and returns new delays: none to drop the message.
MessageRule = Callable[[tuple[Micros, ...], LinkFault, Rng], tuple[Micros, ...]]
# By verb. `decide` applies them in this order, each with its probability.
MESSAGE_RULES: dict[str, MessageRule] = {
    "loss": lambda delays_us, fault, rng: (),
    "dup": lambda delays_us, fault, rng: delays_us * 2,
}
# For each verb that affects a share of the messages, the field of `LinkFault` that holds its probability. `reorder` is
# sampled for each copy, and `corrupt` needs the message's body, so they have no rule.
CHANCE_FIELDS = {verb: verb for verb in (*MESSAGE_RULES, "reorder", "corrupt")} | {"dup": "duplicate"}
assert set(CHANCE_FIELDS.values()) <= set(LinkFault.__struct_fields__), "each message rule has a field in LinkFault"


class NodeFault(msgspec.Struct, frozen=True, array_like=True):
    """The clock and disk faults of one node.

    `skew_us` is the offset of the node's clock, and `drift` is the clock's speed, where 1.0 is normal. `disk` is "ok",
    "slow", "hang", "fail" or, for a server, "full". A slow disk delays each write by `disk_delay_us`.
    """

    node: NodeId
    skew_us: Micros = 0
    drift: float = 1.0
    disk: str = "ok"
    disk_delay_us: Micros = 0


class FaultPlan(msgspec.Struct, frozen=True, array_like=True):
    """The conditions that every process must apply: all link and node faults, and the cluster's clock speed.

    `version` increases with every change. A link or node that is not listed is healthy.
    """

    version: int = 0
    links: tuple[LinkFault, ...] = ()
    nodes: tuple[NodeFault, ...] = ()
    # The clock speed; 1.0 is real time. The processes read the speed from their shared clock. A change of this field
    # only prompts them to read it again.
    pace: float = 1.0


class Decision(msgspec.Struct, frozen=True):
    """What happens to one message on a link.

    `delays_us` has one delay for each copy to send, and is empty if the message is dropped. `fault_id` identifies the
    responsible fault. `effects` lists the keys of `CHANCE_FIELDS` that were sampled to affect the message.
    """

    delays_us: tuple[Micros, ...]
    fault_id: int = 0
    effects: tuple[str, ...] = ()


# Drift factors multiply. Beyond these limits a clock would stop, or overflow the integers in messages.
DRIFT_MIN = 0.01
DRIFT_MAX = 100.0

PASS = Decision(delays_us=(0,))  # the message is delivered once, without delay
RETRANSMIT_US: Micros = 200 * MS  # Linux's shortest TCP timeout


def decide(fault: LinkFault | None, size_bytes: int, rng: Rng) -> Decision:
    """Decide whether a message on this link is dropped, duplicated or delayed."""
    if fault is None:
        return PASS
    if fault.cut:
        return Decision((), fault.fault_id)
    effects = []
    copies_us = PASS.delays_us
    for verb, rule in MESSAGE_RULES.items():
        chance = getattr(fault, CHANCE_FIELDS[verb])
        if chance and copies_us and rng.random() < chance:
            copies_us = rule(copies_us, fault, rng)
            effects.append(verb)
    delays_us = []
    for copy_us in copies_us:
        delay_us = copy_us + fault.delay_us
        if fault.jitter_us:
            delay_us += rng.randrange(2 * fault.jitter_us + 1) - fault.jitter_us
        if fault.reorder > 0 and rng.random() < fault.reorder:
            # Long enough for the messages of the next few round trips to overtake it.
            delay_us += 5_000 + rng.randrange(45_000)
            effects.append("reorder")
        delays_us.append(max(0, delay_us))
    return Decision(tuple(delays_us), fault.fault_id, tuple(effects))


def decide_stream(fault: LinkFault | None, size_bytes: int, rng: Rng) -> Decision:
    """Decide the one delay of a chunk of a TCP stream, which retransmits what is dropped and discards copies."""
    decision = decide(fault, size_bytes, rng)
    if fault is None or len(decision.delays_us) == 1:
        return decision
    delay_us = min(decision.delays_us, default=RETRANSMIT_US + fault.delay_us)
    return Decision((delay_us,), decision.fault_id, decision.effects)


def compose(plans: Iterable[FaultPlan], version: int = 0, pace: float = 1.0) -> FaultPlan:
    """Combine the plans of individual faults into one, with links and nodes in a deterministic order."""
    links: dict[tuple[NodeId, NodeId], LinkFault] = {}
    nodes: dict[NodeId, NodeFault] = {}
    for plan in plans:
        for link in map(_summarize_link, plan.links):
            key = (link.source, link.target)
            links[key] = compose_links(links[key], link) if key in links else link
        for fault in plan.nodes:
            nodes[fault.node] = _compose_node_faults(nodes[fault.node], fault) if fault.node in nodes else fault
    return FaultPlan(
        version=version,
        links=tuple(links[key] for key in sorted(links, key=_link_sort_key)),
        nodes=tuple(nodes[node] for node in sorted_by_number(nodes)),
        pace=pace,
    )


def _summarize_link(link: LinkFault) -> LinkFault:
    """Return the fault's effect on the link as a whole. Blocking some connections does not partition it."""
    return msgspec.structs.replace(link, cut=False) if link.is_selective else link


def _link_sort_key(key: tuple[NodeId, NodeId]) -> list[tuple[int, str]]:
    """Return a natural sort key for any naming scheme: n2 before n10, db2 before db10."""
    return [(len(node), node) for node in key]


@lru_cache(maxsize=1024)  # every change rebuilds the whole plan, mostly from the same pairs
def compose_links(first: LinkFault, second: LinkFault) -> LinkFault:
    """Combine two faults on one link: probabilities are independent, delays add up, the lowest rate limit applies."""
    # Attribute drops to the most likely cause: `reject` first, then a partition, then the higher loss rate.
    worse = max(first, second, key=lambda fault: (fault.reject, fault.cut, fault.loss, fault.fault_id))
    fields = {name: combine(getattr(first, name), getattr(second, name)) for name, combine in _COMBINERS.items()}
    return LinkFault(first.source, first.target, fault_id=worse.fault_id, **fields)


def _combined_chance(first: float, second: float) -> float:
    """Return the probability that at least one of two independent events occurs."""
    return 1.0 - (1.0 - first) * (1.0 - second)


_UNCOMBINED_FIELDS = ("source", "target", "fault_id", "once", "connection_chance")
_COMBINERS: dict[str, Callable[[Any, Any], Any]] = {
    **{name: max for name in LinkFault.__struct_fields__ if name not in _UNCOMBINED_FIELDS},
    **dict.fromkeys(CHANCE_FIELDS.values(), _combined_chance),
    "delay_us": operator.add,
    "jitter_us": operator.add,
    "bytes_per_s": lambda first, second: min(first or second, second or first),
    "bytes_max": lambda *limits: min((limit for limit in limits if limit is not None), default=None),
}
_DISK_MODES_BY_SEVERITY = ("ok", "slow", "full", "hang", "fail")


def _compose_node_faults(first: NodeFault, second: NodeFault) -> NodeFault:
    return NodeFault(
        node=first.node,
        skew_us=first.skew_us + second.skew_us,
        drift=min(max(first.drift * second.drift, DRIFT_MIN), DRIFT_MAX),
        disk=max(first.disk, second.disk, key=_DISK_MODES_BY_SEVERITY.index),
        disk_delay_us=first.disk_delay_us + second.disk_delay_us,
    )


def plan_for_node(plan: FaultPlan, node: NodeId) -> FaultPlan:
    """Return only the faults that involve `node`. A full plan is large: a 50-node partition has 1,250 links."""
    return FaultPlan(
        version=plan.version,
        links=tuple(link for link in plan.links if node in (link.source, link.target)),
        nodes=tuple(fault for fault in plan.nodes if fault.node == node),
        pace=plan.pace,
    )


def partition_sides(plan: FaultPlan, nodes: Iterable[NodeId]) -> tuple[tuple[NodeId, ...], ...]:
    """Return the connected components of the network, largest first. An unpartitioned network has one.

    Two nodes count as connected unless both directions are blocked, so a one-way partition does not separate them.
    """
    blocked = {(link.source, link.target) for link in plan.links if link.cut}
    unassigned = sorted_by_number(nodes)
    sides: list[tuple[NodeId, ...]] = []
    while unassigned:
        side = _find_reachable(unassigned[0], unassigned, blocked)
        sides.append(tuple(node for node in unassigned if node in side))
        unassigned = [node for node in unassigned if node not in side]
    return tuple(sorted(sides, key=lambda side: (-len(side), node_number(side[0]))))


def _find_reachable(start: NodeId, nodes: list[NodeId], blocked: set[tuple[NodeId, NodeId]]) -> set[NodeId]:
    seen = {start}
    frontier = [start]
    while frontier:
        node = frontier.pop()
        for other in nodes:
            if other not in seen and not ((node, other) in blocked and (other, node) in blocked):
                seen.add(other)
                frontier.append(other)
    return seen
