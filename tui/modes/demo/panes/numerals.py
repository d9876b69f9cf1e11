"""Numbers that can be read from the last row of a room: each digit is five lines high."""

from __future__ import annotations

HEIGHT = 5
# Three places wide. A place is two cells: together they are about as wide as one is high.
_DIGITS = {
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
}


def large(number: int) -> list[str]:
    """`HEIGHT` lines, all as long as each other."""
    shapes = [_DIGITS[digit] for digit in str(number)]
    return [
        "  ".join("".join("██" if place == "#" else "  " for place in shape[line]) for shape in shapes)
        for line in range(HEIGHT)
    ]
