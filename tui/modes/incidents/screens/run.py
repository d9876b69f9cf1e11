"""The run screen: both run panels or their comparison, the timeline, the settings and the verdict."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.chapters import Position
from tui.modes.incidents.panes.differences import lines_wanted
from tui.modes.incidents.panes.run_status import differing_toggles
from tui.modes.incidents.panes.settings import cells_wanted
from tui.modes.incidents.panes.status import incident_status_rows
from tui.modes.incidents.panes.timeline import legend
from tui.modes.incidents.view import SIDES, IncidentView
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState
from tui.widgets.drawing.spans import width_of

FRAME_LINES = 6  # title, pulse, narrator, status and footer
COURSE_FRAME = 4  # border, axis and window lane
COURSE_LINES_MAX = 11
COURSE_LINES_MAX_WIDE = 16
COURSE_LINES_MAX_STACKED = 8
COURSE_LINES_LEAST = 8  # kept even if the comparison needs more room
BELOW_LINES = 6
BELOW_LINES_WIDE = 12
PICTURE_LINES_MIN = 7
LEFT_OUT_CELLS = 4  # "  +2"


class RunScreen(ModeScreen):
    PANES = (
        Pane("broken", "BROKEN"),
        Pane("canonical", "FIXED"),
        Pane("course", "TIMELINE"),
        Pane("toggles", "SETTINGS"),
        Pane("findings", "VERDICT"),
        Pane("differences", "DIFFERENCES  broken → fixed"),
    )
    VIEW = IncidentView
    TITLE = "incident_title"
    PULSE = "incident_pulse"
    NARRATOR = "incident_narrator"
    _compares = False
    _ascii = False
    _toggles_cells = 0
    _comparison_lines = 0  # preferred height including the border; 0 if the comparison is hidden

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("broken")
            yield self.framed("canonical")
            yield self.framed("differences")
        yield self.framed("course")
        with Horizontal(id="below"):
            yield self.framed("toggles")
            yield self.framed("findings")

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the panes, including the comparison only once it is available."""
        return self.PANES if self._compares else self.PANES[:-1]

    def repaint(self, view: View, ui: UiState, position: Position | None = None) -> int:
        """Repaint, showing the comparison in place of the run panels unless one of them has the focus."""
        assert isinstance(view, IncidentView)
        self._ascii = ui.ascii
        if self._compares != (view.differences is not None):
            self._compares = not self._compares
            self._layout_key = ()
        if self._toggles_cells != (wanted := cells_wanted(view) + 2):  # plus the border
            self._toggles_cells = wanted
            self._layout_key = ()
        compared = self._compares and ui.pane > len(SIDES)
        if self._comparison_lines != (wanted := lines_wanted(view, self.size.width - 2) + 2 if compared else 0):
            self._comparison_lines = wanted
            self._layout_key = ()
        self.set_class(compared, "-compares")
        return super().repaint(view, ui, position)

    def item_count(self, view: View) -> int:
        """Return the number of timeline lanes for processes and faults."""
        assert isinstance(view, IncidentView)
        return max((len(run.processes) + min(3, len(run.faults)) for run in view.runs.values()), default=0)

    def title_suffix(self, pane: str, view: View, room: int) -> Row:
        """Return a pane's subtitle: a key hint, the timeline's legend, or a run's settings with changed ones first."""
        assert isinstance(view, IncidentView)
        if pane == "differences":
            return (("   enter ", "key"), ("all rows", "dim"))
        if pane == "course":
            return legend(room, ascii=self._ascii)
        if pane not in SIDES:
            return ()
        toggles = sorted(differing_toggles(view, pane), key=lambda toggle: toggle[2] != "warn")
        labels = tuple((f"  {name}={value}", style) for name, value, style in toggles)
        labels = (("  earlier run", "warn"), *labels) if view.is_from_earlier_session(pane) else labels
        return whole_parts(labels, room)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return incident_status_rows(view, ui, width)

    def companions(self, chosen: str, nodes: int) -> tuple[str, ...]:
        """Return the panes that accompany the focused one on a small terminal."""
        room = self.size.height - FRAME_LINES - COURSE_LINES_MAX_STACKED
        pairs = {"toggles": ("findings",), "findings": ("toggles",)}
        if chosen in ("broken", "canonical"):
            return ("course",) if nodes and room >= PICTURE_LINES_MIN else ()
        return pairs.get(chosen, ())

    def fit_panes(self, nodes: int, *, stacked: bool) -> None:
        """Size the timeline to its lanes, within the space a comparison leaves. The run panels get the rest."""
        self.query_one("#toggles").styles.width = (
            "1fr" if self.single else min(self._toggles_cells, self.size.width * 3 // 5)
        )
        course = self.query_one("#course").styles
        below = self.query_one("#below").styles
        if not self.single:
            below_lines = BELOW_LINES_WIDE if self.has_class("-wide") else BELOW_LINES
            left = max(COURSE_LINES_LEAST, self.size.height - FRAME_LINES - below_lines - self._comparison_lines)
            course.height = self._timeline_lines(nodes, left if self._comparison_lines else 0)
            below.height = below_lines
        else:
            course.height = min(COURSE_LINES_MAX_STACKED, self._timeline_lines(nodes)) if stacked else "1fr"
            below.height = "1fr"

    def _timeline_lines(self, lanes: int, left: int = 0) -> int:
        """Return the timeline's height. `left` is the space a comparison leaves, or 0 if run panels are shown."""
        most = left or (COURSE_LINES_MAX_WIDE if self.has_class("-wide") else COURSE_LINES_MAX)
        return min(most, COURSE_FRAME + max(1, lanes))


def whole_parts(parts: Row, room: int) -> Row:
    """Keep the leading parts that fit completely, and count the rest."""
    kept = len(parts)
    while kept and width_of(parts[:kept]) + LEFT_OUT_CELLS * (kept < len(parts)) > room:
        kept -= 1
    return parts if kept == len(parts) else (*parts[:kept], (f"  +{len(parts) - kept}", "dim"))
