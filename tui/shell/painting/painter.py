"""`Painter`: computes the rows of a pane by calling its renderer.

Each pane has a module, which `Mode.panes` lists by pane name. The pane's *renderer* is the pure function
`rows(view, ui, width, height)` in that module.

Invariants:
- A renderer is never called twice in a row with the same arguments.
- A renderer that raises shows one error line in its own pane and is reported once. Other panes are unaffected.
"""

import traceback
from typing import Any

import msgspec

from cluster.telemetry.view import ClusterView
from tui.shell.mode import View
from tui.shell.mode_set import ModeSet, PaneRenderer
from tui.shell.painting.motion import PaneThrottle
from tui.shell.privacy import redact_view
from tui.state import Row, Span, UiState

TRACEBACKS_MAX = 20


class Pane(msgspec.Struct, frozen=True):
    """The declaration of a pane. `name` is the widget's id and its key in `Mode.panes`; `title` labels the frame."""

    name: str
    title: str


class Painter:
    """Calls and memoizes renderers, and collects the tracebacks of failed ones in `tracebacks`."""

    def __init__(
        self, modes: ModeSet, renderers: dict[str, PaneRenderer] | None = None, throttle: PaneThrottle | None = None
    ) -> None:
        self.modes = modes
        self._renderers = dict(renderers or {})
        self._throttle = throttle
        self._last: dict[str, tuple[tuple[Any, ...], list[Row]]] = {}
        self.tracebacks: dict[str, str] = {}

    def rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """Return at most `height` rows for the pane called `name`."""
        if not name or width <= 0 or height <= 0:
            return []
        if self._throttle is not None:
            view = self._throttle.view_to_paint(name, view)
        arguments = (view, ui, width, height)
        if name in self._last:
            (last_view, last_ui, *last_size), rows = self._last[name]
            if last_view is view and last_ui is ui and last_size == [width, height]:
                return rows
        rows = self._call_renderer(name, *arguments)
        self._last[name] = (arguments, rows)
        return rows

    def replace_renderer(self, name: str, renderer: PaneRenderer | None) -> None:
        """Compute a pane's next rows with `renderer`, or with the pane's own renderer if that is None."""
        self._renderers[name] = renderer or self.modes.load_renderer(name)
        self._last.pop(name, None)

    def _call_renderer(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        try:
            if name not in self._renderers:
                self._renderers[name] = self.modes.load_renderer(name)
            if ui.presenting and isinstance(view, ClusterView):
                view = redact_view(view)
            return list(self._renderers[name](view, ui, width, height))
        except Exception as error:  # noqa: BLE001 - a bug in one pane must not stop the dashboard or the cluster
            if name not in self.tracebacks and len(self.tracebacks) < TRACEBACKS_MAX:
                self.tracebacks[name] = "".join(traceback.format_exception(error))
            return [(Span(f" {name} cannot be drawn: {type(error).__name__}: {error}"[:width], "bad"),)]
