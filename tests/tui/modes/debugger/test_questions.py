"""The debugger's `I` key, its worker process, and the conclusion of `v`."""

import re

import pytest
from textual.pilot import Pilot

from cluster.core.errors import UsageError
from cluster.debugger.debug_commands import DropFault
from cluster.lab.session.idle import IdleSession
from cluster.sim.questions.question import build_question
from cluster.sim.questions.reruns import answer_question
from cluster.telemetry.view import EMPTY
from tests.cluster.sim.questions.test_questions import PAUSE, open_script
from tests.tui.builders import ui_state
from tests.tui.running_app import painted, text_of
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.controller import COMMAND_TASK_NAME
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.questions.dialog import TASK_NAME
from tui.modes.debugger.questions.worker import QuestionWorker
from tui.modes.debugger.run import DebugRun
from tui.shell.overlays import Overlay
from tui.shell.screen import ModeScreen

pytestmark = pytest.mark.exhaustive


@pytest.fixture(autouse=True)
def _find_checkout_in_worker(monkeypatch: pytest.MonkeyPatch, pytestconfig: pytest.Config) -> None:
    monkeypatch.setenv("PYTHONPATH", str(pytestconfig.rootpath))  # as `./faultline` does


async def press_and_wait(pilot: Pilot[None], *keys: str) -> None:
    await pilot.press(*keys)
    await painted(pilot)
    for worker in list(pilot.app.workers):
        if worker.name in (TASK_NAME, COMMAND_TASK_NAME):
            await worker.wait()
    await painted(pilot)


async def test_menu_answers_a_question_and_opens_its_branch() -> None:
    run = DebugRun(open_script(PAUSE), "seed 4")
    await run.advance()
    ui = ui_state(screen="timeline", has_lab=False)
    app = FaultlineApp(IdleSession(), EMPTY, ui, dashboard_options=DashboardOptions([DebuggerMode(run)]))
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        assert "I What if" in text_of(app, "keys")
        await press_and_wait(pilot, "I")
        await press_and_wait(pilot, "down", "enter")
        answer = text_of(app, "overlay")
        assert "With a pause of 100 ms, there is no election" in answer
        assert re.search("an election +yes +●+ +○+ +an effect", answer)
        await press_and_wait(pilot, "I", "down", "down", "down", "enter")
        await press_and_wait(pilot, *"50ms", "enter")
        assert "With a pause of 50 ms, there is no election" in text_of(app, "overlay")
        await press_and_wait(pilot, "enter")
        assert run.view.branch.fork_command == "fault 1 lasts 50ms"
        await press_and_wait(pilot, "v")
        assert "branch c elects no new leader, but branch a elects n" in text_of(app, "pulse")


async def type_while_menu_loads(*keys: str) -> tuple[str, str]:
    """Return the text of the dialog, or "" if it has closed, and the text of the command line."""
    run = DebugRun(open_script(PAUSE), "seed 4")
    await run.advance()
    ui = ui_state(screen="timeline", has_lab=False)
    app = FaultlineApp(IdleSession(), EMPTY, ui, dashboard_options=DashboardOptions([DebuggerMode(run)]))
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        async with run._debugger_lock:  # the menu waits for it
            for key in ("I", *keys):  # all of them reach the debugger's screen, as in one read from the terminal
                app.post_message(ModeScreen.KeyPressed(key, key if len(key) == 1 else ""))
            await painted(pilot)
        await press_and_wait(pilot)  # for the menu
        await press_and_wait(pilot)  # for the answer
        dialog = text_of(app, "overlay") if isinstance(app.screen, Overlay) else ""
        return dialog, app.store.ui.prompt.value if app.store.ui.prompt else ""


async def test_keys_typed_while_the_menu_loads_ask_the_question() -> None:
    dialog, _ = await type_while_menu_loads("down", "enter")
    assert "With a pause of 100 ms, there is no election" in dialog


async def test_keys_typed_while_the_menu_loads_complete_a_command() -> None:
    assert await type_while_menu_loads(*["down"] * 4, "enter", *"50ms") == ("", "what if fault 1 lasts 50ms")


@pytest.mark.parametrize("key", ["escape", "q"])
async def test_menu_can_be_closed_before_it_has_loaded(key: str) -> None:
    assert await type_while_menu_loads("down", key) == ("", "")


def test_worker_gives_the_same_answer_as_replays() -> None:
    question = build_question(open_script("at 0.2 crash leader for 500ms").run, 0, DropFault(1), seeds=5)
    assert QuestionWorker().answer(question) == answer_question(question)


def test_worker_can_be_canceled() -> None:
    worker = QuestionWorker()
    worker.on_progress = lambda done, total: worker.cancel()
    with pytest.raises(UsageError, match="canceled"):
        worker.answer(build_question(open_script(PAUSE).run, 0, DropFault(1)))
