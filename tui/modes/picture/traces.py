"""`LabTraces`: gives the moving picture the trace of the dashboard's running lab or recording."""

import asyncio
from typing import Final

from cluster.core.errors import UsageError
from cluster.core.gossip.ready import RumourReceived
from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.picture.focus import RUMOUR, SUSPICION, Focus
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.playback import Playback
from cluster.lab.session.recorded_trace import END_OF_TIME_US, load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.lab.session.trace_reader import TraceReader
from tui.modes.lab.mode import LabMode
from tui.modes.lab.questions import Question
from tui.modes.lab.state import LabState
from tui.shell.controller import Context

PicturedRun = RecordedRun | ObservedRun
_FOLLOWED_LEAD_S: Final = 2  # enough for every node's periodic report of its whole state
_FOLLOWED_STEPS_MAX: Final = 12_000  # small, so that trimming the trace does not interrupt the animation
_EXCERPT_TAIL_US: Final[Micros] = 500 * MS
_POLL_S: Final = 0.05


class LabTraces:
    """The methods raise `UsageError`, with advice, if there is no trace."""

    def __init__(self, context: Context) -> None:
        self._store = context.store
        self._dashboard = context.dashboard
        self._rolling_trace = context.controller_for_class(LabMode).rolling_trace
        self.playback = context.session if isinstance(context.session, Playback) else None
        self._recorded: PicturedRun | None = None
        self._loading = asyncio.Lock()
        self._followed: TraceReader | None = None

    def covers(self, question: Question) -> bool:
        return self._rolling_trace is None or self._rolling_trace.covers(question.at_us)

    def start_tracing(self) -> bool:
        """Turn tracing on in a running lab. Return False if it is already on, or if this client may not do so."""
        if self._rolling_trace is None or self._rolling_trace.is_receiving:
            return False
        if self._store.ui.observer or self._store.view.closed:
            return False
        self._dashboard.submit("messages on")
        return True

    async def read_excerpt(self, question: Question) -> PicturedRun:
        """Return a run that includes the event of `question`, and what led to it."""
        if self._rolling_trace is None:
            return await self._load_recording()
        until_us = question.at_us + _EXCERPT_TAIL_US
        reader = TraceReader(self._rolling_trace, question.at_us, question.lead_s, until_us)
        await reader.extend(self._store.view)
        while reader.run is not None and reader.merged_us < until_us and not self._store.view.closed:
            await asyncio.sleep(_POLL_S)
            await reader.extend(self._store.view)
        if reader.run is None:
            raise UsageError("no messages have been traced yet")
        return reader.run

    async def read_present(self) -> PicturedRun:
        """Return a run that includes the lab's last seconds."""
        if self._rolling_trace is None:
            return await self._load_recording()
        view = self._store.view
        if self._followed is None or view.latest_event_us - self._followed.merged_us > 2 * _FOLLOWED_LEAD_S * SECOND:
            self._followed = TraceReader(
                self._rolling_trace, view.now_us, _FOLLOWED_LEAD_S, END_OF_TIME_US, _FOLLOWED_STEPS_MAX
            )
        await self._followed.extend(view)
        is_running = any(node.process == "up" for node in view.nodes.values())
        if self._followed.run is None or (is_running and not self._rolling_trace.is_receiving):
            raise UsageError("no messages to draw: start tracing with ':messages on'")
        return self._followed.run

    def find_newest_us(self, run: PicturedRun) -> Micros:
        """Return the time up to which the trace of `run` is complete."""
        return run.at_us(run.steps_available)

    def choose_focus(self, protocol: str) -> Focus:
        """Return the focus of the picture in real time."""
        if protocol == SUSPICION:
            return Focus(SUSPICION, self._store.ui.mode_state(LabState).selected_node)
        if protocol == RUMOUR and self._store.view.rumours:
            last = self._store.view.rumours[-1]
            return Focus(RUMOUR, rumour=RumourReceived(last.key, last.origin, last.version, last.origin, last.text))
        return Focus(protocol)

    async def _load_recording(self) -> PicturedRun:
        if self.playback is None or not self._has_messages(self.playback.recording):
            raise UsageError("no messages to draw: record the lab with --messages")
        async with self._loading:
            if self._recorded is None:
                self._recorded = await asyncio.to_thread(self._read_run, self.playback.recording)
        return self._recorded

    def _has_messages(self, recording: Recording) -> bool:
        return recording.has_trace

    def _read_run(self, recording: Recording) -> PicturedRun:
        return load_recorded_run(recording)
