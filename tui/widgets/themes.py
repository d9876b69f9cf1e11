"""The colour themes, and the mapping from style names to styles. No other module defines colours for panes.

Panes label their text with style names, such as "leader" or "dim". `ThemeStyles` turns each name into the colours of
the current theme. It parses each style once, so nothing is parsed while painting.

The colours are chosen for accessibility:
- Hues come from the Okabe-Ito palette, which is colour-blind safe. State is shown by shape and letter as well.
- A text colour with too little contrast against its background is adjusted just enough to reach `MIN_CONTRAST`.
- The failure detector's ten suspicion levels (styles `phi.0` to `phi.9`) use the cividis colour map. Contrast rises
  with each level, so the levels can be told apart in greyscale and on a 256-colour terminal.
"""

from collections.abc import Collection, Mapping

from rich.style import Style
from textual.color import Color
from textual.theme import Theme

from cluster.commands.normalization import match_name
from cluster.core.errors import UsageError
from tui.widgets.contrast import blend_to_contrast, contrast_ratio, with_contrast

# Okabe & Ito (2008), and the same hues darkened for a light background.
SKY = "#56b4e9"
ORANGE = "#e69f00"
GREEN = "#00b98a"
YELLOW = "#f0e442"
VERMILION = "#ff7a33"
PURPLE = "#d58fc0"
HUES_ON_LIGHT = ("#0a6ea8", "#9a5b00", "#00714f", "#7a6a00", "#b13c00", "#8d3f74")

# cividis (Nuñez, Anderton & Renslow 2018) in ten levels.
CIVIDIS = ("#00224e", "#123570", "#3b496c", "#575d6d", "#707173", "#8a8678", "#a59c74", "#c3b369", "#e1cc55", "#fee838")

FAULTLINE = Theme(
    name="faultline",
    primary="#56b4e9",
    secondary="#7fa7c9",
    accent="#f0e442",
    warning="#e69f00",
    error="#ff7a33",
    success="#00b98a",
    foreground="#d5dde6",
    background="#0b1017",
    surface="#121a24",
    panel="#1b2633",
    dark=True,
)
# The light theme, for bright rooms, projectors and light terminals.
PAPER = Theme(
    name="paper",
    primary="#0a6ea8",
    secondary="#4a6b85",
    accent="#7a5a00",
    warning="#9a5b00",
    error="#b13c00",
    success="#00714f",
    foreground="#18202a",
    background="#fbfaf6",
    surface="#f1efe8",
    panel="#e4e1d8",
    dark=False,
)
# Avoids red against green: good is blue and bad is orange.
DEUTERANOPIA = Theme(
    name="deuteranopia",
    primary="#4a9fe0",
    secondary="#7fa7c9",
    accent="#f0e442",
    warning="#f0c75e",
    error="#ff8c1a",
    success="#4a9fe0",
    foreground="#e2e4e8",
    background="#101216",
    surface="#181b21",
    panel="#232830",
    dark=True,
)
# Avoids blue against yellow: good is teal, bad is red-orange, and warnings are pink.
TRITANOPIA = Theme(
    name="tritanopia",
    primary="#e08fb8",
    secondary="#b58fa6",
    accent="#ffd0e4",
    warning="#ff9ec4",
    error="#ff5a36",
    success="#2ec4b6",
    foreground="#e6e2e4",
    background="#121013",
    surface="#1a171c",
    panel="#272229",
    dark=True,
)
# These replace Textual's ANSI themes, which set no background and can make dialogs white on white.
ANSI_DARK = Theme(
    name="ansi-dark",
    primary=SKY,
    warning=ORANGE,
    error=VERMILION,
    success=GREEN,
    foreground="#e5e5e5",
    background="#000000",
    surface="#121212",
    panel="#262626",
    dark=True,
)
ANSI_LIGHT = Theme(
    name="ansi-light",
    primary=HUES_ON_LIGHT[0],
    warning=HUES_ON_LIGHT[1],
    error=HUES_ON_LIGHT[4],
    success=HUES_ON_LIGHT[2],
    foreground="#101010",
    background="#ffffff",
    surface="#f4f4f4",
    panel="#e4e4e4",
    dark=False,
)
THEMES = (FAULTLINE, PAPER, DEUTERANOPIA, TRITANOPIA, ANSI_DARK, ANSI_LIGHT)

# Replaces the default hues of some styles, by theme name and then by style name.
_THEME_HUE_OVERRIDES: dict[str, dict[str, str]] = {
    # Darkened yellow and orange look alike, so separate them by brightness.
    "paper": {"leader": "#4a4000", "term.3": "#4a4000"},
    "deuteranopia": {"good": "#4a9fe0", "bad": "#ff8c1a", "dead": "#ff8c1a", "stale": "#f0c75e"},
    "tritanopia": {
        "leader": "#ffd0e4",
        "follower": "#2ec4b6",
        "candidate": "#ff9ec4",
        "stale": "#ff5a36",
        "paused": "#c58fd0",
        "dead": "#ff5a36",
        "good": "#2ec4b6",
        "bad": "#ff5a36",
        "side.a": "#2ec4b6",
        "side.b": "#ff9ec4",
        "side.c": "#c9c4c6",
        "side.d": "#ff5a36",
    },
}


class ThemeStyles:
    """The styles of one theme. Every style is layered on `base`, the default foreground and background."""

    def __init__(self, theme: Theme) -> None:
        colours = _resolve_colours(theme)
        self._background = colours["background"]
        self._light = not theme.dark
        self._suspicion_colours = _suspicion_colours(Color.parse(self._background), dark=theme.dark)
        self.base = Style.parse(f"{colours['foreground']} on {self._background}")
        self._names = self._style_definitions(theme, colours)
        self._styles: dict[str, Style] = {"": self.base}

    def style(self, name: str) -> Style:
        """Return the style called `name`, or `base` for an unknown name. In `a+b`, `b` is layered over `a`."""
        result = self._styles.get(name)
        if result is None:
            result = self._styles[name] = self._build_style(name)
        return result

    def style_for_span(self, text: str, name: str) -> Style:
        """Return the style for drawing `text`. It is `style(name)`, except that "selected" skips a blank span."""
        # Tables use the style "selected" for the column that marks the selected row. In the other rows, it holds
        # a space. Such whitespace gets the base style, so that the column does not appear as a coloured stripe.
        return self.base if name == "selected" and text.isspace() else self.style(name)

    def is_defined(self, name: str) -> bool:
        """Return whether every part of a style name is defined."""
        return all(
            part in ("", "tinted") or part in self._names or _parse_suspicion_levels(part) is not None
            for part in name.split("+")
        )

    def _build_style(self, name: str) -> Style:
        style = self.base
        for part in name.split("+"):
            levels = _parse_suspicion_levels(part)
            if levels is not None:
                upper, lower = levels
                background = self._suspicion_colours[lower] if lower >= 0 else self._background
                style += Style.parse(f"{self._suspicion_colours[upper]} on {background}")
            elif part == "tinted" and style.color is not None:
                tint = Color.parse(self._background).blend(Color.from_rich_color(style.color), _TINT_SHARE)
                style += Style.parse(f"on {tint.hex6}")
            elif part in self._names:
                style += Style.parse(self._names[part])
        return (
            style
            if _parse_suspicion_levels(name) is not None
            else with_contrast(style, _MIN_CONTRAST_OVERRIDES.get(name, MIN_CONTRAST))
        )

    def _style_definitions(self, theme: Theme, colours: Mapping[str, str]) -> dict[str, str]:
        foreground, background, primary = (
            Color.parse(colours[name]) for name in ("foreground", "background", "primary")
        )

        def mixed(share: float) -> str:
            """Blend from the background (0) to the foreground (1)."""
            return background.blend(foreground, share).hex6

        hues = _hues_by_style_name(self._light)
        plain = {
            "dim": mixed(0.62),
            "faint": mixed(0.42),
            "axis": mixed(0.55),
            "line": mixed(0.42),
            "frame": mixed(0.30),
            "frame.lit": colours["primary"],
            "nodata": mixed(0.32),
            "disabled": mixed(0.34),
            "title": f"bold {mixed(1.0)}",
            "heading": f"bold {mixed(1.0)}",
            "bold": "bold",
            "text": mixed(1.0),
            "cursor": f"bold {self._background} on {mixed(1.0)}",
            "selected": f"bold on {background.blend(primary, 0.26).hex6}",
            "marked": f"bold {hues['leader']}",
            "key": f"bold {hues['leader']}",
            "warn": colours["warning"],
            "bad": f"bold {colours['error']}",
            "good": colours["success"],
            "accent": colours["primary"],
            "prompt": f"bold {mixed(1.0)} on {background.blend(primary, 0.30).hex6}",
            "underlined": "underline",
            "caret": "reverse",
            "inverse": "bold reverse",
            "shaded": f"on {mixed(0.11)}",
            "badge": f"bold {self._background} on {colours['primary']}",
            "badge.warn": f"bold {self._background} on {colours['warning']}",
            "badge.bad": f"bold {self._background} on {colours['error']}",
        }
        theme_hues = hues | _THEME_HUE_OVERRIDES.get(theme.name, {})
        return {**plain, **{name: f"bold {hue}" if name in _BOLD_STYLES else hue for name, hue in theme_hues.items()}}


def find_theme(text: str, theme_names: Collection[str]) -> str:
    """Return the theme name that matches `text`, ignoring variations such as case. Raise `UsageError` if none does."""
    found = match_name(text, theme_names)
    if found is None:
        raise UsageError(f"unknown theme {text!r} (choose from {', '.join(sorted(theme_names))})")
    return found


def _resolve_colours(theme: Theme) -> dict[str, str]:
    """Return the theme's colours as `#rrggbb`. Textual derives those that the theme omits."""
    result = theme.to_color_system().generate()
    return {
        name: Color.parse(result[name]).hex6
        for name in ("foreground", "background", "primary", "warning", "error", "success")
    }


_TINT_SHARE = 0.16  # enough to group text, without outshining the leader's solid card

# The WCAG 2.1 minimum for text. Borders, separators and disabled keys have the lower minimums in
# `_MIN_CONTRAST_OVERRIDES`.
MIN_CONTRAST = 4.5
_MIN_CONTRAST_OVERRIDES = {"line": 1.0, "frame": 1.0, "frame.lit": 3.0, "nodata": 3.0, "disabled": 3.0}


# The minimum contrast of each suspicion level. It rises with the level, and a suspected node is as readable as text.
_CONTRAST_BY_LEVEL = (1.0, 1.2, 1.5, 1.9, 2.4, 3.0, 3.7, 4.6, 5.6, 6.8)


def _suspicion_colours(background: Color, *, dark: bool) -> tuple[str, ...]:
    """Return the cividis scale in order of rising contrast with `background`. A light background reverses it."""
    levels: list[str] = []
    before = 1.0
    for colour, min_contrast in zip(CIVIDIS if dark else reversed(CIVIDIS), _CONTRAST_BY_LEVEL, strict=True):
        result = blend_to_contrast(Color.parse(colour), background, max(min_contrast, before))
        before = contrast_ratio(result, background)
        levels.append(result.hex6)
    return tuple(levels)


# The most important styles are also bold.
_BOLD_STYLES = frozenset({"leader", "stale", "candidate", "dead", "bad"})


def _hues_by_style_name(light: bool) -> dict[str, str]:
    sky, orange, green, yellow, vermilion, purple = (
        HUES_ON_LIGHT if light else (SKY, ORANGE, GREEN, YELLOW, VERMILION, PURPLE)
    )
    grey = "#5a6068" if light else "#8b95a1"
    return {
        "leader": yellow,
        "follower": sky,
        "candidate": orange,
        "stale": vermilion,
        "paused": purple,
        "dead": vermilion,
        "learner": sky,
        "observer": grey,
        "starting": grey,
        "cut": vermilion,
        "good": green,
        "detector.akka": sky,
        "detector.normal": green,
        "detector.timeout": orange,
        "detector.cassandra": purple,
        "side.a": sky,
        "side.b": orange,
        "side.c": green,
        "side.d": purple,
        "term.0": sky,
        "term.1": orange,
        "term.2": green,
        "term.3": yellow,
        "term.4": purple,
        "term.5": vermilion,
    }


def _parse_suspicion_levels(name: str) -> tuple[int, int] | None:
    """Parse the suspicion levels in a style name. Return None if it is not a valid `phi` style.

    `phi.3/7` gives (3, 7): the levels for the upper and lower half of one character cell. `phi.7` has only one level,
    and gives (7, -1).
    """
    if not name.startswith("phi."):
        return None
    upper, slash, lower = name[4:].partition("/")
    levels = range(len(CIVIDIS))
    if not upper.isdigit() or int(upper) not in levels:
        return None
    if not slash:
        return int(upper), -1
    return (int(upper), int(lower)) if lower.isdigit() and int(lower) in levels else None
