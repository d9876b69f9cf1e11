"""The style names that panes may use, and the ASCII fallbacks of their glyphs (non-ASCII symbols) for `--ascii`.

A pane labels each piece of text with a *style name*, such as "warn". `tui.widgets.themes` maps the names to colours.

Invariants:
- Every glyph is one cell wide in every terminal, so `len` gives the width. Glyphs that some fonts draw wide
  (⚠ ⏸ ⏱ ✂) are not used.
- A pane uses style names, never colours. `STYLES` and the comment above it list the valid names.

Two names can be combined, as in `leader+selected`. The second is layered over the first.
"""

from tui.widgets.drawing.node_glyphs import NODE_GLYPHS

# Maps each style name to its purpose. The following names are valid too:
# - side.a … side.d: the sides of a network partition.
# - term.0 … term.5: Raft terms, modulo six.
# - phi.0 … phi.9: the suspicion levels of the phi accrual failure detector.
# - phi.<upper>/<lower>, such as phi.2/7: two suspicion levels, for the upper and lower half of one character.
# - detector.<name>: a failure detector.
STYLES: dict[str, str] = {
    **dict.fromkeys(NODE_GLYPHS, "the state of a node"),
    "": "plain text",
    "dim": "secondary text: units, explanations",
    "faint": "minor details",
    "line": "connecting lines and filler",
    "axis": "rulers, separators, column headings",
    "nodata": "hatching for missing data, as opposed to zero",
    "title": "names and titles",
    "bold": "emphasis within a sentence",
    "key": "a key that can be pressed now",
    "cursor": "a node that the fault keys strike",
    "selected": "the selected row of a list",
    "underlined": "the pointer on a marked node, layered with the cursor",
    "marked": "marked by the operator",
    "good": "an invariant that holds",
    "warn": "a warning",
    "bad": "an actual or imminent violation",
    "cut": "a partition boundary",
    "inverse": "text inside a filled bar, layered over the bar's style",
    "tinted": "a faint background in the text's own color, layered over the text's style",
    "shaded": "the background of a highlighted period in a chart",
    "badge": "a status badge",
    "badge.warn": "a warning badge",
    "badge.bad": "an error badge",
}

# Bar heights from empty to full in eighths, for charts and gauges.
BARS = " ▁▂▃▄▅▆▇█"
BARS_ASCII = " .:-=+*#@"

# The ASCII fallback of each glyph.
_ASCII_FALLBACKS = {
    "╳": "X",
    "╎": ":",
    "│": "|",
    "┃": "|",
    "─": "-",
    "┼": "+",
    "━": "=",
    "╍": "-",
    "╲": "\\",
    "╱": "/",
    "▸": ">",
    "•": "+",
    "→": ">",
    "←": "<",
    "▶": ">",
    "◀": "<",
    "✓": "+",
    "✗": "X",
    "×": "x",
    "·": ".",
    "≥": ">",
    "∞": "@",
    "…": ".",
    "▌": "|",
    "◉": "O",
    "⟁": "#",
    "–": "-",
    "█": "#",
    "▒": "%",
    "▀": "#",
    "▄": "#",
    "╴": "-",
    "╶": "-",
    "┄": "-",
    "φ": "p",
    "±": "~",
    "↓": "v",
}
_TRANSLATION = str.maketrans(_ASCII_FALLBACKS)


def translate_if_ascii(text: str, ascii: bool) -> str:
    """Translate glyphs to ASCII if `ascii` is set. The width is unchanged."""
    return text.translate(_TRANSLATION) if ascii else text
