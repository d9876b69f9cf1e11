"""The keys of a recording: run and pause, steps, seeks, speed.

Law 1: where a recording stands is the playback's to say; the store is told, and asks nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from msgspec.structs import replace

from cluster.telemetry.chapters import Hits, Position
from cluster.telemetry.view import ClusterView, LogLine
from tui.modes.lab.panes.log_lines import line_filter
from tui.shell.store import Store
from tui.state import StatusText

SPEEDS = (0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 10.0)
SECOND_US = 1_000_000
SEARCHED_AT_ONCE_S = 0.04  # a key waits no longer for it


class Search(Protocol):
    """Lines that are found little by little (`cluster.session.search`)."""

    hits: Hits

    def go_on(self, for_s: float, /) -> Hits: ...


class Playback(Protocol):
    """What a recording can do beyond a session (`cluster.session.playback`)."""

    @property
    def playing(self) -> bool: ...
    @property
    def position_us(self) -> int: ...
    @property
    def length_us(self) -> int: ...
    @property
    def speed(self) -> float: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def set_speed(self, speed: float, /) -> None: ...
    def seek(self, position_us: int, /) -> ClusterView: ...
    def step(self, events: int = ..., /) -> ClusterView: ...
    def step_line(self, lines: int = ..., wanted: Callable[[LogLine], bool] = ..., /) -> ClusterView: ...
    def step_chapter(self, chapters: int = ..., /) -> ClusterView: ...
    def search(self, wanted: Callable[[LogLine], bool], /) -> Search: ...
    @property
    def position(self) -> Position:
        """Where it stands, and among which chapters."""

    @property
    def told(self) -> str:
        """The newest event that is part of the view, in words."""


class PlaybackKeys:
    """What the keys of a recording do to its playback."""

    def __init__(self, store: Store, playback: Playback) -> None:
        self._store = store
        self._playback = playback
        self._search: Search | None = None
        self._filter_searched = ""  # the filter that it is for

    @property
    def position(self) -> Position:
        """Where the recording stands, with what the filter finds in all of it."""
        return replace(self._playback.position, hits=self._search.hits if self._search is not None else None)

    def do(self, name: str) -> None:
        """One action of the group "recording"."""
        playback = self._playback
        told = ""
        match name:
            case "play":
                self._run_or_pause()
            case "line-on" | "line-back":
                wanted = line_filter(self._store.view, self._store.ui)
                self._store.jump(playback.step_line(1 if name == "line-on" else -1, wanted))
                told = playback.told
            case "chapter-on" | "chapter-back":
                self._store.jump(playback.step_chapter(1 if name == "chapter-on" else -1))
            case "step-on" | "step-back":
                self._store.jump(playback.step(1 if name == "step-on" else -1))
                told = playback.told
            case "second-on" | "second-back":
                by_us = SECOND_US if name == "second-on" else -SECOND_US
                self._store.jump(playback.seek(playback.position_us + by_us))
            case "begin":
                self._store.jump(playback.seek(0))
            case "finish":
                self._store.jump(playback.seek(playback.length_us))
            case "slower" | "faster":
                place = min(range(len(SPEEDS)), key=lambda i: abs(SPEEDS[i] - playback.speed))
                place += 1 if name == "faster" else -1
                playback.set_speed(SPEEDS[min(max(0, place), len(SPEEDS) - 1)])
        self._store.note(paused=not playback.playing, speed=playback.speed, last=StatusText(told))

    def to_line(self, at_us: int) -> None:
        """To the moment of a line of the log."""
        lab = self._store.view.lab
        assert lab is not None, "a view with a log has a lab"
        self._playback.pause()
        self._store.jump(self._playback.seek(at_us - lab.at_us))
        self._store.note(paused=True, last=StatusText())

    def _run_or_pause(self) -> None:
        """At its end a recording begins again: there is nothing else that running could mean."""
        playback = self._playback
        if playback.playing:
            playback.pause()
            return
        if playback.position_us >= playback.length_us:
            self._store.jump(playback.seek(0))
        playback.resume()

    def follow(self) -> bool:
        """A few times a second: what a recording does between keys. Returns whether there is anything new to be seen."""
        plays = self._playback.playing
        self.rest_at_end()
        return self._continue_search() or plays

    def _continue_search(self) -> bool:
        ui = self._store.ui
        changed = ui.filter != self._filter_searched
        if changed:
            self._filter_searched = ui.filter
            self._search = self._playback.search(line_filter(self._store.view, ui)) if ui.filter.split() else None
        if self._search is None or self._search.hits.whole:
            return changed
        self._search.go_on(SEARCHED_AT_ONCE_S)
        return True

    def rest_at_end(self) -> None:
        """A recording that has run to its end stands there, with its last event told: the clock may come there first."""
        playback = self._playback
        if playback.playing and playback.position_us >= playback.length_us:
            self._store.jump(playback.seek(playback.length_us))
            playback.pause()
            self._store.note(paused=True)
