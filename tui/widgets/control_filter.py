"""Keeps control characters out of Textual's own widgets, such as dialogs, input fields and the command palette."""

from rich.segment import Segment
from textual.color import Color
from textual.filter import LineFilter

from cluster.text.escaping import CONTROL_CHARACTER


class ControlFilter(LineFilter):
    """Removes the characters instead of masking them, because the layout has already given them no width."""

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        return [segment._replace(text=CONTROL_CHARACTER.sub("", segment.text)) for segment in segments]


CONTROL_FILTER = ControlFilter()
