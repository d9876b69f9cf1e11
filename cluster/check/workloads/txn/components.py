"""Finds the strongly connected components of a directed graph (Tarjan 1972), without recursion."""

from collections.abc import Iterator

Successors = dict[int, list[int]]  # a graph: each node with the targets of its edges
_FINISHED = 1 << 62  # the low-link value of a node whose component is complete


def find_cyclic_components(successors: Successors) -> Iterator[list[int]]:
    """Yield the components that have more than one node. Every successor must also be a key."""
    lowest: dict[int, int] = {}  # the lowest stack index reachable from each visited node
    stack: list[int] = []
    for root, root_successors in successors.items():
        if root in lowest:
            continue
        lowest[root] = 0
        stack.append(root)
        path = [(root, 0, iter(root_successors))]
        while path:
            node, index, remaining = path[-1]
            for target in remaining:
                reached = lowest.get(target)
                if reached is None:
                    lowest[target] = len(stack)
                    path.append((target, len(stack), iter(successors[target])))
                    stack.append(target)
                    break
                if reached < lowest[node]:
                    lowest[node] = reached
            else:
                path.pop()
                if lowest[node] < index:
                    parent = path[-1][0]
                    lowest[parent] = min(lowest[parent], lowest[node])
                    continue
                component = stack[index:]
                del stack[index:]
                for member in component:
                    lowest[member] = _FINISHED
                if len(component) > 1:
                    yield component
