"""Dispatches key presses: to the open prompt if there is one, otherwise to the action that the key is bound to.

`Keyboard.run_action` is the only entry point for actions, whether they come from a key, a click, the command palette or
the help screen.
"""

from collections.abc import Callable

from tui.shell import reducer as r
from tui.shell.controller import Context
from tui.shell.input.keyboard_layouts import find_layout_hint
from tui.shell.input.line_editor import LINE_CHARS_MAX
from tui.shell.input.pasting import NO_FIELD, accept_paste
from tui.shell.input.prompts import FilterLine
from tui.shell.keys import rejection_message
from tui.state import Prompt

PAGE_LINES = 10


class Keyboard:
    """Runs the shell's actions, and passes every other action to the controller of the mode that declares it."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._store = context.store
        self._modes = context.modes
        self._filter = FilterLine(context.store)
        self._shell_actions = self._build_shell_actions()
        context.create_initial_controllers()

    def press(self, key: str, character: str = "") -> bool:
        """Handle a key, and return whether it was consumed. The key "paste" has the pasted text as its `character`."""
        if key == "paste":
            self._paste(character)
            return True
        if hint := find_layout_hint(key, is_typing=self._line_prompt is not None):
            self._reject(hint)
            return True
        for controller in self._context.created_controllers:
            controller.before_key()
        if (prompt := self._store.ui.prompt) is not None:
            if key == "enter" or not prompt.is_line:  # an audience can read typed text in the prompt itself
                self._store.dispatch(r.KeyPressed(character or key))
            self._handle_prompt_key(prompt, key, character)
            return True
        action = self._modes.for_key(key, self._store.ui)
        if action is None and self._context.current.dismiss_dialog():
            action = self._modes.for_key(key, self._store.ui)
        if action is None and key == "o":  # the footer's "O Menu" is easily read as lowercase
            action = self._modes.for_key("O", self._store.ui)
        if action is None:
            self._context.current.handle_unbound_key(key, character)
            return False
        self.run_action(action.name, key)
        if action.name != "present":
            self._store.dispatch(r.KeyPressed(action.key_with_label))
        return True

    def run_action(self, name: str, key: str = "") -> None:
        """Run the action called `name`. If the user is not allowed to run it, show the reason instead."""
        action = self._modes.by_name[name]
        owner = self._modes.action_owner(action)
        if not action.is_allowed(self._store.ui):
            self._reject(rejection_message(self._store.ui))
        elif owner is None:
            self._shell_actions[name]()
        else:
            self._context.controller_of(owner).run_action(action, key)

    def scroll_up(self, lines: int) -> None:
        """Scroll up by `lines`, or down if it is negative."""
        self._context.current.scroll_up(lines)

    def run_help_entry(self, action: str | None) -> None:
        """Run the action selected in the help. If the entry is a typed command, open the command line with it."""
        if action and action.startswith(":"):
            self._context.current.open_command_line(f"{action[1:]} ")
        elif action and action.startswith("menu:"):
            self._context.dashboard.open("menu", action.removeprefix("menu:"))
        elif action:
            self.run_action(action)

    @property
    def _line_prompt(self) -> Prompt | None:
        prompt = self._store.ui.prompt
        return prompt if prompt is not None and prompt.is_line else None

    def _paste(self, text: str) -> None:
        prompt = self._line_prompt
        if prompt is None:
            self._reject(NO_FIELD)
        elif line := accept_paste(text, LINE_CHARS_MAX - len(prompt.value), self._reject):
            self._handle_prompt_key(prompt, "paste", line)

    def _reject(self, message: str) -> None:
        self._context.dashboard.show_toast(message, bad=True)

    def _handle_prompt_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key == "escape":
            self._store.dispatch(r.PromptClosed())
            if prompt.kind == "/":
                self._store.dispatch(r.FilterChanged(""))
        elif prompt.kind == "/":
            self._filter.handle_key(prompt, key, character)
        else:
            owner = next(
                controller for controller in self._context.created_controllers if prompt.kind in controller.prompts
            )
            owner.prompts[prompt.kind](prompt, key, character)

    def _handle_escape(self) -> None:
        if self._store.ui.prompt is not None or not self._context.current.handle_escape():
            self._store.dispatch(r.EscapePressed())

    def _build_shell_actions(self) -> dict[str, Callable[[], None]]:
        context = self._context
        dashboard = context.dashboard
        return {
            "up": lambda: context.current.move_selection(-1),
            "down": lambda: context.current.move_selection(1),
            "next-pane": lambda: context.current.move_focus(1),
            "last-pane": lambda: context.current.move_focus(-1),
            "scroll-up": lambda: self.scroll_up(PAGE_LINES),
            "scroll-down": lambda: self.scroll_up(-PAGE_LINES),
            "newest": lambda: context.current.jump_to_newest(),
            "back": self._handle_escape,
            "zoom": lambda: self._store.dispatch(r.FlagToggled("zoom")),
            "present": lambda: self._store.dispatch(r.FlagToggled("presenting")),
            "palette": lambda: dashboard.open("palette"),
            "shell": lambda: dashboard.suspend_to_shell(),
            "themes": lambda: dashboard.open("themes"),
            "menu": lambda: dashboard.open("menu"),
            "help": lambda: dashboard.open("help"),
            "copy-row": lambda: dashboard.copy("row"),
            "copy-pane": lambda: dashboard.copy("pane"),
            "quit": dashboard.request_quit,
        }
