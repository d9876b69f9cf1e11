"""Pure functions that are asked about the same things many times a second: each keeps its last answer.

Law 1: the same is the same object: comparing two reports of a node costs more than reading one. So only for what never changes once made.
Law 2: what is kept is bounded: one answer for a function, or one for each node.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Concatenate, ParamSpec, Protocol, TypeVar

from cluster.core.types import NodeId


class OfNode(Protocol):
    """What a node reported, or what is known of it."""

    @property
    def node(self) -> NodeId: ...


Asked = TypeVar("Asked")
Report = TypeVar("Report", bound=OfNode)
Rest = ParamSpec("Rest")
Found = TypeVar("Found")


def keeps_last_answer(function: Callable[[Asked], Found]) -> Callable[[Asked], Found]:
    """For as long as it is asked about the same object."""
    kept: list[tuple[Asked, Found]] = []

    def answer(asked: Asked) -> Found:
        if not kept or kept[0][0] is not asked:
            kept[:] = [(asked, function(asked))]
        return kept[0][1]

    return wraps(function)(answer)


def keeps_last_answer_per_node(
    function: Callable[Concatenate[Report, Rest], Found],
) -> Callable[Concatenate[Report, Rest], Found]:
    """For as long as a node has reported nothing new, and the other arguments are equal. They are given by position."""
    kept: dict[NodeId, tuple[Report, tuple[object, ...], Found]] = {}

    def answer(report: Report, /, *rest: Rest.args, **named: Rest.kwargs) -> Found:
        known = kept.get(report.node)
        if known is not None and known[0] is report and known[1] == rest:
            return known[2]
        found = function(report, *rest, **named)
        kept[report.node] = (report, rest, found)
        return found

    return wraps(function)(answer)
