"""The dashboard's Textual app: displays the events of one session and sends the user's commands to it.

Invariants:
- Data flows one way: events go from the session into the store, and each frame computes the panes' rows from the
  store. Key presses reach the session only as commands.
- A failure in the UI does not affect the cluster. The terminal is restored, and the error is printed on exit.
- Only visible panes are computed.
"""

import asyncio
import os
import time
from collections.abc import Callable, Coroutine, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from msgspec.structs import replace
from textual import events, on
from textual.app import App
from textual.binding import Binding
from textual.filter import LineFilter
from textual.widgets import Input

from cluster.core.errors import FaultlineError
from cluster.lab.session.protocol import Session
from cluster.telemetry.view import ClusterView
from tui.modes.registry import load_modes_for
from tui.shell.config import OSC52, SENT_COMMAND_KEY, Config, save_choice
from tui.shell.controller import Context
from tui.shell.input.command_palette import ActionProvider
from tui.shell.input.copying import CopyHandler
from tui.shell.input.keyboard import Keyboard
from tui.shell.input.keyboard_layouts import find_layout_hint
from tui.shell.input.line_editor import LINE_CHARS_MAX
from tui.shell.input.mouse import handle_click
from tui.shell.input.pasting import CUT_PASTE, NO_FIELD, accept_paste
from tui.shell.mode import Mode
from tui.shell.mode_set import PaneRenderer
from tui.shell.overlays import ConfirmScreen, Overlay, redirect_to_overlay
from tui.shell.painting.frame_clock import FPS, FPS_REDUCED_MOTION, FrameClock
from tui.shell.painting.motion import PaneThrottle, ReducedMotionThrottle
from tui.shell.painting.painter import Painter
from tui.shell.painting.theming import ThemeManager
from tui.shell.painting.toasts import Toast, draw_toasts
from tui.shell.painting.urgent_events import is_key_result, is_new_leader
from tui.shell.privacy import SecretHider, redact_paths
from tui.shell.quitting import QuitHandler
from tui.shell.screen import ModeScreen
from tui.shell.store import CommandResponse, Store
from tui.state import UiState
from tui.terminal.clipboard import Clipboard
from tui.terminal.complete_frames import CompleteFrames
from tui.terminal.suspend import Suspender
from tui.terminal.title import TerminalTitle
from tui.widgets.borders import make_printable
from tui.widgets.control_filter import CONTROL_FILTER
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles
lazy from tui.shell.help.help_screen import HelpScreen  # not needed for the first frame
lazy from tui.shell.menu import MenuScreen  # not needed for the first frame

if TYPE_CHECKING:
    from tui.shell.menu import MenuEntry

TOAST_S = 4.0
TOAST_S_PRESENTING = 8.0  # how long a toast stays when the dashboard is presented to an audience


class DashboardOptions(NamedTuple):
    """The optional parts of a dashboard.

    Attributes:
        modes: Modes to add. To configure a built-in mode, pass an instance of it here.
        on_start: Called with the app once its first screen is shown.
        state_dir: The directory for the dashboard's own files, or None to write none.
        load_menu: A generator of the menu's entries.
        previous_entry: The command line of the entry that the menu selects first.
    """

    modes: Sequence[Mode[Any]] = ()
    on_start: Callable[[FaultlineApp], None] | None = None
    state_dir: Path | None = None
    config: Config = Config()
    load_menu: Callable[[], Iterable[MenuEntry]] = tuple
    previous_entry: str = ""


class FaultlineApp(App[None]):
    """The dashboard. `run()` returns when the user quits. The caller opens and closes the session.

    Args:
        initial_view, ui: The state of the cluster and the UI state to start from.
        renderers: Functions that replace the default ones for computing a pane's rows, by pane name.
    """

    TITLE = "faultline"
    ENABLE_COMMAND_PALETTE = True
    COMMANDS: ClassVar = {ActionProvider}
    # Only a priority binding also applies under overlays and dialogs.
    BINDINGS: ClassVar = [Binding("ctrl+c", "help_quit", show=False, priority=True)]
    NOTIFICATION_TIMEOUT = TOAST_S

    def __init__(
        self,
        session: Session,
        initial_view: ClusterView,
        ui: UiState,
        *,
        theme: str = "",
        renderers: dict[str, PaneRenderer] | None = None,
        dashboard_options: DashboardOptions | None = None,
    ) -> None:
        self._options = options = dashboard_options or DashboardOptions()
        self.modes = load_modes_for(initial_view, *options.modes)
        stylesheets = [path for mode in self.modes.modes for path in mode.stylesheets]
        super().__init__(css_path=["shell/styles.tcss", *stylesheets])
        if "NO_COLOR" in os.environ:
            ui = replace(ui, colour=False)
        if session.observer and not ui.observer:
            ui = replace(ui, observer=True)
        self._session = session
        self.store = Store(initial_view, ui, client_name=getattr(session, "name", ""))
        config = options.config
        self._clock: FrameClock | None = None
        self._screens: dict[str, ModeScreen] = {}
        self._screen_callbacks: list[Callable[[], None]] = []
        self._throttle = (ReducedMotionThrottle if config.of("motion") == "reduced" else PaneThrottle)(
            time.monotonic, self.modes
        )
        self.painter = Painter(self.modes, renderers, self._throttle)
        self.context = Context(self.store, self, session, self.modes)
        self.keyboard = Keyboard(self.context)
        self._suspender = Suspender(self, session, self._resync)
        self._unstarted_work: set[Coroutine[Any, Any, None]] = set()
        self._quit_handler = QuitHandler(self, skip_confirmation=config.of("quit") == "at-once")
        self.takes_mouse = config.of("mouse") == "on"
        command = config.of("clipboard")
        self._system_clipboard = Clipboard(self, options.state_dir, None if command == OSC52 else command)
        self._copying = CopyHandler(self, self._system_clipboard)
        self.lost = ""  # the error message, if the session ended unexpectedly
        self._toasts: tuple[Toast, ...] = ()
        self._theming = ThemeManager(self, theme, config, self._options.state_dir)
        self.set_terminal_background = self._theming.set_background
        self._theme_styles = ThemeStyles(self.current_theme)

    @property
    def errors(self) -> list[str]:
        """The UI errors to print after the terminal has been restored."""
        return [*self.painter.tracebacks.values(), *([self.lost] if self.lost else [])]

    @property
    def chosen_entry(self) -> str:
        """The command line of the menu entry for which the dashboard quit, or ""."""
        return self._quit_handler.chosen_entry

    @property
    def frame_due(self) -> bool:
        """Whether a change is waiting to be painted."""
        return self._clock is not None and self._clock.due

    # ---- lifecycle --------------------------------------------------------------------------------------------------

    async def on_mount(self) -> None:
        loop = asyncio.get_running_loop()
        self._clock = FrameClock(
            self.paint, loop, FPS_REDUCED_MOTION if isinstance(self._throttle, ReducedMotionThrottle) else FPS
        )
        if isinstance(self._throttle, ReducedMotionThrottle):
            self.animation_level = "none"
        self.store.listen(self.request_frame)
        self.store.listen(self._quit_handler.poll)
        self.app_resume_signal.subscribe(self, lambda _: self._suspender.resume())
        self.theme_changed_signal.subscribe(self, lambda _: self._apply_theme())
        self._apply_theme()  # a fast terminal has already reported its background
        await self._show_screen()
        self.run_worker(self._follow_session, name="session", exit_on_error=False)  # type: ignore[arg-type]
        for warning in self._options.config.warnings:
            self.show_toast(warning, bad=True)
        if self._options.on_start is not None:
            self._options.on_start(self)
        self.context.start()

    def on_unmount(self) -> None:
        # Quitting can cancel a worker before it starts, and Python warns about a coroutine that never ran. For the same
        # reason, `run_worker` is given functions, although mypy cannot infer its result type from them.
        for work in self._unstarted_work:
            work.close()
        if self._clock is not None:
            self._clock.stop()
            self._clock = None  # a run that is shutting down may still request frames

    async def _follow_session(self) -> None:
        """Apply the session's events to the store and show command responses, until the session ends."""
        try:
            async for batch in self._session.events():
                responses = self.store.apply_events(batch)
                if self._clock is not None and any(is_key_result(event) for event in batch):
                    self._clock.request_for_response(urgent=any(is_new_leader(event) for event in batch))
                for answer in responses:
                    self._show_response(answer)
        except FaultlineError as error:
            self.lost = str(error)
        closed = self.store.view.closed
        self.show_toast(self.lost or (f"lab stopped: {closed}" if closed else "lab stopped"), bad=bool(self.lost))

    def _show_response(self, answer: CommandResponse) -> None:
        self.clear_notifications()  # the previous command's toast is out of date
        descriptions = (controller.describe_response(answer) for controller in self.context.created_controllers)
        if description := next(filter(None, descriptions), ""):
            self.show_toast(description, bad=not answer.ok)
        elif not answer.ok:
            self.show_toast(answer.message or f"{answer.command} was rejected", bad=True)
        elif answer.undoable:
            # These panes show the command, and a short toast leaves room for the status.
            is_shown = self.visible_panes("story") or self.visible_panes("faultlist")
            if isinstance(self.screen, ModeScreen):  # in a dialog, u is not the undo key
                self.show_toast("u to undo" if is_shown else f"{answer.command}   (u to undo)")
        elif answer.informative:
            self.show_toast(answer.line)

    def _resync(self, view: ClusterView) -> None:
        """Catch up after a suspension, during which events were missed."""
        self.store.replace_cluster_view(view)
        for controller in self.context.created_controllers:
            controller.resync()

    def create_terminal_title(self, write: Callable[[str], object]) -> TerminalTitle | None:
        """Create the object that updates the terminal's title through `write`. Return None if titles are off."""
        if self._options.config.of("title") != "on":
            return None
        title = TerminalTitle(self.context.terminal_title, write)
        self.store.listen(title.refresh)
        return title

    def request_frame(self) -> None:
        if self._clock is not None:
            self._clock.request(counters_only=self.store.only_counters_changed)

    def request_animation_frame(self) -> None:
        """Repaint at once, or at the usual rate if the user prefers reduced motion."""
        if isinstance(self._throttle, ReducedMotionThrottle):
            self.request_frame()
        elif self._clock is not None:
            self._clock.request_for_response(urgent=True)

    def replace_renderer(self, pane: str, renderer: PaneRenderer | None) -> None:
        self.painter.replace_renderer(pane, renderer)
        self.request_animation_frame()

    # ---- painting ---------------------------------------------------------------------------------------------------

    def get_line_filters(self) -> Sequence[LineFilter]:
        return [*super().get_line_filters(), CONTROL_FILTER]

    def paint(self) -> None:
        """Paint one frame by updating the rows of every visible pane."""
        if not self.is_running:
            return  # shutting down: the screens are gone and must not be recreated
        view = self.store.view
        ui = self.store.ui
        if ui.screen != self._current_screen_name() and self._can_switch_screen:
            # Canceling a switch in progress would end the app. That switch requests another frame when it is done.
            if all(worker.group != "screen" or worker.is_finished for worker in self.workers):
                self.run_worker(self._show_screen, name="screen", group="screen")  # type: ignore[arg-type]
            return
        while self._screen_callbacks and ui.screen == self._current_screen_name():
            self.call_later(self._screen_callbacks.pop(0))
        for screen in self.screen_stack:
            if isinstance(screen, ModeScreen):
                shown = view if screen.VIEW is None else self.store.mode_view(screen.VIEW)
                controller = self.context.controller_of(self.modes.screen_owner(self._current_screen_name()))
                screen.toasts = self._toasts if screen is self.screen else ()
                screen.repaint(shown, ui, controller.position())
            elif isinstance(screen, Overlay):
                screen.make_room_for_toasts(len(draw_toasts(self._toasts, self.size.width)))
                screen.repaint(view, ui)
            if isinstance(screen, CompleteFrames):
                screen.write_delayed_frame()
        if self._throttle.has_delayed_update:
            self._throttle.has_delayed_update = False
            self.request_frame()
        # Screen magnifiers follow the terminal cursor, so put it on the open prompt or else on the selection.
        named = ("narrator",) if ui.prompt is not None else (self.focused_pane(), "overlay")
        chosen = (pane.cursor_position() for name in named for pane in self.visible_panes(name))
        self.cursor_position = next(filter(None, chosen), self.cursor_position)

    def _current_screen_name(self) -> str:
        return next((name for name, screen in self._screens.items() if screen in self.screen_stack), "")

    @property
    def _can_switch_screen(self) -> bool:
        """Whether no dialog is open. Switching screens would replace the dialog."""
        return not self._current_screen_name() or isinstance(self.screen, ModeScreen)

    async def _show_screen(self) -> None:
        """Switch to the screen that the UI state names. Screens are created on first use and cached."""
        if not self._can_switch_screen:
            return  # the next frame retries
        name = self.store.ui.screen
        if name not in self._screens:
            self._screens[name] = self.modes.load_screen(name)(self._theme_styles, self.painter)
            self.install_screen(self._screens[name], name)
        if self._current_screen_name():
            await self.switch_screen(name)
        else:
            await self.push_screen(name)
        self._request_immediate_frame()

    def _request_immediate_frame(self) -> None:
        if self._clock is not None:
            self._clock.request(from_input=True)

    def _apply_theme(self) -> None:
        """Apply the current theme to every screen that has been created."""
        self._theme_styles = ThemeStyles(self.current_theme)
        for screen in {*self._screens.values(), *(s for s in self.screen_stack if isinstance(s, Overlay))}:
            if isinstance(screen, ModeScreen | Overlay) and screen.is_mounted:
                screen.restyle(self._theme_styles)
        self._request_immediate_frame()

    def on_app_focus(self, event: events.AppFocus) -> None:
        if self._clock is not None:
            self._clock.focus(True)

    def on_app_blur(self, event: events.AppBlur) -> None:
        if self._clock is not None:
            self._clock.focus(False)

    # ---- input ------------------------------------------------------------------------------------------------------

    async def on_event(self, event: events.Event) -> None:
        """Check keys and pastes before a dialog or one of Textual's widgets receives them."""
        is_new_input = isinstance(event, events.Key | events.Paste) and not event.is_forwarded
        # On a mode's screen, `Keyboard` checks them later, when it knows whether an earlier key has opened a prompt.
        if is_new_input and not isinstance(self.screen, ModeScreen):
            field = self.focused
            if isinstance(field, Input):  # such as that of the command palette, which Textual creates
                field.highlighter = SecretHider(self.store.ui)
            if isinstance(event, events.Key) and (hint := find_layout_hint(event.key, is_typing=self._is_typing)):
                self.show_toast(hint, bad=True)
                return
            if isinstance(event, events.Paste) and isinstance(field, Input):  # it would keep only the first line
                room = (field.max_length or LINE_CHARS_MAX) - len(field.value)
                event.text = accept_paste(event.text, room, partial(self.show_toast, bad=True))
        await super().on_event(event)

    @property
    def _is_typing(self) -> bool:
        """Whether the open overlay or dialog has a text field that receives the keys."""
        if isinstance(self.screen, Overlay):
            return self.screen.field_room() is not None
        return isinstance(self.focused, Input)

    def on_paste(self) -> None:
        """Reject a paste that no screen or widget has taken."""
        self.show_toast(NO_FIELD, bad=True)

    def on_paste_cut(self) -> None:
        self.show_toast(CUT_PASTE, bad=True)

    def on_overlay_paste_rejected(self, message: Overlay.PasteRejected) -> None:
        self.show_toast(message.reason, bad=True)

    # ---- messages from screens --------------------------------------------------------------------------------------

    def on_mode_screen_key_pressed(self, message: ModeScreen.KeyPressed) -> None:
        if not redirect_to_overlay(self.screen, message):
            self._copying.clear_selection()
            if self.keyboard.press(message.key, message.character):
                self._request_immediate_frame()

    def on_row_pane_resized(self, message: RowPane.Resized) -> None:
        self._request_immediate_frame()

    def on_row_pane_clicked(self, message: RowPane.Clicked) -> None:
        screen = self._screens.get(self.store.ui.screen)
        if screen is not None and self.screen is screen:
            handle_click(message, screen, self.context, self.keyboard)
        self._request_immediate_frame()

    def on_overlay_copied(self, message: Overlay.Copied) -> None:
        self._system_clipboard.copy(message.text)

    def on_row_pane_selected(self, message: RowPane.Selected) -> None:
        self._copying.select(message.text)

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        self.keyboard.scroll_up(message.lines)
        self._request_immediate_frame()

    @on(Overlay.RepaintRequested)
    def _repaint_overlay(self) -> None:
        self._request_immediate_frame()

    def on_overlay_item_switched(self, message: Overlay.ItemSwitched) -> None:
        self.context.current.switch_overlay_item(message.offset)
        self._request_immediate_frame()

    # ---- the `Dashboard` protocol -----------------------------------------------------------------------------------

    def submit(self, text: str) -> None:
        """Send a command in the background."""
        self.run_worker(partial(self._submit, text), name=text, group="commands", exit_on_error=False)  # type: ignore[arg-type]

    async def _submit(self, text: str) -> None:
        try:
            request = await self._session.submit(text)
        except FaultlineError as error:
            self.show_toast(str(error), bad=True)
        else:
            if self.store.ui.is_new_user:
                save_choice(self._options.config, self._options.state_dir, SENT_COMMAND_KEY, "yes")
            self.store.track_command(request, text)

    def confirm(self, command: str, warning: str, confirmation_word: str, on_confirm: Callable[[], None]) -> None:
        """Ask the user to confirm a command, by typing `confirmation_word` unless that is empty."""

        def answered(yes: bool | None) -> None:
            if yes:
                on_confirm()

        self.push_screen(ConfirmScreen(self.store.ui.hide_secrets(command), warning, confirmation_word), answered)

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        """Show a toast for a few seconds. `bad` marks it as an error."""
        has_audience = self.store.ui.presenting or self.modes.current(self.store.ui).for_audience
        timeout = TOAST_S_PRESENTING if has_audience else TOAST_S
        if has_audience:
            text = redact_paths(text)
        text = self.store.ui.adapt_commands(text)
        toast = Toast(make_printable(self.store.ui.hide_secrets(text)), is_error=bad)
        if bad and toast in self._toasts[-1:]:
            return  # a repeated key would fill the screen with copies
        errors = [each for each in self._toasts if each.is_error and each != toast]  # a newer toast replaces any other
        self._set_toasts([*errors, toast])
        self.set_timer(timeout, partial(self._expire_toast, toast))
        self.notify(toast.text, severity="error" if bad else "information", markup=False, timeout=timeout)

    def _expire_toast(self, toast: Toast) -> None:
        self._set_toasts([each for each in self._toasts if each is not toast])

    def _set_toasts(self, toasts: Sequence[Toast]) -> None:
        if tuple(toasts) != self._toasts and self._clock is not None:
            self._clock.request()
        self._toasts = tuple(toasts)

    def clear_notifications(self) -> None:
        self._set_toasts(())
        super().clear_notifications()

    def open(self, name: str, *arguments: object) -> None:
        """Open "help", "menu", "palette", "themes" or a mode's overlay. Its constructor receives `arguments`."""
        if not any(toast.is_error for toast in self._toasts):
            self.clear_notifications()  # a hint such as "u to undo" is about the keys of the screen below
        match name:
            case "palette":
                self.action_command_palette()
            case "help":
                self.push_screen(
                    HelpScreen(self._theme_styles, self.painter, self.modes, lambda: self.store.ui),
                    self.keyboard.run_help_entry,
                )
            case "menu":
                self.open_menu(*map(str, arguments))
            case "themes":
                self._theming.open_picker()
            case _:
                self.push_screen(self.modes.load_overlay(name)(self._theme_styles, self.painter, *arguments))
                self._request_immediate_frame()

    def call_when_screen_is_shown(self, callback: Callable[[], None]) -> None:
        self._screen_callbacks.append(callback)
        self.request_frame()

    def open_menu(self, query: str = "", *, is_standalone: bool = False) -> None:
        menu = MenuScreen(
            self._theme_styles,
            self.painter,
            source=iter(self._options.load_menu()),
            start=self._quit_handler.request_quit,
            query=query,
            selected=self._options.previous_entry,
            is_standalone=is_standalone,
        )
        self.push_screen(menu)

    def suspend_to_shell(self) -> None:
        self._suspender.suspend()

    def lend_terminal(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.run_in_background(self._suspender.lend_terminal(work), "terminal")

    def run_in_background(self, work: Coroutine[Any, Any, None], name: str) -> None:
        """Run `work` in the background, and show a `FaultlineError` from it as a toast."""

        async def guarded() -> None:
            self._unstarted_work.remove(work)
            try:
                await work
            except FaultlineError as error:
                self.show_toast(str(error), bad=True)

        self._unstarted_work.add(work)
        self.run_worker(guarded, name=name, group="background", exit_on_error=False)  # type: ignore[arg-type]

    def focused_pane(self) -> str:
        screen = self._screens.get(self.store.ui.screen)
        return screen.focused_pane(self.store.ui) if screen is not None else ""

    def copy(self, what: str) -> None:
        """Copy the selected "row", the focused "pane" or the "screen" to the clipboard."""
        self._copying.copy(what)

    def copy_secret(self, text: str, name: str) -> None:
        """Copy `text` to the clipboard without saving it to a file. The toast refers to it as `name`."""
        self._system_clipboard.copy(text, secret_name=name)

    def visible_panes(self, name: str = "") -> list[RowPane]:
        """Return the visible panes of the top screen, optionally only the one called `name`."""
        panes = self.screen.panes if isinstance(self.screen, CompleteFrames) else ()
        return [pane for pane in panes if name in ("", pane.pane) and pane.display and pane.region.area]

    def request_quit(self) -> None:
        """Quit. If quitting would stop a lab, an incident run or sharing, ask for confirmation first."""
        self._quit_handler.request_quit()

    async def action_quit(self) -> None:
        """Handle ctrl+q, which Textual would let quit without confirmation."""
        self.request_quit()

    def action_help_quit(self) -> None:
        """Handle ctrl+c on any screen: copy the selected text if there is any, otherwise quit."""
        if not self._copying.copy_selection():
            self.request_quit()

    def pane_count(self) -> int:
        """Return the number of panes on the current screen, including those that a small terminal hides."""
        screen = self._screens.get(self.store.ui.screen)
        return len(screen.shown_panes()) if screen is not None else 1
