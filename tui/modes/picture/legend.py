"""The symbols of the moving picture, as listed in the help."""

from __future__ import annotations

from cluster.causes.picture.focus import LABELS, REJECTION_LABELS
from tui.modes.picture.panes.network import label_style
from tui.widgets.legend import Legend, Symbol, node_symbol

LEGEND: Legend = {
    "Messages": [
        *(Symbol(label.text, label_style(label), label.meaning) for label in LABELS),
        Symbol("✗", "bad", "lost message"),
        Symbol("┃", "cut", "partition"),
        Symbol("╳ →╳", "bad", "cut link: both ways, one way"),
    ],
    "Nodes": [
        *(node_symbol(state) for state in ("leader", "follower", "candidate", "stale", "paused", "dead", "starting")),
        Symbol("T2", "term.2", "term"),
        Symbol("█░", "follower", "time left on the election timer, or the peer's silence"),
        Symbol("+n2 -n3", "good", "votes received, besides the node's own"),
        Symbol("1 2┃2", "term.2", "the terms of the log's entries, committed up to the bar"),
        Symbol("◉ ○", "good", "has the rumor, does not have it"),
    ],
    "Simulated talks": [
        Symbol("2:x=1", "term.2", "an entry of term 2 that writes x=1"),
        Symbol("2:no-op", "term.2", "the empty entry with which the leader of term 2 began"),
        Symbol("cfg joint", "term.2", "an entry that lists the voters, or the old and the new voters"),
        Symbol("old+new", "accent", "the node is one of the old voters, and of the new ones"),
        *(Symbol(label.text, "bad", f"vote rejected: {label.meaning}") for label in REJECTION_LABELS),
    ],
    "Playback": [Symbol("▶ ‖", "text", "playing, paused", "> ="), Symbol("━", "accent", "shown so far")],
}
