"""The symbols of each lab screen and their meanings, as listed in the help."""

from cluster.commands.dialect import LabKind
from cluster.commands.verbs import faults_of
from tui.modes.lab.panes.gossip import lag, lag_table
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.cluster_picture.scene import OWN_SETTINGS_MARK
from tui.widgets.drawing.node_glyphs import NODE_GLYPHS
from tui.widgets.legend import NODE_STATE_MEANINGS, Legend, Symbol


def fault_symbols(lab: LabKind) -> list[Symbol]:
    """Return the legend entries of the faults that this kind of lab supports."""
    symbols: dict[str, Symbol] = {}
    for fault in faults_of(lab):
        meaning = f"{symbols[fault.glyph].meaning} or {fault.meaning}" if fault.glyph in symbols else fault.meaning
        symbols[fault.glyph] = Symbol(fault.glyph, fault.style, meaning, fault.ascii_glyph)
    return [*symbols.values(), Symbol("#2", "key", "fault number, as in :heal 2")]


FAULT_TIMELINE_SYMBOLS = [
    Symbol("━▶", "text", "a fault is in place; it is still active", "=>"),
    Symbol("▒", "warn", "requests failed or were slow; in the leader row, no leader", "%"),
    Symbol("█", "bad", "outage: no request succeeded", "#"),
    Symbol("┄", "dim", "a schedule that starts other faults", "-"),
    Symbol("◀", "dim", "the fault is outside the time axis", "<"),
    Symbol("├└", "line", "an effect of the fault or of its repair", "++"),
    Symbol("shared", "text", "other faults were in place during the same harm"),
]
_LAG_MEANINGS = {
    lag_table.OLD_KEYS: "observer has outdated data",
    lag_table.OLD_GENERATION: "observer has not seen a restart",
    lag_table.NEVER_SEEN: "unknown to this observer",
    lag_table.NO_DATA: "no report from this observer",
    lag_table.SELF: "the node itself",
}
_NODES_HEADING = "Nodes (symbol, state letter)"
_NODE_SYMBOLS = [
    Symbol(f"{glyph} {letter}", state, NODE_STATE_MEANINGS[state], f"{plain} {letter}")
    for state, (glyph, plain, letter) in NODE_GLYPHS.items()
]
_CLUSTER_SYMBOLS = [
    Symbol("n1", "cursor", "target of the fault keys"),
    Symbol("▸ •", "title", "selected node, marked node", "> +"),
    Symbol("A B", "side.a", "partition sides, largest first"),
    Symbol("╳", "bad", "partition"),
    Symbol("✓", "good", "all checks pass", "+"),
    Symbol("✗ ?", "bad", "violation or no writes, safety unknown"),
    Symbol("◉", "good", "nodes that have the rumor", "@"),
    Symbol("φ", "warn", "suspicion level: the chance of a false positive is 1 in 10^φ"),
]
STORY_SYMBOLS = [
    Symbol("├ └", "line", "in EVENTS: what followed the action above", "+"),
    Symbol("▾", "text", "in EVENTS: a leader steps down", "v"),
]
PICTURE_SYMBOLS = [
    Symbol("▶ ◀", "cursor", "selected node; highlighted if the fault keys strike it"),
    Symbol("┏━┳┓┃", "leader", "links from a leader", "+=+"),
    Symbol("┌─┴┐", "candidate", "links from a candidate", "+-+"),
    Symbol("╌╌▼", "warn", "degraded link, or link to a paused node", "..v"),
    Symbol("╌╌✗", "bad", "cut link, or link to a node that is down", "..X"),
    Symbol("→ ← ↔", "warn", "on a card: a fault affects its messages to, from or with these nodes", "> < -"),
    Symbol("╌╎", "line", "on a border: the elapsed part of a pause or an election timeout", ".:"),
    Symbol("◉ ○", "good", "has the rumor, lacks it", "@ ."),
    Symbol("└─┘▲", "good", "path of the rumor", "+-+^"),
    Symbol("■■···", "warn", "an observer's φ, up to the threshold", "##..."),
    Symbol("n9?", "bad", "suspected by most of the running nodes"),
    *STORY_SYMBOLS,
]
REPLAY_SYMBOLS = [
    Symbol("▶ ‖", "text", "playing, paused", "> ="),
    Symbol("━●╌", "text", "playback position; digits are terms", "=O-"),
    Symbol("▒", "warn", "no leader"),
    Symbol("┼ ✖", "title", "chapter, violation"),
]
LOG_SYMBOLS = [
    Symbol("t2", "term.2", "term 2: the entries at the indexes above; each term has a color"),
    Symbol("x=1", "term.2", "one entry; a long key is shortened, as in put k3"),
    Symbol("✓", "good", "committed, as far as any node knows"),
    Symbol("✗", "bad", "overwritten, now or later: a different entry is committed"),
    Symbol("?", "warn", "differs from another log, and neither is committed"),
    Symbol("↑", "good", "highest commit index, or the first index at which logs differ"),
    Symbol("└", "dim", "the entries that the node above had before they were overwritten"),
]
RUMOUR_SYMBOLS = [
    Symbol("◉ ○", "good", "has the rumor, lacks it", "@ ."),
    Symbol("━┳┣▶", "good", "who told whom, and how long after the start", "-++>"),
    Symbol("╌╌▶", "dim", "path unknown: a node's report is missing", "..>"),
    Symbol("(n2)", "dim", "passed the rumor on, and then lost it"),
    Symbol("&", "text", "both nodes got the rumor from the same sender"),
    Symbol("╌╌✗", "bad", "gossip that the partition stops", "..X"),
    Symbol("┏┛┃┓┗ ┄", "good", "nodes that have the rumor; the number expected without faults", "++|++ ."),
    Symbol("╱╱", "axis", "omitted time", "//"),
]
DETECTION_SYMBOLS = [
    Symbol("•", "good", "heartbeat arrival", "*"),
    Symbol("■■", "bad", "the peer is suspected", "##"),
    Symbol("✓ ✗", "text", "the suspicion is right, wrong", "+ X"),
    Symbol("┏━┛● ┌─┘", "detector.akka", "φ so far, and its course if the silence goes on", "###* .-'"),
    Symbol("▁▂▃▄▅▆▇█", "good", "how often a gap between heartbeats had this length", ".:-=+*#@"),
    Symbol("━▶┄┃╎", "detector.akka", "the silence so far, and the detector's limit", "->.|:"),
]
LEGENDS: dict[str, Legend] = {
    "live": {
        _NODES_HEADING: _NODE_SYMBOLS,
        "Cluster": _CLUSTER_SYMBOLS,
        "Picture": PICTURE_SYMBOLS,
        "Tables": [
            Symbol("░▒▓█", "warn", "rising suspicion"),
            Symbol("╲ ╱╱", "line", "same node (diagonal), no data", "\\ //"),
            Symbol("━ ╍", "leader", "period with a leader, with no leader", "="),
            Symbol("lag", "text", "entries behind the highest commit index"),
        ],
    },
    "raft": {
        "Logs": LOG_SYMBOLS,
        "Leaders": [
            Symbol("━ ╍", "leader", "leader active, leader paused", "= -"),
            Symbol("▒▒", "bad", "no leader"),
            Symbol("▶", "dim", "now"),
        ],
        _NODES_HEADING: _NODE_SYMBOLS,
        "Cluster": _CLUSTER_SYMBOLS,
    },
    "gossip": {
        "Rumor spread": RUMOUR_SYMBOLS,
        "Lag": [
            Symbol("·", "text", "up to date"),
            Symbol("2-99", "text", "lag, in heartbeats"),
            *(Symbol(lag.SPECIAL_VALUE_SYMBOLS[k], "warn", v) for k, v in _LAG_MEANINGS.items()),
        ],
        _NODES_HEADING: _NODE_SYMBOLS,
        "Cluster": _CLUSTER_SYMBOLS,
    },
    "detector": {
        "Failure detection": DETECTION_SYMBOLS,
        "Phi chart": [
            Symbol("┏━┓", "detector.akka", "φ of the active detector", "#"),
            Symbol("┗┃┛", "detector.timeout", "φ of the other detectors, when heartbeats stop", ".-'"),
            Symbol("╍", "text", "φ threshold, or the fixed timeout's deadline"),
            Symbol("~", "text", "mean interval between heartbeats"),
            Symbol("┄", "text", "the detector does not suspect the peer"),
            Symbol("█", "bad", "the detector suspects the peer"),
            Symbol("*", "text", "deciding detector"),
            Symbol("limit", "text", "time without a heartbeat before the peer is suspected"),
            Symbol("╱╱", "nodata", "no data: the observer was paused or down", "//"),
        ],
        _NODES_HEADING: _NODE_SYMBOLS,
        "Cluster": _CLUSTER_SYMBOLS,
    },
    "faults": {
        "Timeline": FAULT_TIMELINE_SYMBOLS,
        "Faults": fault_symbols(LabKind.BUILT_IN),
        _NODES_HEADING: _NODE_SYMBOLS,
        "Cluster": _CLUSTER_SYMBOLS,
    },
}


_ZONE_SYMBOLS = [
    Symbol("┌ eu", "title", "a zone, and its round trip to the leader's zone", "+ eu"),
    Symbol("≥", "text", "the least time that distance and injected delays allow", ">"),
    Symbol("╰─╯", "good", "in quorum: a commit waits for this follower", "+-+"),
    Symbol("╰─╯", "good", "n3 or n4: a commit waits for the first of these", "+-+"),
    Symbol("███", "follower", "trip: from the clients to the leader and back", "###"),
    Symbol("███", "leader", "commit: from the leader to a majority and back", "###"),
    Symbol("███", "dim", "other: the rest of a write, such as disks and queues", "###"),
    Symbol("rtt", "text", "in NODES: the round trip to the leader"),
]
_SETTINGS_SYMBOLS = [Symbol(f"n5{OWN_SETTINGS_MARK}", "title", "the node has settings of its own; enter lists them")]


def legend_for_screen(ui: UiState) -> Legend:
    state = ui.mode_state(LabState)
    legend = dict(LEGENDS[ui.screen])
    if ui.screen == "live" and state.has_own_settings:
        legend = {"Settings": _SETTINGS_SYMBOLS, **legend}
    if ui.screen == "live" and state.has_zones:
        legend = {"Zones": _ZONE_SYMBOLS, **legend}
    if ui.mode == "REPLAY":
        legend["Replay bar"] = REPLAY_SYMBOLS
    return legend
