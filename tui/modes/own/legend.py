"""The legends of the screens for message nodes and servers."""

from __future__ import annotations

from cluster.commands.dialect import LabKind
from tui.modes.debugger.legend import LEGENDS, TIME_BAR_SYMBOLS
from tui.modes.debugger.panes.lifelines import LIFELINE_GLYPHS
from tui.modes.lab.legend import REPLAY_SYMBOLS, fault_symbols
from tui.modes.own.view import UNRESPONSIVE_GLYPH
from tui.state import UiState
from tui.widgets.legend import Legend, Symbol, node_symbol

_NODE_SYMBOLS = [
    node_symbol("leader", "leader, inferred from its messages (see --leader)"),
    node_symbol("stale", "stale leader: still sends leader messages"),
    node_symbol("follower", "running"),
    *(node_symbol(state) for state in ("paused", "dead", "starting")),
]
_LIVE_LEGENDS: dict[LabKind, Legend] = {
    LabKind.MESSAGE_NODES: {
        "Nodes": [
            *_NODE_SYMBOLS,
            Symbol("▸ •", "marked", "selected node, marked node", "> +"),
            Symbol("A B", "side.a", "partition sides, largest first"),
            Symbol("unread", "text", "lines on stdin that the node has not read"),
            Symbol("pending", "text", "client requests without a response"),
            Symbol("rtt", "text", "time from a request to the node's response"),
        ],
        "Links": [
            Symbol("12", "text", "messages per second, including dropped ones"),
            Symbol("╳", "bad", "partitioned"),
            Symbol("∴", "warn", "dropping messages", ":"),
            Symbol("~", "warn", "degraded"),
            Symbol("‖3", "accent", "number of held messages", "=3"),
        ],
    },
    LabKind.SERVERS: {
        "Servers": [
            node_symbol("leader", "leader, according to its role probe"),
            node_symbol("stale", "stale leader: still reports itself as the leader"),
            node_symbol("follower", "follower, or a server that has no role probe"),
            Symbol(UNRESPONSIVE_GLYPH, "warn", "no response to the role probe"),
            *(node_symbol(state) for state in ("paused", "dead", "starting")),
            Symbol("t3", "text", "term"),
            Symbol("▸ •", "marked", "selected server, marked server", "> +"),
            Symbol("A B", "side.a", "partition sides, largest first"),
            Symbol("id", "text", "node ID, which commands accept as an alias"),
            Symbol("pending", "text", "workload requests without a response"),
        ],
        "Links": [
            Symbol("1.2k", "text", "bytes per second through the proxies"),
            Symbol("╳", "bad", "partitioned"),
            Symbol("~", "warn", "degraded, or one of several ports is partitioned"),
        ],
    },
}
_CHECKER_SYMBOLS = [
    Symbol("✓", "good", "passed so far", "y"),
    Symbol("✗", "bad", "violated"),
    Symbol("?", "dim", "inconclusive, or not checked until the run ends"),
]
TIMELINE_LEGEND: Legend = {
    "Messages": [
        *(symbol for symbol in LEGENDS["timeline"]["Messages"] if symbol.glyph != "┄‖"),
        Symbol("┄‖", "warn", "message that is held, or in flight while frozen"),
        Symbol("+3", "warn", "more messages queued on this link (← → to select)"),
    ],
    "Nodes": [*_NODE_SYMBOLS, Symbol(LIFELINE_GLYPHS["leader"], "leader", "lifeline of a leader")],
    "Time bar": TIME_BAR_SYMBOLS,
}


def legend(ui: UiState, kind: LabKind) -> Legend:
    if ui.screen == "faults":
        sections: Legend = {"Faults": fault_symbols(kind)}
    else:
        sections = {**_LIVE_LEGENDS[kind], "Checker": _CHECKER_SYMBOLS}
    return {**sections, "Replay bar": REPLAY_SYMBOLS} if ui.mode == "REPLAY" else sections
