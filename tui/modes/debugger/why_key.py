"""The `W` key: leaves a lab screen for the answer to a question in the timeline tab, and returns from there."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from cluster.core.types import SECOND
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.timeline_tab import TimelineTab
from tui.modes.lab.mode import LabMode
from tui.modes.lab.questions import Question, ask_about_outage, list_notable_questions
from tui.modes.lab.slowness_exits import Exits, find_reenactor
from tui.shell.controller import Context
from tui.state import UiState
from tui.widgets.drawing.spans import format_clock

NOTHING_TO_EXPLAIN = "no election, suspicion or failed check to explain: select a node or an event, then press W"
TRACING_WAS_OFF = (
    "tracing was off, which is the default in a large or busy lab. It is on now: repeat the event, then press W"
)
OBSERVER_CANNOT_TRACE = "cannot explain: tracing is off; an operator can start it by pressing 4"

WHY_SLOW = Question("slow", "why a write is slow")
_SLOWING_FAULTS = ("slow", "disk", "throttle")
_NEWS_AGE_MAX_US = 10 * SECOND  # after that, an election or a suspicion is no longer what the user is looking at


class WhyKey:
    """Asks the first question on a lab screen, and the next one each time `W` is pressed in the timeline.

    Args:
        show_answer: Runs a debugger command at a step, and shows its output with a notice.
    """

    def __init__(
        self, context: Context, tab: TimelineTab, show_answer: Callable[[int, str, str], Awaitable[None]]
    ) -> None:
        self._context = context
        self._store = context.store
        self._dashboard = context.dashboard
        self._lab = context.controller_for_class(LabMode)
        self._tab = tab
        self._show_answer = show_answer
        self._questions: list[Question] = []
        self._index = 0
        self._origin: UiState | None = None  # where the user pressed W
        self._answering = asyncio.Lock()

    @property
    def is_active(self) -> bool:
        """Whether the timeline shows an answer, or will as soon as it has loaded."""
        return bool(self._questions)

    def press(self) -> None:
        ui = self._store.ui
        if ui.screen == "timeline" and self.is_active:
            self._answer((self._index + 1) % len(self._questions))
            return
        selected = None if ui.screen == "timeline" else self._lab.ask_about_selection()
        notable = list_notable_questions(self._store.view, ui.screen)
        if (outage := ask_about_outage(self._store.view)) is not None:
            # It follows a failed check, and the question that the gossip and φ screens are about.
            is_second = ui.screen in ("gossip", "detector") or any(each.topic == "violation" for each in notable)
            notable.insert(1 if is_second else 0, outage)
        if _may_be_slow(self._store.view) and find_reenactor(self._context) is not None:
            notable.insert(self._rank_slowness(notable), WHY_SLOW)
        first = selected or next(filter(self._can_answer, notable), None)
        if first is None or not self._can_answer(first):
            self._report_unanswerable(first or next(iter(notable), None))
            return
        self.ask(list(dict.fromkeys([first, *filter(self._can_answer, notable)])))

    def _can_answer(self, question: Question) -> bool:
        return question is WHY_SLOW or self._tab.can_answer(question)

    def _rank_slowness(self, notable: Sequence[Question]) -> int:
        """Ask `why slow` first, unless something more urgent has happened. Then ask it second."""
        view = self._store.view
        if not notable:
            return 0
        first = notable[0]
        if not first.is_event or self._store.ui.screen in ("gossip", "detector"):
            return 1
        has_had_fault = bool(view.faults or view.past_faults)
        return 1 if has_had_fault and lab_age_us(view, first.at_us) < _NEWS_AGE_MAX_US else 0

    def ask(self, questions: list[Question]) -> None:
        """Answer the first of `questions`."""
        ui = self._store.ui
        self._questions = questions
        self._origin = None if ui.screen == "timeline" else ui
        self._answer(0)

    def go_back(self) -> bool:
        """Return to where the user pressed W, and return whether there is such a place."""
        origin = self._origin
        self.forget()
        if origin is not None:
            self._store.return_to(origin)
        return origin is not None

    def forget(self) -> None:
        """Start afresh at the next press."""
        self._questions = []
        self._origin = None

    def _answer(self, index: int) -> None:
        self._index = index
        questions = self._questions
        if questions[index] is WHY_SLOW:
            self._explain_slowness()
            return
        # Read the view now, because a replay keeps playing while its timeline loads.
        view = self._store.view
        hints = self._describe_next_keys()

        async def answer() -> None:
            async with self._answering:
                if (questions, index) != (self._questions, self._index):
                    return  # the user has moved on
                question = questions[index]
                step = await self._tab.open_at(question, view)
                if step is None or not self._tab.is_shown:
                    return
                notice = hints
                if question.is_event:
                    notice = f"This happened at {self._tab.format_time(question.at_us)}. {hints}".strip()
                await self._show_answer(step, f"why {question.topic}".strip(), notice)

        self._dashboard.run_in_background(answer(), "timeline")

    def _explain_slowness(self) -> None:
        reenactor = find_reenactor(self._context)
        assert reenactor is not None, "the question is asked only then"
        following = (self._index + 1) % len(self._questions)
        text = "" if following == self._index else self._questions[following].text
        reenactor.explain_slowness("", Exits(True, text, partial(self._answer, following)))

    def _describe_next_keys(self) -> str:
        sentences = []
        is_any_running = any(node.process == "up" for node in self._store.view.nodes.values())
        if is_any_running and not self._tab.is_tracing:
            sentences.append("Tracing starts now, so earlier events are unknown.")
        if len(self._questions) > 1:
            sentences.append(f"Press W for {self._questions[(self._index + 1) % len(self._questions)].text}.")
        if self._origin is not None:
            sentences.append("Press esc to go back.")
        return " ".join(sentences)

    def _report_unanswerable(self, question: Question | None) -> None:
        view = self._store.view
        if self._tab.is_tracing and (question is None or view.lab is None):
            self._dashboard.show_toast(NOTHING_TO_EXPLAIN)
        elif self._tab.is_tracing and question is not None and view.lab is not None:
            start = format_clock(self._tab.trace_start_us, view.lab.at_us)
            when = format_clock(question.at_us, view.lab.at_us)
            self._dashboard.show_toast(
                f"cannot explain {question.text} at {when}: the trace, which begins at {start}, does not include it",
                bad=True,
            )
        elif self._store.ui.observer:
            self._dashboard.show_toast(OBSERVER_CANNOT_TRACE, bad=True)
        else:
            self._dashboard.submit("messages on")
            self._dashboard.show_toast(TRACING_WAS_OFF, bad=True)


def _may_be_slow(view: ClusterView) -> bool:
    return bool(view.zones) or any(active.fault.kind in _SLOWING_FAULTS for active in view.faults.values())
