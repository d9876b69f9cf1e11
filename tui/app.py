"""The dashboard: one session's events on the screen, one person's keys to the session.

Law 1: data flows one way: session → store → frame clock → selectors → panes; keys flow back as commands (`tui.keys`).
Law 2: whatever fails here fails on this side only: the cluster goes on, the terminal is restored, and the complaint is told at the end.
Law 3: only what can be seen is computed.
"""

from __future__ import annotations

import asyncio
import os
import time
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, cast

from msgspec.structs import replace
from textual import events
from textual.app import App

from cluster.core.errors import FaultlineError
from cluster.core.types import NodeId
from cluster.session.protocol import Session
from cluster.telemetry.view import ClusterView
from tui.modes.demo.controller import DemoKeys
from tui.modes.incidents.controller import IncidentKeys
from tui.modes.lab.panes.live.nodes import order
from tui.modes.lab.playback import Playback
from tui.shell import reducer as r
from tui.shell.command_palette import Actions
from tui.shell.config import GAVE_A_COMMAND, Config, choose
from tui.shell.copying import Copying
from tui.shell.frame_clock import FPS, FPS_REDUCED, FrameClock
from tui.shell.keyboard import Keyboard
from tui.shell.lazy import WhenNeeded, made_incident_runs
from tui.shell.motion import Motion, ReducedMotion
from tui.shell.mouse import handle_click
from tui.shell.overlays import ConfirmScreen, InspectorScreen, Overlay, RecordsScreen, taken_by_overlay
from tui.shell.painter import Painter, Selector
from tui.shell.privacy import public_text
from tui.shell.quitting import Leaving
from tui.shell.screen import LabScreen
from tui.shell.screen_table import made_screen
from tui.shell.store import Store
from tui.shell.theming import Theming
from tui.shell.urgent_events import awaited, takes_lead
from tui.state import UiState
from tui.terminal.complete_frames import CompleteFrames
from tui.terminal.suspend import Shell
from tui.widgets.rows import RowPane, legible
from tui.widgets.themes import ThemeStyles

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from tui.modes.debugger.controller import DebuggedRun
    from tui.modes.debugger.timeline_tab import TimelineTab
    from tui.modes.drill.controller import Drill
    from tui.modes.incidents.runs import IncidentRuns, Settings

PLAYBACK_PERIOD_S = 0.25
TOAST_S = 4.0
TOAST_S_PRESENTING = 8.0


class DashboardOptions(NamedTuple):
    """Where incident runs are kept, and its own files (`kept`); what goes to each run; `begin(app)`: called when the dashboard is up."""

    runs: Path = Path(".")
    settings: Settings | None = None
    begin: Callable[[FaultlineApp], None] | None = None
    kept: Path | None = None
    config: Config = Config()
    drill: Drill | None = None
    debugged: DebuggedRun | None = None


class FaultlineApp(App[None]):
    """`FaultlineApp(session, initial, ui).run()`: until the person leaves. The session is closed by whoever opened it.

    `selectors`: rows of panes by name, instead of those of `tui.select`. `complaints`: what failed on our side, to be told afterwards.
    """

    CSS_PATH = "theme.tcss"
    TITLE = "faultline"
    ENABLE_COMMAND_PALETTE = True
    COMMANDS: ClassVar = {Actions}
    # Toasts stand above the last rows, so that the keys stay readable.
    NOTIFICATION_TIMEOUT = TOAST_S

    def __init__(
        self,
        session: Session,
        initial: ClusterView,
        ui: UiState,
        *,
        theme: str = "",
        selectors: dict[str, Selector] | None = None,
        staging: DashboardOptions | None = None,
    ) -> None:
        super().__init__()
        if "NO_COLOR" in os.environ:
            ui = replace(ui, colour=False)
        if session.observer and not ui.observer:
            ui = replace(ui, observer=True)
        self._session = session
        self._playback: Playback | None = session if hasattr(session, "seek") else None  # type: ignore[assignment]
        self.store = Store(initial, ui, seat=getattr(session, "name", ""))
        self._options = staging = staging or DashboardOptions()
        self._motion = (ReducedMotion if self._options.config.of("motion") == "reduced" else Motion)(time.monotonic)
        self.painter = Painter(selectors, self._motion)
        runs = cast("IncidentRuns", WhenNeeded(lambda: self.incident_runs))
        self.incident_keys = IncidentKeys(self.store, self, runs)
        self.demo_keys = DemoKeys(self.store, self, runs)
        self.keyboard = Keyboard(
            self.store, self, self._playback, self.incident_keys, self.demo_keys, staging.drill, staging.debugged
        )
        config = self._options.config
        self._shell = Shell(self, session, self._playback)
        self._leaving = Leaving(self, at_once=config.of("leave") == "at-once")
        self.takes_mouse, self.titled = (config.of(name) == "on" for name in ("mouse", "title"))
        self._copying = Copying(self, self._options.kept, config.of("clipboard"))
        self.lost = ""  # why the session ended, when it should not have
        self._theming = Theming(self, theme, config, self._options.kept)
        self.ground = self._theming.fit
        self._sheet = ThemeStyles(self.current_theme)
        self._clock: FrameClock | None = None
        self._screens: dict[str, LabScreen] = {}
        self._timeline: TimelineTab | None = None

    @property
    def complaints(self) -> list[str]:
        """What failed on this side: tell it once the terminal is a terminal again."""
        return [*self.painter.complaints.values(), *([self.lost] if self.lost else [])]

    @property
    def frame_due(self) -> bool:
        """Something changed that is not painted yet."""
        return self._clock is not None and self._clock.due

    # ---- life -------------------------------------------------------------------------------------------------------

    async def on_mount(self) -> None:
        loop = asyncio.get_running_loop()
        self._clock = FrameClock(self.paint, loop, FPS_REDUCED if isinstance(self._motion, ReducedMotion) else FPS)
        if isinstance(self._motion, ReducedMotion):
            self.animation_level = "none"
        self.store.listen(self._request_frame)
        self.store.listen(self._leaving.look)
        self.app_resume_signal.subscribe(self, lambda _: self._shell.back())
        self.theme_changed_signal.subscribe(self, lambda _: self._restyle())
        await self._show_screen()
        self.run_worker(self._follow_session(), name="session", exit_on_error=False)
        for complaint in self._options.config.complaints:
            self.say(complaint, bad=True)
        if self._options.begin is not None:
            self._options.begin(self)
        if self.keyboard.playback is not None:
            self.set_interval(PLAYBACK_PERIOD_S, self._follow_playback)

    def on_unmount(self) -> None:
        if self._clock is not None:
            self._clock.stop()
            self._clock = None  # a run that is being ended still has something to tell, and nobody paints it

    async def _follow_session(self) -> None:
        """Fold everything that the session tells, until it is over."""
        try:
            async for batch in self._session.events():
                answers = self.store.feed(batch)
                if self._clock is not None and any(awaited(event) for event in batch):
                    self._clock.answer(news=any(takes_lead(event) for event in batch))
                for answer in answers:
                    self.clear_notifications()  # what the last command said is no longer the last word
                    if not answer.ok:
                        self.say(answer.answer or f"{answer.text} was rejected", bad=True)
                    elif answer.undoable:
                        self.say(f"{answer.text}   (u to undo)")
                    elif answer.asked:
                        self.say(answer.line)
        except FaultlineError as error:
            self.lost = str(error)
        closed = self.store.view.closed
        self.say(self.lost or (f"lab stopped: {closed}" if closed else "lab stopped"), bad=bool(self.lost))

    @cached_property
    def incident_runs(self) -> IncidentRuns:
        """The runs of incidents."""
        return made_incident_runs(
            self._options.runs, self.store.learn, lambda text, bad: self.say(text, bad=bad), self._options.settings
        )

    def _follow_playback(self) -> None:
        """A recording moves on between its events, too, and is searched."""
        if self.keyboard.playback is not None and self.keyboard.playback.follow():
            self._request_frame()

    def _request_frame(self) -> None:
        if self._clock is not None:
            self._clock.request(counting=self.store.counting)

    # ---- painting ---------------------------------------------------------------------------------------------------

    def paint(self) -> None:
        """One frame: every visible pane gets its rows."""
        if not self.is_running:
            return  # it is being left: its screens are gone, and none is to be brought up again
        view = self.store.view
        ui = self.store.ui
        if ui.screen != self._current_name() and self._can_switch_screen:
            self.run_worker(self._show_screen(), name="screen", exclusive=True, group="screen")
            return
        position = self.keyboard.playback.position if self.keyboard.playback is not None else None
        for screen in self.screen_stack:
            if isinstance(screen, LabScreen):
                screen.repaint(
                    getattr(self.store, screen.STORE_FIELD), ui, position if screen.STORE_FIELD == "view" else None
                )
            elif isinstance(screen, Overlay):
                screen.repaint(view, ui)
            if isinstance(screen, CompleteFrames):
                screen.write_delayed_frame()
        if self._motion.behind:
            self._motion.behind = False
            self._request_frame()
        # Magnifiers follow the terminal's cursor: to the line that is typed, else to what is chosen.
        named = ("narrator",) if ui.prompt is not None else (self.pane(), "overlay")
        chosen = (pane.chosen_cell() for name in named for pane in self.row_panes(name))
        self.cursor_position = next(filter(None, chosen), self.cursor_position)

    def _current_name(self) -> str:
        return next((name for name, screen in self._screens.items() if screen in self.screen_stack), "")

    @property
    def _can_switch_screen(self) -> bool:
        """Whether another screen may come up: it would take the place of a question that lies over this one."""
        return not self._current_name() or isinstance(self.screen, LabScreen)

    async def _show_screen(self) -> None:
        """Bring the chosen screen up; screens are made when first seen and kept."""
        if not self._can_switch_screen:
            return  # the next frame asks again
        name = self.store.ui.screen
        if name not in self._screens:
            self._screens[name] = made_screen(name, self._sheet, self.painter)
            self.install_screen(self._screens[name], name)
        if self._current_name():
            await self.switch_screen(name)
        else:
            await self.push_screen(name)
        self._request_frame_at_once()

    def _request_frame_at_once(self) -> None:
        if self._clock is not None:
            self._clock.request(by_hand=True)

    def _restyle(self) -> None:
        self._sheet = ThemeStyles(self.current_theme)
        for screen in {*self._screens.values(), *(s for s in self.screen_stack if isinstance(s, Overlay))}:
            if isinstance(screen, LabScreen | Overlay) and screen.is_mounted:
                screen.restyle(self._sheet)
        self._request_frame_at_once()

    def on_app_focus(self, event: events.AppFocus) -> None:
        if self._clock is not None:
            self._clock.focus(True)

    def on_app_blur(self, event: events.AppBlur) -> None:
        if self._clock is not None:
            self._clock.focus(False)

    # ---- what screens tell ------------------------------------------------------------------------------------------

    def on_lab_screen_pressed(self, message: LabScreen.Pressed) -> None:
        if message.key == "ctrl+c":
            self.action_help_quit()
        elif not taken_by_overlay(self.screen, message):
            self._copying.drop()
            if self.keyboard.press(message.key, message.character):
                self._request_frame_at_once()

    def on_row_pane_resized(self, message: RowPane.Resized) -> None:
        self._request_frame_at_once()

    def on_row_pane_clicked(self, message: RowPane.Clicked) -> None:
        screen = self._screens.get(self.store.ui.screen)
        if screen is not None and self.screen is screen:
            handle_click(message, screen, self.store, self.keyboard)
        self._request_frame_at_once()

    def on_overlay_copied(self, message: Overlay.Copied) -> None:
        self._copying.take(message.text)

    def on_row_pane_selected(self, message: RowPane.Selected) -> None:
        self._copying.select(message.text)

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        self.keyboard.scroll(message.lines)
        self._request_frame_at_once()

    def on_overlay_turned(self, message: Overlay.Turned) -> None:
        if message.by:
            self.store.act(r.CursorMoved(message.by, self.nodes_in_order()))
        self._request_frame_at_once()

    # ---- what keys ask of the dashboard -------------------------------------------------------------------------------

    def submit(self, text: str) -> None:
        """Send a command in the background."""
        self.run_worker(self._submit(text), name=text, group="commands", exit_on_error=False)

    async def _submit(self, text: str) -> None:
        try:
            request = await self._session.submit(text)
        except FaultlineError as error:
            self.say(str(error), bad=True)
        else:
            if self.store.ui.newcomer:
                choose(self._options.config, self._options.kept, GAVE_A_COMMAND, "yes")
            self.store.asked(request, text)

    def confirm(self, text: str, sentence: str, typed: str) -> None:
        """The dialog of a grave command."""

        def answered(yes: bool | None) -> None:
            if yes:
                self.keyboard.lab.send(text)

        self.push_screen(ConfirmScreen(text, sentence, typed), answered)

    def say(self, text: str, *, bad: bool = False) -> None:
        """One line over the screen, for a few seconds."""
        to_a_room = self.store.ui.presenting or self.store.ui.demo is not None
        text, timeout = (public_text(text), TOAST_S_PRESENTING) if to_a_room else (text, TOAST_S)
        self.notify(legible(text), severity="error" if bad else "information", markup=False, timeout=timeout)

    def open(self, what: str) -> None:
        """Something over the screen."""
        match what:
            case "palette":
                self.action_command_palette()
            case "help":
                from tui.shell.help_screen import HelpScreen  # it imports the glyph tables of every screen

                self.push_screen(
                    HelpScreen(self._sheet, self.painter, lambda: self.store.ui), self.keyboard.run_help_entry
                )
            case "timeline":
                self._open_timeline()
            case "inspect":
                self.push_screen(InspectorScreen(self._sheet, self.painter))
            case "shell":
                self._shell.go()
            case "themes":
                self._theming.ask()
            case "records":
                self._show_records()

    def _open_timeline(self) -> None:
        from tui.modes.debugger.timeline_tab import TimelineTab  # it imports the debugger

        if self._timeline is None:
            self._timeline = TimelineTab(self, self._session)
            self._shell.on_resync = self._timeline.restart_trace
        self._timeline.open()

    def _show_records(self) -> None:
        if records := self.records():
            self.push_screen(RecordsScreen(self._sheet, self.painter, records))
            self._request_frame_at_once()
        else:
            self.say("no records to show: this run has no violations", bad=True)

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        """In the background; what it raises of ours is said."""

        async def guarded() -> None:
            try:
                await deed
            except FaultlineError as error:
                self.say(str(error), bad=True)

        self.run_worker(guarded(), name=name, group="incidents", exit_on_error=False)

    def pane(self) -> str:
        screen = self._screens.get(self.store.ui.screen)
        panes = screen.shown_panes() if screen is not None else ()
        return panes[(self.store.ui.pane - 1) % len(panes)].name if panes else ""

    def records(self) -> list[tuple[str, str]]:
        """The raw records behind the chosen violation."""
        return self.incident_runs.raw(self.store.ui.side, self.store.ui.finding)

    def copy(self, what: str) -> None:
        self._copying.copy(what)

    def row_panes(self, name: str = "") -> list[RowPane]:
        """Those that can be seen on the uppermost screen, or the one of that name."""
        panes = self.screen.panes if isinstance(self.screen, CompleteFrames) else ()
        return [pane for pane in panes if name in ("", pane.pane) and pane.display and pane.region.area]

    def leave(self) -> None:
        """The person has seen enough: asked first where something ends with it."""
        self._leaving.begin()

    def action_help_quit(self) -> None:
        """ctrl+c, everywhere."""
        if not self._copying.take_selected():
            self.leave()

    def panes(self) -> int:
        screen = self._screens.get(self.store.ui.screen)
        return len(screen.shown_panes()) if screen is not None else 1

    def nodes_in_order(self) -> tuple[NodeId, ...]:
        """As the node table lists them."""
        return tuple(order(self.store.view, self.store.ui))

    def faults_in_order(self) -> tuple[int, ...]:
        listed = self.store.ui.screen == "faults" and self.store.ui.pane == 1
        return tuple(sorted(self.store.view.faults, reverse=True)) if listed else ()
