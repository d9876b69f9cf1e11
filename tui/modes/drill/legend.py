"""The legends of the drill screens."""

from __future__ import annotations

from tui.modes.drill.panes.marks import BATCH_GLYPHS as BATCHES
from tui.widgets.legend import Legend, Symbol

_BATCHES = {
    "work": "batch running",
    "clean": "batch without violations",
    "harmed": "batch with violations, and how many",
    "strained": "not scored: the host was overloaded",
}
_DRILL_BATCHES = [
    *(Symbol(*BATCHES[state], meaning) for state, meaning in _BATCHES.items()),
    Symbol("↓40%", "bad", "no violations, but only 40% of requests were served"),
]
LEGENDS: dict[str, Legend] = {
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
