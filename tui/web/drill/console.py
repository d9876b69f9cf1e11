"""`BrowserConsole`: the screen on which one member of a team drill works, with its own focus, search and dialogs.

The console handles no network connections. The caller passes in keys and clicks, and fetches the resulting screen. For
example, `press("slash", "/")` opens the log search, and `render()` then returns the new screen.

The console reuses the terminal dashboard's key handling and drill controller. They call back into it through the
`Dashboard` protocol.

Invariants:
- Keys can trigger only the actions that the member's role allows (see `tui.web.drill.permissions`).
- A user cannot quit or suspend the host's process, use its clipboard, or read or write its files.
- A console reads the drill's state only when it receives input or is rendered, so an unused one costs no CPU time.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from msgspec.structs import replace
from rich.cells import set_cell_size

from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import EMPTY
from scenarios.drill.engine.host_access import OPERATOR_ONLY
from scenarios.drill.model.team import Member, Role
from tui.modes.drill.layout import PaneBox
from tui.modes.drill.state import CONSOLE_SCREEN
from tui.shell import reducer as r
from tui.shell.controller import Click, Context
from tui.shell.input.keyboard import Keyboard
from tui.shell.mode_set import ModeSet
from tui.shell.painting.footer import action_at
from tui.shell.store import Store
from tui.state import Row, Span, UiState
from tui.web.drill.buttons import list_buttons
from tui.web.drill.controller import TeamController, TeamMode
from tui.web.drill.handle import MemberHandle
from tui.web.drill.layout import find_focused_pane, list_focusable_panes
from tui.web.drill.permissions import ALLOWED_ACTIONS, OPERATOR_ACTIONS
from tui.web.drill.screen import TOP_ROWS, Screen
from tui.web.drill.shared import SharedDrill
from tui.web.drill.view import TeamState, TeamView
from tui.web.messages import Button

DEFAULT_SIZE = (120, 36)
TOAST_S = 5.0
UNAVAILABLE = "not available in a browser"


class BrowserConsole:
    """The console of `member` in the drill `shared`. `spawn` runs a coroutine in the background.

    Attributes:
        size: The columns and rows of the screen.
        on_change: Called after a change that affects only this console, such as a key press or a temporary message.
        on_bell: Called when an alert needs the user's attention.
    """

    def __init__(
        self, shared: SharedDrill, member: Member, spawn: Callable[[Coroutine[Any, Any, None]], object]
    ) -> None:
        self.member = member
        self.size = DEFAULT_SIZE
        self.on_change: Callable[[], None] = lambda: None
        self.on_bell: Callable[[], None] = lambda: None
        self._shared = shared
        self._spawn = spawn
        self._toast: Row = ()
        self._toast_timer: asyncio.TimerHandle | None = None
        self._synced_revision = -1
        self._handle = MemberHandle(shared, member)
        self._handle.on_loaded = self.request_frame
        mode = TeamMode(self._handle)
        self._operator_actions = OPERATOR_ACTIONS if shared.view.has_operator else frozenset()
        self.modes = ModeSet([mode], allowed=ALLOWED_ACTIONS[member.role] - self._operator_actions)
        self._all_modes = ModeSet([mode])  # only to explain why a key does nothing
        self.store = Store(EMPTY, UiState(screen=CONSOLE_SCREEN, has_lab=False, observer=not member.is_responder))
        context = Context(self.store, self, IdleSession(), self.modes)
        self._keyboard = Keyboard(context)
        controller = context.controller_of(mode)
        assert isinstance(controller, TeamController)
        self._controller = controller
        self.screen = Screen(self.modes)

    # ---- state ------------------------------------------------------------------------------------------------------

    def sync(self) -> None:
        """Update the console from the shared state of the drill and the team, if that state has changed."""
        if self._synced_revision != self._shared.revision:
            self._synced_revision = self._shared.revision
            self.store.set_mode_view(self._shared.team_view(self.member))
            self._handle.refresh()

    def show_home_screen(self) -> None:
        """Replace the introduction, which is shown until the drill starts, with the first screen for this role."""
        self.sync()
        self._controller.show_home_screen()

    @property
    def watched_responder(self) -> str:
        """The name of the responder whose screen an instructor is watching on this console, or ""."""
        state = self.store.ui.mode_state(TeamState)
        return state.watched if state.overlay == "watch" and self.member.role == Role.INSTRUCTOR else ""

    @property
    def _view(self) -> TeamView:
        return replace(self.store.mode_view(TeamView), drill=self._handle.view)

    # ---- rendering --------------------------------------------------------------------------------------------------

    def render(self, size: tuple[int, int] | None = None) -> list[Row]:
        """Return the screen at the console's own size, or at `size`."""
        self.sync()
        return self.screen.render(self._view, self.store.ui, size or self.size, self._toast)

    def render_watching(self, other: BrowserConsole) -> list[Row]:
        """Return the screen of `other` at this console's size, for an instructor who is watching that responder."""
        self.sync()
        width, height = self.size
        # The rows at the bottom (messages and keys) remain this console's own.
        bottom = self.screen.render_bottom(self._view, self.store.ui, self.size, self._toast)
        if self.store.ui.prompt is None:
            bottom = bottom[-2:] if self._toast else [(), bottom[-1]]
        state = "" if self._shared.count_connections(other.member) else ", who is not connected"
        banner: Row = (
            Span(set_cell_size(f" Watching {other.member.name}{state}. Press g to go back.", width), "prompt"),
        )
        return [*other.render((width, height - len(bottom) - 1)), banner, *bottom]

    def list_buttons(self) -> tuple[Button, ...]:
        """Return the buttons for a touch screen, which match the screen that was rendered last."""
        return list_buttons(self.modes, self.store.mode_view(TeamView), self.store.ui)

    # ---- input ------------------------------------------------------------------------------------------------------

    def press(self, key: str, character: str = "") -> None:
        """Handle a key by its name in Textual. `character` is the text that it types."""
        self._begin_input()
        if not self._keyboard.press(key, character):
            self._explain_unused_key(key)
        self._end_input()

    def paste(self, text: str) -> None:
        """Insert `text` into the open prompt, or show why that is not possible."""
        self.press("paste", text)

    def click(self, column: int, line: int) -> None:
        """Handle a click: in the footer, run the action of the clicked key; elsewhere, select what was clicked."""
        self._toast = ()  # without `sync`: the click refers to the frame that was rendered last
        ui = self.store.ui
        if ui.prompt is None and line == self.size[1] - 1:
            if name := action_at(self.modes, ui, self.size[0], column):
                self._keyboard.run_action(name)
        elif (click := self._locate_click(column, line)) is not None and self._can_focus(click.pane):
            boxes = self.visible_panes(click.pane)
            self._focus(click.pane)
            if self.visible_panes(click.pane) == boxes:  # on a small screen, the focus can move the rows
                self._controller.click(click)
        self._end_input()

    def focus_at(self, column: int, line: int) -> None:
        """Focus the pane that contains a cell, so that `scroll` applies to it."""
        click = self._locate_click(column, line)
        if click is not None and self._can_focus(click.pane) and click.pane != self.focused_pane():
            self._focus(click.pane)
        self._end_input()

    def _can_focus(self, pane: str) -> bool:
        ui = self.store.ui
        return ui.prompt is None and not ui.mode_state(TeamState).overlay and pane in list_focusable_panes(ui)

    def _focus(self, pane: str) -> None:
        panes = list_focusable_panes(self.store.ui)
        self.store.dispatch(r.PaneChosen(len(panes), to=panes.index(pane) + 1))

    def scroll(self, lines: int) -> None:
        """Scroll the focused pane up by `lines`, or down if it is negative."""
        self._begin_input()
        if self.store.ui.prompt is None:
            self._keyboard.scroll_up(lines)
        self._end_input()

    def _begin_input(self) -> None:
        """Prepare for an input event: update the state, and clear the toast."""
        self.sync()
        self._toast = ()

    def _end_input(self) -> None:
        """Finish an input event: limit the scroll offset of the open overlay, and request a redraw."""
        state = self.store.ui.mode_state(TeamState)
        # If the offset passed the end of the text, scrolling back would have no effect at first.
        for box in self.visible_panes(state.overlay) if state.top and state.overlay != "watch" else ():
            top_max = max(
                0, len(self.screen.render_overlay(self._view, self.store.ui, box.content_width)) - box.content_height
            )
            self.store.dispatch(r.StateChanged(replace(state, top=min(state.top, top_max))))
        self.on_change()

    def _explain_unused_key(self, key: str) -> None:
        """Explain why a key does nothing, if it belongs to another role or works only in a terminal."""
        action = self._all_modes.for_key(key, self.store.ui)
        if action is None or action.scope == "instructor":
            return
        if action.name in self._operator_actions:
            reason = OPERATOR_ONLY
        elif action.name not in ALLOWED_ACTIONS[Role.COMMANDER]:
            reason = UNAVAILABLE
        elif self.member.is_responder:
            reason = f"only the incident commander ({self._view.commander_name}) can do this"
        else:
            reason = f"an {self.member.role} cannot do this"
        self.show_toast(f"{action.label}: {reason}", bad=True)

    def _locate_click(self, column: int, line: int) -> Click | None:
        top = TOP_ROWS
        for band in self.screen.arrange(self._view, self.store.ui, self.size):
            left = 0
            for box in band:
                if left <= column < left + box.width and top <= line < top + box.height:
                    return Click(box.name, "", column - left, line - top, 1)
                left += box.width
            top += band[0].height
        return None

    # ---- the `Dashboard` protocol -----------------------------------------------------------------------------------

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        if self._toast_timer is not None:
            self._toast_timer.cancel()
        self._toast = (Span(text, "badge.bad" if bad else "badge"),)
        self._toast_timer = asyncio.get_running_loop().call_later(TOAST_S, self._clear_toast)
        self.on_change()

    def _clear_toast(self) -> None:
        self._toast = ()
        self.on_change()

    def bell(self) -> None:
        self.on_bell()

    def run_in_background(self, work: Coroutine[Any, Any, None], name: str, /) -> None:
        self._spawn(work)

    def open(self, name: str, *arguments: object) -> None:
        """Open the overlay `name`. Only "help" is available in a browser."""
        if name == "help":
            self._controller.open_overlay("help")
        else:
            self._reject(name)

    def request_animation_frame(self) -> None:
        self.request_frame()

    def replace_renderer(self, pane: str, renderer: object) -> None:
        raise NotImplementedError("a drill's console has no moving picture")

    def request_frame(self) -> None:
        self.on_change()

    def pane_count(self) -> int:
        return len(list_focusable_panes(self.store.ui))

    def focused_pane(self) -> str:
        return find_focused_pane(self.store.ui)

    def visible_panes(self, name: str) -> list[PaneBox]:
        """Return the layout boxes of the pane `name`, or [] if it is not on the screen."""
        bands = self.screen.arrange(self._view, self.store.ui, self.size)
        return [box for band in bands for box in band if box.name == name]

    def copy(self, what: str) -> None:
        """Reject a request to copy to the host's clipboard."""
        self._reject("copy")

    def call_when_screen_is_shown(self, callback: Callable[[], None], /) -> None:
        callback()

    def suspend_to_shell(self) -> None:
        """Reject a request for the host's shell."""
        self._reject("shell")

    def lend_terminal(self, work: object, /) -> None:
        """Reject a request for the host's terminal."""
        self._reject("shell")

    def request_quit(self) -> None:
        """Explain how to leave. The drill keeps running."""
        self.show_toast("close this tab to leave; open your link again to rejoin")

    def submit(self, text: str) -> None:
        """Reject the lab command `text`."""
        self._reject(text)

    def confirm(self, command: str, warning: str, confirmation_word: str, on_confirm: Callable[[], None]) -> None:
        """Reject a lab command that needs confirmation."""
        self._reject(command)

    def set_interval(self, interval: float, callback: Callable[[], None], /) -> object:
        raise NotImplementedError("the drill's controller uses no timers")

    def _reject(self, feature: str) -> None:
        """Show that a feature or command is not available in a browser."""
        self.show_toast(f"{feature}: {UNAVAILABLE}", bad=True)
