"""Runs the dashboard's full garbage collections while input is idle, so that they do not delay a key press.

A full collection takes 40 ms. Python triggers one after many allocations, which is typically just after a key press has
drawn a new frame.
"""

import gc
from collections.abc import Callable

from tui.shell.painting.frame_clock import Timers

INPUT_IDLE_S = 1.0
# Both limits count the young-generation collections since the last full collection. At the first limit (Python's
# default), a full collection runs as soon as input is idle. At the second, it runs even if input is not idle.
YOUNG_COLLECTIONS_UNTIL_DUE = 10
YOUNG_COLLECTIONS_UNTIL_FORCED = 100


def collect_when_idle(timers: Timers, get_ui_state: Callable[[], object]) -> None:
    """Exclude the existing objects from collection (`gc.freeze`), and start collecting when input is idle.

    `get_ui_state` must return a different object whenever input has changed the UI state.
    """
    gc.freeze()  # half of all objects are modules, styles and panes
    gc.set_threshold(*gc.get_threshold()[:2], YOUNG_COLLECTIONS_UNTIL_FORCED)
    gc.enable()

    def poll(before: object) -> None:
        now = get_ui_state()
        if now is before and gc.get_count()[2] >= YOUNG_COLLECTIONS_UNTIL_DUE:
            gc.collect()
        timers.call_later(INPUT_IDLE_S, lambda: poll(now))

    poll(None)
