"""The legends of the screens for message nodes and servers."""

from cluster.commands.dialect import LabKind
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import SuspicionCause
from tui.modes.debugger.legend import LEGENDS, TIME_BAR_SYMBOLS
from tui.modes.debugger.panes.lifelines import LIFELINE_GLYPHS
from tui.modes.lab.legend import FAULT_TIMELINE_SYMBOLS, PICTURE_SYMBOLS, REPLAY_SYMBOLS, fault_symbols
from tui.modes.lab.legend import LEGENDS as LAB_LEGENDS
from tui.modes.lab.panes.live.phi import CELL_BY_CAUSE, MARK_BY_STATE
from tui.modes.own.panes.spread import CELL_GLYPHS
from tui.modes.own.view import UNRESPONSIVE_GLYPH
from tui.modes.picture.legend import LINK_SYMBOLS
from tui.state import UiState
from tui.widgets.legend import Legend, Symbol, node_symbol, symbols_from_table

_NODE_SYMBOLS = [
    node_symbol("leader", "leader: reported, or inferred from its messages (see --leader)"),
    node_symbol("stale", "stale leader: still acts as the leader of an older term"),
    node_symbol("candidate", "candidate, if the node reports its role"),
    node_symbol("follower", "running"),
    *(node_symbol(state) for state in ("paused", "dead", "starting")),
]
_SELECTION_SYMBOL = Symbol("▸ •", "cursor", "selected node, marked node", "> +")
_LIVE_LEGENDS: dict[LabKind, Legend] = {
    LabKind.MESSAGE_NODES: {
        "Nodes": [
            *_NODE_SYMBOLS,
            _SELECTION_SYMBOL,
            Symbol("A B", "side.a", "partition sides, largest first"),
            Symbol("t3", "text", "term, if known"),
            Symbol("last", "text", "last index of the reported log; other reported fields keep their names"),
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
            node_symbol("candidate", "neither leader nor follower, according to its role probe"),
            Symbol(UNRESPONSIVE_GLYPH, "warn", "no response to the role probe"),
            *(node_symbol(state) for state in ("paused", "dead", "starting")),
            Symbol("t3", "text", "term"),
            Symbol("▸ •", "cursor", "selected server, marked server", "> +"),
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
_SUMMARY_SYMBOLS = [
    node_symbol("leader", "leader"),
    Symbol("φ", "warn", "suspected peers, if they are reported"),
    Symbol("◉ ○", "good", "spread of a broadcast value, no value to trace", "@ ."),
    Symbol("✓ ✗ ?", "text", "no violation so far, violation or no writes, safety unknown"),
]
PICTURE_LEGEND: Legend = {
    "Messages": [
        Symbol("rv", "candidate+inverse", "message of a rare type; the row below the cards expands the initials"),
        Symbol("ae", "text", "message of a frequent type"),
        Symbol("gossip", "accent+inverse", "the selected message, or one that delivers the selected value"),
        Symbol("r", "faint", "message from or to a client"),
        *LINK_SYMBOLS,
    ],
    "Nodes": [
        *_NODE_SYMBOLS,
        Symbol("! n2", "bad", "a peer that the node suspects"),
        Symbol("term 2 ✓", "term.2", "a reported log entry of term 2, which is committed"),
        Symbol("◉ ○", "good", "has received the value, has not been seen to"),
    ],
}
_SPREAD_MEANINGS = {
    "origin": "received the value from a client",
    "new": "received the value in this message",
    "knows": "received the value earlier",
    "not": "no readable message has delivered the value",
}
_PROTOCOL_LEGENDS: dict[str, Legend] = {
    "raft": {
        "Logs": LAB_LEGENDS["raft"]["Logs"],
        "Leaders": LAB_LEGENDS["raft"]["Leaders"],
        "Nodes": [*_NODE_SYMBOLS, _SELECTION_SYMBOL],
        "Checker": _CHECKER_SYMBOLS,
    },
    "gossip": {
        "Value spread": [
            *symbols_from_table(CELL_GLYPHS, _SPREAD_MEANINGS),
            Symbol("≤", "axis", "at the latest: a truncated or unlogged message may have come first", "<"),
        ],
        "Suspicion": [
            Symbol("ok", "dim", "not suspected"),
            *(
                Symbol(cell, "text", f"suspected: {display_cause(cause)}")
                for cause, cell in CELL_BY_CAUSE.items()
                if cause is not SuspicionCause.DISK
            ),
            Symbol("╲ ╱╱", "line", "same node (diagonal), no data", "\\ //"),
        ],
        "Nodes": _NODE_SYMBOLS,
    },
    "messages": PICTURE_LEGEND,
}
_SERVER_SUSPICION_SYMBOLS = [
    Symbol("ok", "dim", "alive, according to the row's server; a number is its suspicion level"),
    *(
        Symbol(glyph, style, f"{state}, according to the row's server; the peer's real state follows")
        for state, (glyph, style) in MARK_BY_STATE.items()
    ),
    *(
        Symbol(cell, "text", f"real state when suspected: {display_cause(cause)}")
        for cause, cell in CELL_BY_CAUSE.items()
    ),
    Symbol("╱╱", "nodata", "unknown: no members probe, no response, or the peer is not listed", "//"),
    Symbol("╲", "line", "same server (diagonal)", "\\"),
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
        sections: Legend = {"Timeline": FAULT_TIMELINE_SYMBOLS, "Faults": fault_symbols(kind)}
    else:
        sections = _PROTOCOL_LEGENDS.get(ui.screen) or {
            **_LIVE_LEGENDS[kind],
            "Picture": PICTURE_SYMBOLS,
            "Checker": _CHECKER_SYMBOLS,
        }
    sections = {**sections, "Summary bar": _SUMMARY_SYMBOLS}
    return {**sections, "Replay bar": REPLAY_SYMBOLS} if ui.mode == "REPLAY" else sections


def application_legend(ui: UiState) -> Legend:
    """Return the legend for an application, which has no leader, no term and no rumor."""
    sections = dict(legend(ui, LabKind.SERVERS))
    if "Servers" in sections:
        sections["Servers"] = [
            node_symbol("follower", "running"),
            *(node_symbol(state) for state in ("paused", "dead")),
            node_symbol("starting", "starting, or a driver that is waiting or has finished"),
            *(each for each in sections["Servers"] if each.glyph in ("▸ •", "A B", "id")),
        ]
        sections["Requests"] = [
            Symbol("×12", "dim", "requests that differ only in their values; the row shows the latest", "x12"),
            Symbol("lost", "warn", "requests whose connection ended without a response"),
            Symbol("…", "warn", "a request that waits for its response, or a fault for its request", "..."),
            Symbol("✗", "bad", "the request at which a fault struck", "x"),
        ]
        sections["Picture"] = [each for each in PICTURE_SYMBOLS if each.glyph in ("▶ ◀", "╌╌▼", "╌╌✗", "→ ← ↔", "├ └")]
    if ui.mode == "REPLAY":
        playing, position, _, chapter = REPLAY_SYMBOLS
        sections["Replay bar"] = [playing, Symbol(position.glyph, "text", "playback position", "=O-"), chapter]
    return {**sections, "Summary bar": _SUMMARY_SYMBOLS[-1:]}


def members_legend(ui: UiState) -> Legend:
    """Return the legend for servers that have a members probe."""
    if ui.screen in ("faults", "raft"):
        return legend(ui, LabKind.SERVERS)
    sections = {"Summary bar": _SUMMARY_SYMBOLS} if ui.screen == "gossip" else legend(ui, LabKind.SERVERS)
    replay = {"Replay bar": REPLAY_SYMBOLS} if ui.mode == "REPLAY" else {}
    return {"Suspicion": _SERVER_SUSPICION_SYMBOLS, **sections, **replay}
