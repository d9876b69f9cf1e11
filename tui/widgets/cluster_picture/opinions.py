"""Draws the column below a card: the nodes that suspect its node, and each observer's φ."""

from collections import Counter
from collections.abc import Sequence

from rich.cells import cell_len

from cluster.text.phrases import pluralize
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.scene import Label, Node, Opinion
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import count

_GAUGE_WIDTH = 5
_RISING_LEVEL = 0.5  # a healthy peer's φ stays well below half of the threshold


def draw_opinions(canvas: Canvas, node: Node, opinions: Sequence[Opinion], box: Box, *, ascii: bool) -> None:
    width = len(box.columns) - 1  # narrow cards touch each other
    name_width = max((len(opinion.observer) for opinion in opinions), default=0)
    text_width = max((len(opinion.text) for opinion in opinions if opinion.level is None), default=0)
    aligned = (opinion._replace(text=opinion.text.ljust(text_width)) for opinion in opinions)
    details = [_describe(node, opinion, opinion.observer.ljust(name_width)) for opinion in aligned]
    if len(details) >= len(box.rows) or any(cell_len(label.wordings[-1]) > width for label in details):
        details = _summarize(node, opinions)
    labels = [_name_suspecters(node, opinions), *details]
    for y, label in zip(box.rows, labels, strict=False):
        text = (label.spelled_out() if ascii else label).fitted(width)
        margin = len(box.columns) - cell_len(text)
        canvas.put(box.columns.start, y, " " * (margin // 2) + text + " " * (margin - margin // 2), label.style)


def _name_suspecters(node: Node, opinions: Sequence[Opinion]) -> Label:
    names = [opinion.observer for opinion in opinions if opinion.suspects]
    if not names:
        return Label(("nobody",) if opinions else ("no report", "?"), "dim")
    listed = " ".join(names)
    counted = count(len(names), "node")
    if node.is_suspected:
        return Label((f"by {listed}", listed, f"by {counted}", counted, str(len(names))), "bad+tinted")
    return Label((f"only by {listed}", f"only {listed}", listed, f"only {counted}", f"only {len(names)}"), "text")


def _summarize(node: Node, opinions: Sequence[Opinion]) -> list[Label]:
    """Return the majority's highest φ. The highest of all would make every node look dead during a partition."""
    majority = [each for each in opinions if each.level is not None and each.suspects == node.is_suspected]
    if not majority:
        return _count_states(node, opinions)
    highest = max(majority, key=lambda opinion: opinion.level or 0)
    label = _describe(node, highest, "φ")
    if not node.is_suspected and any(opinion.suspects for opinion in opinions):
        return [label._replace(wordings=(f"others φ {highest.text}", f"rest φ {highest.text}", ""))]
    return [label]


def _count_states(node: Node, opinions: Sequence[Opinion]) -> list[Label]:
    """Return a line such as `2 say alive` for each state that servers report, suspicions first."""
    counts = Counter((each.suspects, each.state) for each in opinions if each.state)
    labels = []
    for (suspects, state), number in sorted(counts.items(), reverse=True):
        style = _describe(node, Opinion("", state, suspects), "").style
        labels.append(Label((f"{number} {pluralize(number, 'says', 'say')} {state}", f"{number} {state}", ""), style))
    return labels


def _describe(node: Node, opinion: Opinion, name: str) -> Label:
    if opinion.suspects:
        style = "bad+tinted" if node.is_suspected else "dim+bold"
    else:
        style = "warn" if (opinion.level or 0) >= _RISING_LEVEL else "dim"
    if opinion.level is None:
        return Label((f"{name} {opinion.text}", f"{name} {opinion.text.split()[-1]}"), style)
    gauge = ("■" * int(min(1, opinion.level) * _GAUGE_WIDTH)).ljust(_GAUGE_WIDTH, "·")
    return Label((f"{name} {gauge} {opinion.text:>3}", f"{name} {opinion.text:>3}"), style)
