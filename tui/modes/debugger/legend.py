"""The legend of the debugger screen."""

from tui.modes.debugger.panes.lifelines import LIFELINE_GLYPHS
from tui.modes.debugger.state import DebuggerState, Picture
from tui.modes.lab import legend as lab
from tui.state import UiState
from tui.widgets.legend import Legend, Symbol, node_symbol

TIME_BAR_SYMBOLS = [
    Symbol("2━━", "term.2", "term with a leader (a star from term 10)"),
    Symbol("▒▒", "warn", "no leader"),
    Symbol("┼ ●", "title", "fault, selected row"),
]
LEGENDS: dict[str, Legend] = {
    "timeline": {
        "Messages": [
            Symbol("▸", "marked", "selected row"),
            Symbol("↑ ↓", "accent", "cause or effect of the selected row"),
            Symbol("─▶", "text", "message (drawn when delivered)"),
            Symbol("┄✗", "bad", "lost message"),
            Symbol("┄‖", "warn", "message held at a breakpoint"),
            Symbol("· 9 ·", "dim", "routine messages, collapsed"),
            Symbol("━━", "cut", "fault starts or ends"),
        ],
        "Nodes": [
            *(node_symbol(state) for state in ("leader", "follower", "candidate", "stale", "paused", "dead")),
            Symbol("○", "observer", "learner or observer"),
            Symbol("?", "dim", "unknown: gap in the trace"),
            Symbol(LIFELINE_GLYPHS["leader"], "leader", "lifeline of a leader"),
            Symbol(LIFELINE_GLYPHS["candidate"], "candidate", "lifeline of a candidate"),
            Symbol("!", "bad", "conflicting log entries truncated"),
            Symbol("•", "warn", "suspicion or rumor"),
        ],
        "Time bar": TIME_BAR_SYMBOLS,
    },
}
_PICTURE_SYMBOLS = {
    Picture.CLUSTER: [symbol for symbol in lab.PICTURE_SYMBOLS if symbol not in lab.STORY_SYMBOLS],
    Picture.LOGS: lab.LOG_SYMBOLS,
    Picture.GOSSIP: lab.RUMOUR_SYMBOLS,
    Picture.PHI: lab.DETECTION_SYMBOLS,
}


def choose_legend(ui: UiState) -> Legend:
    picture = ui.mode_state(DebuggerState).shown_picture
    if picture is None:
        return LEGENDS[ui.screen]
    return {"Picture": _PICTURE_SYMBOLS[picture], **LEGENDS[ui.screen]}
