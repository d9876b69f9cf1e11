"""`Controller`, which handles a mode's input and background work, and `Context`, its access to the dashboard.

Every method of `Controller` has a default, so a mode overrides only what it needs.
"""

from collections.abc import Callable
from typing import NamedTuple, cast

from cluster.lab.session.protocol import Session
from cluster.telemetry.replay.outline import PlaybackProgress
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.dashboard import Dashboard
from tui.shell.input.prompts import PromptHandler
from tui.shell.mode import Mode
from tui.shell.mode_set import ModeSet
from tui.shell.store import CommandResponse, Store
from tui.state import UiState

APP_NAME = "faultline"


class Click(NamedTuple):
    """A mouse click in a pane.

    Attributes:
        text: The text of the clicked row.
        line: The clicked line, counted from the pane's top border.
        click_count: 1 for a single click, 2 for a double click.
    """

    pane: str
    text: str
    column: int
    line: int
    click_count: int


class QuitOption(NamedTuple):
    """A button in the quit dialog that postpones quitting.

    Attributes:
        name: The button's id.
        label: The button's text, or `short_label` in a small terminal.
        hint: The end of the sentence "Press <key> to …".
        explanation: A sentence in the dialog.
        begin: Called when the user chooses the option.
        is_done: Polled after every change. The dashboard quits once it returns true.
    """

    name: str
    key: str
    label: str
    short_label: str
    hint: str
    explanation: str
    begin: Callable[[], None]
    is_done: Callable[[], bool]


class QuitNotice(NamedTuple):
    """A warning about work that quitting would stop. If any controller sets `warning`, the user must confirm."""

    warning: str = ""
    option: QuitOption | None = None


class Controller:
    """Handles a mode's keys and owns its background work. It changes state only through the store.

    Attributes:
        prompts: The handlers of the prompts that the mode opens, by `Prompt.kind`.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._store = context.store
        self._dashboard = context.dashboard
        self.prompts: dict[str, PromptHandler] = {}

    def run_action(self, action: Action, key: str = "") -> None:
        """Run one of the mode's own actions. `key` is the key that was pressed, or "" for a click or a menu choice."""
        raise NotImplementedError(action.name)

    # ---- called while the mode is current ---------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        """Move the selection down by `by` rows."""

    def scroll_up(self, lines: int) -> None:
        """Scroll up by `lines`, for a page key or the mouse wheel."""
        self.move_selection(-lines)

    def move_focus(self, by: int) -> None:
        """Move the focus forward by `by` panes."""
        self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), by=by))

    def jump_to_newest(self) -> None:
        """Jump to the newest line."""
        self._store.dispatch(r.Scrolled(end=True))

    def handle_escape(self) -> bool:
        """Handle the escape key, and return whether it was consumed.

        If it was not, the shell exits zoom, clears the filter or scrolls to the end.
        """
        return False

    def dismiss_dialog(self) -> bool:
        """Close an open dialog because a key without a binding was pressed.

        Return true if the shell should then look up the key again, with the dialog closed.
        """
        return False

    def handle_unbound_key(self, key: str, character: str) -> None:
        """Respond to a key that has no action on this screen."""

    def click(self, click: Click) -> None:
        """Handle a click. The shell has already focused the pane."""

    def switch_overlay_item(self, by: int) -> None:
        """Switch the open overlay, such as a node's details, to the next item (`by` is 1) or the previous one (-1)."""

    def open_command_line(self, text: str = "") -> None:
        """Open the command line with `text`, for a command that was selected in the help."""

    def row_text(self) -> str:
        """Return the selected row in full, for the clipboard."""
        return ""

    def pane_text(self, lines: int) -> str:
        """Return the text of the focused pane for the clipboard, or "" to copy the pane as displayed.

        `lines` is the height of the pane.
        """
        return ""

    def title(self) -> str:
        """Return the terminal title. It should not contain values that change constantly."""
        return APP_NAME

    def position(self) -> PlaybackProgress | None:
        """Return the playback position for the replay bar, or None to show no bar."""
        return None

    # ---- called whichever mode is current ---------------------------------------------------------------------------

    def start(self) -> None:
        """Start timers. Called once, as soon as both the controller and the screen exist."""

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Return `ui`, corrected if it selects something that no longer exists.

        Called after every change. `before` is the UI state before the change, and `ui` is the state after it.
        """
        return ui

    def before_key(self) -> None:
        """Prepare for a key press, for example by clearing a notice."""

    def describe_response(self, response: CommandResponse) -> str:
        """Return the toast for the response to a command, or "" for the usual one."""
        return ""

    def background_title(self) -> str:
        """Return a terminal title about running work, which takes precedence over `title`, or ""."""
        return ""

    def quit_notice(self) -> QuitNotice:
        """Describe what quitting would stop."""
        return QuitNotice()

    def resync(self) -> None:
        """Refresh any state that is derived from events. Called if the dashboard missed events while suspended."""

    async def close(self) -> None:
        """Stop all background work. Called after the screen has closed."""


class Context:
    """The store, dashboard, session and modes of one app, and the controllers, which are created on first use."""

    def __init__(self, store: Store, dashboard: Dashboard, session: Session, modes: ModeSet) -> None:
        self.store = store
        self.dashboard = dashboard
        self.session = session
        self.modes = modes
        self._controllers: dict[str, Controller] = {}
        self._is_started = False
        store.set_ui_fields(tabs=modes.tabs)

    @property
    def current(self) -> Controller:
        """The controller of the current mode."""
        mode: Mode[Controller] = self.modes.current(self.store.ui)
        return self.controller_of(mode)

    @property
    def created_controllers(self) -> list[Controller]:
        """The controllers that have been created, in the order of their modes."""
        return [self._controllers[mode.name] for mode in self.modes.modes if mode.name in self._controllers]

    def controller_for_class[C: Controller](self, kind: type[Mode[C]]) -> C:
        """Return the controller of the registered mode of this class, creating it if necessary."""
        registered: Mode[C] = next(mode for mode in self.modes.modes if mode.name == kind.name)
        return self.controller_of(registered)

    def controller_of[C: Controller](self, mode: Mode[C]) -> C:
        """Return the controller of a registered mode, creating it if necessary."""
        if mode.name not in self._controllers:
            controller = mode.create_controller(self)
            self._controllers[mode.name] = controller
            self.store.add_reconciler(controller.reconcile)
            if self._is_started:
                controller.start()
        return cast("C", self._controllers[mode.name])

    def create_initial_controllers(self) -> None:
        """Create the controllers of the first registered mode (the home mode) and of the mode that is shown first."""
        self.controller_of(self.modes.modes[0])
        self.controller_of(self.modes.current(self.store.ui))

    def start(self) -> None:
        """Start the existing controllers, and from now on each new one."""
        self._create_needed_controllers()
        self.store.listen(self._create_needed_controllers)
        self._is_started = True
        for controller in self.created_controllers:
            controller.start()

    def _create_needed_controllers(self) -> None:
        for mode in self.modes.modes:
            if mode.needs_controller(self.store.ui):
                self.controller_of(mode)

    async def close(self) -> None:
        for controller in self.created_controllers:
            await controller.close()

    def terminal_title(self) -> str:
        """Return the title of the terminal. In presentation mode and in a demo, it is only the program name."""
        ui = self.store.ui
        if ui.presenting or self.modes.current(ui).for_audience:
            return APP_NAME
        current = self.current
        return (
            next(filter(None, (controller.background_title() for controller in self.created_controllers)), "")
            or current.title()
        )
