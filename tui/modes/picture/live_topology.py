"""`LiveTopology`: the moving picture in real time, which replaces the CLUSTER pane while that is maximized.

The picture of a running lab is up to a second late, because the nodes' reports must first be put in order.
"""

from typing import Final

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.debugger.picture.clip import LOSS_SHOWN_S, REAL_TIME_FLIGHT_S, Clip, Footage
from cluster.debugger.picture.focus import PROTOCOL_NAMES, RAFT, Focus
from cluster.debugger.picture.frames import Film, Frame
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.live import topology
from tui.modes.lab.state import LabState
from tui.modes.picture.panes.picture import Staging, render_frame
from tui.modes.picture.traces import LabTraces, PicturedRun
from tui.shell.store import Store
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit

_FILM_S: Final = 0.5  # how far ahead frames are prepared
_HISTORY_S: Final = 2 * REAL_TIME_FLIGHT_S + LOSS_SHOWN_S  # long enough for consecutive films to omit the same flights


class LiveTopology:
    """Call `advance` for each frame. `rows` is the pane's renderer."""

    def __init__(self, store: Store, traces: LabTraces) -> None:
        self._store = store
        self._traces = traces
        self._protocol = RAFT
        self._run: PicturedRun | None = None
        self._film: Film | None = None
        self._film_span_s = (0.0, 0.0)
        self._at_s = 0.0
        self._frame: Frame | None = None
        self._problem = ""

    def cycle_protocol(self) -> None:
        self._protocol = PROTOCOL_NAMES[(PROTOCOL_NAMES.index(self._protocol) + 1) % len(PROTOCOL_NAMES)]

    def rows(self, view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
        if self._frame is None:
            notice = fit([[Span(f" {self._problem or 'loading messages …'}", "dim")]], width, 1, ascii=ui.ascii)
            return notice if view.has_user_nodes else [*notice, *topology.rows(view, ui, width, height - 1)]
        return render_frame(self._frame, ui, width, height, Staging(ui.mode_state(LabState).selection))

    async def advance(self, elapsed_s: float) -> bool:
        """Move on by `elapsed_s`, and return whether the picture has changed."""
        try:
            run = await self._traces.read_present()
        except UsageError as error:
            has_changed = self._frame is not None or not self._problem
            self._frame = None
            self._problem = str(error)
            return has_changed
        at_s = self._find_time(run, elapsed_s)
        focus = self._traces.choose_focus(self._protocol)
        film = self._film if run is self._run and self._film and self._film.clip.focus == focus else None
        if film is not None and self._frame is not None and at_s == self._at_s:
            return False
        if film is None or not self._film_span_s[0] <= at_s <= self._film_span_s[1]:
            film = self._prepare_film(run, focus, at_s, film)
        self._run = run
        self._film = film
        self._at_s = at_s
        self._frame = film.frame_at(at_s)
        return True

    def _find_time(self, run: PicturedRun, elapsed_s: float) -> float:
        newest_s = self._traces.find_newest_us(run) / SECOND
        if (playback := self._traces.playback) is not None:
            return run.to_trace_time(playback.recording.began_us + playback.playback_time_us) / SECOND
        at_s = self._at_s + elapsed_s
        return newest_s - _FILM_S if run is not self._run or at_s < newest_s - 2 * _FILM_S else min(at_s, newest_s)

    def _prepare_film(self, run: PicturedRun, focus: Focus, at_s: float, previous: Film | None) -> Film:
        def find_step(time_s: float) -> int:
            step = run.step_at(max(0, round(time_s * SECOND)))
            return run.steps_available if step is None else max(step, run.trace.first_step)

        footage = Footage(run.trace, run.nodes, run.at_us, find_step(at_s - _HISTORY_S), find_step(at_s + _FILM_S))
        self._film_span_s = (at_s, run.at_us(footage.last_step) / SECOND)
        return Film(Clip(footage, focus, is_slow_motion=False), previous)
