"""The terminal's title: what somebody sees of the dashboard while another tab or window is in front of it.

Law 1: it changes when something decisive does, and never with a figure that moves all the time.
Law 2: of a drill it tells nothing that somebody on call has to find out, and a room reads nothing there.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.telemetry.quorum import present_leader
from cluster.telemetry.view import ClusterView
from tui.modes.incidents.panes.run_status import short_run_state
from tui.modes.incidents.view import SIDES, IncidentView
from tui.shell.store import Store
from tui.state import DRILL
from tui.widgets.drawing.spans import count

NAME = "faultline"
# xterm keeps the title that there was, and gives it back.
KEEP = "\x1b[22;2t"
GIVE_BACK = "\x1b[23;2t"


def title_of(store: Store) -> str:
    """ "faultline: leader n2, 1 fault", "faultline: 02 running", "faultline: 02 FAIL 10, PASS"."""
    ui = store.ui
    running = store.incidents.running
    if ui.place in DRILL:
        return f"{NAME} drill"
    if ui.presenting or (ui.place in ("demo", "time") and not ui.on_timeline_tab):
        return NAME
    if running is not None and running.card is not None:
        return f"{NAME}: {running.card.n:02} {'waiting for input' if running.asks else 'running'}"
    said = _of_the_lab(store.view) if ui.place in ("lab", "time") else _of_the_runs(store.incidents)
    return f"{NAME}: {said}" if said else NAME


def _of_the_lab(view: ClusterView) -> str:
    if view.lab is None:
        return ""
    leader = present_leader(view)
    who = "frozen" if view.frozen else f"leader {leader.node}" if leader is not None else "no leader"
    return f"{who}, {count(len(view.faults), 'fault')}" if view.faults else who


def _of_the_runs(view: IncidentView) -> str:
    judged = [
        short_run_state(view, side)[0] for side in SIDES if side in view.runs and view.runs[side].outcome is not None
    ]
    return f"{view.card.n:02} {', '.join(judged)}" if view.card is not None and judged else ""


class TerminalTitle:
    """`write(text)`: to the terminal."""

    def __init__(self, store: Store, write: Callable[[str], object]) -> None:
        self._store = store
        self._write = write
        self._said = ""
        self._ours = False
        store.listen(self._look)

    def take(self) -> None:
        """The terminal is the dashboard's from now on."""
        self._ours = True
        self._said = ""
        self._write(KEEP)
        self._look()

    def give_back(self) -> None:
        if self._ours:
            self._write(GIVE_BACK)
        self._ours = False

    def _look(self) -> None:
        if self._ours and (said := title_of(self._store)) != self._said:
            self._said = said
            self._write(f"\x1b]2;{said}\x07")
