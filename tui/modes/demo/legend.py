"""The symbols of the demo screen and their meanings, as listed in the help."""

from tui.widgets import sequence
from tui.widgets.legend import Legend, Symbol

LEGENDS: dict[str, Legend] = {
    "demo": {
        "Picture": sequence.SYMBOLS,
        "Other": [Symbol("▲", "warn", "alert"), Symbol("▸", "accent", "selected incident in the list")],
    },
}
