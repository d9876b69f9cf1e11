"""The symbols of the demo screen and their meanings, as listed in the help."""

from __future__ import annotations

from tui.modes.incidents.legend import PROCESS_LANE_SYMBOLS
from tui.modes.incidents.panes import timeline
from tui.widgets.legend import Legend, Symbol

LEGENDS: dict[str, Legend] = {
    "demo": {
        "Timeline": PROCESS_LANE_SYMBOLS[: timeline.DEMO_LEGEND_ENTRIES],
        "Other": [Symbol("▲", "warn", "alert"), Symbol("▸", "accent", "selected incident in the list")],
    },
}
