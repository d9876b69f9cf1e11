"""Finds cycles in the dependency graph of transactions, and reports a short example of each class of cycle.

For example, if two transactions each read the other's write, neither can have run first.

A cycle's *class*, such as G-single, depends on its edges. `PROCESS` and `REALTIME` edges order transactions in time,
and may occur in any class.

Each class has an automaton that restricts the sequence of edges. The search explores the
*product* of the graph and an automaton, which consists of (graph node, automaton state) *pairs*. A graph node is a
transaction or a *junction*, an auxiliary node that reduces the number of edges (see `graph`).

The search for a short example has a work limit. The limit never hides a cycle. At worst, the example is longer.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from graphlib import TopologicalSorter
from itertools import pairwise

from cluster.check.workloads.result import Anomaly, Dependency
from cluster.check.workloads.txn.components import Successors, find_cyclic_components
from cluster.check.workloads.txn.graph import (
    ANTI_DEPENDENCIES,
    KIND_NAMES,
    KINDS_BY_ORDER,
    PROCESS,
    REALTIME,
    WR,
    WW,
    Edge,
    Graph,
)
from cluster.check.workloads.values import value_of

# The work limit, in pairs and edges visited. Each strongly connected component gets `_VISITS_PER_NODE` times its
# size, and all components share `_VISITS_RESERVE`.
_VISITS_PER_NODE = 8
_VISITS_RESERVE = 1_000_000
_STARTS_PER_PASS = 8_192  # limits the memory of `_find_single_start` to 1 KiB per pair

Pair = int  # a graph node and an automaton state, encoded as `2 * node + state`
CycleEdge = tuple[int, Edge, int]  # (source transaction, edge that leaves it, next transaction on the cycle)

# An automaton reads the edges of a cycle. For each state, it maps the allowed edge kinds to the next state.
Automaton = tuple[dict[int, int], ...]
_START = 0
_AFTER_RW = 1
_G0_KINDS = (WW, PROCESS, REALTIME)
_NON_RW_KINDS = (*_G0_KINDS, WR)
_NON_RW_TO_START = dict.fromkeys(_NON_RW_KINDS, _START)
_RW_TO_AFTER_RW = dict.fromkeys(ANTI_DEPENDENCIES, _AFTER_RW)

# These accept a cycle that leads from `_START` back to `_START`. Each accepts its class and all more severe ones.
G0: Automaton = (dict.fromkeys(_G0_KINDS, _START),)
G1C: Automaton = (_NON_RW_TO_START,)
G_NONADJACENT: Automaton = (_NON_RW_TO_START | _RW_TO_AFTER_RW, _NON_RW_TO_START)
ANY_CYCLE: Automaton = (_NON_RW_TO_START | dict.fromkeys(ANTI_DEPENDENCIES, _START),)
# This accepts a cycle that leads from `_START` to `_AFTER_RW`. Such a cycle has exactly one rw edge.
G_SINGLE: Automaton = (_NON_RW_TO_START | _RW_TO_AFTER_RW, dict.fromkeys(_NON_RW_KINDS, _AFTER_RW))


def find_cycles(graph: Graph, time_order: str) -> list[Anomaly]:
    """Return one anomaly for each class of cycle found.

    An anomaly's `count` is the number of strongly connected components whose most severe cycle has that class.
    `time_order` selects the additional edges: "process" (per client), "realtime" or "" (none).
    """
    search = _CycleSearch(graph, KINDS_BY_ORDER[time_order])
    cycles: dict[str, list[list[CycleEdge]]] = {}
    for nodes in search.find_components():
        cycle = search.find_most_severe(nodes)
        cycles.setdefault(classify_cycle(cycle), []).append(cycle)
    return [_build_anomaly(graph, name, min(found, key=len), len(found)) for name, found in cycles.items()]


class _CycleSearch:
    """A search of `graph` that follows only the edges whose kind is in `edge_kinds`."""

    def __init__(self, graph: Graph, edge_kinds: Sequence[int]) -> None:
        self._edges = graph.edges
        self._first_junction = len(graph.transactions)
        self._kinds = edge_kinds
        self._visits_left = _VISITS_RESERVE

    def find_components(self) -> Iterator[list[int]]:
        """Yield the nodes of each strongly connected component that contains a cycle."""
        kinds = self._kinds
        successors = {
            node: [target for target, kind, _ in edges if kind in kinds] for node, edges in enumerate(self._edges)
        }
        return find_cyclic_components(successors)

    def find_most_severe(self, nodes: list[int]) -> list[CycleEdge]:
        """Return a short cycle of the most severe class in a strongly connected component."""
        self._visits_left = max(self._visits_left, 0) + _VISITS_PER_NODE * len(nodes)
        # Each automaton also accepts the more severe classes, so each search is confined to the previous one's cycles.
        # This loop is exact and takes linear time; only `_find_shortest_cycle` has a work limit.
        automaton = ANY_CYCLE
        product = self._build_product(nodes, ANY_CYCLE)
        for stricter in (G_NONADJACENT, G1C, G0):
            cyclic = _keep_cycles(self._build_product(_nodes_of(product), stricter))
            if not cyclic:
                break
            automaton = stricter
            product = cyclic
        cycle = self._find_shortest_cycle(product, automaton)
        if automaton is G_NONADJACENT and count_anti_dependencies(cycle) > 1:
            product = self._build_product(_nodes_of(product), G_SINGLE)
            start = self._find_single_start(product)
            if start is not None:
                self._visits_left = max(self._visits_left, 0) + _VISITS_PER_NODE * len(nodes)
                return self._find_shortest_cycle({start: product[start], **product}, G_SINGLE)
        return cycle

    def _build_product(self, nodes: list[int], automaton: Automaton) -> Successors:
        members = set(nodes)
        product: Successors = {}
        for state, transitions in enumerate(automaton):
            allowed = {kind: after for kind, after in transitions.items() if kind in self._kinds}
            unchanged = dict.fromkeys(self._kinds, state)  # the edge into a junction has already changed the state
            for node in nodes:
                moves = allowed if node < self._first_junction else unchanged
                product[2 * node + state] = [
                    2 * target + moves[kind]
                    for target, kind, _ in self._edges[node]
                    if kind in moves and target in members
                ]
        return product

    def _find_single_start(self, product: Successors) -> Pair | None:
        """Return the start of a G-single cycle, if there is one, given a product with `G_SINGLE` that is acyclic."""
        # Some models prohibit G-single and permit G-nonadjacent, so this search must have no work limit. It follows
        # many starts at once, as the bits of an integer.
        order = list(TopologicalSorter(product).static_order())[::-1]
        starts = [pair for pair in order if pair % 2 == 0 and pair // 2 < self._first_junction]
        for first in range(0, len(starts), _STARTS_PER_PASS):
            bits = {start: bit for bit, start in enumerate(starts[first : first + _STARTS_PER_PASS])}
            reached_from = {start: 1 << bit for start, bit in bits.items()}
            for pair in order:
                sources = reached_from.pop(pair, 0)
                if not sources:
                    continue
                if pair - 1 in bits and sources >> bits[pair - 1] & 1:
                    return pair - 1
                for target in product[pair]:
                    reached_from[target] = reached_from.get(target, 0) | sources
        return None

    def _find_shortest_cycle(self, product: Successors, automaton: Automaton) -> list[CycleEdge]:
        """Return the shortest cycle that `automaton` accepts and that is found within the work limit."""
        # Search from each transaction in turn. The first one is always tried, and must be on a cycle.
        starts = deque(pair for pair in product if pair % 2 == 0 and pair // 2 < self._first_junction)
        tried: set[int] = set()
        best: list[CycleEdge] = []
        while starts and len(best) != 2 and (self._visits_left > 0 or not tried):
            start = starts.popleft()
            if start in tried or start not in product:
                continue
            tried.add(start)
            goal = start + 1 if automaton is G_SINGLE else start
            path = self._find_path(product, start, goal, len(best) - 1 if best else len(product))
            if path:
                best = _remove_detour(self._to_cycle_edges(path, automaton))
                # A shorter cycle is most likely to share a transaction with this one.
                starts.extendleft(2 * source for source, _, _ in best)
        return best

    def _find_path(self, product: Successors, start: Pair, goal: Pair, length_max: int) -> list[Pair]:
        """Return the pairs on a path with the fewest dependencies, at most `length_max`, or an empty list."""
        first_junction_pair = 2 * self._first_junction
        parents = {start: start}
        frontier = [start]
        for _ in range(length_max):
            following: list[int] = []
            for pair in frontier:  # grows while it is read, because a junction adds nothing to the length
                self._visits_left -= 1 + len(product[pair])
                for target in product[pair]:
                    if target == goal:
                        return [*_trace_back(parents, pair), goal]
                    if target not in parents:
                        parents[target] = pair
                        (following if target < first_junction_pair else frontier).append(target)
            if not following:
                break
            frontier = following
        return []

    def _to_cycle_edges(self, path: list[Pair], automaton: Automaton) -> list[CycleEdge]:
        """Convert a path in the product to dependencies between transactions."""
        departures = []
        for pair, following in pairwise(path):
            node, state = divmod(pair, 2)
            if node < self._first_junction:
                matching = (
                    (target, kind, label)
                    for target, kind, label in self._edges[node]
                    if target == following // 2 and kind in self._kinds and automaton[state].get(kind) == following % 2
                )
                departures.append((node, min(matching, key=lambda edge: edge[1])))
        targets = [node for node, _ in departures[1:] + departures[:1]]
        return [(node, edge, target) for (node, edge), target in zip(departures, targets, strict=True)]


def _nodes_of(product: Successors) -> list[int]:
    return sorted({pair // 2 for pair in product})


def _keep_cycles(product: Successors) -> Successors:
    """Return the subgraph of the edges that are part of a cycle."""
    cyclic: Successors = {}
    for component in find_cyclic_components(product):
        members = set(component)
        for pair in component:
            cyclic[pair] = [target for target in product[pair] if target in members]
    return cyclic


def _trace_back(parents: dict[Pair, Pair], end: Pair) -> list[Pair]:
    """Return the path from the start of a search to `end`, given the predecessor of each pair."""
    path = [end]
    while parents[path[-1]] != path[-1]:
        path.append(parents[path[-1]])
    return path[::-1]


def _remove_detour(walk: list[CycleEdge]) -> list[CycleEdge]:
    """Reduce a cycle that visits a transaction twice to the loop between the two visits."""
    # A walk in the product can visit a transaction once in each automaton state. In a shortest walk, the first visit
    # arrives by an rw edge and the second by another kind of edge, so the automaton accepts the loop between them too.
    arrivals: dict[int, int] = {}
    for index, (_, _, target) in enumerate(walk):
        if target in arrivals:
            return walk[arrivals[target] + 1 : index + 1]
        arrivals[target] = index
    return walk


def _build_anomaly(graph: Graph, name: str, cycle: list[CycleEdge], count: int) -> Anomaly:
    first = min(range(len(cycle)), key=lambda index: cycle[index][0])
    dependencies: list[Dependency] = []
    for step in cycle[first:] + cycle[:first]:
        dependency = _build_dependency(graph, step)
        if dependencies and dependencies[-1].kind == dependency.kind == KIND_NAMES[PROCESS]:  # it is transitive
            dependency = Dependency(dependency.kind, dependencies.pop().before, dependency.after)
        dependencies.append(dependency)
    operations = [dependency.before for dependency in dependencies]
    operations += [dependency.evidence for dependency in dependencies if dependency.evidence is not None]
    return Anomaly(name, tuple(dict.fromkeys(operations)), cycle=tuple(dependencies), count=count)


def _build_dependency(graph: Graph, cycle_edge: CycleEdge) -> Dependency:
    source, (_, kind, label), target = cycle_edge
    before = graph.transactions[source]
    after = graph.transactions[target]
    if label is None:
        return Dependency(KIND_NAMES[kind], before.operation, after.operation)
    later = after.writes[label.key][-1] if label.later is None else label.later
    return Dependency(
        KIND_NAMES[kind],
        before.operation,
        after.operation,
        value_of(label.key),
        value_of(label.earlier),
        value_of(later),
        label.basis,
        None if label.evidence is None else label.evidence.operation,
    )


def count_anti_dependencies(cycle: list[CycleEdge]) -> int:
    return sum(edge[1] in ANTI_DEPENDENCIES for _, edge, _ in cycle)


def classify_cycle(cycle: list[CycleEdge]) -> str:
    """Return the name of the class, with a suffix if the cycle depends on time, such as "G1c-realtime"."""
    kinds = [edge[1] for _, edge, _ in cycle]
    anti_dependencies = count_anti_dependencies(cycle)
    if not anti_dependencies:
        name = "G1c" if WR in kinds else "G0"
    elif anti_dependencies == 1:
        name = "G-single"
    elif any(one in ANTI_DEPENDENCIES and other in ANTI_DEPENDENCIES for one, other in pairwise([*kinds, kinds[0]])):
        name = "G2"
    else:
        name = "G-nonadjacent"
    if PROCESS in kinds:
        return f"{name}-process"
    return name if all(kind in KINDS_BY_ORDER[""] for kind in kinds) else f"{name}-realtime"
