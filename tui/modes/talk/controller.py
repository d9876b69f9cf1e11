"""Handles the speaker's keys in a talk. If a live step goes wrong, the rest of its part comes from the recording."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from cluster.causes.picture.clip import Clip
from cluster.causes.picture.frames import Film
from cluster.core.errors import FaultlineError
from cluster.talks.live import LivePerformance
from cluster.talks.recorded import RecordedPerformance
from cluster.talks.scenes import Scene, collect_values
from cluster.talks.talk import Talk
from cluster.talks.values import fill
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.picture.mode import PictureMode
from tui.modes.picture.player import Player
from tui.modes.picture.view import PictureView
from tui.modes.talk.panes.stage import LAB_PANES
from tui.modes.talk.view import TalkView
from tui.shell.action import Action
from tui.shell.controller import Context, Controller, QuitNotice
from tui.state import UiState


class Presentation(NamedTuple):
    """A talk, at least one way to perform it, and the index of the part to start at."""

    talk: Talk
    live: LivePerformance | None
    recorded: RecordedPerformance | None
    first_part: int = 0


class TalkController(Controller):
    """While a step is running, only quitting is possible."""

    def __init__(self, context: Context, presentation: Presentation) -> None:
        super().__init__(context)
        self._talk, self._live, self._recorded, self._first_part = presentation
        self._prefers_recording = self._live is None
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
            "leave-script": self._leave_script,
            "talk": self._return_to_script,
        }

    @property
    def _view(self) -> TalkView:
        return self._store.mode_view(TalkView)

    def _update(self, **fields: object) -> None:
        self._store.set_mode_view(replace(self._view, **fields))

    def start(self) -> None:
        self._update(talk=self._talk)
        self._dashboard.set_interval(1.0, lambda: self._update(elapsed_s=self._view.elapsed_s + 1))
        self._start_part(self._first_part)

    def quit_notice(self) -> QuitNotice:
        return QuitNotice() if self._view.quit_pending else QuitNotice("Quitting ends the talk.")

    def run_action(self, action: Action, key: str = "") -> None:
        if action.name == "quit-demo" and self._view.quit_pending:
            self._dashboard.request_quit()
        self._update(quit_pending=action.name == "quit-demo")
        if self._view.quit_pending or self._view.is_running:
            return
        if self._view.agenda_cursor >= 0:
            self._handle_agenda_action(action.name)
        else:
            self._handlers[action.name]()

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
        elif view.index + 1 in (*self._talk.part_starts, len(self._talk.steps)):
            self._start_part(view.part_number + 1)
        else:
            self._go_to(view.index + 1, asks=True)

    def _start_part(self, number: int) -> None:
        if number == len(self._talk.part_starts):
            self._dashboard.show_toast("this is the last part: press q twice to quit")
            return
        if self._live is not None:
            self._live.forget_scenes()
        self._context.controller_for_class(PictureMode).players.pop("talk", None)
        self._update(scene=None, picture=PictureView(), is_recorded=self._prefers_recording)
        self._go_to(self._talk.part_starts[number], asks=True)

    def _go_to(self, index: int, *, asks: bool) -> None:
        """Show a step. With `asks`, show only its question, if it has one."""
        question = self._view.question if index == self._view.index else ""
        self._update(index=index, question=question, failure="", is_running=True)
        self._dashboard.run_in_background(self._present(index, asks=asks), "talk")

    async def _present(self, index: int, *, asks: bool) -> None:
        question = " ".join(self._talk.steps[index].question.split()) if asks else ""
        try:
            if question:
                earlier = await self._perform(index - 1) if index not in self._talk.part_starts else ()
                if earlier and earlier[-1] is not self._view.scene:  # the speaker had left the script
                    self._show_scene(earlier[-1])
                self._update(question=fill(question, collect_values(earlier)))
            else:
                self._show_scene((await self._perform(index))[-1])
        except FaultlineError as error:
            self._update(question="", failure=str(error))
        finally:
            self._update(is_running=False)

    async def _perform(self, index: int) -> Sequence[Scene]:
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
        def show(picture: PictureView) -> None:
            if scene.step.view not in LAB_PANES:
                self._update(picture=picture)

        self._update(scene=scene, question="", picture=PictureView())
        debugger = self._context.controller_for_class(DebuggerMode)
        explain = partial(debugger.explain, scene.run, scene.footage.last_step, scene.why_topic)
        player = Player(Film(Clip(scene.footage, scene.focus)), "", "talk", show, explain)
        self._context.controller_for_class(PictureMode).play(player)

    def _toggle_recording(self) -> None:
        if self._recorded is None:
            self._dashboard.show_toast("this talk has no recording: run it with --rehearse first", bad=True)
        elif self._check_lab():
            self._prefers_recording = not self._view.is_recorded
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
