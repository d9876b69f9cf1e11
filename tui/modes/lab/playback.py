"""Handles the keys that control the replay of a recorded lab: play, pause, step, seek, speed and search.

A `Playback` owns the position in the recording. `PlaybackController` turns each key into a call to the `Playback`, and
passes the result to the dashboard's store. For example, the "second-back" action seeks one second back and shows the
cluster as it was then.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import PlaybackProgress, SearchMatches
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.log_lines import build_line_filter
from tui.shell.store import Store
from tui.state import StatusText

SPEEDS = (0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 10.0)
SECOND_US = 1_000_000
SEARCH_SLICE_S = 0.04  # the longest that a search may delay a key press


class RecordingSearch(Protocol):
    """A search for log lines in a whole recording, run in short slices so that it does not block input.

    Each call to `advance` searches for up to `budget_s` seconds. `hits` holds the lines found so far.
    """

    hits: SearchMatches

    def advance(self, budget_s: float, /) -> SearchMatches: ...


class Playback(Protocol):
    """The controls of a replay.

    `seek` and the `step` methods return the cluster view at the new position. A negative count steps back.
    """

    @property
    def playing(self) -> bool: ...
    @property
    def playback_time_us(self) -> int: ...  # since the start of the recording
    @property
    def length_us(self) -> int: ...
    @property
    def speed(self) -> float: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def set_speed(self, speed: float, /) -> None: ...
    def seek(self, playback_time_us: int, /) -> ClusterView: ...
    def step(self, events: int = ..., /) -> ClusterView: ...
    # Steps by log lines, counting only those for which `matches` returns true.
    def step_line(self, lines: int = ..., matches: Callable[[LogLine], bool] = ..., /) -> ClusterView: ...
    def step_chapter(self, chapters: int = ..., /) -> ClusterView: ...
    def search(self, matches: Callable[[LogLine], bool], /) -> RecordingSearch: ...
    @property
    def progress(self) -> PlaybackProgress:
        """The current position and the chapters."""

    @property
    def current_event_text(self) -> str:
        """A description of the newest event in the view."""


if TYPE_CHECKING:
    from cluster.lab.session.playback import Playback as RecordingPlayback

    # The lab controller casts its session to `Playback`. This makes mypy check that the real class fits.
    _IMPLEMENTATION: type[Playback] = RecordingPlayback


class PlaybackController:
    """Applies the replay keys to a `Playback`."""

    def __init__(self, store: Store, playback: Playback) -> None:
        self._store = store
        self._playback = playback
        self._search: RecordingSearch | None = None
        self._filter_searched = ""  # the filter that `_search` was started with

    @property
    def position(self) -> PlaybackProgress:
        """The playback position, together with the log lines that match the user's filter."""
        return replace(self._playback.progress, matches=self._search.hits if self._search is not None else None)

    def do(self, action_name: str) -> None:
        """Run a replay action from `replay_keys.REPLAY_ACTIONS`, such as "step-on" (forward) or "step-back"."""
        playback = self._playback
        event_text = ""
        match action_name:
            case "play":
                self._toggle_playback()
            case "line-on" | "line-back":
                matches = build_line_filter(self._store.view, self._store.ui)
                self._store.replace_cluster_view(playback.step_line(1 if action_name == "line-on" else -1, matches))
                event_text = playback.current_event_text
            case "chapter-on" | "chapter-back":
                self._store.replace_cluster_view(playback.step_chapter(1 if action_name == "chapter-on" else -1))
            case "step-on" | "step-back":
                self._store.replace_cluster_view(playback.step(1 if action_name == "step-on" else -1))
                event_text = playback.current_event_text
            case "second-on" | "second-back":
                by_us = SECOND_US if action_name == "second-on" else -SECOND_US
                self._store.replace_cluster_view(playback.seek(playback.playback_time_us + by_us))
            case "begin":
                self._store.replace_cluster_view(playback.seek(0))
            case "finish":
                self._store.replace_cluster_view(playback.seek(playback.length_us))
            case "slower" | "faster":
                index = min(range(len(SPEEDS)), key=lambda i: abs(SPEEDS[i] - playback.speed))
                index += 1 if action_name == "faster" else -1
                playback.set_speed(SPEEDS[min(max(0, index), len(SPEEDS) - 1)])
        self._store.set_ui_fields(paused=not playback.playing, speed=playback.speed, status=StatusText(event_text))

    def seek_to_line(self, at_us: int) -> None:
        """Pause, and seek to the time of a log line."""
        lab = self._store.view.lab
        assert lab is not None, "a view with a log has a lab"
        self._playback.pause()
        self._store.replace_cluster_view(self._playback.seek(at_us - lab.at_us))
        self._store.set_ui_fields(paused=True, status=StatusText())

    def _toggle_playback(self) -> None:
        """Toggle playback. At the end of the recording, restart from the beginning."""
        playback = self._playback
        if playback.playing:
            playback.pause()
            return
        if playback.playback_time_us >= playback.length_us:
            self._store.replace_cluster_view(playback.seek(0))
        playback.resume()

    def poll(self) -> bool:
        """Continue the search, and pause at the end of the recording. Return whether to repaint. Call periodically."""
        was_playing = self._playback.playing
        self.pause_at_end()
        return self._continue_search() or was_playing

    def _continue_search(self) -> bool:
        """Search for one more time slice, starting over if the filter has changed. Return whether to repaint."""
        ui = self._store.ui
        changed = ui.filter != self._filter_searched
        if changed:
            self._filter_searched = ui.filter
            self._search = self._playback.search(build_line_filter(self._store.view, ui)) if ui.filter.split() else None
        if self._search is None or self._search.hits.is_complete:
            return changed
        self._search.advance(SEARCH_SLICE_S)
        return True

    def pause_at_end(self) -> None:
        """Pause if playback has reached the end of the recording."""
        playback = self._playback
        if playback.playing and playback.playback_time_us >= playback.length_us:
            # Seek too, because the playback clock can reach the end before the last event has been applied.
            self._store.replace_cluster_view(playback.seek(playback.length_us))
            playback.pause()
            self._store.set_ui_fields(paused=True)
