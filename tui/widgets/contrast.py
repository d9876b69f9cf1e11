"""Measures the WCAG 2.1 contrast between two colours, and adjusts a text colour to reach a minimum contrast."""

from rich.style import Style
from textual.color import Color


def contrast_ratio(first: Color, second: Color) -> float:
    """Return the WCAG 2.1 contrast ratio, from 1 to 21."""
    low, high = sorted((_relative_luminance(first), _relative_luminance(second)))
    return (high + 0.05) / (low + 0.05)


def with_contrast(style: Style, min_contrast: float) -> Style:
    """Adjust the style's foreground, if necessary, to a contrast of at least `min_contrast`."""
    assert style.color is not None, "every style is layered on the base style"
    assert style.bgcolor is not None, "every style is layered on the base style"
    foreground, background = (Color.parse(colour.get_truecolor().hex) for colour in (style.color, style.bgcolor))
    return (
        style
        if contrast_ratio(foreground, background) >= min_contrast
        else style + Style(color=blend_to_contrast(foreground, background, min_contrast).hex6)
    )


def blend_to_contrast(colour: Color, background: Color, min_contrast: float) -> Color:
    """Blend `colour` towards black or white just enough to reach a contrast of `min_contrast` with `background`."""
    black = Color.parse("#000000")
    white = Color.parse("#ffffff")
    ends = (black, white) if _relative_luminance(colour) < _relative_luminance(background) else (white, black)
    steps = (Color.parse(colour.blend(end, step / 40).hex6) for end in ends for step in range(41))
    return next(mixed for mixed in steps if contrast_ratio(mixed, background) >= min_contrast)


def _relative_luminance(colour: Color) -> float:
    red, green, blue = (
        part / 12.92 if part <= 0.03928 else ((part + 0.055) / 1.055) ** 2.4 for part in colour.normalized
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue
