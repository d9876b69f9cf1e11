"""Finds cycles in the dependency graph of transactions, and reports a short example of each class of cycle.

For example, if two transactions each read the other's write, neither can have run first. The edges of the graph are
write-write (ww), write-read (wr) and read-write (rw) dependencies. An rw edge is also called an *anti-dependency*.
These edges determine the class of a cycle (Adya 1999). From most to least severe, the classes are:
- G0: only ww edges.
- G1c: ww and wr edges.
- G-single: exactly one rw edge.
- G-nonadjacent: several rw edges, no two of them consecutive.
- G2: two consecutive rw edges.

The graph can also have `PROCESS` and `REALTIME` edges, which order transactions in time and may occur in any class. A
*node* of the graph is a transaction, or a helper that only saves edges (a junction; see the `graph` module).

To find cycles of one class, the search uses a *pattern*: an automaton with one or two states that accepts only the edge
sequences of that class or a more severe one. It searches the *product* of the graph and the pattern, which has one
*vertex* for each pair of a graph node and an automaton state.

The search for a short example has a *work limit*. Reaching it never hides a cycle: it can only make the example longer,
or cause a G-single cycle to be reported as G-nonadjacent.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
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

# The work limit, in vertices and edges visited. Each strongly connected component gets `_VISITS_PER_VERTEX` times its
# size, and all components share `_VISITS_RESERVE`.
_VISITS_PER_VERTEX = 8
_VISITS_RESERVE = 1_000_000

Pattern = tuple[dict[int, int], ...]  # for each state, the next state by edge kind
# The edge kinds that a G0 cycle and a G1c cycle may contain. Each of them leads to state 0.
_G0_TRANSITIONS = dict.fromkeys((WW, PROCESS, REALTIME), 0)
_G1C_TRANSITIONS = {**_G0_TRANSITIONS, WR: 0}
_G0: Pattern = (_G0_TRANSITIONS,)
_G1C: Pattern = (_G1C_TRANSITIONS,)
# The automaton is in state 1 once the path has an rw edge, and then accepts no second one.
_G_SINGLE: Pattern = (_G1C_TRANSITIONS | dict.fromkeys(ANTI_DEPENDENCIES, 1), dict.fromkeys(_G1C_TRANSITIONS, 1))
# The automaton is in state 1 directly after an rw edge, and then accepts only the other kinds.
_G_NONADJACENT: Pattern = (_G1C_TRANSITIONS | dict.fromkeys(ANTI_DEPENDENCIES, 1), _G1C_TRANSITIONS)
_ANY_CYCLE: Pattern = (_G1C_TRANSITIONS | dict.fromkeys(ANTI_DEPENDENCIES, 0),)

CycleEdge = tuple[int, Edge, int]  # (source transaction, edge that leaves it, next transaction on the cycle)


def find_cycles(graph: Graph, order: str) -> list[Anomaly]:
    """Return one anomaly for each class of cycle found.

    An anomaly's `count` is the number of strongly connected components whose most severe cycle has that class. `order`
    adds the edges that order transactions in time: "process" (per client), "realtime" or "" (none).
    """
    search = _CycleSearch(graph, KINDS_BY_ORDER[order])
    cycles: dict[str, list[list[CycleEdge]]] = {}
    for nodes in search.find_components():
        cycle = search.find_most_severe(nodes)
        cycles.setdefault(_classify(cycle), []).append(cycle)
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
        self._visits_left = max(self._visits_left, 0) + _VISITS_PER_VERTEX * len(nodes)
        # Each pattern includes the more severe ones, so each search can be confined to the cycles of the previous one.
        # This loop is exact and takes linear time; only `_find_shortest_cycle` has a work limit.
        pattern = _ANY_CYCLE
        product = self._build_product(nodes, _ANY_CYCLE)
        for stricter in (_G_NONADJACENT, _G1C, _G0):
            cyclic = _keep_cycles(self._build_product(_nodes_of(product), stricter))
            if not cyclic:
                break
            pattern = stricter
            product = cyclic
        cycle = self._find_shortest_cycle(product, pattern)
        if pattern is _G_NONADJACENT and _count_anti_dependencies(cycle) > 1:
            self._visits_left = max(self._visits_left, 0) + _VISITS_PER_VERTEX * len(nodes)
            return self._find_shortest_cycle(self._build_product(_nodes_of(product), _G_SINGLE), _G_SINGLE) or cycle
        return cycle

    def _build_product(self, nodes: list[int], pattern: Pattern) -> Successors:
        """Build the product of the graph's `nodes` and `pattern`. A vertex has the number `2 * node + state`."""
        members = set(nodes)
        product: Successors = {}
        for state, transitions in enumerate(pattern):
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

    def _find_shortest_cycle(self, product: Successors, pattern: Pattern) -> list[CycleEdge]:
        """Return the shortest cycle matching `pattern` that is found within the work limit, or [] if none is found."""
        # Search from each transaction in turn. The result can be empty only for the pattern `_G_SINGLE`.
        starts = deque(vertex for vertex in product if vertex % 2 == 0 and vertex // 2 < self._first_junction)
        tried: set[int] = set()
        best: list[CycleEdge] = []
        while starts and len(best) != 2 and (self._visits_left > 0 or not tried):
            start = starts.popleft()
            if start in tried or start not in product:
                continue
            tried.add(start)
            goal = start + 1 if pattern is _G_SINGLE else start
            path = self._find_path(product, start, goal, len(best) - 1 if best else len(product))
            if path:
                best = _remove_detour(self._to_cycle_edges(path, pattern))
                # A shorter cycle is most likely to share a transaction with this one.
                starts.extendleft(2 * source for source, _, _ in best)
        return best

    def _find_path(self, product: Successors, start: int, goal: int, length_max: int) -> list[int]:
        """Return the vertices of a path with the fewest dependencies, at most `length_max`, or an empty list."""
        first_junction_vertex = 2 * self._first_junction
        parents = {start: start}
        frontier = [start]
        for _ in range(length_max):
            following: list[int] = []
            for vertex in frontier:  # grows while it is read, because a junction adds nothing to the length
                self._visits_left -= 1 + len(product[vertex])
                for target in product[vertex]:
                    if target == goal:
                        return [*_trace_back(parents, vertex), goal]
                    if target not in parents:
                        parents[target] = vertex
                        (following if target < first_junction_vertex else frontier).append(target)
            if not following:
                break
            frontier = following
        return []

    def _to_cycle_edges(self, path: list[int], pattern: Pattern) -> list[CycleEdge]:
        """Convert a path of vertices to dependencies between transactions."""
        departures = []
        for vertex, following in pairwise(path):
            node, state = divmod(vertex, 2)
            if node < self._first_junction:
                matching = (
                    (target, kind, label)
                    for target, kind, label in self._edges[node]
                    if target == following // 2 and kind in self._kinds and pattern[state].get(kind) == following % 2
                )
                departures.append((node, min(matching, key=lambda edge: edge[1])))
        targets = [node for node, _ in departures[1:] + departures[:1]]
        return [(node, edge, target) for (node, edge), target in zip(departures, targets, strict=True)]


def _nodes_of(product: Successors) -> list[int]:
    """Return the graph nodes that have a vertex in `product`."""
    return sorted({vertex // 2 for vertex in product})


def _keep_cycles(product: Successors) -> Successors:
    """Return the subgraph of the edges that are part of a cycle."""
    cyclic: Successors = {}
    for component in find_cyclic_components(product):
        members = set(component)
        for vertex in component:
            cyclic[vertex] = [target for target in product[vertex] if target in members]
    return cyclic


def _trace_back(parents: dict[int, int], end: int) -> list[int]:
    """Return the path from the start of a search to `end`, given the predecessor of each vertex."""
    path = [end]
    while parents[path[-1]] != path[-1]:
        path.append(parents[path[-1]])
    return path[::-1]


def _remove_detour(walk: list[CycleEdge]) -> list[CycleEdge]:
    """Reduce a cycle that visits a transaction twice to the loop between the two visits."""
    # A walk in the product can visit a transaction once in each automaton state. In a shortest walk, the first visit
    # arrives by an rw edge and the second by another kind of edge, so the loop between them matches the pattern too.
    arrivals: dict[int, int] = {}
    for index, (_, _, target) in enumerate(walk):
        if target in arrivals:
            return walk[arrivals[target] + 1 : index + 1]
        arrivals[target] = index
    return walk


def _count_anti_dependencies(cycle: list[CycleEdge]) -> int:
    return sum(edge[1] in ANTI_DEPENDENCIES for _, edge, _ in cycle)


def _classify(cycle: list[CycleEdge]) -> str:
    kinds = [edge[1] for _, edge, _ in cycle]
    anti_dependencies = _count_anti_dependencies(cycle)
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
