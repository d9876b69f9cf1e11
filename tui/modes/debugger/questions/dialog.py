"""The state and the actions of the dialog that `I` opens: first a menu, then the progress, then the answer."""

import asyncio
from collections import deque
from collections.abc import Callable

from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from cluster.debugger.debug_commands import DelayMessage, Drop, WhatIf, parse_command
from cluster.debugger.debugger import QUESTIONS_UNSUPPORTED_TEXT
from cluster.sim.debugging.debugger import Debugger, QuestionResult
from cluster.sim.questions.answer import DIFFERS_FROM_LIVE
from cluster.sim.questions.menu import Menu, build_menu
from tui.modes.debugger.panes import selection
from tui.modes.debugger.questions.worker import QuestionWorker
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import DebugTarget
from tui.shell.controller import Context

TASK_NAME = "answer a question"


class QuestionDialog:
    """Asks questions about the selected step. Raises `UsageError` if the target is not a built-in simulation.

    Attributes:
        menu: None while it is being built.
        asked: The question that is being answered or has been answered, or "" while the menu is shown.
        progress: The number of finished reruns, and their total. The total is 0 until the first one starts.
        error: Why the last question has no answer.
        typed_ahead: The keys that wait for the menu, each with its character.
    """

    def __init__(
        self,
        context: Context,
        target: DebugTarget,
        run_command: Callable[[str], None],
        open_command_line: Callable[[str], None],
    ) -> None:
        if not (isinstance(target, DebugRun) and target.can_answer_questions):
            raise UsageError(QUESTIONS_UNSUPPORTED_TEXT)
        self._run = target
        self._dashboard = context.dashboard
        self._run_command = run_command
        self._open_command_line = open_command_line
        self._step = selection.selected_step(target.view, context.store.ui)
        self._message_id = selection.selected_message(target.view, context.store.ui)
        self._worker: QuestionWorker | None = None
        self.menu: Menu | None = None
        self.index = 0
        self.asked = ""
        self.progress = (0, 0)
        self.result: QuestionResult | None = None
        self.error = ""
        self.typed_ahead: deque[tuple[str, str]] = deque()
        self.has_opened_command_line = False
        self.on_menu_loaded: Callable[[], object] = lambda: None

    @property
    def differs_from_live(self) -> bool:
        """Whether the shown answer, or else the run as a whole, is unlike the live run that it re-enacts."""
        if self.result is not None:
            return any(note.code == DIFFERS_FROM_LIVE for note in self.result.what_if.notes)
        reenactment = self._run.view.reenactment
        return reenactment is not None and not reenactment.is_faithful

    def open(self, line: str) -> None:
        """Show the dialog for a `what if` command. Raise `UsageError` if the command is invalid."""
        command = parse_command(line, self._run.view.branch.trace.protocols)
        assert isinstance(command, WhatIf), "the line begins with 'what'"
        self._dashboard.open("questions", self)
        self._dashboard.run_in_background(self._load_menu(), TASK_NAME)
        change = command.change
        if isinstance(change, Drop | DelayMessage) and not change.message_id and self._message_id:
            change = replace(change, message_id=self._message_id)
        if change is not None:
            self._ask(replace(command, change=change), line)

    async def _load_menu(self) -> None:
        self.menu = await self._run.call(lambda debugger: build_menu(debugger.run, self._step, self._message_id))
        self.on_menu_loaded()
        self._dashboard.request_frame()

    def move_selection(self, by: int) -> None:
        if self.menu is not None:
            self.index = (self.index + by) % len(self.menu.choices)

    def confirm(self) -> bool:
        """Ask the selected question, or go to the answer's branch. Return whether the dialog must close."""
        if self.result is not None:
            self._run_command(f"branch {self.result.new_branch}")
            return True
        if self.asked or self.menu is None:
            return False
        choice = self.menu.choices[self.index]
        if choice.is_incomplete:
            self._open_command_line(choice.command)
            self.has_opened_command_line = True
            return True
        command = parse_command(choice.command, self._run.view.branch.trace.protocols)
        assert isinstance(command, WhatIf), "the menu has only questions"
        self._ask(command, choice.label)
        return False

    def show_menu(self) -> None:
        """Cancel the question, or leave its answer."""
        if self._worker is not None:
            self._worker.cancel()
        self._worker = None
        self.asked = ""
        self.result = None

    def _ask(self, command: WhatIf, label: str) -> None:
        self.asked = label
        self.error = ""
        self.progress = (0, 0)
        self._worker = QuestionWorker()
        self._dashboard.run_in_background(self._await_answer(command, self._worker), TASK_NAME)

    async def _await_answer(self, command: WhatIf, worker: QuestionWorker) -> None:
        def execute(debugger: Debugger) -> QuestionResult:
            assert command.change is not None, "without a change, the menu is shown"
            debugger.step = self._step
            debugger.answer_question = worker.answer
            return debugger.ask(command.change, command.seeds)

        loop = asyncio.get_running_loop()
        worker.on_progress = lambda done, total: loop.call_soon_threadsafe(self._show_progress, done, total)
        try:
            result = await self._run.call(execute)
            if worker is self._worker:  # the user has not canceled it meanwhile
                self.result = result
        except FaultlineError as error:
            if worker is self._worker:
                self.show_menu()
                self.error = str(error)
        finally:
            worker.cancel()  # if the dashboard is exiting, it would wait for the thread
        self._dashboard.request_frame()

    def _show_progress(self, done: int, total: int) -> None:
        self.progress = (done, total)
        self._dashboard.request_frame()
