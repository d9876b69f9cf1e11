"""Rows of the help screen: keys by topic, and a legend for each screen.

Legends take their symbols from the panes' glyph tables and pass through the same ASCII translation, so they also hold with `--ascii`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import NamedTuple, Protocol

from tui.modes.debugger.panes.lifelines import LINES
from tui.modes.drill.panes.marks import SIGNS as BATCHES
from tui.modes.incidents.panes import timeline
from tui.modes.incidents.panes.run_status import CHANGED
from tui.modes.incidents.panes.strips import MARK, SHADES
from tui.modes.incidents.panes.values import CAUSED_BY_FAULT
from tui.modes.lab.panes.faults.fault_list import KINDS
from tui.modes.lab.panes.gossip import lag
from tui.modes.lab.panes.gossip.wave import CELLS
from tui.state import Row, UiState
from tui.widgets.drawing.node_glyphs import SHAPES
from tui.widgets.drawing.spans import clip, fit, width_of, wrapped
from tui.widgets.log_cells import COMMIT_MARK

KEY_CELLS = 7
LABEL_CELLS = 18
SYMBOL_CELLS = 6
# From this width, the legend is shown beside the keys.
TWO_COLUMNS_FROM = 105
LEGEND_CELLS = 42
DIVIDER = " │ "
_LINES_MAX = 20  # of one entry; none comes close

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
_WAVE = {
    "origin": "origin of the rumor",
    "new": "received the rumor this round",
    "knows": "received it earlier",
    "not": "has not received it",
    "cut": "partitioned from the origin",
    "paused": "paused",
    "dead": "down",
}
_FAULTS = {
    "cut": "partition or isolation",
    "pause": "pause",
    "crash": "crash",
    "slow": "latency",
    "loss": "packet loss",
    "dup": "duplication",
    "reorder": "reordering",
    "throttle": "bandwidth limit",
    "skew": "clock skew or drift",
    "disk": "disk fault",
}
_LAG = {
    lag.OLD_KEYS: "has outdated keys",
    lag.OLD_GENERATION: "knows only an earlier generation",
    lag.NEVER: "never heard from this node",
    lag.NO_DATA: "no report from this observer",
    lag.SELF: "the node itself",
}
_BATCHES = {
    "work": "batch running",
    "clean": "batch without violations",
    "harmed": "batch with violations, and how many",
    "strained": "not scored: the host was overloaded",
}


class Entry(Protocol):
    """A key or command (`tui.shell.help_entries`)."""

    @property
    def topic(self) -> str: ...
    @property
    def keys(self) -> str: ...
    @property
    def label(self) -> str: ...
    @property
    def text(self) -> str: ...
    @property
    def allowed(self) -> bool: ...


class Symbol(NamedTuple):
    """A legend entry. `plain` is the ASCII form, where the pane does not use the default translation."""

    glyph: str
    style: str
    meaning: str
    plain: str = ""


def _from_table(table: Mapping[str, tuple[str, str, str]], meanings: Mapping[str, str]) -> list[Symbol]:
    return [Symbol(table[name][0], table[name][2], meaning, table[name][1]) for name, meaning in meanings.items()]


def _state(state: str, meaning: str = "") -> Symbol:
    return Symbol(SHAPES[state][0], state, meaning or STATES[state], SHAPES[state][1])


_NODES_HEADING = "Nodes (symbol, state letter)"
_NODES = [
    Symbol(f"{glyph} {letter}", state, STATES[state], f"{plain} {letter}")
    for state, (glyph, plain, letter) in SHAPES.items()
]
_CLUSTER = [
    Symbol("▸ •", "marked", "selected node, marked node", "> +"),
    Symbol("A B", "side.a", "partition sides, largest first"),
    Symbol("╳", "bad", "partition"),
    Symbol("✓", "good", "all checks pass", "ok"),
    Symbol("φ", "warn", "suspicion: the chance of a false suspicion is 1 in 10^φ"),
]
_REPLAY = [
    Symbol("▶ ‖", "text", "playing, paused", "> ="),
    Symbol("━●╌", "text", "playback position; digits are terms", "=O-"),
    Symbol("▒", "warn", "no leader"),
    Symbol("┼ ✖", "title", "chapter, violation"),
]
_PROCESS_LANES = [Symbol(*entry) for entry in timeline.LEGEND]
_DRILL_BATCHES = [
    *(Symbol(*BATCHES[state], meaning) for state, meaning in _BATCHES.items()),
    Symbol("↓40%", "bad", "no violations, but only 40% of requests were served"),
]
# Sections by screen.
_LEGENDS: dict[str, dict[str, list[Symbol]]] = {
    "live": {
        _NODES_HEADING: _NODES,
        "Cluster": _CLUSTER,
        "Panes": [
            Symbol("░▒▓█", "warn", "rising suspicion"),
            Symbol("╲ ╱╱", "line", "the node itself, no data", "\\ //"),
            Symbol("· ~", "line", "healthy link, degraded link"),
            Symbol("╎", "line", "boundary between partition sides", "|"),
            Symbol("━ ╍", "leader", "time with a leader, without one", "="),
            Symbol("n3+2", "text", "event on n3 and 2 other nodes"),
            Symbol(
                "lag",
                "text",
                "entries behind the highest commit index. Values are sampled per node, so a follower can appear ahead.",
            ),
        ],
    },
    "raft": {
        "Logs": [
            Symbol("1122", "term.1", "log entries: last digit of the term"),
            Symbol(COMMIT_MARK[0], "commit", "commit index", COMMIT_MARK[1]),
            Symbol("!", "bad", "entry that will be overwritten"),
            Symbol("✓", "good", "follower counts toward the quorum"),
        ],
        "Leaders": [
            Symbol("━ ╍", "leader", "leader active, leader paused", "= -"),
            Symbol("▒▒", "bad", "no leader"),
            Symbol("▶", "dim", "now"),
        ],
        _NODES_HEADING: _NODES,
        "Cluster": _CLUSTER,
    },
    "gossip": {
        "Rumor spread": [*_from_table(CELLS, _WAVE), Symbol("█┆", "axis", "nodes reached, nodes expected", "#|")],
        "Lag": [
            Symbol("·", "text", "up to date"),
            Symbol("2-99", "text", "lag, in heartbeats"),
            *(Symbol(lag.SIGNS[k], "warn", v) for k, v in _LAG.items()),
        ],
        _NODES_HEADING: _NODES,
        "Cluster": _CLUSTER,
    },
    "faults": {
        "Faults": [*_from_table(KINDS, _FAULTS), Symbol("#2", "key", "fault number, as in :heal 2")],
        _NODES_HEADING: _NODES,
        "Cluster": _CLUSTER,
    },
    "time": {
        "Messages": [
            Symbol("▸", "marked", "selected row"),
            Symbol("↑ ↓", "accent", "causes, effects of the selected row"),
            Symbol("─▶", "text", "message, in the row of its delivery"),
            Symbol("┄✗", "bad", "lost message"),
            Symbol("┄‖", "warn", "message held at a breakpoint"),
            Symbol("· 9 ·", "dim", "routine messages, collapsed"),
            Symbol("━━", "cut", "fault starts or ends"),
        ],
        "Nodes": [
            *(_state(state) for state in ("leader", "follower", "candidate", "stale", "paused", "dead")),
            Symbol("○", "observer", "learner or observer"),
            Symbol("?", "dim", "unknown: gap in the trace"),
            Symbol(LINES["leader"], "leader", "lifeline of a leader"),
            Symbol(LINES["candidate"], "candidate", "lifeline of a candidate"),
            Symbol("!", "bad", "truncates conflicting log entries"),
        ],
        "Time bar": [
            Symbol("2━━", "term.2", "term with a leader"),
            Symbol("▒▒", "warn", "no leader"),
            Symbol("┼ ●", "title", "fault, selected row"),
        ],
    },
    "incidents": {
        "List": [
            Symbol("▸", "marked", "selected incident"),
            Symbol("▶", "accent", "running incident"),
            Symbol("PASS", "good", "the last run had no violations"),
            Symbol("FAIL", "bad", "the last run had violations"),
            Symbol("–", "dim", "not run yet"),
        ],
    },
    "run": {
        "Processes and timeline": [
            Symbol("▸", "marked", "selected process, run or setting"),
            _state("follower", "running"),
            *_PROCESS_LANES,
        ],
        "Results": [
            Symbol("✓", "good", "correct, or condition met"),
            Symbol("✖", "bad", "violation, or value over its limit"),
            Symbol("✗", "bad", "condition not met"),
            Symbol(*CAUSED_BY_FAULT, "expected effect of the fault"),
            Symbol("".join(dict.fromkeys(SHADES)), "text", "low to high values"),
            Symbol(MARK, "accent", "highlighted position in a row"),
            Symbol(CHANGED, "warn", "run with changed settings"),
            Symbol("→", "accent", "value for the next run"),
            Symbol("·", "dim", "no value"),
            Symbol("live", "warn", "setting can change during a run"),
        ],
    },
    "demo": {
        "Timeline": _PROCESS_LANES[: timeline.LANE_SYMBOLS],
        "Other": [Symbol("▲", "warn", "alert"), Symbol("▸", "accent", "selected incident in the list")],
    },
    "desk": {
        "Batches": _DRILL_BATCHES,
        "Console": [
            Symbol("▲ ✓", "bad", "alert firing, alert resolved"),
            Symbol("↑ ↓", "warn", "metric above, below its baseline"),
            Symbol("·", "dim", "none in this batch"),
            Symbol("●", "accent", "current value or submitted diagnosis"),
        ],
    },
    "debrief": {
        "Batches": _DRILL_BATCHES,
        "Debrief": [Symbol("▒▒", "warn", "fault active"), Symbol("●", "accent", "mitigation that you applied")],
    },
}


def legend(ui: UiState) -> dict[str, list[Symbol]]:
    """Return the legend of the current screen, by section."""
    return {**_LEGENDS[ui.screen], **({"Replay bar": _REPLAY} if ui.mode == "REPLAY" and ui.place == "lab" else {})}


def legend_rows(ui: UiState, query: str, width: int) -> list[Row]:
    """Lay out the symbols that match `query`."""
    return _fit(
        list(_legend_rows(ui, query, width)) or [((f"No symbol matches “{query.strip()}”.", "dim"),)], ui, width
    )


def _legend_rows(ui: UiState, query: str, width: int) -> Iterator[Row]:
    for section, symbols in legend(ui).items():
        shown = [(symbol.plain if ui.ascii and symbol.plain else symbol.glyph, symbol) for symbol in symbols]
        found = [
            (glyph, one)
            for glyph, one in shown
            if all(w in f"{glyph} {one.meaning} {section}".lower() for w in query.lower().split())
        ]
        if found:
            yield ((f"LEGEND: {section.upper()}", "heading"),)
        for glyph, symbol in found:
            yield from wrapped(symbol.meaning, width, "", glyph.ljust(SYMBOL_CELLS), symbol.style, _LINES_MAX)


def key_rows(entries: Sequence[Entry], selected: int, ui: UiState, query: str, width: int) -> tuple[list[Row], range]:
    """Lay out the keys under their topics. Return the rows, and the lines to keep in view for the selected entry.

    Without room for a second column, the symbols that match a search follow the keys.
    """
    column = _key_column(width)
    rows: list[Row] = []
    lines = range(0)
    for place, entry in enumerate(entries):
        first = len(rows)
        if place == 0 or entry.topic != entries[place - 1].topic:
            rows += [*([()] if rows else []), ((entry.topic.upper(), "heading"),)]
        rows += _entry_rows(entry, column, is_selected=place == selected)
        if place == selected:
            lines = range(first, len(rows))
    symbols = list(_legend_rows(ui, query, width)) if query else []
    if symbols and column == width:
        rows += [*([()] if rows else []), *symbols]
    elif symbols and not entries:
        rows.append((("Matching symbols are listed on the right.", "dim"),))
    elif not entries:
        rows.append(((f"No key matches “{query.strip()}”.", "warn"),))
    return _fit(rows, ui, column), lines


def with_legend(rows: list[Row], ui: UiState, query: str, width: int, visible: range) -> list[Row]:
    """Add the legend beside the `visible` lines of the keys, if there is room for two columns."""
    column = _key_column(width)
    if column == width:
        return rows
    symbols = legend_rows(ui, query, LEGEND_CELLS)
    if len(symbols) > len(visible):
        symbols[max(0, len(visible) - 1) :] = [(("tab", "key"), (" shows the full legend", "dim"))]
    pairs = zip_longest(rows[visible.start : visible.stop], symbols, fillvalue=())
    beside = [(*keys, (" " * (column - width_of(keys)), ""), (DIVIDER, "line"), *symbol) for keys, symbol in pairs]
    return _fit([*rows[: visible.start], *beside, *rows[visible.stop :]], ui, width)


def _key_column(width: int) -> int:
    return width - LEGEND_CELLS - len(DIVIDER) if width >= TWO_COLUMNS_FROM else width


def _entry_rows(entry: Entry, width: int, *, is_selected: bool) -> list[Row]:
    key, label, text = ("key", "title", "") if entry.allowed else ("disabled",) * 3
    lead = (
        ("▸", "cursor") if is_selected else (" ", ""),
        (entry.keys.ljust(KEY_CELLS), key),
        (entry.label, f"{label}+cursor" if is_selected else label),
        (" " * (LABEL_CELLS - len(entry.label)), ""),
    )
    first, *others = wrapped(entry.text, width, text, " " * width_of(lead), lines_max=_LINES_MAX)
    return [clip((*lead, first[1]), width), *others]


def _fit(rows: list[Row], ui: UiState, width: int) -> list[Row]:
    return fit(rows, width, len(rows), ascii=ui.ascii)
