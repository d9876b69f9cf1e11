"""The theme picker: a list at the edge of the screen that previews the highlighted theme."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.screen import ModalScreen
from textual.widgets import OptionList, Static
from textual.widgets.option_list import Option


class ThemesScreen(ModalScreen[str]):
    """Lets the user choose one of the themes in `names`. `apply` activates a theme.

    The screen's result is the chosen theme. If the user cancels, `current` is restored and the result is "".
    """

    AUTO_FOCUS = "OptionList"

    def __init__(self, names: Sequence[str], current: str, apply: Callable[[str], None]) -> None:
        super().__init__()
        self._names = names
        self._previous = self._under_cursor = current
        self._apply = apply

    def compose(self) -> ComposeResult:
        listed = OptionList(*(Option(name, id=name) for name in self._names), markup=False)
        listed.highlighted = self._names.index(self._previous) if self._previous in self._names else 0
        with Vertical(id="themes"):
            yield Static("enter apply  esc cancel", markup=False)
            yield listed

    def on_option_list_option_highlighted(self, event: OptionList.OptionHighlighted) -> None:
        """Preview a theme only if the cursor rests on it, because each preview repaints the whole screen."""
        self._under_cursor = self._names[event.option_index]
        self.call_after_refresh(self._preview, self._under_cursor)

    def _preview(self, name: str) -> None:
        if name == self._under_cursor:
            self._apply(name)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self._choose(self._names[event.option_index])
        self.dismiss(self._names[event.option_index])

    def _choose(self, name: str) -> None:
        self._under_cursor = name
        self._apply(name)

    def on_key(self, event: events.Key) -> None:
        if event.key in ("j", "J"):
            event.stop()
            listed = self.query_one(OptionList)
            listed.action_cursor_down() if event.key == "j" else listed.action_cursor_up()
        elif event.key == "escape" or event.is_printable:  # any other key suggests the picker was opened by mistake
            event.stop()
            self._choose(self._previous)
            self.dismiss("")
