"""Fake sessions for dashboard tests: they record commands and emit the events that the test supplies."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable

from cluster.commands import parse
from cluster.core.errors import UsageError
from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.chapters import build_outline
from cluster.telemetry.replay.outline import PlaybackProgress, SearchMatches
from cluster.telemetry.view import EMPTY, ClusterView


class FakeSession:
    """A session that records commands and emits the events that a test queues.

    Like a live session, it rejects invalid commands and all commands from an observer.
    """

    def __init__(self, *, observer: bool = False, name: str = "me") -> None:
        self.submitted: list[str] = []
        self.name = name
        self.observer = observer
        self._events: asyncio.Queue[tuple[Event, ...] | Exception | None] = asyncio.Queue()

    async def submit(self, text: str) -> int:
        if self.observer:
            raise UsageError("an observer cannot send commands")
        parse(text)
        self.submitted.append(text)
        return len(self.submitted)

    def emit(self, *events: Event) -> None:
        self._events.put_nowait(events)

    def end(self, error: Exception | None = None) -> None:
        """End the event stream, either normally or by raising `error`."""
        self._events.put_nowait(error)

    async def events(self) -> AsyncIterator[tuple[Event, ...]]:
        while True:
            batch = await self._events.get()
            if batch is None:
                return
            if isinstance(batch, Exception):
                raise batch
            yield batch

    async def close(self) -> None:
        self.end()


class FakeSearch:
    """A search that finds all matches in its first step."""

    def __init__(self, events: list[Event], wanted: Callable[[LogLine], bool]) -> None:
        self.hits = SearchMatches()
        self._events, self._wanted = events, wanted

    def advance(self, for_s: float) -> SearchMatches:
        found = [
            place * 1_000_000
            for place in range(1, len(self._events))
            if self._wanted(fold_all(EMPTY, self._events[: place + 1]).log[-1])
        ]
        self.hits = SearchMatches(tuple(found), len(found), is_complete=True)
        return self.hits


class FakePlayback(FakeSession):
    """A playback of `events`, one per second, that moves only on a seek or a step."""

    def __init__(self, events: Iterable[Event]) -> None:
        super().__init__(observer=True)
        self._playback = list(events)
        self.place = 1
        self.playing = False
        self.speed = 1.0

    @property
    def initial(self) -> ClusterView:
        return fold(EMPTY, self._playback[0])

    @property
    def playback_time_us(self) -> int:
        return (self.place - 1) * 1_000_000

    @property
    def length_us(self) -> int:
        return (len(self._playback) - 1) * 1_000_000

    def pause(self) -> None:
        self.playing = False

    def resume(self) -> None:
        self.playing = True

    def set_speed(self, speed: float) -> None:
        self.speed = speed

    def seek(self, playback_time_us: int) -> ClusterView:
        return self._go(playback_time_us // 1_000_000 + 1)

    def step(self, events: int = 1) -> ClusterView:
        self.playing = False
        return self._go(self.place + events)

    def step_line(self, lines: int = 1, wanted: object = None) -> ClusterView:
        return self.step(lines)

    def search(self, wanted: Callable[[LogLine], bool]) -> FakeSearch:
        return FakeSearch(self._playback, wanted)

    @property
    def progress(self) -> PlaybackProgress:
        found = build_outline(enumerate(self._playback))
        return PlaybackProgress(self.playback_time_us, self.length_us, found.chapter_at(self.place), found)

    def step_chapter(self, chapters: int = 1) -> ClusterView:
        begins = [chapter.event_count for chapter in self.progress.outline.chapters]
        later = min((place for place in begins if place > self.place), default=len(self._playback))
        return self.step(
            (later if chapters > 0 else max((place for place in begins if place < self.place), default=1)) - self.place
        )

    @property
    def current_event_text(self) -> str:
        return f"event {self.place} of {len(self._playback)}"

    def _go(self, place: int) -> ClusterView:
        self.place = min(max(1, place), len(self._playback))
        return fold_all(EMPTY, self._playback[: self.place])
