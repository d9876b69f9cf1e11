"""A buffer for drawing one line of the debugger's sequence diagram: arrows, and each node's vertical lifeline."""

from collections.abc import Sequence
from itertools import pairwise

from tui.modes.debugger.panes.labels import first_fitting
from tui.state import Row, Span


class LineBuffer:
    """A line of characters, each with a style. Later writes overwrite earlier ones."""

    def __init__(self, width: int) -> None:
        self._width = width
        self._text = [" "] * width
        self._styles = [""] * width

    def put(self, x: int, text: str, style: str) -> None:
        """Write `text` from position `x`. Characters outside the line are dropped."""
        shown = text[max(0, -x) : max(0, self._width - x)]
        first = max(0, x)
        self._text[first : first + len(shown)] = shown
        self._styles[first : first + len(shown)] = [style] * len(shown)

    def draw_arrow(
        self,
        start_x: int,
        end_x: int,
        labels: Sequence[str],
        style: str,
        *,
        lifelines_between: Sequence[int],
        crossings: Sequence[int],
        stroke: str,
    ) -> None:
        """Draw an arrow between two lifelines, and label it near `start_x` with the first of `labels` that fits.

        `lifelines_between` holds the x positions of the lifelines that the arrow passes. `crossings` is the subset at
        which to draw `┼`; the other lifelines are left unchanged. `stroke` is the character for the arrow's shaft.
        """
        step = 1 if end_x > start_x else -1
        for left, right in pairwise(sorted((start_x, end_x, *lifelines_between))):
            self.put(left + 1, stroke * (right - left - 1), style)
        for x in crossings:
            self.put(x, "┼", "line")
        self.put(end_x - step, "▶" if step > 0 else "◀", style)
        gap = min([abs(x - start_x) for x in (*lifelines_between, end_x)]) - 1
        label_width = gap - (not lifelines_between)  # leave room for the arrowhead
        *long, short = labels
        name = (
            first_fitting((f" {label} " for label in long), label_width - 1)
            or first_fitting((*long, f" {short} "), label_width - 1)
            or first_fitting((short,), label_width)
        )
        if name:
            first = start_x + step * (2 if name[0] == " " else 1)
            self.put(first if step > 0 else first - len(name) + 1, name, style)

    def to_row(self, first_x: int = 0) -> Row:
        """Return the line from position `first_x` on, as (text, style) pairs."""
        styles = self._styles
        starts = [first_x, *[x for x in range(first_x + 1, self._width) if styles[x] != styles[x - 1]], self._width]
        return tuple([Span("".join(self._text[x:end]), styles[x]) for x, end in pairwise(starts) if x < end])
