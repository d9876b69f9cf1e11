"""Gives the moving picture the trace of user-supplied nodes, and chooses what `m` and `M` show of it."""

from collections.abc import Callable
from functools import partial
from typing import cast

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.episodes import clip_observed_step, clip_rest, clip_value
from cluster.debugger.picture.focus import Focus
from cluster.debugger.picture.observed import ObservedFocus
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.recorded_trace import load_observed_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.reducers.spreads import Spread
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.panes.selection import selected_message
from tui.modes.debugger.view import DebugView
from tui.modes.lab.questions import Question
from tui.modes.own.panes.spread import selected_value
from tui.modes.own.timeline.controller import UserNodeTimelineController
from tui.modes.picture.controller import PictureController
from tui.modes.picture.traces import LabTraces, PicturedRun
from tui.shell.controller import Context

_VALUE_TOPIC = "value"
_LATEST_TOPIC = "latest"


class _ObservedTraces(LabTraces):
    """Shares the timeline's trace of a running lab. The router logs the messages without being asked."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._context = context

    @property
    def timeline(self) -> UserNodeTimelineController:
        return cast("UserNodeTimelineController", self._context.controller_for_class(DebuggerMode))

    async def read_excerpt(self, question: Question) -> PicturedRun:
        return await self.read_present()

    async def read_present(self) -> PicturedRun:
        return await (self.timeline.read_live_run() if self.playback is None else self._load_recording())

    def find_newest_us(self, run: PicturedRun) -> Micros:
        assert isinstance(run, ObservedRun), "`read_present` returned it"
        return max(super().find_newest_us(run), run.to_trace_time(run.reported_us))  # the nodes may be silent

    def choose_focus(self, protocol: str) -> Focus:
        return ObservedFocus()

    def _has_messages(self, recording: Recording) -> bool:
        return True

    def _read_run(self, recording: Recording) -> PicturedRun:
        return load_observed_run(recording)


class UserNodePictureController(PictureController):
    traces_class = _ObservedTraces
    _traces: _ObservedTraces

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._handlers["play-from-selection"] = self._play_from_selected_row
        self._value = 0  # the broadcast value that `m` offers
        self._spread: Spread = {}

    def _shows_topology(self) -> bool:
        return self._store.ui.screen == "messages"

    def _list_questions(self) -> list[Question]:
        """Return the events to replay, and last the latest messages, which any program has."""
        view = self._store.view
        questions = [*super()._list_questions(), Question(_LATEST_TOPIC, "the latest messages", view.now_us)]
        if (value := selected_value(view, self._store.ui)) is not None:
            self._value = value
            self._spread = view.traffic.spreads.by_value[value]
            last_us = max(receipt.at_us for receipt in self._spread.values())
            is_selected = self._dashboard.focused_pane() == "wave"
            questions.insert(0 if is_selected else -1, Question(_VALUE_TOPIC, f"how value {value} spread", last_us))
        return questions

    def _can_replay(self, question: Question) -> bool:
        return bool(question.at_us)

    async def _build_clip(self, question: Question) -> tuple[Clip, Callable[[], None]]:
        run = await self._traces.read_excerpt(question)
        footage = Footage(run.trace, run.nodes, run.at_us, run.trace.first_step, run.steps_available)
        step = run.step_at_host_time(question.at_us)
        if question.topic == _VALUE_TOPIC:
            clip = clip_value(footage, self._value, [receipt.message_id for receipt in self._spread.values()])
        else:
            clip = clip_observed_step(footage, step) if step > footage.first_step else None
        if clip is None:
            raise UsageError(f"cannot replay {question.text}: the trace does not include it")
        if question.topic in (_VALUE_TOPIC, _LATEST_TOPIC):
            question = question._replace(topic="")  # explain the step at that time
        return clip, partial(self._traces.timeline.ask, question)

    def _clip_row(self, footage: Footage, step: int) -> Clip:
        return clip_observed_step(footage, step, selected_message(self._store.mode_view(DebugView), self._store.ui))

    def _play_from_selected_row(self) -> None:
        self._replay_selected_row(clip_rest, "Playing the messages from step {step:,} on.")
