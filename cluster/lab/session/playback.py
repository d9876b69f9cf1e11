"""Replays a lab's recording through the same interface as a live lab (`Session`), with seeking and speed control.

Applying the recorded events in order builds the view at the playback time. The events stay in the file, and only a
limited number of earlier views are kept, as *checkpoints*. For example, a seek to event 1,200 starts from the
checkpoint at event 1,000 and applies the next 200 events.

A place in the recording is given either as a *playback time*, measured from the beginning of the recording, or as an
*event count*, the number of events that have been applied to the view.
"""

import asyncio
import re
import time
from collections.abc import AsyncIterator, Callable

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.lab.session.recording import Recording as Recording
from cluster.lab.session.search import Search
from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import HISTORY_US
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.telemetry.view import EMPTY, ClusterView

SPEEDS = (0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 10.0)
_CHECKPOINTS_MAX = 256
_BATCH_EVENTS_MAX = 500
# If a recording is larger than this, its checkpoints omit the nodes' recent heartbeat data, which can take megabytes. A
# seek then starts from an earlier checkpoint to rebuild that data.
_FULL_CHECKPOINTS_BYTES_MAX = 128 * 1024 * 1024


class Playback:
    """Replays a recording. It starts paused at the beginning; call `resume` to start it.

    The `seek` and `step` methods return the view at their destination, which must replace the caller's own view.
    `events()` continues from there.

    Attributes:
        damage_warning: Describes the damaged parts of the file, if there are any. Playback skips those parts.
    """

    def __init__(self, recording: Recording) -> None:
        self.recording = recording
        self.damage_warning = recording.damage_warning
        self.speed = 1.0
        self.playing = False
        self._event_count = 1  # the first event opens the lab: nothing can be shown before it
        self._view = fold(EMPTY, recording.event(0))
        self.initial = self._view
        self._checkpoints: dict[int, ClusterView] = {1: self._view}
        self._checkpoint_interval = max(500, -(-recording.event_count // _CHECKPOINTS_MAX))
        self._has_full_checkpoints = recording.frames[-1].offset <= _FULL_CHECKPOINTS_BYTES_MAX
        self._anchor = (time.monotonic(), recording.began_us)  # a wall-clock time, and the recording time then
        self._changed = asyncio.Event()
        self._closed = False

    @classmethod
    def open(cls, path: str) -> Playback:
        """Open a recording file. Raise `UsageError` if it cannot be replayed."""
        return cls(Recording(path))

    # ---- Session ------------------------------------------------------------------------------------------------

    @property
    def observer(self) -> bool:
        """Whether the session is read-only, which a recording always is."""
        return True

    async def submit(self, text: str) -> int:
        raise UsageError("a recording is read-only: commands need a live lab")

    async def events(self) -> AsyncIterator[tuple[Event, ...]]:
        """Yield batches at their recorded times, scaled by the speed, until the playback is closed."""
        while not self._closed:
            batch = self._take_due_events()
            if batch:
                yield batch
                continue
            self._changed.clear()
            try:
                await asyncio.wait_for(self._changed.wait(), self._seconds_until_next_event())
            except TimeoutError:
                continue

    async def close(self) -> None:
        self._closed = True
        self._changed.set()
        self.recording.close()

    # ---- playback controls --------------------------------------------------------------------------------------

    @property
    def playback_time_us(self) -> Micros:
        return self._playback_timestamp_us() - self.recording.began_us

    @property
    def length_us(self) -> Micros:
        return self.recording.ended_us - self.recording.began_us

    @property
    def progress(self) -> PlaybackProgress:
        """A progress summary: the playback time, the recording's length and its chapters (see `step_chapter`)."""
        outline = self.recording.outline
        return PlaybackProgress(self.playback_time_us, self.length_us, outline.chapter_at(self._event_count), outline)

    @property
    def at_end(self) -> bool:
        return self._event_count >= self.recording.event_count

    def pause(self) -> None:
        self._move_anchor()
        self.playing = False
        self._changed.set()

    def resume(self) -> None:
        self._move_anchor()
        self.playing = True
        self._changed.set()

    def set_speed(self, speed: float) -> None:
        """Set the speed factor, clamped to the range of `SPEEDS`."""
        self._move_anchor()
        self.speed = min(max(speed, SPEEDS[0]), SPEEDS[-1])
        self._changed.set()

    def seek(self, playback_time_us: Micros) -> ClusterView:
        """Move to a playback time."""
        at_us = self.recording.began_us + min(max(playback_time_us, 0), self.length_us)
        return self._move_to_event(max(1, self.recording.count_events_until(at_us)), at_us)

    def step(self, events: int = 1) -> ClusterView:
        """Move forward by a number of events, or back if it is negative, and pause."""
        number = min(max(self._event_count + events, 1), self.recording.event_count)
        view = self._move_to_event(number, None)
        self.playing = False
        return view

    def step_line(self, lines: int = 1, matches: Callable[[LogLine], bool] = lambda line: True) -> ClusterView:
        """Move to the next matching line of the lab's log, or the previous one if `lines` is negative, and pause.

        If there is no such line, move to the end or the beginning of the recording.
        """
        view = self._move_to_event(
            self._find_next_line(matches) if lines > 0 else self._find_previous_line(matches), None
        )
        self.playing = False
        return view

    def step_chapter(self, chapters: int = 1) -> ClusterView:
        """Move to the start of the next chapter, or of the previous one if `chapters` is negative, and pause.

        If there is no further chapter, move to the end or the beginning of the recording.
        """
        begins = [chapter.event_count for chapter in self.recording.outline.chapters]
        later = [count for count in begins if count > self._event_count]
        earlier = [count for count in begins if count < self._event_count]
        view = self._move_to_event(
            min(later, default=self.recording.event_count) if chapters > 0 else max(earlier, default=1), None
        )
        self.playing = False
        return view

    def search(self, matches: Callable[[LogLine], bool]) -> Search:
        """Start an incremental search of the whole recording for matching log lines."""
        return Search(self.recording, matches)

    @property
    def current_event_text(self) -> str:
        """A description of the newest event in the view, such as `event 312 of 2044: vote reported, n3`."""
        event = self.recording.event(self._event_count - 1)
        name = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", type(event).__name__).lower()
        node = getattr(event, "node", "")
        return f"event {self._event_count} of {self.recording.event_count}: {name}" + (f", {node}" if node else "")

    def _find_next_line(self, matches: Callable[[LogLine], bool]) -> int:
        """Return the event count at which the next matching log line appears, or the total if there is none."""
        view = self._view
        for count, event in enumerate(
            self.recording.events(self._event_count, self.recording.event_count), self._event_count + 1
        ):
            total = view.log_total
            view = fold(view, event)
            if view.log_total > total and matches(view.log[-1]):
                return count
        return self.recording.event_count

    def _find_previous_line(self, matches: Callable[[LogLine], bool]) -> int:
        """Return the event count at which the previous matching log line appears, or else 1 (the first event)."""
        # Log lines are derived by applying events to a view, so replay forward from each checkpoint, newest first.
        until = self._event_count - 1
        for checkpoint in sorted((count for count in self._checkpoints if count <= until), reverse=True):
            view = self._checkpoints[checkpoint]
            found = 0
            for count, event in enumerate(self.recording.events(checkpoint, until), checkpoint + 1):
                total = view.log_total
                view = fold(view, event)
                found = count if view.log_total > total and matches(view.log[-1]) else found
            if found:
                return found
            until = checkpoint
        return 1

    def _move_to_event(self, event_count: int, at_us: Micros | None) -> ClusterView:
        """Rebuild the view after `event_count` events, and move to the timestamp `at_us` (None: the last event's)."""
        start = self._find_checkpoint(event_count)
        view = self._checkpoints[start]
        if start <= self._event_count <= event_count:
            start = self._event_count
            view = self._view
        for count, event in enumerate(self.recording.events(start, event_count), start + 1):
            view = fold(view, event)
            self._keep_checkpoint(count, view)
        self._event_count = event_count
        self._view = view
        self._anchor = (time.monotonic(), view.latest_event_us if at_us is None else at_us)
        self._changed.set()
        return view

    def _find_checkpoint(self, event_count: int) -> int:
        """Return the event count of the checkpoint from which to rebuild the view after `event_count` events."""
        newest = max(count for count in self._checkpoints if count <= event_count)
        if self._has_full_checkpoints:
            return newest
        lab_times_us = {count: lab_us(view, view.now_us) for count, view in self._checkpoints.items()}
        history_began_us = lab_times_us[newest] - HISTORY_US
        return max((count for count, at_us in lab_times_us.items() if at_us < history_began_us), default=1)

    def _keep_checkpoint(self, event_count: int, view: ClusterView) -> None:
        """Save `view` as a checkpoint if `event_count` is a multiple of the checkpoint interval."""
        if event_count % self._checkpoint_interval == 0:
            self._checkpoints[event_count] = view if self._has_full_checkpoints else replace(view, heartbeat_reports={})

    def _take_due_events(self) -> tuple[Event, ...]:
        """Consume the events that are due at the playback time, up to `_BATCH_EVENTS_MAX`."""
        if not self.playing:
            return ()
        now = self._playback_timestamp_us()
        batch: list[Event] = []
        while self._event_count < self.recording.event_count and len(batch) < _BATCH_EVENTS_MAX:
            event = self.recording.event(self._event_count)
            if event.at_us > now:
                break
            batch.append(event)
            self._event_count += 1
            self._view = fold(self._view, event)
            self._keep_checkpoint(self._event_count, self._view)
        return tuple(batch)

    def _seconds_until_next_event(self) -> float | None:
        """Return the wall-clock seconds until the next event is due, or None if paused or at the end."""
        if not self.playing or self.at_end:
            return None
        return max(
            0.0, (self.recording.event(self._event_count).at_us - self._playback_timestamp_us()) / 1e6 / self.speed
        )

    def _playback_timestamp_us(self) -> Micros:
        """Return the playback time as a timestamp, for comparison with an event's `at_us`."""
        wall_s, at_us = self._anchor
        if not self.playing:
            return at_us
        return min(at_us + round((time.monotonic() - wall_s) * 1e6 * self.speed), self.recording.ended_us)

    def _move_anchor(self) -> None:
        """Save the current wall-clock time and playback time, from which later playback times are computed.

        Call this before a pause, a resume or a speed change.
        """
        self._anchor = (time.monotonic(), self._playback_timestamp_us())
