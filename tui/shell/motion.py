"""How often what is painted may change, however often there is news: reports of many nodes, and everything where motion is a burden.

Law 1: a cell that goes there and back flashes once: at four changes a second none flashes more than twice (WCAG 2.3.1 allows three).
Law 2: what is held back is shown later, never left out: `behind` says that there is something.
Law 3: whoever is there, whether the world stands, and what happened is shown at once: keys are about that.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.telemetry.view import ClusterView
from tui.shell.mode import View
from tui.shell.mode_set import ModeSet

FIGURES_S = 0.25
CURVES_S = 1.0
SLACK_S = 0.01  # timers come a little early or late, and a period must not be missed for it
# Nodes of a large cluster report twice a second, so a matrix has nothing new in between.
MATRICES_S = 0.5
MANY_NODES = 20


class Motion:
    """`shown(pane, view)`: what the pane is painted from. `now()` in seconds."""

    def __init__(self, now: Callable[[], float], modes: ModeSet) -> None:
        self._modes = modes
        self._now = now
        self._shown: dict[tuple[float, type], tuple[float, View]] = {}
        self.behind = False

    def shown(self, pane: str, view: View) -> View:
        period_s = self.period_s(pane, view)
        if not period_s:
            return view
        since_s, last = self._shown.get((period_s, type(view)), (float("-inf"), None))
        if last is view:
            return view
        now_s = self._now()
        if last is None or now_s - since_s >= period_s - SLACK_S or self.differ(last, view):
            self._shown[period_s, type(view)] = now_s, view
            return view
        self.behind = True
        return last

    def period_s(self, pane: str, view: View) -> float:
        """How long a pane stays as it is; 0: never."""
        many = pane in self._modes.matrices and isinstance(view, ClusterView) and len(view.nodes) >= MANY_NODES
        return MATRICES_S if many else 0.0

    def differ(self, last: View, view: View) -> bool:
        """Law 3."""
        told = isinstance(last, ClusterView) and isinstance(view, ClusterView) and last.log is not view.log
        return told or _parts_shown_at_once(last) != _parts_shown_at_once(view)


class ReducedMotion(Motion):
    """For whom motion is a burden: figures change four times a second at most, curves once, however many keys are pressed."""

    def period_s(self, pane: str, view: View) -> float:
        return CURVES_S if pane in self._modes.curves else FIGURES_S

    def differ(self, last: View, view: View) -> bool:
        return _parts_shown_at_once(last) != _parts_shown_at_once(view)


def _parts_shown_at_once(view: View) -> tuple[object, ...]:
    """Whoever is there, and whether the world stands."""
    if isinstance(view, ClusterView):
        return tuple(view.nodes), view.frozen, view.closed
    return view.urgent_parts()
