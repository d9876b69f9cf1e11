"""The themes at the edge of the screen: the one under the cursor is in force, so that all else shows what it is like."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import OptionList, Static
from textual.widgets.option_list import Option


class ThemesScreen(ModalScreen[str]):
    """Answers the theme that is to stay; esc goes back to the former one, and answers "". `wear(name)` puts one on."""

    AUTO_FOCUS = "OptionList"

    def __init__(self, names: Sequence[str], now: str, wear: Callable[[str], None]) -> None:
        super().__init__()
        self._names = names
        self._former = self._under_cursor = now
        self._wear = wear

    def compose(self) -> ComposeResult:
        listed = OptionList(*(Option(name, id=name) for name in self._names), markup=False)
        listed.highlighted = self._names.index(self._former) if self._former in self._names else 0
        with Vertical(id="themes"):
            yield Static("enter apply  esc cancel", markup=False)
            yield listed

    def on_option_list_option_highlighted(self, event: OptionList.OptionHighlighted) -> None:
        """Who runs through the list sees those on which the cursor rests: each costs a whole new screen."""
        self._under_cursor = self._names[event.option_index]
        self.call_after_refresh(self._put_on, self._under_cursor)

    def _put_on(self, name: str) -> None:
        if name == self._under_cursor:
            self._wear(name)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self._choose(self._names[event.option_index])
        self.dismiss(self._names[event.option_index])

    def _choose(self, name: str) -> None:
        self._under_cursor = name
        self._wear(name)

    def on_key(self, event: events.Key) -> None:
        if event.key in ("j", "J"):
            event.stop()
            listed = self.query_one(OptionList)
            listed.action_cursor_down() if event.key == "j" else listed.action_cursor_up()
        elif event.key == "escape" or event.is_printable:  # whoever presses another key has not come for colours
            event.stop()
            self._choose(self._former)
            self.dismiss("")
