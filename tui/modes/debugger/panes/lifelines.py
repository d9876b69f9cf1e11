"""The columns of the diagram: which nodes stand where, and what each is at a step.

Law 1: state is shape and never colour alone: a lifeline is thick where its node leads, and broken where it stands for election.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise

import msgspec

from cluster.causes.story import Story
from cluster.core.types import NodeId, node_number
from tui.state import Span
from tui.widgets.drawing.node_glyphs import shape
from tui.widgets.log_cells import term_style

LINES = {"leader": "┃", "stale": "┃", "candidate": "╎", "paused": "‖", "dead": " ", "starting": " "}
GAP_LEAST = 7  # between two nodes
_LEFT = 2
_RIGHT = 15
_RIGHT_NARROW = 5
_NARROW = 90


class NodeAtStep(msgspec.Struct, frozen=True):
    """`state`: of SHAPES."""

    state: str
    term: int

    @property
    def line(self) -> Span:
        return LINES.get(self.state, "│"), term_style(self.term)


class Sides(msgspec.Struct, frozen=True):
    """Of one cut, which is in force from step `began` and before step `ended`."""

    began: int
    ended: int
    sides: tuple[tuple[NodeId, ...], ...]

    def of(self, node: NodeId) -> int:
        """Which side; behind all of them for a node that is on none."""
        return next((place for place, side in enumerate(self.sides) if node in side), len(self.sides))


class Columns(msgspec.Struct, frozen=True, eq=False):
    """Where nodes stand, from left to right. `hidden`: so many are not shown. `cut`: by whose sides they stand."""

    at: dict[NodeId, int]
    gap: int
    hidden: int = 0
    cut: Sides | None = None

    def seams(self, step: int) -> list[int]:
        """Where the sides meet, while nothing gets from one to another."""
        cut = self.cut
        if cut is None or not cut.began <= step < cut.ended:
            return []
        return [x + self.gap // 2 for (node, x), right in pairwise(self.at.items()) if cut.of(node) != cut.of(right[0])]


def columns(
    nodes: Sequence[NodeId],
    first: int,
    width: int,
    wanted: frozenset[NodeId],
    left_out: int = 0,
    cut: Sides | None = None,
) -> Columns:
    """Between cell `first` and `width`. Who has a part in the chosen row (`wanted`) comes first where there is no room for all.

    `left_out`: so many more there are.
    """
    left = first + _LEFT
    right = _RIGHT if width >= _NARROW else _RIGHT_NARROW
    room = max(1, width - left - right)
    most = max(1, room // GAP_LEAST + 1)
    return _columns(tuple(nodes), left, room, most, wanted if len(nodes) > most else frozenset(), left_out, cut)


@lru_cache(maxsize=32)
def _columns(
    nodes: tuple[NodeId, ...],
    left: int,
    room: int,
    most: int,
    wanted: frozenset[NodeId],
    left_out: int,
    cut: Sides | None,
) -> Columns:
    first = frozenset(sorted(nodes, key=lambda node: (node not in wanted, node_number(node)))[:most])
    kept = [node for node in nodes if node in first]
    gap = room // max(1, len(kept) - 1)
    return Columns(
        {node: left + place * gap for place, node in enumerate(kept)}, gap, left_out + len(nodes) - len(kept), cut
    )


def node_at_step(story: Story, node: NodeId, step: int) -> NodeAtStep:
    """What a node is behind a step."""
    term = int(story.value(node, "term", step) or 0)
    process = story.process(node, step)
    if process != "up":
        return NodeAtStep({"down": "dead", "paused": "paused"}.get(process, "starting"), term)
    role = str(story.value(node, "role", step))
    if role == "leader" and any(_term_led(story, other, step) > term for other in story.nodes):
        return NodeAtStep("stale", term)
    return NodeAtStep("candidate" if role == "precandidate" else role, term)


def _term_led(story: Story, node: NodeId, step: int) -> int:
    """The term that a node leads; 0: none."""
    return int(story.value(node, "term", step) or 0) if story.value(node, "role", step) == "leader" else 0


def heading(story: Story, placed: Columns, step: int, width: int, *, ascii: bool) -> list[tuple[int, Span]]:
    """Return the name, role glyph and term of each node, centered on its lifeline. In a gap of the trace, role and term are `?`."""
    found = []
    in_full = placed.gap >= 16 and width - max(placed.at.values(), default=0) > _RIGHT_NARROW * 2
    longest = max(map(len, placed.at), default=0)
    for node, x in placed.at.items():
        now = node_at_step(story, node, step)
        traced = story.gap_at(node, step) is None
        sign, style = (
            (shape(now.state, ascii), now.state) if traced or now.state in ("dead", "paused") else ("?", "dim")
        )
        term = now.term if traced else "?"
        text = (
            f"{node} {sign} term {term}"
            if in_full
            else f"{node}{sign}{term}"
            if placed.gap < longest + 6
            else f"{node} {sign} t{term}"
        )
        found.append((max(0, x - len(node) - 1), (text, style)))
    return found
