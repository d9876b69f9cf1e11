"""The prompts that several modes share: the command line, the filter and the pause duration.

The mode that opens a prompt supplies the completions and acts on the entered text. Editing works the same in every
mode.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from tui.shell import reducer as r
from tui.shell.action import DEFAULT_PAUSE_S
from tui.shell.dashboard import Dashboard
from tui.shell.keys import find_menu_filter
from tui.shell.store import Store
from tui.state import PreviewLine, Prompt, hints

# Handles a key in an open prompt: (prompt, key name, typed character). `tui.shell.input.keyboard` handles escape
# itself.
PromptHandler = Callable[[Prompt, str, str], None]

FILTER_HINT = "Filter events and nodes by text. Press enter to apply or esc to clear."
MENU_HINT = "Press enter to choose from the menu."

# The commands that are available in every mode. `CommandLine` runs them itself instead of passing them to the mode.
SHELL_COMMANDS = ("copy row", "copy pane", "copy screen", "theme", "help", "quit")


class CommandLine:
    """A command prompt with completion, a live preview and history.

    The mode supplies these constructor arguments:

    - `prompt_kind` is the prompt's `Prompt.kind`, and `label()` returns its label.
    - `complete(text)` returns the complete lines that start with `text`.
    - `preview(text)` returns the lines to show below the prompt.
    - `run_command(line)` runs the command.
    - `has_menu` says whether lines such as `talk` open the menu.
    """

    def __init__(
        self,
        store: Store,
        dashboard: Dashboard,
        prompt_kind: str,
        *,
        label: Callable[[], str],
        complete: Callable[[str], Sequence[str]],
        preview: Callable[[str], tuple[PreviewLine, ...]],
        run_command: Callable[[str], None],
        has_menu: bool = True,
    ) -> None:
        self._store = store
        self._dashboard = dashboard
        self._prompt_kind = prompt_kind
        self._label = label
        self._complete = complete
        self._preview = preview
        self._run_command = run_command
        self._has_menu = has_menu

    def open(self, text: str = "") -> None:
        self._show(Prompt(self._prompt_kind, "", text))

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key == "enter":
            self._store.dispatch(r.PromptClosed())
            self._execute_line(prompt.value.strip())
            return
        shell_commands = [word for word in SHELL_COMMANDS if prompt.value and word.startswith(prompt.value)]
        offers = (*self._complete(prompt.value), *shell_commands) if key == "tab" else ()
        self._store.dispatch(r.PromptKeyTyped(key, character, offers, self._store.ui.history))
        if (typed := self._store.ui.prompt) is not None:
            self._show(typed)

    def _show(self, prompt: Prompt) -> None:
        preview = hints(MENU_HINT) if self._opens_menu(prompt.value) else self._preview(prompt.value)
        self._store.dispatch(r.PromptOpened(replace(prompt, label=self._label(), preview=preview)))

    def _opens_menu(self, line: str) -> bool:
        return self._has_menu and find_menu_filter(line) is not None

    def _execute_line(self, line: str) -> None:
        """Run the line if it is one of `SHELL_COMMANDS` or an alias of one. Otherwise pass it to the mode."""
        if line in ("q", "quit", "exit"):
            self._dashboard.request_quit()
        elif line in ("help", "?", "h"):
            self._dashboard.open("help")
        elif line in ("theme", "themes"):
            self._dashboard.open("themes")
        elif line in ("copy", "copy row", "copy pane", "copy screen"):  # allow(prose): typed commands
            self._dashboard.copy(line.removeprefix("copy").strip() or "row")
        elif self._opens_menu(line):
            self._dashboard.open("menu", find_menu_filter(line))
        elif line:
            self._store.dispatch(r.CommandEntered(line))
            self._run_command(line)


class PausePrompt:
    """Asks how long to pause nodes, and passes the `pause` command to `submit`. `prompt_kind` is its `Prompt.kind`."""

    def __init__(self, store: Store, prompt_kind: str, submit: Callable[[str], None]) -> None:
        self._store = store
        self._prompt_kind = prompt_kind
        self._submit = submit

    def open(self, targets: str) -> None:
        label = f"pause {targets.replace(',', ' ')} for how long?  1–9 s · enter for {DEFAULT_PAUSE_S} s · esc cancel"
        self._store.dispatch(r.PromptOpened(Prompt(self._prompt_kind, label, targets)))

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        """Accept a digit as seconds, or enter for the default. Ignore other keys."""
        seconds = int(character) if character in set("123456789") else 0
        if key == "enter":
            seconds = DEFAULT_PAUSE_S
        if seconds:
            self._store.dispatch(r.PromptClosed())
            self._submit(f"pause {prompt.value} {seconds}s")


class FilterLine:
    """The filter prompt. The filter applies as the user types."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def open(self) -> None:
        self._store.dispatch(r.PromptOpened(Prompt("/", "/", self._store.ui.filter, hints(FILTER_HINT))))

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        self._store.dispatch(r.PromptClosed() if key == "enter" else r.PromptKeyTyped(key, character))
