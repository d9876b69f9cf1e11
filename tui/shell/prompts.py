"""Questions at the bottom of the screen that several screens ask: a line of commands, a filter, for how long.

Law 1: whoever asks says what may stand in the answer and what becomes of it; how it is written is the same everywhere.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from tui.shell import reducer as r
from tui.shell.action import PAUSE_S_DEFAULT
from tui.shell.dashboard import Dashboard
from tui.shell.store import Store
from tui.state import PreviewLine, Prompt, hints

# What a key does to an open prompt: (prompt, key, the character it writes). Escape is everybody's (`tui.shell.keyboard`).
PromptHandler = Callable[[Prompt, str, str], None]

FILTER_HINT = "Filter events and nodes by text. enter applies, esc clears."

# What the screen does itself, whatever it shows.
OWN_WORDS = ("copy row", "copy pane", "copy screen", "theme", "help", "quit")


class CommandLine:
    """A line of commands: completed, explained while it is written, and remembered when it is given.

    `offers(text)`: whole lines that begin with it. `explained(text)`: what could stand next, and what would come of it as it stands.
    """

    def __init__(
        self,
        store: Store,
        dashboard: Dashboard,
        verb: str,
        *,
        label: Callable[[], str],
        offers: Callable[[str], Sequence[str]],
        explained: Callable[[str], tuple[PreviewLine, ...]],
        give: Callable[[str], None],
    ) -> None:
        self._store = store
        self._dashboard = dashboard
        self._verb = verb
        self._label = label
        self._offers = offers
        self._explained = explained
        self._give = give

    def open(self, text: str = "") -> None:
        self._show(Prompt(self._verb, "", text))

    def answer(self, prompt: Prompt, key: str, character: str) -> None:
        """A key in it."""
        if key == "enter":
            self._store.act(r.PromptClosed())
            self._execute_line(prompt.value.strip())
            return
        own = [word for word in OWN_WORDS if prompt.value and word.startswith(prompt.value)]
        offers = (*self._offers(prompt.value), *own) if key == "tab" else ()
        self._store.act(r.PromptKeyTyped(key, character, offers, self._store.ui.past))
        if (typed := self._store.ui.prompt) is not None:
            self._show(typed)

    def _show(self, prompt: Prompt) -> None:
        self._store.act(r.PromptOpened(replace(prompt, label=self._label(), preview=self._explained(prompt.value))))

    def _execute_line(self, line: str) -> None:
        """A whole line: what other command lines call leaving and help is understood here, too."""
        if line in ("q", "quit", "exit"):
            self._dashboard.leave()
        elif line in ("help", "?", "h"):
            self._dashboard.open("help")
        elif line in ("theme", "themes"):
            self._dashboard.open("themes")
        elif line in ("copy", "copy row", "copy pane", "copy screen"):
            self._dashboard.copy(line.removeprefix("copy").strip() or "row")
        elif line:
            self._store.act(r.CommandGiven(line))
            self._give(line)


class PauseQuestion:
    """For how long somebody is to stand still; `ask(text)` gives the command."""

    def __init__(self, store: Store, verb: str, ask: Callable[[str], None]) -> None:
        self._store = store
        self._verb = verb
        self._ask = ask

    def open(self, whom: str) -> None:
        label = f"pause {whom.replace(',', ' ')} for how long?  1–9 seconds · enter {PAUSE_S_DEFAULT} s · esc cancel"
        self._store.act(r.PromptOpened(Prompt(self._verb, label, whom)))

    def answer(self, prompt: Prompt, key: str, character: str) -> None:
        """A digit, or enter."""
        seconds = PAUSE_S_DEFAULT if key == "enter" else int(character) if character in set("123456789") else 0
        if seconds:
            self._store.act(r.PromptClosed())
            self._ask(f"pause {prompt.value} {seconds}s")


class FilterLine:
    """What only is to be shown; it works while it is written."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def open(self) -> None:
        self._store.act(r.PromptOpened(Prompt("/", "/", self._store.ui.filter, hints(FILTER_HINT))))

    def answer(self, prompt: Prompt, key: str, character: str) -> None:
        """A key in it."""
        self._store.act(r.PromptClosed() if key == "enter" else r.PromptKeyTyped(key, character))
