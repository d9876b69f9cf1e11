"""Chooses the faults that the `--nemesis` option injects automatically, and formats each as a lab command."""

import itertools
import math
from collections.abc import Iterator, Sequence

from cluster.commands.verbs import list_random_kinds
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import NodeId, Rng
from cluster.user_systems.targets import MESSAGE_NODES, Servers, TargetKind

# A partition isolates one node together with a set of its peers. If there are more possible sets than this, `Nemesis`
# picks one at random instead of using each in turn.
_ENUMERATED_PEER_SETS_MAX = 1_000
# The words of `sim --faults` for the same faults. No action can have these names.
_ALIASES = {"crash": "kill", "cut": "partition"}


def resolve_kinds(words: Sequence[str], every_kind: Sequence[str]) -> tuple[str, ...]:
    """Replace each alias by its kind of fault, and "all" by `every_kind`."""
    kinds: list[str] = []
    for word in words:
        kinds += every_kind if word == "all" else [_ALIASES.get(word, word)]
    return tuple(dict.fromkeys(kinds))


def check_kinds(kinds: Sequence[str], target: TargetKind) -> None:
    """Raise `UsageError` for a kind of fault that the target does not have."""
    known = [*target.nemesis_kinds, *target.actions]
    for kind in kinds:
        if kind in Servers.nemesis_kinds and kind not in known:
            raise UsageError(f"--nemesis {kind} applies only to a server file (FILE.toml)")
        if kind == "power":
            raise UsageError("--nemesis: a power loss can only be simulated; use `faultline sim --faults power`")
        if kind not in known and kind in list_random_kinds(target.lab_kind):
            raise UsageError(f"--nemesis does not inject {kind}; use a --script, or `faultline sim --faults {kind}`")
        if kind not in known:
            hint = did_you_mean(kind, known) or f" (choose from {', '.join(known)})"
            raise UsageError(f"--nemesis: unknown fault {kind[:40]!r}{hint}")


class Nemesis:
    """Cycles through the given kinds of faults.

    Partitions cycle through the shapes that Maelstrom uses and that the cluster is large enough for:

    - `majority` splits the nodes into halves, with the leader in the smaller one. A bug may depend on which peers are
      on the leader's side, so successive partitions use every possible set of peers.
    - `ring` lets each node receive messages from a different majority.
    - `one` isolates a node, and `third` splits off less than a third of the nodes.

    Except for a known leader in `majority`, all faults target each node in turn.
    """

    def __init__(
        self,
        kinds: Sequence[str],
        nodes: Sequence[NodeId],
        rng: Rng,
        voters: Sequence[NodeId] = (),
        target: TargetKind = MESSAGE_NODES,
    ) -> None:
        """`voters` are the nodes that can form a ring, if not all can, as with Redis and its Sentinels."""
        self._kinds = itertools.cycle(target.omit_undos(kinds))
        self._nodes = list(nodes)
        self._voters = list(voters or nodes)
        self._rng = rng
        order = rng.sample(self._nodes, len(nodes))
        self._rotations = {
            kind: itertools.cycle(target.omit_drivers(order) if kind in ("pause", "kill") else order)
            for kind in (*kinds, "one")
        }
        self._commands: dict[str, Iterator[str]] = {}
        for kind in kinds:
            if commands := _list_server_faults(kind, target):
                self._commands[kind] = itertools.cycle(rng.sample(commands, len(commands)))
        self._shapes = itertools.cycle(_list_shapes(len(nodes), len(self._voters)))
        # Peers are identified by their position among the other nodes, because the leader keeps changing.
        self._unused_peers: list[tuple[int, ...]] = []

    def next_fault(self, leader: NodeId | None) -> list[str]:
        """Return the commands that together inject the next fault."""
        kind = next(self._kinds)
        if kind in self._commands:
            return [next(self._commands[kind])]
        if kind == "blackhole":
            node = leader or next(self._rotations[kind])
            return [f"blackhole {','.join([node, *self._choose_peers(node)])} | rest"]
        if kind != "partition":
            return [f"{'crash' if kind == 'kill' else 'pause'} {next(self._rotations[kind])}"]
        match next(self._shapes):
            case "ring":
                return self._build_ring()
            case "one":
                side = [next(self._rotations["one"])]
            case "third":
                side = self._rng.sample(self._nodes, _third(len(self._nodes)))
            case _:
                node = leader or next(self._rotations[kind])
                side = [node, *self._choose_peers(node)]
        return [f"partition {','.join(side)} | rest"]

    def _build_ring(self) -> list[str]:
        if len(self._voters) > 3:
            return ["partition ring"]
        # Each of three nodes receives from only one peer, so the ring is one-way.
        order = self._rng.sample(self._voters, 3)
        return [f"partition {source} > {target}" for source, target in itertools.pairwise([*order, order[0]])]

    def _choose_peers(self, node: NodeId) -> Sequence[NodeId]:
        others = [other for other in self._nodes if other != node]
        count = len(self._nodes) // 2 - 1
        if math.comb(len(others), count) > _ENUMERATED_PEER_SETS_MAX:
            return self._rng.sample(others, count)
        self._unused_peers = self._unused_peers or list(itertools.combinations(range(len(others)), count))
        return [others[position] for position in self._unused_peers.pop(self._rng.randrange(len(self._unused_peers)))]


def _list_server_faults(kind: str, target: TargetKind) -> list[str]:
    if kind != "disk":
        return [f"action {kind} {node}" for node in target.list_owners(kind)]
    modes = ("slow 500ms", "hang", "fail")
    faults = [f"disk {server.node} {mode}" for server in target.servers if server.has_disk_faults for mode in modes]
    return faults + [f"disk {server.node} full" for server in target.servers if server.disk_bytes]


def _list_shapes(node_count: int, voter_count: int) -> list[str]:
    """Return one cycle of partition shapes. `majority` occurs most often, because it finds the most bugs."""
    if node_count < 3:
        return ["majority"]
    ring = ["ring"] if voter_count >= 3 else []
    third = ["third"] if _third(node_count) > 1 else []
    return ["majority", *ring, "majority", "one", *third]


def _third(node_count: int) -> int:
    return (node_count - 1) // 3
