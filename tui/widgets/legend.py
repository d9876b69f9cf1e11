"""Types and builders for the legends in the help screen, which explain the symbols that the panes draw."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from tui.widgets.drawing.node_glyphs import NODE_GLYPHS

NODE_STATE_MEANINGS = {
    "leader": "leader",
    "follower": "follower",
    "candidate": "candidate or pre-candidate",
    "stale": "stale leader (of an older term)",
    "paused": "paused (SIGSTOP)",
    "dead": "down",
    "learner": "learner: replicates, cannot vote",
    "observer": "observer: gossip only",
    "starting": "starting",
}


class Symbol(NamedTuple):
    """A legend entry. `ascii_glyph` is needed only if the pane does not use the glyph's default ASCII fallback."""

    glyph: str
    style: str
    meaning: str
    ascii_glyph: str = ""


# Symbols by section heading.
Legend = Mapping[str, Sequence[Symbol]]


def symbols_from_table(table: Mapping[str, tuple[str, str, str]], meanings: Mapping[str, str]) -> list[Symbol]:
    """Build entries from a pane's table of (glyph, ASCII glyph, style), for the keys that `meanings` has."""
    return [Symbol(table[name][0], table[name][2], meaning, table[name][1]) for name, meaning in meanings.items()]


def node_symbol(state: str, meaning: str = "") -> Symbol:
    """Build the entry for a node state, with its usual meaning unless another is given."""
    return Symbol(NODE_GLYPHS[state][0], state, meaning or NODE_STATE_MEANINGS[state], NODE_GLYPHS[state][1])
