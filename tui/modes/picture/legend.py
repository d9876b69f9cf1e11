"""The symbols of the moving picture, as listed in the help."""

from cluster.debugger.picture.focus import LABELS, REJECTION_LABELS, Weight
from tui.modes.picture.panes.traffic import label_style
from tui.widgets.legend import Legend, Symbol, node_symbol

LINK_SYMBOLS = [
    Symbol("┌┐ ┴┷", "line", "a link, and where it meets a card"),
    Symbol("╌ ╎", "line", "a link to a node that is stopped or cut off"),
    Symbol("┏━┓ ┃", "accent", "the way that a message has come"),
    Symbol("◀ ▶ ▼", "accent", "its direction"),
    Symbol("✗", "bad", "lost message"),
    Symbol("█", "cut", "partition"),
    Symbol("╳ →╳", "bad", "cut link: both ways, one way"),
    Symbol("▸", "accent", "an event, oldest first"),
]
LEGEND: Legend = {
    "Messages": [
        *(
            Symbol(label.text, label_style(label), label.meaning)
            for label in LABELS
            if label.weight is not Weight.BACKGROUND
        ),
        Symbol("▶", "faint", "other gossip, or a message without room for its label"),
        *LINK_SYMBOLS,
    ],
    "Nodes": [
        *(node_symbol(state) for state in ("leader", "follower", "candidate", "stale", "paused", "dead", "starting")),
        Symbol("┗━┛ └─┘", "follower", "a card's border is its election timer: the thick part remains"),
        Symbol("■■□", "title", "the votes that a majority needs, of which two have arrived, including the node's own"),
        Symbol("term 2 ✓", "term.2", "a log entry of term 2, which the node knows to be committed"),
        Symbol("⋮", "warn+inverse", "log entries are left out below this row"),
        Symbol("◉ ○", "good", "has the rumor, does not have it"),
    ],
    "Simulated talks": [
        Symbol("t2 x=1", "term.2", "an entry of term 2 that writes x=1"),
        Symbol("t2 no-op", "term.2", "the empty entry with which the leader of term 2 began"),
        Symbol("cfg joint", "term.2", "an entry that lists the voters, or the old and the new voters"),
        Symbol("old+new", "accent", "the node is one of the old voters, and of the new ones"),
        *(Symbol(label.text, "bad", f"vote rejected: {label.meaning}") for label in REJECTION_LABELS),
    ],
    "Playback": [Symbol("▶ ‖", "text", "playing, paused", "> ="), Symbol("━", "accent", "shown so far")],
}
