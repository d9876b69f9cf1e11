"""Garbage is looked for while nobody types.

One look through all objects takes 40 ms. Python looks when many have been made: when a key has just brought another picture.
"""

from __future__ import annotations

import gc
from collections.abc import Callable

from tui.shell.frame_clock import Timers

QUIET_S = 1.0
# How many looks through the young objects make a whole one due: Python's own measure, and that for a person who never pauses.
DUE_AFTER = 10
OVERDUE_AFTER = 100


def collect_while_quiet(timers: Timers, shown: Callable[[], object]) -> None:
    """From now on; what there is already stays for good. `shown()` is another object once a key has changed what is shown."""
    gc.freeze()  # half of all objects are modules, styles and panes
    gc.set_threshold(*gc.get_threshold()[:2], OVERDUE_AFTER)
    gc.enable()

    def look(before: object) -> None:
        now = shown()
        if now is before and gc.get_count()[2] >= DUE_AFTER:
            gc.collect()
        timers.call_later(QUIET_S, lambda: look(now))

    look(None)
