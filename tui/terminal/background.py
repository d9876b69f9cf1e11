"""Detects whether the terminal's background is light, from its reply to an OSC 11 query at startup.

Invariant: nothing waits for the reply.
"""

import re

from textual.color import Color

from tui.widgets.contrast import contrast_ratio

BACKGROUND_QUERY = "\x1b]11;?\x1b\\"  # xterm's OSC 11
_REPLY = re.compile(r"\x1b\]11;rgba?:([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4})/([0-9a-fA-F]{1,4})")


def parse_background_reply(sequence: str) -> bool | None:
    """Return whether an escape sequence reports a light background, or None if it reports no background colour."""
    reply = _REPLY.match(sequence)
    return is_light(*reply.groups()) if reply else None


def is_light(red: str, green: str, blue: str) -> bool:
    """Return whether a colour contrasts more with black than with white. Each channel has one to four hex digits."""
    colour = Color(*(round(int(part, 16) * 255 / (16 ** len(part) - 1)) for part in (red, green, blue)))
    return contrast_ratio(colour, Color.parse("#000000")) > contrast_ratio(colour, Color.parse("#ffffff"))
