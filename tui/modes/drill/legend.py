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
        "Service": [
            Symbol("★", "leader", "reports that it is the leader or primary"),
            Symbol("●", "follower", "running"),
            Symbol("▲", "warn", "has new warnings or errors, is slow, or was silent for unusually long"),
            Symbol("✖", "dead", "down, or failing requests"),
            Symbol("○", "observer", "has finished its work"),
            Symbol("━▶", "accent", "calls"),
        ],
        "Charts and log": [
            Symbol("↑ ↓", "warn", "metric is above or below its usual range"),
            Symbol("1", "badge.warn", "change by a colleague, listed in CHANGES"),
            Symbol("◆", "accent", "your change"),
            Symbol("▲", "bad", "page, or firing alert"),
            Symbol("×34", "title", "34 similar lines; the latest is shown"),
            Symbol("★", "accent", "pinned log line"),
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
