"""Limits how often the dashboard's panes change, for large clusters and for users who prefer reduced motion.

To *throttle* a pane, this module keeps returning the same view until the pane's update period has passed. For example,
in a cluster of 50 nodes, a *matrix* (a pane with a cell for each pair of nodes) gets a new view only twice a second.

Invariants:
- A throttled update is delayed, never dropped. `has_delayed_update` signals that another frame is needed.
- An *urgent* change is never delayed, because it affects what key presses do. A change is urgent if a node joins or
  leaves, or if the cluster freezes or stops.
"""

from collections.abc import Callable

from cluster.telemetry.view import ClusterView
from tui.shell.mode import View
from tui.shell.mode_set import ModeSet

# With reduced motion, the update period of all panes except charts. A flash takes two updates (on and off), so four
# updates a second stay below the WCAG 2.3.1 limit of three flashes a second.
REDUCED_MOTION_PERIOD_S = 0.25
REDUCED_MOTION_CHART_PERIOD_S = 1.0
TIMER_TOLERANCE_S = 0.01  # tolerance for timer jitter, so that an early timer does not skip a period
# Nodes of a large cluster report twice a second, so a matrix has nothing new in between.
MATRICES_PERIOD_S = 0.5
LARGE_CLUSTER_NODES = 20
# Faster updates would blur the names of log entries, and repaint most of the screen in every frame.
SCROLLING_PERIOD_S = 0.3


class PaneThrottle:
    """The default throttle, for scrolling panes and the matrices of large clusters. `now` returns seconds."""

    def __init__(self, now: Callable[[], float], modes: ModeSet) -> None:
        self._modes = modes
        self._now = now
        self._last_shown: dict[tuple[float, type], tuple[float, View]] = {}
        self.has_delayed_update = False

    def view_to_paint(self, pane: str, view: View) -> View:
        """Return the view to paint `pane` from: `view`, or an earlier one while the pane is throttled."""
        period_s = self.period_s(pane, view)
        if not period_s:
            return view
        since_s, last = self._last_shown.get((period_s, type(view)), (float("-inf"), None))
        if last is view:
            return view
        now_s = self._now()
        if last is None or now_s - since_s >= period_s - TIMER_TOLERANCE_S or self.needs_immediate_update(last, view):
            self._last_shown[period_s, type(view)] = now_s, view
            return view
        self.has_delayed_update = True
        return last

    def period_s(self, pane: str, view: View) -> float:
        """Return the minimum time between updates of a pane, or 0 if it is not throttled."""
        if pane in self._modes.scrolling_panes:
            return SCROLLING_PERIOD_S
        many = (
            pane in self._modes.matrix_panes
            and isinstance(view, ClusterView)
            and len(view.nodes) >= LARGE_CLUSTER_NODES
        )
        return MATRICES_PERIOD_S if many else 0.0

    def needs_immediate_update(self, previous: View, view: View) -> bool:
        """Return whether `view` has an urgent change or a new log line, and so must be shown without delay."""
        log_changed = (
            isinstance(previous, ClusterView) and isinstance(view, ClusterView) and previous.log is not view.log
        )
        return log_changed or _urgent_parts(previous) != _urgent_parts(view)


class ReducedMotionThrottle(PaneThrottle):
    """The throttle for the setting `motion = "reduced"`. It slows all panes, even after a key press."""

    def period_s(self, pane: str, view: View) -> float:
        return REDUCED_MOTION_CHART_PERIOD_S if pane in self._modes.animated_panes else REDUCED_MOTION_PERIOD_S

    def needs_immediate_update(self, previous: View, view: View) -> bool:
        """Return whether `view` has an urgent change. A new log line is not enough."""
        return _urgent_parts(previous) != _urgent_parts(view)


def _urgent_parts(view: View) -> tuple[object, ...]:
    """Return the parts of a view whose change is urgent."""
    if isinstance(view, ClusterView):
        return tuple(view.nodes), view.frozen, view.closed
    return view.urgent_parts()
