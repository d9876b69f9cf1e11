"""The layout of the run screen, on which the user watches and compares the broken and fixed runs of one incident.

The screen opens with the picture alone. While any other pane has the focus, it shows the evidence, from top to bottom:
- One pane for each run. Once the runs can be compared, the differences pane can replace them.
- The timeline, with one lane per process and up to three for faults.
- The settings pane beside the verdict pane.

A small terminal shows only the focused pane or, in the *stacked* layout, that pane and a second one.
"""

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.replay.outline import PlaybackProgress
from tui.modes.incidents.panes.differences import preferred_height
from tui.modes.incidents.panes.run_status import CHANGED_MARK, notable_settings
from tui.modes.incidents.panes.settings import preferred_width
from tui.modes.incidents.panes.status import incident_status_rows
from tui.modes.incidents.panes.timeline import render_legend
from tui.modes.incidents.state import BROKEN, FIXED, PICTURE_PANE, TIMELINE_PANE, VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import width_of

# Sizes in terminal lines.
BARS_HEIGHT = 6  # the bars above and below the panes: title, summary, narration, status and footer
TIMELINE_OVERHEAD_HEIGHT = 4  # border, time axis and the lane that marks when a fault can trigger the bug
TIMELINE_HEIGHT_MAX = 11
TIMELINE_HEIGHT_MAX_WIDE = 16  # on a wide terminal
TIMELINE_HEIGHT_MAX_STACKED = 8  # below a run pane in the stacked layout
TIMELINE_HEIGHT_MIN = 8  # kept even if the differences pane needs more space
BOTTOM_PANES_HEIGHT = 6  # the settings and verdict panes
BOTTOM_PANES_HEIGHT_WIDE = 12  # on a wide terminal
RUN_PANE_HEIGHT_MIN = 7
OMITTED_COUNT_WIDTH = 4  # in columns: the width of a count of omitted parts, such as "  +2"


class RunScreen(ModeScreen):
    PANES = (
        Pane("incident_picture", "PICTURE"),
        Pane(BROKEN, "BROKEN"),
        Pane(FIXED, "FIXED"),
        Pane("incident_timeline", "TIMELINE"),
        Pane("incident_settings", "SETTINGS"),
        Pane("incident_verdict", "VERDICT"),
        Pane("differences", "DIFFERENCES  broken → fixed"),
    )
    VIEW = IncidentView
    TITLE_BAR_ID = "incident_title"
    SUMMARY_BAR_ID = "incident_summary"
    NARRATION_BAR_ID = "incident_narrator"  # the sentences below the panes that explain the current state
    _has_differences = False
    _ascii = False
    _settings_width = 0
    _differences_height = 0  # preferred height including the border; 0 if the differences pane is hidden

    def body(self) -> ComposeResult:
        yield self.framed("incident_picture", has_border=False)
        with Horizontal(id="above"):
            yield self.framed(BROKEN)
            yield self.framed(FIXED)
            yield self.framed("differences")
        yield self.framed("incident_timeline")
        with Horizontal(id="below"):
            yield self.framed("incident_settings")
            yield self.framed("incident_verdict")

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the panes. The differences pane exists only if the two runs can be compared."""
        return self.PANES if self._has_differences else self.PANES[:-1]

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Repaint the screen. The differences pane replaces the run panes, unless a run pane has the focus."""
        assert isinstance(view, IncidentView)
        self._ascii = ui.ascii
        if self._has_differences != (view.differences is not None):
            self._has_differences = not self._has_differences
            self._layout_key = ()
        if self._settings_width != (wanted := preferred_width(view) + 2):  # plus the border
            self._settings_width = wanted
            self._layout_key = ()
        shows_differences = self._has_differences and ui.pane >= TIMELINE_PANE
        if self._differences_height != (
            wanted := preferred_height(view, self.size.width - 2) + 2 if shows_differences else 0
        ):
            self._differences_height = wanted
            self._layout_key = ()
        self.set_class(shows_differences, "-compares")
        return super().repaint(view, ui, position)

    def update_layout(self, ui: UiState, item_count: int) -> None:
        super().update_layout(replace(ui, zoom=True) if ui.pane == PICTURE_PANE else ui, item_count)

    def item_count(self, view: View) -> int:
        """Return the number of timeline lanes, on which the pane heights depend."""
        assert isinstance(view, IncidentView)
        return max((len(run.processes) + min(3, len(run.faults)) for run in view.runs.values()), default=0)

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        """Return the text that follows a pane's title.

        The differences pane gets a key hint, and the timeline gets its legend. A run pane gets the run's settings,
        starting with those that the user changed.
        """
        assert isinstance(view, IncidentView)
        if pane == "differences":
            return (Span("   enter ", "key"), Span("all rows", "dim"))
        if pane == "incident_timeline":
            return render_legend(max_width, ascii=self._ascii)
        if pane not in VARIANTS:
            return ()
        settings = sorted(notable_settings(view, pane), key=lambda setting: not setting.is_changed)
        labels = tuple(
            Span(f"  {name}={value}{CHANGED_MARK}", "warn") if is_changed else Span(f"  {name}={value}", "dim")
            for name, value, is_changed in settings
        )
        labels = (Span("  earlier run", "warn"), *labels) if view.is_from_earlier_session(pane) else labels
        return keep_parts_that_fit(labels, max_width)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, IncidentView)
        return incident_status_rows(view, ui, width)

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the pane to show with the `focused` pane on a small terminal, or () if it is shown alone."""
        free_height = self.size.height - BARS_HEIGHT - TIMELINE_HEIGHT_MAX_STACKED
        pairs = {"incident_settings": ("incident_verdict",), "incident_verdict": ("incident_settings",)}
        if focused in (BROKEN, FIXED):
            return ("incident_timeline",) if item_count and free_height >= RUN_PANE_HEIGHT_MIN else ()
        return pairs.get(focused, ())

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Set the sizes of the timeline, settings and verdict panes. The run panes get the remaining space."""
        self.query_one("#incident_settings").styles.width = (
            "1fr" if self.single else min(self._settings_width, self.size.width * 3 // 5)
        )
        timeline = self.query_one("#incident_timeline").styles
        below = self.query_one("#below").styles
        if not self.single:
            below_height = BOTTOM_PANES_HEIGHT_WIDE if self.has_class("-wide") else BOTTOM_PANES_HEIGHT
            available = max(
                TIMELINE_HEIGHT_MIN, self.size.height - BARS_HEIGHT - below_height - self._differences_height
            )
            timeline.height = self._timeline_height(item_count, available if self._differences_height else 0)
            below.height = below_height
        else:
            timeline.height = min(TIMELINE_HEIGHT_MAX_STACKED, self._timeline_height(item_count)) if stacked else "1fr"
            below.height = "1fr"

    def _timeline_height(self, lane_count: int, available_height: int = 0) -> int:
        """Return the timeline's height.

        `available_height` is the height that the differences pane leaves free, or 0 if that pane is hidden.
        """
        limit = available_height or (TIMELINE_HEIGHT_MAX_WIDE if self.has_class("-wide") else TIMELINE_HEIGHT_MAX)
        return min(limit, TIMELINE_OVERHEAD_HEIGHT + max(1, lane_count))


def keep_parts_that_fit(parts: Row, max_width: int) -> Row:
    """Keep the leading pieces of text that fit completely, followed by "+N" for the omitted ones."""
    kept = len(parts)
    while kept and width_of(parts[:kept]) + OMITTED_COUNT_WIDTH * (kept < len(parts)) > max_width:
        kept -= 1
    return parts if kept == len(parts) else (*parts[:kept], Span(f"  +{len(parts) - kept}", "dim"))
