"""What `/` leads to on the list of incidents: the first one that has every word, while they are written."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView, Listed
from tui.shell import reducer as r
from tui.shell.store import Store
from tui.state import Prompt, hints

SEARCH_VERB = "incident:"
SEARCH_HINT = "Search by number, name, title, family or fix. enter selects the match."
_NAMED = 3  # of those that are found, beside the number of the others


class IncidentSearch:
    """`go_to(slug)` moves the cursor of the list."""

    def __init__(self, store: Store, go_to: Callable[[str], None]) -> None:
        self._store = store
        self._go_to = go_to

    def open(self) -> None:
        self._store.act(r.PromptOpened(Prompt(SEARCH_VERB, "/", "", hints(SEARCH_HINT))))

    def answer(self, prompt: Prompt, key: str, character: str) -> None:
        """A key in its line."""
        if key == "enter":
            self._store.act(r.PromptClosed())
            return
        self._store.act(r.PromptKeyTyped(key, character))
        typed = self._store.ui.prompt
        if typed is None or typed.value == prompt.value:
            return
        found = [
            line.slug for line in self._store.get(IncidentView).listed if _has_all(line, typed.value.lower().split())
        ]
        if typed.value.strip() and found and self._store.ui.of(IncidentState).slug != found[0]:
            self._go_to(found[0])
        self._store.act(r.PromptOpened(replace(typed, preview=hints(_told(typed.value, found)))))


def _has_all(line: Listed, words: list[str]) -> bool:
    text = f"{line.n:02} {line.slug} {line.family} {line.title} {line.mechanism}".lower()
    return all(word in text for word in words)


def _told(text: str, found: list[str]) -> str:
    if not text.strip():
        return SEARCH_HINT
    if not found:
        return f"No incident matches “{text.strip()}”."
    more = f" and {len(found) - _NAMED} more" if len(found) > _NAMED else ""
    return f"{', '.join(found[:_NAMED])}{more}"
