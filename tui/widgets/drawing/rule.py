"""The rule that starts each part of a screen without borders."""

from tui.state import Row, Span
from tui.widgets.drawing.spans import clip, width_of

_RULE_WIDTH_MIN = 7  # a dash on each end, one between the texts, and the spaces around the texts


def render_rule(title: Row, width: int, *captions: Row) -> Row:
    """Return a rule with `title` on the left, and the first of `captions` that fits on the right."""
    free = width - width_of(title) - _RULE_WIDTH_MIN
    caption = next((each for each in captions if width_of(each) <= free), ())
    right: Row = (Span(" "), *caption, Span(" ─", "frame")) if caption else ()
    dashes = "─" * (width - width_of(title) - width_of(right) - 3)
    return clip((Span("─ ", "frame"), *title, Span(f" {dashes}", "frame"), *right), width)
