"""Handles the key presses of one member of a team drill, who takes part in a browser.

The classes extend those of the single-user drill. They add two things:
- The instructor's keys, for example to send a hint or to pause the drill.
- *Overlays*: full-screen views that cover the console, such as the help or the list of team members.
"""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.model.team import Role
from scenarios.drill.prompt.queries import split_command
from tui.modes.drill.controller import DrillController
from tui.modes.drill.mode import DrillMode
from tui.modes.drill.state import CONSOLE_SCREEN, DrillState
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import Context
from tui.shell.mode import Footer, ModeHelp
from tui.state import Prompt, UiState, hints
from tui.web.drill import keys
from tui.web.drill.handle import MemberHandle
from tui.web.drill.permissions import ALLOWED_QUERIES
from tui.web.drill.view import Overlay, TeamState, TeamView

# The label and the help text of the prompt for each of the instructor's commands.
_INSTRUCTOR_PROMPTS = {
    "hint": ("Hint:", "The hint appears in everyone's ALERTS pane. Press enter to send it or esc to cancel."),
    "note": ("Note:", "The team sees the note in the debrief. Press enter to save it or esc to cancel."),
    "inject": (
        "Inject:",
        "Type a fault, such as `pause {0} 3s` or `crash {0}`. Press enter to inject or esc to cancel.",
    ),
}
# Any key without a binding closes these overlays.
_TEXT_OVERLAYS = ("guide", "help", "team")


class TeamMode(DrillMode):
    """The drill mode of one member in a team drill."""

    actions = (*DrillMode.actions, *keys.ACTIONS)
    topics = keys.HELP_TOPICS

    def __init__(self, handle: MemberHandle) -> None:
        super().__init__(handle)
        self._handle = handle

    def create_controller(self, context: Context) -> TeamController:
        return TeamController(context, self._handle)

    def scopes(self, ui: UiState) -> frozenset[str]:
        return keys.scopes(ui)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        drill = super().help(ui)
        if ui.mode_state(TeamState).overlay:  # a page covers the console
            return drill._replace(main_keys=keys.MAIN_KEYS)
        return drill._replace(main_keys=(*keys.MAIN_KEYS, *drill.main_keys))


class TeamController(DrillController):
    """Handles the keys of the overlays and of the instructor, and passes the others to the drill's controller."""

    def __init__(self, context: Context, handle: MemberHandle) -> None:
        super().__init__(context, handle)
        self._shared = handle.shared
        self._member = handle.member
        self._home_overlay: Overlay = "overview" if handle.member.role == Role.INSTRUCTOR else ""
        self.prompts |= {f"{command}:": partial(self._on_instructor_key, command) for command in _INSTRUCTOR_PROMPTS}
        self._handlers |= {
            "start-drill": partial(self._run_and_show_error, partial(self._shared.start, self._member)),
            "team-page": partial(self.open_overlay, "team"),
            "close-page": self._close_overlay,
            "show-overview": partial(self.open_overlay, "overview"),
            "show-console": partial(self.open_overlay, ""),
            "send-hint": partial(self._prompt_instructor, "hint"),
            "add-note": partial(self._prompt_instructor, "note"),
            "inject-fault": partial(self._prompt_instructor, "inject"),
            "toggle-pause": lambda: self._send_instructor_command(
                "resume" if self._console.view.is_paused else "pause"
            ),
        }

    @property
    def _state(self) -> TeamState:
        return self._store.ui.mode_state(TeamState)

    def run_action(self, action: Action, key: str = "") -> None:
        if action.name != "watch-responder":
            super().run_action(action, key)
            return
        responders = self._store.mode_view(TeamView).responders
        number = int(key or 1)
        if number > len(responders):
            self._dashboard.show_toast(f"there is no responder {number}; press 1 to {len(responders)}", bad=True)
        else:
            self.open_overlay("watch", responders[number - 1].member.name)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Return `ui` made consistent with the drill, such as whether it is paused. `before` is the previous state."""
        ui = super().reconcile(before, ui)
        has_started = self._store.mode_view(TeamView).has_started
        state = replace(ui.mode_state(TeamState), has_started=has_started, is_paused=self._console.view.is_paused)
        # The debrief (the results after the drill) has just opened, so close any open overlay.
        if before.screen == CONSOLE_SCREEN and ui.screen != CONSOLE_SCREEN:
            state = replace(state, overlay="", previous_overlay="", top=0)
        # A phone would otherwise lose most of the review.
        return ui.with_mode_state(state).with_mode_fields(DrillState, shows_whole_review=True)

    # ---- overlays ---------------------------------------------------------------------------------------------------

    def open_overlay(self, overlay: Overlay, watched: str = "") -> None:
        """Show `overlay`. If it is "", show the console.

        `watched` applies only to the "watch" overlay, and names the responder to observe.
        """
        state = self._state
        opened = replace(
            state, overlay=overlay, previous_overlay=state.overlay, top=0, watched=watched or state.watched
        )
        self._store.dispatch(r.StateChanged(opened))

    def show_home_screen(self) -> None:
        """Show the role's main screen: the overview overlay for the instructor, and the console for everyone else."""
        self.open_overlay(self._home_overlay)

    def _close_overlay(self) -> None:
        state = self._state
        if not state.has_started:
            self.open_overlay("guide")
        elif state.overlay == "guide" or state.previous_overlay in _TEXT_OVERLAYS:
            self.open_overlay(self._home_overlay)
        else:
            self.open_overlay(state.previous_overlay)

    def dismiss_dialog(self) -> bool:
        """Close the open dialog or overlay, because the user pressed a key that has no binding there.

        Return True if the caller should then handle the key on the screen underneath.
        """
        if self._state.overlay in _TEXT_OVERLAYS and self._state.has_started:
            self._close_overlay()
            return True
        return super().dismiss_dialog()

    def move_selection(self, by: int) -> None:
        """Scroll the open overlay, or move the selection if no overlay is open."""
        if self._state.overlay:
            # `BrowserConsole` keeps the offset from passing the end of the overlay's text.
            self._store.dispatch(r.StateChanged(replace(self._state, top=max(0, self._state.top + by))))
        else:
            super().move_selection(by)

    # ---- commands ---------------------------------------------------------------------------------------------------

    def _execute_typed_line(self, line: str) -> None:
        """Execute a typed command, or show an error if the member's role does not permit it."""
        verb, _ = split_command(line)
        if verb in ALLOWED_QUERIES or self._member.may_perform(verb):
            super()._execute_typed_line(line)
        else:
            # Bypass the base class, which could open a pane or a dialog for the forbidden command.
            self._console.execute(line)

    def _prompt_instructor(self, command: str) -> None:
        """Open the prompt in which the instructor types the text for `command`: "hint", "note" or "inject"."""
        label, advice = _INSTRUCTOR_PROMPTS[command]
        names = [process.name for batch in self._console.view.batches[-2:] for process in batch.observation.processes]
        preview = hints(advice.format(names[-1] if names else "PROCESS"))
        if command == "inject" and names:
            preview += hints(f"Processes: {', '.join(dict.fromkeys(names))}")
        self._store.dispatch(r.PromptOpened(Prompt(f"{command}:", label, "", preview)))

    def _on_instructor_key(self, command: str, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in an instructor's prompt. Enter submits the text as the argument of `command`."""
        if key != "enter":
            self._store.dispatch(r.PromptKeyTyped(key, character))
            return
        self._store.dispatch(r.PromptClosed())
        if prompt.value.strip():
            self._send_instructor_command(f"{command} {prompt.value}")

    def _send_instructor_command(self, line: str) -> None:
        """Send an instructor's command, such as `pause`, to the drill, and show the response."""

        def send() -> None:
            response = self._shared.instruct(self._member, line, self._dashboard.show_toast)
            if line == "pause":  # the response names a command of the text prompt
                response = "drill paused; press space to resume"
            self._dashboard.show_toast(response)

        self._run_and_show_error(send)

    def _run_and_show_error(self, command: Callable[[], None]) -> None:
        """Call `command`, and show the error if it raises `UsageError`."""
        try:
            command()
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
