"""The prompt for typing into a shared document, in incidents whose processes are collaborative text editors."""

from collections.abc import Callable

from tui.modes.incidents.state import IncidentState
from tui.shell import reducer as r
from tui.shell.dashboard import Dashboard
from tui.shell.store import Store
from tui.state import Prompt, hints

EDITOR_PROMPT_KIND = "write:"
EDITOR_PROMPT_HINT = "Press space or enter to send each word, or esc to stop typing."


class EditorPrompt:
    """Sends each word that the user types to the selected editor process, as a `type` command."""

    def __init__(self, store: Store, dashboard: Dashboard, send_command: Callable[[str], None]) -> None:
        self._store = store
        self._dashboard = dashboard
        self._send_command = send_command

    @property
    def _editor(self) -> str:
        return self._store.ui.mode_state(IncidentState).editor

    def open(self) -> None:
        if name := self._editor:
            self._store.dispatch(
                r.PromptOpened(Prompt(EDITOR_PROMPT_KIND, f"{name} writes:", "", hints(EDITOR_PROMPT_HINT)))
            )
        else:
            self._dashboard.show_toast("no editor is running", bad=True)

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key press in the prompt. Space and enter send the typed word."""
        if key not in ("space", "enter"):
            self._store.dispatch(r.PromptKeyTyped(key, character))
            return
        if word := prompt.value.strip():
            self._send_command(f"type {self._editor} {word}")
        self.open()
