"""Incremental search in the incident catalog: selects the first incident that matches every typed word."""

from collections.abc import Callable

from msgspec.structs import replace

from scenarios.records.outcome import format_incident_number
from tui.modes.incidents.details import CatalogEntry
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.store import Store
from tui.state import Prompt, hints

SEARCH_PROMPT_KIND = "incident:"
SEARCH_HINT = "Search by number, name, title, family or fix. Press enter to select."
_MATCHES_SHOWN = 3  # matches to name; the rest are counted


class IncidentSearch:
    """The search prompt. It calls `go_to(slug)` to move the catalog's cursor to the matching incident."""

    def __init__(self, store: Store, go_to: Callable[[str], None]) -> None:
        self._store = store
        self._go_to = go_to

    def open(self) -> None:
        self._store.dispatch(r.PromptOpened(Prompt(SEARCH_PROMPT_KIND, "/", "", hints(SEARCH_HINT))))

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key == "enter":
            self._store.dispatch(r.PromptClosed())
            return
        self._store.dispatch(r.PromptKeyTyped(key, character))
        typed = self._store.ui.prompt
        if typed is None or typed.value == prompt.value:
            return
        matches = [
            entry.slug
            for entry in self._store.mode_view(IncidentView).catalog
            if _matches_all_words(entry, typed.value.lower().split())
        ]
        if typed.value.strip() and matches and self._store.ui.mode_state(IncidentState).slug != matches[0]:
            self._go_to(matches[0])
        self._store.dispatch(r.PromptOpened(replace(typed, preview=hints(_describe_matches(typed.value, matches)))))


def _matches_all_words(entry: CatalogEntry, words: list[str]) -> bool:
    text = f"{format_incident_number(entry.number)} {entry.slug} {entry.family} {entry.title} {entry.mechanism}".lower()
    return all(word in text for word in words)


def _describe_matches(text: str, matches: list[str]) -> str:
    if not text.strip():
        return SEARCH_HINT
    if not matches:
        return f"No incident matches “{text.strip()}”."
    more = f" and {len(matches) - _MATCHES_SHOWN} more" if len(matches) > _MATCHES_SHOWN else ""
    return f"{', '.join(matches[:_MATCHES_SHOWN])}{more}"
