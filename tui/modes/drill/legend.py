"""The help screen's legends for an on-call drill: the symbols on each screen and their meanings."""

from tui.modes.drill.state import CONSOLE_SCREEN
from tui.widgets.legend import Legend, Symbol

LEGENDS: dict[str, Legend] = {
    CONSOLE_SCREEN: {
        "Service": [
            Symbol("★", "leader", "reports that it is the leader or primary"),
            Symbol("●", "follower", "running"),
            Symbol("▲", "warn", "has new warnings or errors, is slow or unusually silent, or keeps restarting"),
            Symbol("✖", "dead", "down, or failing requests"),
            Symbol("○", "observer", "has finished its work"),
            Symbol("━▶ └┴┘", "accent", "calls"),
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
        "Response": [
            Symbol("✓ ▸ ○", "good", "step that is done, next, or still to do"),
            Symbol("◌", "warn", "not known yet"),
        ],
    },
    "debrief": {
        "Debrief": [
            Symbol("█", "bad", "impact on customers"),
            Symbol("?", "dim", "not measured, for example because the host was overloaded"),
            Symbol("▲", "warn", "the page; beside a text, a partial or uncertain result"),
            Symbol("1", "badge", "a step: changes that you made within seconds of each other"),
            Symbol("•", "accent", "question for the team's discussion"),
            Symbol("●", "accent", "mitigation that you applied"),
            Symbol("✓ ✗", "good", "relevant pin, irrelevant pin"),
        ],
    },
}
