"""Handles the speaker's keys in a talk. If a live step goes wrong, the rest of its part comes from the recording."""

import asyncio
import time
from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from cluster.core.errors import FaultlineError, UsageError
from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.frames import Film
from cluster.sim.branches.staged_run import Action as StagedAction
from scenarios.talks.improvisation import improvise
from scenarios.talks.live import LivePerformance
from scenarios.talks.recorded import RecordedPerformance
from scenarios.talks.scenes import Scene, collect_values
from scenarios.talks.simulated import SimulatedPerformance
from scenarios.talks.talk import Talk
from scenarios.talks.values import fill
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.picture.mode import PictureMode
from tui.modes.picture.player import Player
from tui.modes.picture.view import PictureView
from tui.modes.talk import keys
from tui.modes.talk.direct_control import build_action, complete_command, preview_command, select_message, select_node
from tui.modes.talk.panes.stage import LAB_PANES
from tui.modes.talk.view import STOPPED, TalkView
from tui.shell.action import Action
from tui.shell.controller import Context, Controller, QuitNotice
from tui.shell.input.prompts import CommandLine
from tui.state import UiState

# The actions that interrupt a running step. `n` is not one of them, because it is easily pressed twice.
_INTERRUPTING_ACTIONS = (
    "agenda",
    "return-to-script",
    "previous-step",
    "restart-incident",
    "next-incident",
    "previous-incident",
    "recorded",
)


class Presentation(NamedTuple):
    """A talk, at least one way to perform it unless it is simulated, and the index of the part to start at."""

    talk: Talk
    live: LivePerformance | None
    recorded: RecordedPerformance | None
    first_part: int = 0


class TalkController(Controller):
    """Runs one step or improvisation at a time, in the background."""

    def __init__(self, context: Context, presentation: Presentation) -> None:
        super().__init__(context)
        self._talk, self._live, self._recorded, self._first_part = presentation
        self._simulated = SimulatedPerformance(self._talk)
        self._prefers_recording = self._live is None and not self._talk.simulated
        self._seen: dict[int, tuple[Scene, bool]] = {}  # by step: the scene shown, and whether it was recorded
        self._scripted_view: TalkView | None = None  # where the speaker left a simulated script
        self._work: asyncio.Task[None] | None = None
        self._began_s = self._work_began_s = time.monotonic()
        self._interruption: Action | None = None
        self._command_line = CommandLine(
            self._store,
            self._dashboard,
            "talk:",
            label=lambda: ":",
            complete=lambda text: complete_command(self._view, text),
            preview=preview_command,
            run_command=self._run_command,
        )
        self.prompts = {"talk:": self._command_line.handle_key}
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._advance,
            "agenda-select": self._advance,
            "previous-step": lambda: self._go_to(max(0, self._view.index - 1), asks=False),
            "agenda": lambda: self._update(agenda_cursor=self._view.part_number),
            "agenda-up": lambda: None,
            "agenda-down": lambda: None,
            "restart-incident": lambda: self._start_part(self._view.part_number),
            "next-incident": lambda: self._start_part(self._view.part_number + 1),
            "previous-incident": lambda: self._start_part(max(0, self._view.part_number - 1)),
            "recorded": self._toggle_recording,
            "show-overrun": self._show_overrun,
            "return-to-script": lambda: None,
            "leave-script": self._leave_script,
            "talk": self._return_to_script,
        }

    @property
    def _view(self) -> TalkView:
        return self._store.mode_view(TalkView)

    def _update(self, **fields: object) -> None:
        view = replace(self._view, **fields)
        self._store.set_mode_view(view, self._store.ui.with_mode_state(view.to_state()))

    @property
    def _players(self) -> dict[str, Player]:
        return self._context.controller_for_class(PictureMode).players

    def start(self) -> None:
        self._update(talk=self._talk)
        self._dashboard.set_interval(1.0, self._tick)
        self._start_part(self._first_part)

    def _tick(self) -> None:
        now_s = time.monotonic()  # a busy machine skips ticks
        performance = (self._recorded if self._view.is_recorded else self._live) or self._simulated
        progress = f"{now_s - self._work_began_s:.0f} s: {performance.progress}"
        self._update(elapsed_s=int(now_s - self._began_s), progress=progress)

    def quit_notice(self) -> QuitNotice:
        return QuitNotice() if self._view.quit_pending else QuitNotice("Quitting ends the talk.")

    def run_action(self, action: Action, key: str = "") -> None:
        if action.name == "quit-demo" and self._view.quit_pending:
            self._dashboard.request_quit()
        self._update(quit_pending=action.name == "quit-demo")
        if self._view.quit_pending:
            return
        if action.name == "talk-command":  # at any time, or else the command's letters would act as keys
            self.open_command_line()
        elif self._work is not None:
            if action.name in _INTERRUPTING_ACTIONS:
                self._interruption = action
                self._work.cancel()
        elif self._view.agenda_cursor >= 0:
            self._handle_agenda_action(action.name)
        elif self._talk.simulated and action.name in keys.CONTROL_ACTIONS:
            self._control_picture(action.name)
        else:
            was_off_script = self._view.to_state().can_return_to_script
            self._stop_improvising()
            if not (was_off_script and action.name == "agenda"):
                self._handlers[action.name]()

    def _start_work(self, work: Coroutine[Any, Any, None], failure_if_stopped: str = "") -> None:
        # allow(loose-task): a key cancels the task, and the worker that awaits it then handles that key
        self._work, self._interruption = asyncio.create_task(work), None
        self._work_began_s = time.monotonic()
        self._update(is_running=True, progress="")
        self._dashboard.run_in_background(self._finish_work(self._work, failure_if_stopped), "talk")

    async def _finish_work(self, work: asyncio.Task[None], failure_if_stopped: str) -> None:
        try:
            await work
        except asyncio.CancelledError:
            if self._interruption is None:  # the app is closing
                raise
            self._update(failure=failure_if_stopped)
        finally:
            self._work = None
            self._update(is_running=False)
        if self._interruption is not None and self._interruption.name != "agenda":
            self.run_action(self._interruption)

    def _handle_agenda_action(self, name: str) -> None:
        cursor = self._view.agenda_cursor
        if name in ("agenda-up", "agenda-down"):
            cursor += 1 if name == "agenda-down" else -1
            self._update(agenda_cursor=max(0, min(cursor, len(self._talk.part_starts) - 1)))
            return
        self._update(agenda_cursor=-1)
        if name == "agenda-select":
            self._start_part(cursor)

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        view = self._view
        if view.question or view.failure:
            self._go_to(view.index, asks=False)
        elif view.withholds_answer:
            self._players["talk"].run_action("clip-end")
        elif view.index + 1 in self._seen or view.index + 1 not in (*self._talk.part_starts, len(self._talk.steps)):
            self._go_to(view.index + 1, asks=True)
        else:
            self._start_part(view.part_number + 1)

    def _start_part(self, number: int) -> None:
        if number == len(self._talk.part_starts):
            self._dashboard.show_toast("this is the last part: press q twice to quit")
            return
        start = self._talk.part_starts[number]
        if self._live is not None:
            self._live.forget_scenes()
        self._forget_part(start)
        self._update(is_recorded=self._prefers_recording)
        self._go_to(start, asks=True)

    def _forget_part(self, index: int) -> None:
        start = self._talk.start_of_part(index)
        self._seen = {at: seen for at, seen in self._seen.items() if self._talk.start_of_part(at) != start}

    def _go_to(self, index: int, *, asks: bool) -> None:
        """Show a step. With `asks`, show only its question, if it has one."""
        if asks and index in self._talk.part_starts:
            self._players.pop("talk", None)
            self._update(scene=None, picture=PictureView())
        question = self._view.question if index == self._view.index else ""
        self._update(index=index, question=question, withholds_answer=False, failure="")
        self._start_work(self._present(index, asks=asks), STOPPED)

    async def _present(self, index: int, *, asks: bool) -> None:
        question = " ".join(self._talk.steps[index].question.split()) if asks else ""
        try:
            if index in self._seen:
                scene, is_recorded = self._seen[index]
                self._update(is_recorded=is_recorded)
                if question:
                    self._update(question=scene.question)
                else:
                    self._show_scene(scene)
            elif question:
                earlier = await self._perform(index - 1) if index not in self._talk.part_starts else ()
                if earlier and earlier[-1] is not self._view.scene:  # the speaker had left the script
                    self._show_scene(earlier[-1])
                self._update(question=fill(question, collect_values(earlier)), withholds_answer=False)
            else:
                self._show_scene((await self._perform(index))[-1])
        except FaultlineError as error:
            self._update(question="", failure=str(error))

    async def _perform(self, index: int) -> Sequence[Scene]:
        scenes = await self._choose_and_perform(index)
        for at, scene in enumerate(scenes, self._talk.start_of_part(index)):
            self._seen[at] = scene, self._view.is_recorded
        return scenes

    async def _choose_and_perform(self, index: int) -> Sequence[Scene]:
        if self._talk.simulated:
            return await self._simulated.perform(index)
        if self._live is not None and not self._view.is_recorded:
            if self._live.is_off_script:
                self._dashboard.show_toast("repeating this part on a new cluster: other nodes may have the roles")
            try:
                return await self._live.perform(index)
            except FaultlineError as error:
                if self._recorded is None:
                    raise
                self._dashboard.show_toast(f"showing the recording, because the live step failed: {error}", bad=True)
                self._update(is_recorded=True)
        assert self._recorded is not None, "a talk without a lab has a recording"
        return await self._recorded.perform(index)

    def _show_scene(self, scene: Scene) -> None:
        """Play a scene. If its question is on screen, the caption follows the film."""
        withholds_answer = bool(self._view.question) and scene.step.view not in LAB_PANES
        self._update(question="", withholds_answer=withholds_answer)
        self._play(scene)

    def _play(self, scene: Scene) -> Player:
        def show(picture: PictureView) -> None:
            if scene.step.view in LAB_PANES:
                return
            view = self._view
            if picture.frame is None or view.picture.frame is None or picture.frame.step != view.picture.frame.step:
                self._update(selected_message=None)  # it may have arrived
            self._update(picture=picture, withholds_answer=view.withholds_answer and picture.progress < 1)

        self._update(scene=scene, picture=PictureView())
        player = Player(Film(Clip(scene.footage, scene.focus)), "", "talk", show, partial(self._explain, scene))
        self._context.controller_for_class(PictureMode).play(player)
        return player

    def _explain(self, scene: Scene) -> None:
        if scene.why_topic:
            self._context.controller_for_class(DebuggerMode).explain(scene.run, scene.why_step, scene.why_topic)
        else:
            self._dashboard.show_toast("nothing to explain: this step has no election, commit, request or fault")

    def _show_overrun(self) -> None:
        scene = self._view.scene
        if scene is None or scene.overrun is None or not scene.aftermath or scene.step.view in LAB_PANES:
            self._dashboard.show_toast("this step has nothing more to show")
        else:
            self._update(withholds_answer=False)
            self._play(scene._replace(footage=scene.overrun, aftermath="", commands=()))

    def _toggle_recording(self) -> None:
        if self._talk.simulated:
            self._dashboard.show_toast("a simulated talk needs no recording")
        elif self._recorded is None:
            self._dashboard.show_toast("this talk has no recording: run it with --rehearse first", bad=True)
        elif self._check_lab():
            self._prefers_recording = not self._view.is_recorded
            self._forget_part(self._view.index)
            self._update(is_recorded=self._prefers_recording)
            self._go_to(self._view.index, asks=bool(self._view.question))

    # ---- leaving the script -----------------------------------------------------------------------------------------

    def _check_lab(self) -> bool:
        if self._live is None:
            self._dashboard.show_toast("no lab is running: start the talk without --recorded", bad=True)
        return self._live is not None

    def _leave_script(self) -> None:
        if self._check_lab():
            if self._store.view.frozen:
                self._dashboard.submit("resume")
            self._store.return_to(UiState())

    def _return_to_script(self) -> None:
        if not (self._store.view.frozen or self._store.view.closed):
            self._dashboard.submit("freeze")
        self._store.set_ui_fields(presenting=False)
        self._store.return_to(UiState(screen="talk"))

    # ---- direct control of a simulated picture ----------------------------------------------------------------------

    def _control_picture(self, name: str) -> None:
        view = self._view
        scene = view.scene
        if scene is None or view.picture.frame is None or view.failure:
            self._dashboard.show_toast("this needs a moving picture: press n to go on")
            return
        try:
            if name in ("next-flight", "previous-flight"):
                self._players["talk"].pause()
                sent = select_message(view, scene, 1 if name == "next-flight" else -1)
                self._update(selected_message=sent, selected_node="")
            elif name in ("agenda-up", "agenda-down"):
                self._players["talk"].pause()
                self._update(selected_message=None, selected_node=select_node(view, -1 if name == "agenda-up" else 1))
            elif name == "run-on":
                self._start_improvising(scene, scene.footage.last_step, None, "run on")
            else:
                self._start_improvising(scene, view.picture.frame.step, *build_action(view, name))
        except UsageError as error:
            self._dashboard.show_toast(str(error))

    def open_command_line(self, text: str = "") -> None:
        if "talk" in self._players:
            self._players["talk"].pause()
        self._update(agenda_cursor=-1)
        self._command_line.open(text)

    def _run_command(self, line: str) -> None:
        view = self._view
        if view.scene is None or view.picture.frame is None or view.is_running or view.failure:
            self._dashboard.show_toast("a command needs a moving picture: wait for the step, or press n", bad=True)
        else:
            self._start_improvising(view.scene, view.picture.frame.step, line, line)

    def _start_improvising(self, scene: Scene, step: int, action: StagedAction | str | None, text: str) -> None:
        self._players["talk"].pause()
        self._start_work(self._improvise(scene, step, action, text))

    async def _improvise(self, scene: Scene, step: int, action: StagedAction | str | None, text: str) -> None:
        try:
            result = await self._simulated.simulate(partial(improvise, scene, step, action))
        except UsageError as error:
            if self._view.improvised and self._view.picture.progress < 1:  # the error may say to wait for an election
                raise UsageError(f"{error} (paused: press space to play)") from None
            raise
        view = self._view
        self._scripted_view = self._scripted_view or view
        self._update(improvised=(*view.improvised, text), question="", withholds_answer=False)
        player = self._play(result)
        if isinstance(action, StagedAction):
            player.pause()  # so that several actions can happen at one instant

    def _stop_improvising(self) -> None:
        scripted, self._scripted_view = self._scripted_view, None
        self._update(improvised=(), selected_message=None, selected_node="")
        if scripted is not None and scripted.scene is not None:
            player = self._play(scripted.scene)
            self._update(question=scripted.question, withholds_answer=scripted.withholds_answer)
            if scripted.picture.progress >= 1:
                player.run_action("clip-end")
