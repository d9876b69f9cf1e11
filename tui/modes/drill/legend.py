"""The help screen's legends for an on-call drill: the symbols on each screen and their meanings."""

from __future__ import annotations

from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes.rendering import BATCH_GLYPHS
from tui.modes.drill.state import CONSOLE_SCREEN
from tui.widgets.legend import Legend, Symbol

_BATCH_STATE_MEANINGS = {
    BatchState.RUNNING: "batch running",
    BatchState.CLEAN: "batch of requests with no violations",
    BatchState.IMPACTED: "batch of requests with customer impact (count shown)",
    BatchState.UNSCORED: "not scored: the host was overloaded",
}
_BATCH_SYMBOLS = [
    *(Symbol(*BATCH_GLYPHS[state], meaning) for state, meaning in _BATCH_STATE_MEANINGS.items()),
    Symbol("↓40%", "bad", "no violations, but only 40% of requests were served"),
]
LEGENDS: dict[str, Legend] = {
    CONSOLE_SCREEN: {
        "Batches": _BATCH_SYMBOLS,
        "Console": [
            Symbol("▲ ✓", "bad", "alert firing, alert cleared"),
            Symbol("↑ ↓", "warn", "metric is above or below its baseline"),
            Symbol("█", "accent", "metric chart, with batch numbers above it"),
            Symbol("─", "axis", "baseline (tall charts only)"),
            Symbol("★", "accent", "pinned log line"),
            Symbol("·", "dim", "no events of this type in this batch"),
            Symbol("●", "accent", "current value or submitted diagnosis"),
        ],
    },
    "debrief": {
        "Debrief": [
            Symbol("█", "bad", "impact on customers"),
            Symbol("?", "dim", "not measured, for example because the host was overloaded"),
            Symbol("▲", "warn", "the page; beside a text, a partial or uncertain result"),
            Symbol("1", "badge", "a step: changes that you made within seconds of each other"),
            Symbol("●", "accent", "mitigation that you applied"),
            Symbol("✓ ✗", "good", "relevant pin, irrelevant pin"),
        ],
    },
}
