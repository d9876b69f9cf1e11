"""The entries of the legends in the help screen. They take their symbols from the glyph tables of the panes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from tui.widgets.drawing.node_glyphs import SHAPES

STATES = {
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
    """A legend entry. `plain` is the ASCII form, where the pane does not use the default translation."""

    glyph: str
    style: str
    meaning: str
    plain: str = ""


# Symbols by section heading.
Legend = Mapping[str, Sequence[Symbol]]


def symbols_from_table(table: Mapping[str, tuple[str, str, str]], meanings: Mapping[str, str]) -> list[Symbol]:
    """Build entries from a pane's table of (glyph, ASCII glyph, style), for the keys that `meanings` has."""
    return [Symbol(table[name][0], table[name][2], meaning, table[name][1]) for name, meaning in meanings.items()]


def node_symbol(state: str, meaning: str = "") -> Symbol:
    """Build the entry for a node state, with its usual meaning unless another is given."""
    return Symbol(SHAPES[state][0], state, meaning or STATES[state], SHAPES[state][1])
