"""The symbols of the incident screens and their meanings, as listed in the help."""

from tui.modes.incidents.panes import timeline
from tui.modes.incidents.panes.drawings.strips import HIGHLIGHT_GLYPH, SHADES
from tui.modes.incidents.panes.run_status import CHANGED_MARK
from tui.modes.incidents.panes.values import CAUSED_BY_FAULT_MARK
from tui.widgets import sequence
from tui.widgets.legend import Legend, Symbol, node_symbol

PROCESS_LANE_SYMBOLS = [Symbol(*entry) for entry in timeline.LEGEND]
LEGENDS: dict[str, Legend] = {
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
        "Picture": sequence.SYMBOLS,
        "Processes and timeline": [
            Symbol("▸", "marked", "selected process, run or setting"),
            node_symbol("follower", "running"),
            *PROCESS_LANE_SYMBOLS,
        ],
        "Results": [
            Symbol("✓", "good", "correct value, or condition met"),
            Symbol("✖", "bad", "violation, or value over its limit"),
            Symbol("✗", "bad", "condition not met"),
            Symbol(*CAUSED_BY_FAULT_MARK, "expected effect of the fault"),
            Symbol("".join(dict.fromkeys(SHADES)), "text", "value scale, from low to high"),
            Symbol(HIGHLIGHT_GLYPH, "accent", "highlighted item, such as a visitor's counters"),
            Symbol(CHANGED_MARK, "warn", "run with changed settings"),
            Symbol("→", "accent", "value for the next run"),
            Symbol("·", "dim", "no value"),
            Symbol("live", "warn", "setting can change during a run"),
        ],
    },
}
