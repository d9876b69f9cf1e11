"""Large digits, five lines high, that an audience can read from a distance."""

from __future__ import annotations

DIGIT_HEIGHT = 5
# A pixel is two terminal cells, which makes it roughly square.
_DIGIT_PIXELS = {
    "0": ("###", "# #", "# #", "# #", "###"),
    "1": (" # ", "## ", " # ", " # ", "###"),
    "2": ("###", "  #", "###", "#  ", "###"),
    "3": ("###", "  #", "###", "  #", "###"),
    "4": ("# #", "# #", "###", "  #", "  #"),
    "5": ("###", "#  ", "###", "  #", "###"),
    "6": ("###", "#  ", "###", "# #", "###"),
    "7": ("###", "  #", "  #", "  #", "  #"),
    "8": ("###", "# #", "###", "# #", "###"),
    "9": ("###", "# #", "###", "  #", "###"),
    "?": ("###", "  #", " ##", "   ", " # "),
    ".": (" ", " ", " ", " ", "#"),
    "-": ("   ", "   ", "###", "   ", "   "),
}


def render_digits(number: int | str) -> list[str]:
    """Render a number, or "?", as `DIGIT_HEIGHT` lines of equal length."""
    shapes = [_DIGIT_PIXELS[digit] for digit in str(number).replace(" ", "")]
    return [
        "  ".join("".join("██" if pixel == "#" else "  " for pixel in shape[line]) for shape in shapes)
        for line in range(DIGIT_HEIGHT)
    ]
