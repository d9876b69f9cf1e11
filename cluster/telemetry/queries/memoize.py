"""Decorators that memoize the last result of frequently called pure functions.

The first argument is compared by identity, so it must be immutable. It is typically a large object, such as a node's
state, and an equality test would cost more than recomputing the result.

A cache holds one result per function, or one per node.
"""

from collections.abc import Callable
from functools import wraps
from typing import Concatenate, Protocol

from cluster.core.types import NodeId


class HasNode(Protocol):
    """A value that belongs to one node."""

    @property
    def node(self) -> NodeId: ...


def memoize_last[Argument, Result](function: Callable[[Argument], Result]) -> Callable[[Argument], Result]:
    """Cache the result for as long as the function is called with the same object."""
    cache: list[tuple[Argument, Result]] = []

    def wrapper(argument: Argument) -> Result:
        if not cache or cache[0][0] is not argument:
            cache[:] = [(argument, function(argument))]
        return cache[0][1]

    return wraps(function)(wrapper)


def memoize_last_per_node[Report: HasNode, **OtherParameters, Result](
    function: Callable[Concatenate[Report, OtherParameters], Result],
) -> Callable[Concatenate[Report, OtherParameters], Result]:
    """Cache one result for each node. The node is the `node` attribute of the function's first argument.

    A result is reused if the first argument is the same object as before, and the other positional arguments are equal.
    """
    cache: dict[NodeId, tuple[Report, tuple[object, ...], Result]] = {}

    def wrapper(report: Report, /, *rest: OtherParameters.args, **kwargs: OtherParameters.kwargs) -> Result:
        cached = cache.get(report.node)
        if cached is not None and cached[0] is report and cached[1] == rest:
            return cached[2]
        result = function(report, *rest, **kwargs)
        cache[report.node] = (report, rest, result)
        return result

    return wraps(function)(wrapper)
